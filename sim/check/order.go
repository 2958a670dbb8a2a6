package check

import (
	"time"

	"hawser/sim/event"
	"hawser/sim/scenario"
)

// order checks invariant I3: all clients receive publications in the same order.
type order struct {
	*runState
	*verdict
}

func newOrder(s *runState, v *verdict) Checker { return &order{s, v} }

func (c *order) Observe(e *event.Event) {
	if e.Kind != event.Delivered && e.Kind != event.Acked {
		return
	}
	if p := c.ledger.posts[e.ID]; p != nil && e.Seq > 0 && p.after.seq > 0 && p.after.epoch == e.Epoch {
		c.countChecks(1)
		if e.Seq <= p.after.seq {
			c.recordViolation("publication %s on channel %s was sent after the publication at %s was acknowledged, but was stored before that publication, at seq %d", e.ID, p.channel, p.after, e.Seq)
		}
	}
	h := &c.ledger.delivery
	if e.Kind != event.Delivered || !h.known || c.hostile[e.Client] {
		return
	}
	c.countChecks(1)
	switch {
	case h.other != "":
		c.recordViolation("client %s on channel %s received publication %s at %s:%d, but other clients received %s at that position", e.Client, e.Channel, e.ID, e.Epoch, e.Seq, h.other)
	case h.late && e.Seq > 0:
		c.recordViolation("client %s on channel %s received publication %s at seq %d out of order, after position %s", e.Client, e.Channel, e.ID, e.Seq, h.before)
	case h.late && !c.mayReceiveStale(e.Client) && !c.mayBeDelayed(h.post):
		c.recordViolation("client %s on channel %s received publication %s after a later publication from %s", e.Client, e.Channel, e.ID, h.post.by)
	}
}

// mayBeDelayed reports whether p may have waited in the NATS connection of a node that its
// publisher has since left.
func (c *order) mayBeDelayed(p *posted) bool {
	return p.via != "" && p.via != c.Client(p.by).Node && c.Faults.Affecting(p.via, "", natsHangs)&event.Unplanned != 0
}

// Finish implements Checker.
func (*order) Finish(time.Duration) {}

// duplicates checks invariant I4: no publication is delivered twice.
type duplicates struct {
	*runState
	*verdict
}

func newDuplicates(s *runState, v *verdict) Checker { return &duplicates{s, v} }

func (c *duplicates) Observe(e *event.Event) {
	h := &c.ledger.delivery
	if e.Kind != event.Delivered || !h.known && e.Seq > 0 || c.hostile[e.Client] {
		return
	}
	c.countChecks(1)
	if h.again && (e.Seq > 0 || !c.mayReceiveStale(e.Client)) {
		c.recordViolation("client %s on channel %s received publication %s (seq %d) twice", e.Client, e.Channel, e.ID, e.Seq)
	}
	if p := c.ledger.posts[e.ID]; p != nil && e.Seq > 0 {
		c.checkStoredOnce(p, position{e.Epoch, e.Seq})
	}
}

// checkStoredOnce verifies that a client's publication has only one position. It ignores backends,
// because they retry, and NATS stores a retry again if it arrives after the deduplication window.
func (c *duplicates) checkStoredOnce(p *posted, at position) {
	switch {
	case p.delivered.seq == 0:
		p.delivered = at
	case p.delivered.seq != at.seq && scenario.MatchesHost("client*", p.by):
		c.recordViolation("publication %s on channel %s was stored twice, at %s and at %s", p.id, p.channel, p.delivered, at)
	}
}

// Finish implements Checker.
func (*duplicates) Finish(time.Duration) {}
