package ledger

import (
	"fmt"
	"slices"
)

// Checkpoint holds the publications that had been confirmed at one moment.
type Checkpoint struct {
	ledger    *Ledger
	confirmed map[*Account]uint64
	accounts  []*Account
}

// Checkpoint returns the current checkpoint for the feeds that the function selects. Wait until it has no
// outstanding accounts or the time for deliveries and notices has passed, and then call Close.
func (l *Ledger) Checkpoint(selects func(*Feed) bool) *Checkpoint {
	return l.CheckpointOf(func(a *Account) bool { return selects(a.feed) })
}

// CheckpointOf is like Checkpoint, but selects accounts. The function may call only Account.Feed.
func (l *Ledger) CheckpointOf(selects func(*Account) bool) *Checkpoint {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := &Checkpoint{ledger: l, confirmed: map[*Account]uint64{}}
	for _, a := range l.accounts {
		if selects(a) {
			c.accounts, c.confirmed[a] = append(c.accounts, a), a.feed.confirmed
		}
	}
	return c
}

// Outstanding returns the number of clients that lack a publication and have not been told so.
func (c *Checkpoint) Outstanding() (count int) {
	c.ledger.mu.Lock()
	defer c.ledger.mu.Unlock()
	for _, a := range c.accounts {
		if a.isBehind(c.confirmed[a]) || len(a.unexplainedLosses(c.confirmed[a])) > 0 ||
			len(a.unexplainedRepeats()) > 0 {
			count++
		}
	}
	return count
}

// Close reports a violation for each client that is still outstanding.
func (c *Checkpoint) Close() {
	c.ledger.mu.Lock()
	defer c.ledger.mu.Unlock()
	for _, a := range c.accounts {
		confirmed := c.confirmed[a]
		if a.isBehind(confirmed) {
			guarantee := map[Class]string{History: "P1", State: "P14"}[a.feed.Class]
			a.report(guarantee, "stopped at number %d of %d (subscribed: %v)", a.sequence.Last, confirmed, a.subscribed)
		}
		lost := a.unexplainedLosses(confirmed)
		if len(lost) > 0 {
			a.counts.Lost += uint64(len(lost))
			c.ledger.report("P15", fmt.Sprintf(
				"%s: missed %d confirmed publications without an excuse, first number %d through %q at %s",
				a.describeAt(lost[0].to),
				len(lost),
				lost[0].n,
				lost[0].node,
				lost[0].from.Format(timeFormat),
			))
		}
		if repeats := a.unexplainedRepeats(); len(repeats) > 0 {
			a.counts.Repeated += uint64(len(repeats))
			c.ledger.report("P15", fmt.Sprintf("%s: received %d publications twice without an excuse, first %s",
				a.describeAt(repeats[0].at), len(repeats), a.describeRepeat(repeats[0])))
		}
		missing := 0
		a.repeats = nil
		for ; a.judged < len(a.feed.publications) && a.feed.publications[a.judged].n <= confirmed; a.judged++ {
			if !a.sequence.Has(a.feed.publications[a.judged].n) {
				missing++
			}
		}
		a.counts.Excused += uint64(missing - len(lost))
	}
}

// isBehind reports whether a client of a feed with history or state has yet to reach the given number.
func (a *Account) isBehind(confirmed uint64) bool {
	if a.feed.Class == Fire || a.client.Forbidden != "" || a.sequence.Last >= confirmed {
		return false
	}
	return a.feed.Class == State || a.mayLack == everything || a.mayLack < confirmed
}

// unexplainedLosses returns the publications without history, up to the given number, that the client has
// missed without a notice and outside of all exceptions.
func (a *Account) unexplainedLosses(confirmed uint64) (lost []publication) {
	for _, p := range a.feed.publications[a.judged:] {
		if p.n > confirmed || a.client.Forbidden != "" {
			break
		}
		if a.sequence.Has(p.n) {
			continue
		}
		requires := func(e *exception) bool {
			return e.Delivery != nil && e.overlaps(p.period) && e.Delivery(a.client, a.feed, p.node)
		}
		excepts := func(e *exception) bool {
			return e.Loss != nil && e.overlaps(p.period) && e.Loss(a.client, a.feed, p.node)
		}
		isExcused := slices.ContainsFunc(a.warnings, p.overlaps) ||
			slices.ContainsFunc(a.feed.ledger.exceptions, excepts)
		if !isExcused || slices.ContainsFunc(a.feed.ledger.exceptions, requires) {
			lost = append(lost, p)
		}
	}
	return lost
}
