package operate

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"hawser/cluster/admin/api"
	"hawser/edge/cmd/hawser/internal/command"
)

func TestRestartWaitsForReplicas(t *testing.T) {
	f := hawser.Cluster(t, nil)
	target, err := url.Parse(f.URLs[0])
	if err != nil {
		t.Fatal(err)
	}
	var lagging atomic.Int64 // number of further responses in which a replica is behind
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/cluster" || lagging.Add(-1) < 0 {
			httputil.NewSingleHostReverseProxy(target).ServeHTTP(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(api.Cluster{
			Leader: "n1",
			NATS:   &api.NATS{Streams: []api.NATSStream{{Name: "new", Replicas: 3, Missing: 1}}},
		})
	}))
	defer proxy.Close()
	f.URLs = []string{proxy.URL}
	lagging.Store(1)
	r := f.Run("cluster", "restart", "n2", "--dry-run")
	if r.Code != command.ExitOK || !strings.Contains(r.Stdout, "to catch up") {
		t.Errorf("a replica that catches up: got %+v", r)
	}
	lagging.Store(1000)
	if r := f.Run("cluster", "restart", "n2", "--wait=1ms"); r.Code != command.ExitFailed ||
		!strings.Contains(r.Stderr, "2 of 3 healthy replicas") {
		t.Errorf("a replica that stays behind: got %+v", r)
	}
}

// TestRestartStopsForItsRelease verifies that the rollout stops if the new release causes
// client jitter. The upgraded nodes can still be restarted to roll them back.
func TestRestartStopsForItsRelease(t *testing.T) {
	f := hawser.Cluster(t, nil)
	const what = "release newer makes round trips of clients jitter on n1, n3"
	f.SetJitter("n1", what)
	f.SetJitter("n3", what)
	r := f.Run("cluster", "restart", "n2")
	for _, want := range []string{what + ": see RUNBOOK.md#a-release-causes-jitter"} {
		if r.Code != command.ExitFailed || !strings.Contains(r.Stderr, want) {
			t.Errorf("got %+v, want it to fail with %q", r, want)
		}
	}
	for _, args := range [][]string{{"n1"}, {"n2", "--force"}} {
		if r := f.Run(append([]string{"cluster", "restart", "--dry-run"}, args...)...); r.Code != command.ExitOK {
			t.Errorf("%v: got %+v, want it allowed", args, r)
		}
	}
	err := (&restart{restarted: true}).withResumeAdvice(errJitters, []string{"n1", "n2", "n3"}).Error()
	if !strings.Contains(err, "hawser cluster restart --force n2 n3") || !strings.Contains(err, "previous binary") ||
		strings.Contains(err, "undrain") {
		t.Errorf("after n1: got %q", err)
	}
	err = (&restart{}).withResumeAdvice(errJitters, []string{"n2", "n3"}).Error()
	if !strings.Contains(err, "--force n2 n3") || !strings.Contains(err, "hawser node undrain n2") {
		t.Errorf("before n2: got %q", err)
	}
}

// TestRestartGoesOn verifies that the advice for continuing omits a node that has already
// restarted.
func TestRestartGoesOn(t *testing.T) {
	for _, test := range []struct {
		again bool
		left  []string
		want  string
	}{
		{false, []string{"n1", "n2"}, "hawser cluster restart n1 n2\n"},
		{true, []string{"n1", "n2"}, "hawser cluster restart n2"},
		{true, []string{"n2"}, "no other nodes remain"},
	} {
		x := &restart{restarted: test.again}
		got := x.withResumeAdvice(command.ErrInterrupted, test.left).Error()
		if !strings.Contains(got, "stopped at "+test.left[0]+": interrupted\n") || !strings.Contains(got, test.want) {
			t.Errorf("%+v: got %q", test, got)
		}
	}
}
