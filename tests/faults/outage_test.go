//go:build slow

package faults

import (
	"errors"
	"slices"
	"syscall"
	"testing"
	"time"

	"hawser/cluster/admin/api"
	"hawser/edge/client"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestOutages verifies that a cluster of five nodes with external NATS survives a NATS outage, a frozen node
// and the loss of its quorum. All scenarios share one cluster and one set of clients under
// steady traffic.
func TestOutages(t *testing.T) {
	t.Parallel()
	c := harness.StartCluster(t, harness.ClusterSetup{
		Nodes:  5,
		Voters: 5,
		NATS:   harness.ExternalNATS,
		Errors: harness.EvictionErrors,
	})
	playOutages(c, outage{"NATS", loseNATS}, outage{"hang", hangNode}, outage{"quorum", loseQuorum})
}

// outage causes a fault and repairs it.
type outage struct {
	name string
	run  func(*harness.Cluster, *harness.Crowd, *harness.Publisher)
}

// playOutages runs the outages under traffic. Every client must keep its session and receive the whole history.
func playOutages(c *harness.Cluster, outages ...outage) {
	t := c.T
	harness.NeedFiles(t, 10_000)
	channels := harness.ChannelNames(10)
	w := c.Gather(harness.Scaled(t, 300), channels)
	p := harness.StartPublisher(t, c.NATSURL(), channels, time.Second)
	w.AwaitNews(p)
	for _, outage := range outages {
		w.ResetEvents()
		began := time.Now()
		outage.run(c, w, p)
		w.AwaitConnected()
		w.AwaitNews(p)
		t.Logf("%s: over after %v; sessions are on %v",
			outage.name, time.Since(began).Round(time.Millisecond), w.SessionsByNode())
	}
	p.Stop()
	w.AwaitLast(p)
	w.CheckSessions()
	w.CheckHistory(p)
	c.CheckOneHome(w)
	for _, n := range c.Live() {
		n.CheckAccounts()
	}
}

// loseNATS kills the NATS server. No node may be evicted, because no node is at fault.
// Connections must stay open, and publications made during the outage must arrive when NATS
// returns.
func loseNATS(c *harness.Cluster, w *harness.Crowd, p *harness.Publisher) {
	before := c.Nodes[0].MustView()
	c.External.Kill()
	for _, n := range c.Live() {
		testkit.Eventually(c.T, n.ID+": /readyz is red", func() bool { return !n.Ready() })
	}
	testkit.Stays(c.T, evictable, "all nodes are in the ring", func() bool {
		v := c.Nodes[0].MustView()
		return slices.Equal(v.Ring.Nodes(), before.Ring.Nodes())
	})
	if n := w.Count((*harness.Listener).Disturbed); n > 0 {
		c.T.Errorf("%d clients saw a disconnect while NATS was away, want none", n)
	}
	c.External.Restart()
	for _, n := range c.Live() {
		testkit.Eventually(c.T, n.ID+": /readyz is green again", n.Ready)
	}
	w.AwaitNews(p)
	if n := w.Count((*harness.Listener).Disturbed); n > 0 {
		c.T.Errorf("%d clients saw a disconnect when NATS came back, want none", n)
	}
	c.AwaitRing()
}

// evictable is the period of silence after which a node is certain to be evicted. Eviction
// usually takes two to three seconds.
const evictable = 8 * time.Second

// hangNode freezes a node and verifies that the cluster continues without it. When the node
// resumes, it must detect its eviction and rejoin as a new incarnation. It must not keep
// any session that now has a different home node.
func hangNode(c *harness.Cluster, w *harness.Crowd, p *harness.Publisher) {
	frozen := harness.Without(c.Live(), c.Leader())[0]
	before := c.Incarnation(frozen)
	hit := w.ListenersOn(frozen)
	frozen.Signal(syscall.SIGSTOP)
	c.Front.Route(frozen.ID, "")
	frozen.Up = false
	began := time.Now()
	c.AwaitDown(frozen)
	c.T.Logf("hang: SIGSTOP to down in the ring %v", time.Since(began).Round(time.Millisecond))
	cut := hit[:len(hit)/2]
	for _, l := range cut {
		l.Cut()
	}
	testkit.Within(c.T, harness.DrainTime,
		"clients of the frozen node that lost their network are back elsewhere", func() bool {
			return !slices.ContainsFunc(cut, func(l *harness.Listener) bool {
				node, _ := l.Route()
				return !l.Connected() || node == frozen.ID
			})
		})
	w.AwaitNewsOf(p, slices.DeleteFunc(slices.Clone(w.Listeners), func(l *harness.Listener) bool {
		return slices.Contains(hit, l)
	}))
	frozen.Signal(syscall.SIGCONT)
	frozen.Up = true
	testkit.Eventually(c.T, frozen.ID+" is back as a new incarnation", func() bool {
		return c.Incarnation(frozen) == before+1
	})
	c.AwaitRing()
	c.Front.Route(frozen.ID, frozen.Edge)
	for _, l := range w.Listeners {
		if l.Disturbed() && !slices.Contains(hit, l) {
			c.T.Errorf("client %d on %s saw a disconnect, and was not on %s",
				l.Number, l.Client.Session().Node, frozen.ID)
		}
	}
	w.AwaitConnected()
	c.CheckOneHome(w)
}

// loseQuorum kills three of five voters. The other two must keep using the current
// placement ring and accept new clients. Changes to the ring must be rejected until a third
// voter returns.
func loseQuorum(c *harness.Cluster, w *harness.Crowd, p *harness.Publisher) {
	t := c.T
	leader := c.Leader()
	lost := []*harness.Node{leader, harness.Without(c.Live(), leader)[0], harness.Without(c.Live(), leader)[1]}
	c.Crash(lost...)
	left := c.Live()
	before := left[0].MustView()
	testkit.Eventually(t, "nobody leads", func() bool {
		answer, err := left[0].AdminClient().Cluster(t.Context(), harness.Stale)
		return err == nil && answer.Leader == ""
	})
	w.AwaitConnected()
	w.AwaitNews(p)
	fresh := harness.DialSDK(t, nil, client.Config{
		URL:  "ws://" + harness.FrontAddress + "/ws/demo",
		Dial: c.Front.Dial,
	})
	if node := fresh.Session().Node; !slices.Contains(harness.IDs(left), node) {
		t.Errorf("a new session is on %s; want one of %v", node, harness.IDs(left))
	}
	if err := fresh.Close(testkit.Context(t)); err != nil {
		t.Error(err)
	}
	for _, n := range left {
		_, err := n.AdminClient().SetWeight(testkit.Context(t), n.ID, 50)
		wantReason(t, err, api.ReasonNoLeader)
		got := n.MustView()
		if got.State.GetVersion() != before.State.GetVersion() ||
			got.State.GetRingHash() != before.State.GetRingHash() {
			t.Errorf("%s: ring version %d without a quorum, want %d as before",
				n.ID, got.State.GetVersion(), before.State.GetVersion())
		}
	}
	began := time.Now()
	c.Start(lost...)
	if _, err := c.Admin().SetWeight(testkit.Context(t), left[0].ID, 100); err != nil {
		t.Errorf("with the quorum back: %v", err)
	}
	c.AwaitRing()
	t.Logf("quorum: all in the ring %v after the start of those that were lost",
		time.Since(began).Round(time.Millisecond))
	for _, n := range c.Live() {
		got := n.MustView().Node(left[0].ID)
		if got.GetWeight() != 100 || got.GetState() != clusterv1.NodeState_NODE_STATE_ACTIVE {
			t.Errorf("%s has %s as %v with weight %d; want active with 100",
				n.ID, left[0].ID, got.GetState(), got.GetWeight())
		}
	}
}

// wantReason verifies that err is an admin API error with the given reason.
func wantReason(t *testing.T, err error, want api.Reason) {
	t.Helper()
	var refused *api.Error
	if !errors.As(err, &refused) || refused.Reason != want {
		t.Errorf("got error %v, want reason %s", err, want)
	}
}
