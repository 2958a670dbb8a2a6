//go:build slow

package lifecycle

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"hawser/tests/harness"
)

// TestRollingRestart restarts three nodes one at a time under steady traffic and verifies
// that no client application notices. Half of the clients are on a network that blocks
// WebSockets. These clients must also use HTTP when they move to another node.
func TestRollingRestart(t *testing.T) {
	t.Parallel()
	// With anonymous access, plain HTTP otherwise accepts only local host names.
	named := "--edge.origins=http://balancer"
	// All clients share this process. If it is short of CPU time, faster moves queue up until they time out.
	rate := fmt.Sprint("--node.drain_rate=", min(150, harness.Scaled(t, 400)))
	args := append(slices.Clone(harness.GentleDrain), named, rate)
	c := harness.StartCluster(t, harness.ClusterSetup{Nodes: 3, Args: args})
	harness.NeedFiles(t, 20_000)
	channels := harness.ChannelNames(30)
	for _, n := range c.Nodes[1:] {
		c.Front.Route(n.ID, "") // overloads n1, so that many clients are relayed
	}
	sockets := c.Gather(harness.Scaled(t, 3000), channels)
	for _, n := range c.Nodes[1:] {
		c.Front.Route(n.ID, n.Edge)
	}
	f := new(harness.Firewall)
	c.Guard = f.Guard
	blocked := c.Gather(harness.Scaled(t, 3000), channels)
	everyone := &harness.Crowd{T: t, Listeners: slices.Concat(sockets.Listeners, blocked.Listeners)}
	p := harness.StartPublisher(t, c.NATSURL(), channels, 2*time.Second)
	everyone.AwaitNews(p)
	t.Logf("%d WebSocket clients on %v, all through n1", len(sockets.Listeners), sockets.SessionsByNode())

	for _, n := range c.Nodes {
		began := time.Now()
		c.Restart(n)
		c.AwaitRing()
		everyone.AwaitNews(p)
		t.Logf("%s was restarted in %v; sessions are on %v",
			n.ID, time.Since(began).Round(time.Millisecond), everyone.SessionsByNode())
	}
	p.Stop()
	for _, w := range []*harness.Crowd{sockets, blocked} {
		w.AwaitLast(p)
		w.CheckUndisturbed()
		w.CheckHistory(p)
		if moves := w.CountMoves(); moves < uint64(len(w.Listeners)) {
			t.Errorf("%d moves of %d clients: want at least one of each", moves, len(w.Listeners))
		}
	}
	for _, n := range c.Nodes {
		n.CheckAccounts()
	}
	if refused := f.Refused.Load(); refused < int64(len(blocked.Listeners)) {
		t.Errorf("%d WebSockets were refused to %d clients, want each client to have tried",
			refused, len(blocked.Listeners))
	}
}
