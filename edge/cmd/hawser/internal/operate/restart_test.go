package operate

import (
	"context"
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
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/tests/testkit"
)

// TestClusterRestart verifies that the leader restarts last and that each node is running
// again before the next one stops.
func TestClusterRestart(t *testing.T) {
	testkit.SkipIfShort(t)
	f := hawser.Cluster(t, nil)
	ctx, stop := context.WithCancel(t.Context())
	ticked := make(chan struct{})
	go func() { // the test waits for this goroutine below
		defer close(ticked)
		f.TickUntil(ctx)
	}()
	r := f.Run("cluster", "restart", "n1", "n2")
	stop()
	<-ticked
	if r.Code != command.ExitOK {
		t.Fatalf("got %+v", r)
	}
	rest := r.Stdout
	for _, want := range []string{"restart order: n2, n1\n", "n2 is empty", "n2 restarted in ", "test → newer\n", "n1 is empty", "n1 restarted in ", "rebalancing: ", "sessions are balanced", "done"} {
		_, after, found := strings.Cut(rest, want)
		if !found {
			t.Fatalf("no %q, or not restart order, in:\n%s", want, r.Stdout)
		}
		rest = after
	}
	for id, want := range map[string]uint64{"n1": 2, "n2": 2, "n3": 1} {
		if n := f.View().Node(id); n.GetIncarnation() != want || n.GetDrain() != nil {
			t.Errorf("%s: got %v, want start %d without a drain", id, n, want)
		}
	}
}

// TestClusterRestartStops verifies that the restart does not begin if the cluster has a
// problem or a node cannot restart itself.
func TestClusterRestartStops(t *testing.T) {
	testkit.SkipIfShort(t)
	f := hawser.Cluster(t, nil)
	if r := f.Run("cluster", "restart", "n1", "n2", "--dry-run"); r.Code != command.ExitOK || !strings.Contains(r.Stdout, "nothing was restarted") {
		t.Errorf("dry run: %+v", r)
	}
	if r := f.Run("cluster", "restart"); r.Code != command.ExitFailed || !strings.Contains(r.Stderr, "n3 cannot restart itself") || !strings.Contains(r.Stderr, "then stop the node's process and start it again") {
		t.Errorf("n3 has no endpoint: %+v", r)
	}
	if r := f.Run("cluster", "restart", "n4"); r.Code != command.ExitUsage {
		t.Errorf("a node that is none: %+v", r)
	}
	f.SetTroubles("n1", &clusterv1.Trouble{What: "its certificate ends", Runbook: "certificates"})
	if r := f.Run("cluster", "restart", "n2", "--dry-run"); r.Code != command.ExitOK {
		t.Errorf("a certificate is no reason: %+v", r)
	}
	f.SetTroubles("n1", &clusterv1.Trouble{What: "publications of a backend were dropped", Runbook: "tenant-storage"})
	if r := f.Run("cluster", "restart", "n2", "--dry-run"); r.Code != command.ExitOK {
		t.Errorf("the drops that the previous restart has caused block the next: %+v", r)
	}
	f.SetTroubles("n3", &clusterv1.Trouble{What: "rejecting API calls", Runbook: apiRunbook})
	if r := f.Run("cluster", "restart", "n2", "--dry-run"); r.Code != command.ExitOK {
		t.Errorf("API calls that already fail block the restart: %+v", r)
	}
	f.SetTroubles("n3", &clusterv1.Trouble{What: "its disk is full", Runbook: "a-node-is-not-ready"})
	if r := f.Run("cluster", "restart", "n2"); r.Code != command.ExitFailed || !strings.Contains(r.Stderr, "n3: its disk is full") {
		t.Errorf("another node is unwell: %+v", r)
	}
	for id, n := range map[string]*clusterv1.Node{"n1": f.View().Node("n1"), "n2": f.View().Node("n2")} {
		if n.GetIncarnation() != 1 || n.GetDrain() != nil {
			t.Errorf("%s was touched: %v", id, n)
		}
	}
}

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
		_ = json.NewEncoder(w).Encode(api.Cluster{Leader: "n1", NATS: &api.NATS{Streams: []api.NATSStream{{Name: "new", Replicas: 3, Missing: 1}}}})
	}))
	defer proxy.Close()
	f.URLs = []string{proxy.URL}
	lagging.Store(1)
	if r := f.Run("cluster", "restart", "n2", "--dry-run"); r.Code != command.ExitOK || !strings.Contains(r.Stdout, "to catch up") {
		t.Errorf("a replica that catches up: got %+v", r)
	}
	lagging.Store(1000)
	if r := f.Run("cluster", "restart", "n2", "--wait=1ms"); r.Code != command.ExitFailed || !strings.Contains(r.Stderr, "2 of 3 healthy replicas") {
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
	for _, want := range []string{what + ": see RUNBOOK.md#a-release-makes-clients-jitter"} {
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
	if !strings.Contains(err, "hawser cluster restart --force n2 n3") || !strings.Contains(err, "previous binary") || strings.Contains(err, "undrain") {
		t.Errorf("after n1: got %q", err)
	}
	if err = (&restart{}).withResumeAdvice(errJitters, []string{"n2", "n3"}).Error(); !strings.Contains(err, "--force n2 n3") || !strings.Contains(err, "hawser node undrain n2") {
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
		if got := x.withResumeAdvice(command.ErrInterrupted, test.left).Error(); !strings.Contains(got, "stopped at "+test.left[0]+": interrupted\n") || !strings.Contains(got, test.want) {
			t.Errorf("%+v: got %q", test, got)
		}
	}
}
