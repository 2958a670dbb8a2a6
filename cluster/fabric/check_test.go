package fabric

import (
	"testing"
	"time"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/status"
	"hawser/tests/testkit"
)

// unchecked opens a node that subscribes to h.room, and disables the scheduled checks of
// that channel. It returns the node and the channel's lane.
func unchecked(t *testing.T) (*Fabric, *bus.Lane) {
	t.Helper()
	s := newStory(t)
	f := openFabric(t, storedConfig(t), s)
	eventuallyStored(t, f)
	follow(t, f, s, "h.room")
	compareNever(t, f)
	return f, f.lanes.Of("hw.live.acme.h.room")
}

// TestCheckAgain verifies that an inconclusive check is repeated promptly, rather than 30
// seconds later. A check is inconclusive if it started before a reconnect, reached a
// lagging replica, or failed.
func TestCheckAgain(t *testing.T) {
	testkit.SkipIfShort(t)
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

// TestCheckWhenLiveAgain verifies that a channel that is not live when its link reconnects
// is checked once it becomes live. Like any other channel, it may have missed publications
// during the outage.
func TestCheckWhenLiveAgain(t *testing.T) {
	for name, state := range map[string]channelState{"comparing": stateComparing, "healing": stateRepairing, "doubt": stateVerifying} {
		t.Run(name, func(t *testing.T) {
			f, lane := unchecked(t)
			before := f.Stats().HistoryChecks
			lane.Post(func() {
				l := lane.History.(*tracker)
				c := l.channels["hw.live.acme.h.room"]
				c.state, c.checking = state, false
				l.CheckAll()
				l.firstChecks, l.idleChecks, l.recheckAt = nil, nil, time.Time{} // cancel the scheduled checks
				l.resumeDelivery(c)
			})
			natstest.Eventually(t, "a check follows", func() bool { return f.Stats().HistoryChecks > before })
		})
	}
}

// wantCheckAfterSilence simulates a network partition in which another node's server sends
// no heartbeats for an hour. It verifies that f compares its channels with their streams
// when the heartbeats resume.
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
	f.server().Servers().RecordHeartbeat(other, "", time.Now().Add(-time.Hour))
	natstest.Eventually(t, "the channels are checked", func() bool { return f.Stats().HistoryChecks > before })
}
