//go:build slow

package ordered

import (
	"testing"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/status"
)

// TestCheckAgain verifies that an inconclusive check is repeated promptly, rather than 30
// seconds later. A check is inconclusive if it started before a reconnect, reached a
// lagging replica, or failed.
func TestCheckAgain(t *testing.T) {
	for name, outcome := range map[string]struct {
		overtaken bool
		upTo      uint64 // position of the replica; the stream has two messages
		err       *status.Error
	}{
		"overtaken": {overtaken: true, upTo: 2},
		"lagging":   {upTo: 1},
		"failed":    {err: status.ErrUnusable},
	} {
		t.Run(name, func(t *testing.T) {
			r := unchecked(t)
			r.say("h.other", "1", "2")
			r.history.Wake()
			natstest.Eventually(t, "the stream is looked at", func() bool { return r.stream().Report().LastSeq == 2 })
			before := r.Counters.Checks.Load()
			r.onChannel("h.room", func(l *tracker, c *channel) {
				if outcome.overtaken {
					auditNow(c)
				}
				cancelChecks(c)
				l.handleCheck(c, c.chain.last, 0, history.End{Epoch: c.epoch, UpTo: outcome.upTo}, outcome.err)
			})
			natstest.Eventually(t, "another check follows", func() bool { return r.Counters.Checks.Load() > before })
		})
	}
}
