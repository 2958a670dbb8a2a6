package ordered

import (
	"testing"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/natstest"
)

// unchecked opens a node that subscribes to h.room, and disables the scheduled checks of
// that channel.
func unchecked(t *testing.T) *rig {
	t.Helper()
	r := newRig(t, nil)
	r.follow("h.room")
	r.stopChecks("h.room")
	return r
}

// TestCheckWhenLiveAgain verifies that a channel that is not live when its NATS connection reconnects
// is checked once it becomes live. Like any other channel, it may have missed publications
// during the outage.
func TestCheckWhenLiveAgain(t *testing.T) {
	for name, state := range map[string]channelState{
		"comparing": stateComparing,
		"healing":   stateRepairing,
		"doubt":     stateVerifying,
	} {
		t.Run(name, func(t *testing.T) {
			r := unchecked(t)
			before := r.Counters.Checks.Load()
			r.onChannel("h.room", func(l *tracker, c *channel) {
				c.state, c.checking = state, false
				auditNow(c)
				l.resumeDelivery(c)
			})
			natstest.Eventually(t, "a check follows", func() bool { return r.Counters.Checks.Load() > before })
		})
	}
}

// TestCheckOfABusyChannel verifies that checking a busy channel does not trigger a repair.
// The check finds a last message that the node has already passed or is about to receive. A
// repair could fail, because the stream may have removed messages that are still in
// transit.
func TestCheckOfABusyChannel(t *testing.T) {
	r := newRig(t, nil)
	r.follow("h.room")
	r.say("h.room", numbers(1, 9)...)
	r.wait("h.room", numbers(1, 9)...)
	r.onChannel("h.room", func(l *tracker, c *channel) {
		l.handleCheck(c, 5, 0, history.End{Epoch: c.epoch, Seq: 6, UpTo: 6}, nil)
		if c.state != stateLive {
			t.Error("an answer from before the last messages: the channel is doubted")
		}
		c.target = 10
		l.repairIfOverdue(c, 8)
		if c.state != stateLive {
			t.Error("messages come: the channel is read from the stream")
		}
		l.repairIfOverdue(c, 9)
		if c.state != stateRepairing {
			t.Error("no message came: the channel is not read from the stream")
		}
	})
}
