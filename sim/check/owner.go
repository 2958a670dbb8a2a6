package check

import (
	"time"

	"hawser/sim/event"
)

// fenceWithin is how long two connections may be active for the same session while their
// nodes can reach each other.
const fenceWithin = 5 * time.Second

// owner checks invariant I5: each session belongs to only one connection at a time.
type owner struct {
	*runState
	*verdict
	taken map[string]takeover // keyed by session ID
}

// takeover records when a client took over a session from another client.
type takeover struct {
	by string
	at time.Duration
}

func newOwner(s *runState, v *verdict) Checker {
	return &owner{runState: s, verdict: v, taken: make(map[string]takeover)}
}

func (c *owner) Observe(e *event.Event) {
	switch e.Kind {
	case event.Connected:
		if t, known := c.taken[e.Session]; !known || t.by != e.Client {
			c.taken[e.Session] = takeover{e.Client, e.At}
		}
	case event.Delivered:
		c.checkDelivery(e)
	case event.JournalClosed:
		if a := c.journal.closed; a != nil {
			c.checkOverlap(a, c.journal.open[a.session], c.recordViolation)
		}
	case event.Settled:
		for _, session := range sortedKeys(c.journal.open) {
			for i, a := range c.journal.open[session] {
				c.checkOverlap(a, c.journal.open[session][:i], c.recordSuspicion)
			}
		}
	}
}

// checkDelivery verifies that a client does not receive new publications after another
// client has taken over its session.
func (c *owner) checkDelivery(e *event.Event) {
	who := c.Client(e.Client)
	t := c.taken[who.Session]
	post := c.ledger.delivery.post
	if t.by == "" || t.by == e.Client || post == nil {
		return
	}
	c.countChecks(1)
	if post.sent > t.at+fenceWithin && !c.wasDisturbed(who.Node, e.At-t.at) {
		c.recordViolation("client %s on channel %s received publication %s from %s for session %s, which %s had taken over %s earlier", e.Client, e.Channel, e.ID, who.Node, who.Session, t.by,
			(e.At - t.at).Round(time.Millisecond))
	}
}

// checkOverlap verifies that the given connection did not overlap for too long with other
// connections of the same session. A brief overlap is normal while a client moves to
// another node.
func (c *owner) checkOverlap(a *account, others []*account, record func(string, ...any)) {
	for _, older := range others {
		newer := a
		if older.opened > newer.opened {
			older, newer = newer, older
		}
		c.countChecks(1)
		since, most := c.Now-newer.opened, c.times.MoveWithin+fenceWithin
		if since > most && !c.wasDisturbed(older.node, since+most) && !c.wasDisturbed(newer.node, since+most) && !c.journalEventsLost(c.Now-older.opened) {
			if older != a && c.journal.hasProcessEnded(older) {
				record = c.recordSuspicion
			}
			record("%s kept generation %d of session %s open for %s after a newer connection opened; the limit is %s", older.node, older.generation, older.session,
				since.Round(time.Millisecond), most)
		}
	}
}

// Finish implements Checker.
func (*owner) Finish(time.Duration) {}
