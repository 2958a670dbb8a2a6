package ledger

import (
	"fmt"
	"slices"
	"time"
)

// A repeat is a publication without history that has arrived again.
type repeat struct {
	n                   uint64
	at                  time.Time
	subscribedAt, moved time.Time // the client's latest subscription and move before then; moved may be zero
}

// An overlap describes the publications that may arrive both before and after a client moves. The guarantee is
// one delivery per connection, and the new node can be behind the old one.
type overlap struct {
	at     time.Time // when the move was reported
	last   uint64    // the highest number that the old connection can have delivered
	copies []uint64  // the numbers that have arrived again since then
}

// recordRepeat records that a number has arrived again, unless this is the one copy that the latest move explains.
func (a *Account) recordRepeat(n uint64) {
	now, o := time.Now(), &a.overlap
	i, isConfirmed := a.feed.find(n)
	isOlder := isConfirmed && a.feed.publications[i].to.Before(o.at.Add(-moveWithin))
	if n <= o.last && !isOlder && now.Sub(o.at) <= copyWithin && !slices.Contains(o.copies, n) {
		o.copies = append(o.copies, n)
		return
	}
	a.repeats = append(a.repeats, repeat{n: n, at: now, subscribedAt: a.since, moved: o.at})
}

// unexplainedRepeats returns the repeats outside of all moves and exceptions.
func (a *Account) unexplainedRepeats() []repeat {
	return slices.DeleteFunc(slices.Clone(a.repeats), func(r repeat) bool {
		arrival := period{r.at, r.at}
		excepts := func(e *exception) bool { return e.Repeat != nil && e.overlaps(arrival) && e.Repeat(a.feed) }
		return slices.ContainsFunc(a.moves, arrival.overlaps) || slices.ContainsFunc(a.feed.ledger.exceptions, excepts)
	})
}

// describeRepeat returns the facts that show whether both copies have arrived on one connection.
func (a *Account) describeRepeat(r repeat) string {
	source, moved := "never confirmed", "never moved"
	if i, isConfirmed := a.feed.find(r.n); isConfirmed {
		p := a.feed.publications[i]
		source = fmt.Sprintf("sent through %q at %s", p.node, p.from.Format(timeFormat))
	}
	if !r.moved.IsZero() {
		moved = "last moved at " + r.moved.Format(timeFormat)
	}
	return fmt.Sprintf("number %d (%s) at %s; the client had last subscribed at %s, and had %s",
		r.n, source, r.at.Format(timeFormat), r.subscribedAt.Format(timeFormat), moved)
}
