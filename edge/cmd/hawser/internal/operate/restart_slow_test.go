//go:build slow

package operate

import (
	"context"
	"strings"
	"testing"

	"hawser/edge/cmd/hawser/internal/command"
	clusterv1 "hawser/proto/cluster/v1"
)

// TestClusterRestart verifies that the leader restarts last and that each node is running
// again before the next one stops.
func TestClusterRestart(t *testing.T) {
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
	for _, want := range []string{
		"restart order: n2, n1\n", "n2 is empty", "n2 restarted in ", "test → newer\n", "n1 is empty",
		"n1 restarted in ", "rebalancing: ", "sessions are balanced", "done",
	} {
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
	f := hawser.Cluster(t, nil)
	r := f.Run("cluster", "restart", "n1", "n2", "--dry-run")
	if r.Code != command.ExitOK || !strings.Contains(r.Stdout, "nothing was restarted") {
		t.Errorf("dry run: %+v", r)
	}
	if r := f.Run("cluster", "restart"); r.Code != command.ExitFailed ||
		!strings.Contains(r.Stderr, "n3 cannot restart itself") ||
		!strings.Contains(r.Stderr, "then stop the node's process and start it again") {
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
	if r := f.Run("cluster", "restart", "n2"); r.Code != command.ExitFailed ||
		!strings.Contains(r.Stderr, "n3: its disk is full") {
		t.Errorf("another node is unwell: %+v", r)
	}
	for id, n := range map[string]*clusterv1.Node{"n1": f.View().Node("n1"), "n2": f.View().Node("n2")} {
		if n.GetIncarnation() != 1 || n.GetDrain() != nil {
			t.Errorf("%s was touched: %v", id, n)
		}
	}
}
