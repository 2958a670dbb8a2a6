//go:build slow

package operate

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"hawser/cluster/admin/api"
	"hawser/edge/cmd/hawser/internal/command"
)

// TestClusterUpgradeReportsOnlyLastingFindings verifies that a replica that is briefly behind after
// an upgrade is not printed as a fault, but that one that stays behind is.
func TestClusterUpgradeReportsOnlyLastingFindings(t *testing.T) {
	for _, tc := range []struct {
		wait    string
		lagging int64 // number of responses after the upgrade in which a replica is behind
		lasts   bool
	}{{"10m", 2, false}, {"6s", 1000, true}} {
		f := hawser.Cluster(t, nil)
		target, err := url.Parse(f.URLs[0])
		if err != nil {
			t.Fatal(err)
		}
		var lagging atomic.Int64
		proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodGet && strings.HasSuffix(r.URL.Path, "/upgrade") {
				lagging.Store(tc.lagging)
			}
			if r.URL.Path != "/v1/cluster" || lagging.Add(-1) < 0 {
				httputil.NewSingleHostReverseProxy(target).ServeHTTP(w, r)
				return
			}
			w.Header().Set("Content-Type", "application/json")
			_ = json.NewEncoder(w).Encode(api.Cluster{
				Leader: "n1",
				NATS:   &api.NATS{Streams: []api.NATSStream{{Name: "history", Replicas: 3, Missing: 1}}},
			})
		}))
		t.Cleanup(proxy.Close)
		f.URLs = []string{proxy.URL}
		ctx, stop := context.WithCancel(t.Context())
		var ticking sync.WaitGroup
		ticking.Go(func() { f.TickUntil(ctx) })
		r := f.Run("cluster", "restart", "--upgrade", "n2", "--wait="+tc.wait)
		stop()
		ticking.Wait()
		isReported := strings.Contains(r.Stdout, "2 of 3 healthy replicas")
		if isReported != tc.lasts || (r.Code != command.ExitOK) != tc.lasts || !tc.lasts && !strings.Contains(r.Stdout, "is settling") {
			t.Errorf("%+v: got %+v", tc, r)
		}
	}
}

// TestClusterUpgradeFallsBack verifies that a node that cannot be upgraded in place is drained
// and restarted, and that the reason is printed once.
func TestClusterUpgradeFallsBack(t *testing.T) {
	f := hawser.Cluster(t, nil)
	f.RefuseUpgrade("n2", api.Errorf(api.ReasonUnsupported, "it is not running on Linux"))
	ctx, stop := context.WithCancel(t.Context())
	var ticking sync.WaitGroup
	ticking.Go(func() { f.TickUntil(ctx) })
	r := f.Run("cluster", "restart", "--upgrade", "n1", "n2")
	stop()
	ticking.Wait()
	for _, want := range []string{
		"n2 will be drained and restarted, because it cannot be upgraded in place: it is not running on Linux\n",
		"n2 restarted in ",
		"n1 upgraded in ",
		"sessions are balanced",
	} {
		if r.Code != command.ExitOK || strings.Count(r.Stdout, want) != 1 {
			t.Errorf("got %+v, want %q once", r, want)
		}
	}
}
