package fabric

import (
	"testing"
	"time"

	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/natstest"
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
