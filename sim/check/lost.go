package check

import (
	"time"

	"hawser/sim/event"
)

// lateness is the time allowed between the acknowledgment of a publication and its delivery
// when no fault is active.
const lateness = 5 * time.Second

// lost checks invariant I1: acknowledged publications always reach their subscribers.
type lost struct {
	*runState
	*verdict
	acks *clientAcks
	done bool
}

func newLost(s *runState, v *verdict) Checker {
	return &lost{runState: s, verdict: v, acks: newClientAcks(s)}
}

func (c *lost) Observe(e *event.Event) {
	c.acks.observe(e)
	l := c.ledger
	switch e.Kind {
	case event.Delivered:
		if h := &l.delivery; h.known && e.Seq > 0 && !c.hostile[e.Client] {
			c.countChecks(1)
			if h.missed != nil && h.missed.acked > 0 {
				c.recordViolation("client %s on channel %s received publication %s after position %s but never received %s, which was acknowledged at seq %d", e.Client, e.Channel, e.ID, h.before, h.missed.id, h.missed.seq)
			}
		}
	case event.Acked:
		if l.leapt != nil && !c.hostile[l.leapt.client] {
			c.recordViolation("client %s on channel %s skipped from seq %d to %d and missed %s, which was acknowledged at seq %d", l.leapt.client, l.channelOf(e), l.leapt.from, l.leapTo, e.ID, e.Seq)
		}
	case event.ClientEnded:
		// A client detects a dead network path only after the ping interval and pong
		// timeout have passed.
		if c.Faults.Affecting("", "", c.times.detectionLimit()+reconnectWithin)&event.Unplanned == 0 && !c.Settled.Happened {
			for _, channel := range sortedKeys(c.ledger.left) {
				c.checkCaughtUp(c.ledger.left[channel])
			}
		}
	case event.Settled:
		c.checkLastPublications()
	}
}

// Finish implements Checker.
func (c *lost) Finish(at time.Duration) {
	if c.Healed.Happened && at-c.Healed.At >= c.scenario.Settle && c.scenario.Settle > 0 {
		c.checkLastPublications()
	}
}

// checkLastPublications checks whether any subscriber is missing the last publications of a
// channel. The check is skipped unless clients have had time to catch up.
func (c *lost) checkLastPublications() {
	if c.done || c.Faults.Affecting("", "", c.times.reconnectLimit()-1)&event.Unplanned != 0 {
		return
	}
	c.done = true
	for _, r := range c.ledger.allReaders() {
		c.checkCaughtUp(r)
	}
	c.acks.reportLost(func(p *posted, r *reader, ago time.Duration) {
		c.recordViolation("publication %s was acknowledged to its publisher %s %s ago but was never delivered, although %s stayed subscribed to %s", p.id, p.by, ago.Round(time.Millisecond), r.client, p.channel)
	})
}

// checkCaughtUp verifies that a subscriber has received the latest publication that should
// have arrived by now. It skips disconnected subscribers, because they may still resume.
func (c *lost) checkCaughtUp(r *reader) {
	who := c.Client(r.client)
	if c.hostile[r.client] || !r.subscribed || who.Cut.Happened || c.Now-who.Since < lateness {
		return
	}
	due, ok := c.ledger.lastDue(r, c.Now-lateness)
	if !ok {
		return
	}
	c.countChecks(1)
	if due.seq > r.at.seq || due.epoch != r.at.epoch {
		c.recordViolation("client %s on channel %s is still at position %s without a gap notification, although %s was acknowledged %s ago at %s", r.client, r.channel, r.at, due.id,
			(c.Now - due.acked).Round(time.Millisecond), due.position)
	}
}
