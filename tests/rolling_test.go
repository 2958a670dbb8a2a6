//go:build slow

package tests

import (
	"testing"
	"time"

	"hawser/tests/harness"
)

// gently holds the flags for a drain that is slow enough for a machine with few cores that
// also runs the clients. The short resume window makes sessions older than the window when
// they move, like most real sessions.
var gently = []string{"--node.drain_rate=150", "--node.drain_timeout=2m", "--cluster.move_within=1m", "--auth.resume_window=5s"}

// TestRollingRestart restarts three nodes one at a time under steady traffic and verifies
// that no client application notices.
func TestRollingRestart(t *testing.T) {
	t.Parallel()
	c := harness.StartCluster(t, harness.ClusterSetup{Nodes: 3, Args: gently})
	harness.NeedFiles(t, 20_000)
	channels := harness.ChannelNames(30)
	for _, n := range c.Nodes[1:] {
		c.Front.Route(n.ID, "") // overloads n1, so that many clients are relayed
	}
	w := c.Gather(harness.Scaled(t, 3000), channels)
	for _, n := range c.Nodes[1:] {
		c.Front.Route(n.ID, n.Edge)
	}
	p := harness.StartPublisher(t, c.NATS.URL(), channels, 2*time.Second)
	w.AwaitNews(p)
	t.Logf("%d clients on %v, all through n1", len(w.Listeners), w.SessionsByNode())

	for _, n := range c.Nodes {
		began := time.Now()
		c.Restart(n)
		c.AwaitRing()
		w.AwaitNews(p)
		t.Logf("%s was restarted in %v; sessions are on %v", n.ID, time.Since(began).Round(time.Millisecond), w.SessionsByNode())
	}
	p.Stop()
	w.AwaitLast(p)
	w.CheckUndisturbed()
	w.CheckHistory(p)
	for _, n := range c.Nodes {
		n.CheckAccounts()
	}
	if moves := w.CountMoves(); moves < uint64(len(w.Listeners)) {
		t.Errorf("%d moves of %d clients: want at least one of each", moves, len(w.Listeners))
	}
}
