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

// unchecked opens a node that follows h.room on the lane, and no longer compares it with its
// stream.
func unchecked(t *testing.T) (*Fabric, *bus.Lane) {
	t.Helper()
	s := newStory(t)
	f := openFabric(t, storedConfig(t), s)
	eventuallyStored(t, f)
	follow(t, f, s, "h.room")
	compareNever(t, f)
	return f, f.lanes.Of("hw.live.acme.h.room")
}

// TestCheckAgain: a check may have seen the stream as it was before a reconnect, or a
// replica that lags, or nothing. Another follows at once, not half a minute later.
func TestCheckAgain(t *testing.T) {
	testkit.SkipIfShort(t)
	for name, outcome := range map[string]struct {
		overtaken bool
		upTo      uint64 // of two messages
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
				l.firstChecks, l.idleChecks, l.recheckAt = nil, nil, l.now.AddDate(1, 0, 0) // those that are due by the clock
				c := l.channels["hw.live.acme.h.room"]
				l.handleCheck(c, c.chain.last, 0, history.End{Epoch: c.epoch, UpTo: outcome.upTo}, outcome.err)
			})
			natstest.Eventually(t, "another check follows", func() bool { return f.Stats().HistoryChecks > before })
		})
	}
}

// TestCheckWhenLiveAgain: a channel that is not live when its link is back has missed what
// was published until then, as others have, and is checked when it is live.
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
				l.firstChecks, l.idleChecks, l.recheckAt = nil, nil, time.Time{} // those that are due by the clock
				l.resumeDelivery(c)
			})
			natstest.Eventually(t, "a check follows", func() bool { return f.Stats().HistoryChecks > before })
		})
	}
}

// wantCheckAfterSilence: the server of another node was not heard for an hour, as behind
// a cut cable. When it is heard again, f compares its channels with their streams.
func wantCheckAfterSilence(t *testing.T, f *Fabric, other string) {
	t.Helper()
	for _, n := range f.lanes {
		idle := make(chan struct{})
		n.Post(func() {
			l := n.History.(*tracker)
			l.firstChecks, l.idleChecks, l.recheckAt = nil, nil, time.Time{} // those that are due by the clock
			close(idle)
		})
		<-idle
	}
	before := f.Stats().HistoryChecks
	f.server.Servers().RecordHeartbeat(other, "", time.Now().Add(-time.Hour))
	natstest.Eventually(t, "the channels are checked", func() bool { return f.Stats().HistoryChecks > before })
}
