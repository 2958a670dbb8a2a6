//go:build slow

package fabric

import (
	"testing"
	"time"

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
			f, lane := unchecked(t)
			say(t, f, "h.other", "1", "2")
			f.history.Wake()
			natstest.Eventually(t, "the stream is looked at", func() bool { return f.Streams()[0].LastSeq == 2 })
			before := f.Stats().HistoryChecks
			lane.Post(func() {
				l := lane.History.(*tracker)
				if outcome.overtaken {
					l.CheckAll()
				}
				l.firstChecks, l.idleChecks, l.recheckAt = nil, nil, l.now.AddDate(1, 0, 0) // cancel the scheduled checks
				c := l.channels["hw.live.acme.h.room"]
				l.handleCheck(c, c.chain.last, 0, history.End{Epoch: c.epoch, UpTo: outcome.upTo}, outcome.err)
			})
			natstest.Eventually(t, "another check follows", func() bool { return f.Stats().HistoryChecks > before })
		})
	}
}

// wantCheckAfterSilence simulates a network partition in which another node's server sends
// no heartbeats, although not for so long that f forgets it. It verifies that f compares its
// channels with their streams when the heartbeats resume.
func wantCheckAfterSilence(t *testing.T, f *Fabric, other string) {
	t.Helper()
	for _, n := range f.lanes {
		idle := make(chan struct{})
		n.Post(func() {
			l := n.History.(*tracker)
			l.firstChecks, l.idleChecks, l.recheckAt = nil, nil, time.Time{} // cancel the scheduled checks
			close(idle)
		})
		<-idle
	}
	before := f.Stats().HistoryChecks
	serverOf(f).Servers().RecordHeartbeat(other, "", time.Now().Add(-2*f.cfg.CanaryTimeout))
	natstest.Eventually(t, "the channels are checked", func() bool { return f.Stats().HistoryChecks > before })
}
