package check

import (
	"time"

	"hawser/sim/event"
)

// silent checks invariant I2: a client is notified whenever it misses publications.
type silent struct {
	*runState
	*verdict
}

func newSilent(s *runState, v *verdict) Checker { return &silent{s, v} }

func (c *silent) Observe(e *event.Event) {
	l := c.ledger
	if l.leapt != nil && !c.hostile[l.leapt.client] {
		c.recordViolation("client %s on channel %s skipped from seq %d to %d without a gap notification and missed %s at seq %d", l.leapt.client, l.channelOf(e), l.leapt.from, l.leapTo, e.ID, e.Seq)
	}
	h := &l.delivery
	if e.Kind != event.Delivered || !h.known || e.Seq == 0 || c.hostile[e.Client] {
		return
	}
	c.countChecks(1)
	switch {
	case h.jumped:
		c.recordViolation("client %s on channel %s received publication %s from epoch %q after %s without being notified of the epoch change", e.Client, e.Channel, e.ID, e.Epoch, h.before)
	case h.missed != nil:
		c.recordViolation("client %s on channel %s received publication %s at seq %d after position %s without a gap notification and missed %s at seq %d", e.Client, e.Channel, e.ID, e.Seq, h.before, h.missed.id, h.missed.seq)
	}
}

// Finish implements Checker.
func (*silent) Finish(time.Duration) {}

// purgeStream is the ID of the fault that purges history. After a purge, the server cannot
// verify a client's position, even if the client has not missed any publications.
const purgeStream = "F55"

// needless checks invariant I16: a client that is up to date is never notified of a gap.
// The invariant holds for any retention setting, because history always removes a channel's
// older publications before the latest one.
type needless struct {
	*runState
	*verdict
	purged bool
}

func newNeedless(s *runState, v *verdict) Checker { return &needless{runState: s, verdict: v} }

func (c *needless) Observe(e *event.Event) {
	c.purged = c.purged || e.Kind == event.FaultBegan && e.Fault == purgeStream
	if e.Epoch == "" || c.purged || c.hostile[e.Client] || e.Kind != event.Gap && (e.Kind != event.Subscribed || !e.OK) {
		return
	}
	c.countChecks(1)
	if stood := c.ledger.stood; e.Kind == event.Gap && stood.epoch == e.Epoch && !c.ledger.hasLater(e.Channel, stood) {
		c.recordViolation("client %s on channel %s was notified of a gap up to seq %d, although it had already received every publication (the latest is at %s)", e.Client, e.Channel, e.Seq, stood)
	}
}

// Finish implements Checker.
func (*needless) Finish(time.Duration) {}
