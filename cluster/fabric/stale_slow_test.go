//go:build slow

package fabric

import (
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/status"
	clientv1 "hawser/proto/client/v1"
)

// TestPositionOfALaggingReplicaIsRefused verifies that a position from a lagging replica is
// ignored. No loss is reported, new subscribers get the node's current position, and
// delivery continues without a gap.
func TestPositionOfALaggingReplicaIsRefused(t *testing.T) {
	for name, stale := range map[string]history.End{
		"older message": {Seq: 1, UpTo: 2},
		"none yet":      {UpTo: 2},
		"knows nothing": {},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStory(t)
			f := openFabric(t, storedConfig(t), s)
			eventuallyStored(t, f)
			follow(t, f, s, "h.room")
			say(t, f, "h.room", numbers(1, 3)...)
			s.wait("h.room", numbers(1, 3)...)
			joined := make(chan *clientv1.Position, 1)
			onChannel(t, f, "h.room", func(l *tracker, c *channel) {
				c.state = stateSkipping
				l.awaitPosition(c.subject, func(p *clientv1.Position, _ *status.Error) { joined <- p })
				a := stale
				a.Epoch = c.epoch
				l.handlePosition(c, a, nil)
			})
			if p := natstest.Take(t, "the position", joined); p.GetSeq() != 3 {
				t.Errorf("joined at %v, want 3", p)
			}
			say(t, f, "h.room", numbers(4, 5)...)
			s.wait("h.room", numbers(1, 5)...)
			if n := s.snapshot("h.room").lost; n != 0 {
				t.Errorf("got %d losses, want none", n)
			}
		})
	}
}

// TestIsolatedLeaderIsNotTrusted stops both followers of a stream. To the leader, this looks like a
// partition in which they have elected a successor.
func TestIsolatedLeaderIsNotTrusted(t *testing.T) {
	skipShort(t)
	t.Parallel()
	c, nodes := &inside{t: t}, map[string]*Fabric{}
	for _, id := range []string{"n1", "n2", "n3"} {
		nodes[id] = c.open(id, nil)
	}
	awaitCopies(t, nodes["n3"], 3)
	leader := nodes[nodes["n3"].Streams()[0].Replicas.Leader]
	js, _ := jetstream.New(leader.control.Connection)
	s := leader.history.Find("h.room")
	natstest.Eventually(t, "the stream has finished growing", func() bool {
		stream, err := js.Stream(t.Context(), s.Name)
		return err == nil && stream.CachedInfo().Cluster.Desired == nil
	})
	for _, f := range nodes {
		if f != leader {
			natstest.StopServer(serverOf(f).NATS())
		}
	}
	natstest.Eventually(t, "the followers could have held an election", func() bool {
		stream, err := js.Stream(t.Context(), s.Name)
		return err != nil || stream.CachedInfo().Cluster.Leader == "" ||
			!slices.ContainsFunc(stream.CachedInfo().Cluster.Replicas, func(p *jetstream.PeerInfo) bool { return p.Active < 4*time.Second })
	})
	checked := make(chan *status.Error, 1)
	s.AfterCheck(func(_ history.CheckResult, err *status.Error) { checked <- err })
	if natstest.Take(t, "the stream check", checked) == nil {
		t.Error("the check has accepted the state of the isolated leader")
	}
}
