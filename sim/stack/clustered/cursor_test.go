//go:build slow

package clustered

import (
	"fmt"
	"time"

	clientv1 "hawser/proto/client/v1"
	"hawser/sim/testbed/ledger"
)

// This file checks P1 on quiet channels. The callers of its functions hold record.mu.

// noticeDelay covers an inquiry that waits for a replica, and a stream check that has to be repeated.
const noticeDelay = 10 * time.Second

// storedWithin is how long a call that has failed can wait in a route's socket. TCP doubles its pauses, so it sends
// the write again within twice the longest outage.
const storedWithin = time.Minute

const timeFormat = time.TimeOnly + ".000"

// A cursor is what one client knows of one channel. A copy of it is a saved position.
type cursor struct {
	channel *channel
	at      position  // empty before the first subscription
	moved   time.Time // when the client last received a position

	// The client was last told of a gap, or first subscribed, at the position start. The channel then had floor writes.
	start    position
	floor    int
	next     int          // the index of the first write that can still arrive in order
	received map[int]bool // the indexes of the writes that have arrived since start

	// skipped is a write that an incident may have lost, and that a later one has overtaken. A node delivers live messages
	// while it finds out whether the epoch has ended, so the notice may follow them by noticeDelay.
	skipped   *write
	skippedAt time.Time

	keys map[string]bool // of a state channel

	purge       *write // the channel's lastPurge when the subscription was requested
	awaitsPurge bool   // the cursor does not subscribe until the channel has a newer purge

	// These fields describe the current connection.
	node         string
	isSubscribed bool
	since        time.Time // when the subscription began
	due          int       // the number of writes that the channel had when the subscription began
}

func (c *cursor) String() string {
	return fmt.Sprintf("a client of %s on %s at %v (subscribed at %s)",
		c.node, c.channel.name, c.at, c.since.Format(timeFormat))
}

// isOwed reports whether the client must receive a write.
func (c *cursor) isOwed(w *write) bool {
	return w.isConfirmed && (w.index >= c.floor || c.start.precedes(w.at))
}

// firstMissing returns the first write below the given index that the client lacks although it is owed, or nil.
func (c *cursor) firstMissing(below int) *write {
	if c.skipped != nil {
		return c.skipped
	}
	for _, w := range c.channel.writes[min(c.next, below):below] {
		if c.isOwed(w) {
			return w
		}
	}
	return nil
}

func (w *write) String() string {
	if !w.isConfirmed {
		return fmt.Sprintf("write %d (unconfirmed, begun at %s)", w.index, w.began.Format(timeFormat))
	}
	return fmt.Sprintf("write %d (%v, begun at %s)", w.index, w.at, w.began.Format(timeFormat))
}

// handleSubscribed checks a response to a subscription, or the notice of a gap.
func (r *record) handleSubscribed(c *cursor, s *clientv1.Subscribed) {
	at := position{s.Position.GetIncarnation(), s.Position.GetSeq()}
	if !c.isSubscribed {
		c.isSubscribed, c.since, c.due = true, time.Now(), len(c.channel.writes)
	}
	r.observeEpoch(historyKind, at.epoch)
	if s.Recovered {
		r.counts.Recovered++
		c.at = at
		return
	}
	if c.at.epoch != "" {
		r.counts.Gaps++
		if !r.mayHaveGap(c) && !r.mayChangeEpoch(c, at.epoch) {
			r.ledger.Report(ledger.Recovery, "%v is told of a gap up to %v, although it has missed at most %d publications",
				c, at, c.countMissed())
		}
	}
	if c.skipped != nil && at.epoch == c.at.epoch {
		r.ledger.Report("P1", "%v has received a later write without %v, although the epoch has not ended", c, c.skipped)
	}
	c.at, c.moved, c.skipped = at, time.Now(), nil
	c.start, c.floor, c.next, c.received = at, len(c.channel.writes), 0, map[int]bool{}
}

// mayHaveGap reports whether the limits or an incident explain a gap. The manual allows one if a client has missed
// exactly as many publications as a channel retains, or if history_bytes has removed the message at its position.
func (r *record) mayHaveGap(c *cursor) bool {
	written := 0
	for _, w := range c.channel.writes {
		if w.at == c.at {
			written = w.written
		}
	}
	const concurrentBytes = 64 << 10 // calls that began earlier may be stored later
	isRemoved := r.written-written+concurrentBytes > r.plan.historyBytes
	return isRemoved || c.countMissed() >= r.plan.limit || r.mayHaveLostSince(c.moved)
}

// mayChangeEpoch reports whether the client may have received its position from a node that had yet to notice the end
// of the epoch. observeEpoch checks whether the epoch had to end.
func (r *record) mayChangeEpoch(c *cursor, epoch string) bool {
	const checkInterval = 30 * time.Second // of a stream; see "Epochs" in cluster/fabric/history/DESIGN.md
	return epoch != c.at.epoch && r.mayHaveLostSince(c.moved.Add(-checkInterval))
}

// countMissed returns how many messages the channel may have after the cursor's position.
func (c *cursor) countMissed() (count int) {
	for _, w := range c.channel.writes {
		mayFollow := w.index >= c.next && w.index >= c.floor || w.ended.IsZero() || c.moved.Sub(w.ended) < storedWithin
		if !c.received[w.index] && (c.isOwed(w) || !w.isConfirmed && mayFollow) {
			count++
		}
	}
	return count
}

func (r *record) handlePublication(c *cursor, p *clientv1.Publication) {
	r.counts.Delivered++
	w := c.channel.findWrite(p.Data)
	if w == nil {
		r.ledger.Report("P1", "%v receives %.40q, which was never published there", c, p.Data)
		return
	}
	index := w.index
	switch missing := c.firstMissing(index); {
	case c.received[index] || p.Seq <= c.at.seq || w.isConfirmed && index < c.next:
		r.ledger.Report("P1", "%v receives %v as number %d, which is twice or out of order", c, w, p.Seq)
	case missing != nil && c.skipped == nil && r.mayHaveLostSince(missing.began):
		c.skipped, c.skippedAt = missing, time.Now()
	case missing != nil && (c.skipped == nil || time.Since(c.skippedAt) > noticeDelay):
		r.ledger.Report("P1", "%v receives %v without %v, and without the notice of a gap", c, w, missing)
	}
	c.received[index], c.next = true, max(c.next, index+1)
	c.at.seq, c.moved = p.Seq, time.Now()
}
