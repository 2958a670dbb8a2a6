//go:build slow

package ordered

import (
	"testing"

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
			r := newRig(t, nil)
			r.follow("h.room")
			r.say("h.room", numbers(1, 3)...)
			r.wait("h.room", numbers(1, 3)...)
			joined := make(chan *clientv1.Position, 1)
			r.onChannel("h.room", func(l *tracker, c *channel) {
				c.state = stateSkipping
				l.awaitPosition(c.subject, func(p *clientv1.Position, _ *status.Error) { joined <- p })
				a := stale
				a.Epoch = c.epoch
				l.handlePosition(c, a, nil)
			})
			if p := natstest.Take(t, "the position", joined); p.GetSeq() != 3 {
				t.Errorf("joined at %v, want 3", p)
			}
			r.say("h.room", numbers(4, 5)...)
			r.wait("h.room", numbers(1, 5)...)
			if n := r.snapshot("h.room").lost; n != 0 {
				t.Errorf("got %d losses, want none", n)
			}
		})
	}
}
