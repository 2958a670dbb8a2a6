package absence

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"hawser/cluster/fabric/peers"
	"hawser/proto/support/wakeup"
)

const (
	// forever is the length of the lease of a node that has no other core node.
	forever = 100 * 365 * 24 * time.Hour
	// leaveTerms is for how many terms a process that has announced its exit still counts toward the lease.
	// It cannot vote for an eviction, and its successor needs time to start.
	leaveTerms = 4
	// forgetAfter is how long a silent peer is remembered.
	forgetAfter = 10 * time.Minute
	// maxNoticed limits the silent senders that are remembered. Further ones begin no round.
	maxNoticed = 1024
)

// Config configures a Watch.
type Config struct {
	Self peers.ID
	// Start is the reference time for the uptime that peer heartbeats report.
	Start time.Time
	// Interval and Timeout are those of the peer heartbeats.
	Interval, Timeout time.Duration
	// IsAccepting reports whether the node accepts publications. It must not block.
	IsAccepting func() bool
}

// A Watch decides whether a node is behind. It is safe for concurrent use.
type Watch struct {
	// Immutable after New.
	ctx  context.Context // no delivery waits after it has ended
	cfg  Config
	term time.Duration
	due  chan struct{} // see Due; capacity 1, never closed

	// currentFor is the uptime until which the node is current. It is 0 while the node is behind.
	currentFor atomic.Int64

	mu          sync.Mutex // guards the remaining fields
	isEnabled   bool
	isDisabled  bool
	isWatching  bool            // the node has had a lease since Enable
	members     map[string]bool // see peers.Surroundings
	isClient    bool
	contacts    map[string]*contact // by node, including this one
	leaseEnd    time.Time
	behindSince time.Time // zero while the node is current
	round       Round
	hasFetched  bool            // the round has ended without a lease
	fetchedAt   time.Time       // when the latest round ended
	hasTimedOut bool            // a delivery has waited for MaxHold in this round
	mutedUntil  time.Time       // no delivery waits before then
	noticed     map[string]bool // the senders for which Notice has begun a round
	expectUntil time.Time       // the peer heartbeat of a noticed sender is awaited until then
	stats       Stats
	// commandHeldAt is when HoldsCommands last returned true, or zero. That wait times out at commandDeadline.
	commandHeldAt, commandDeadline time.Time
}

// A contact describes the latest process of a node.
type contact struct {
	process string
	sender  string // the ID in its stamps and marks
	heardAt time.Time
	// hearsUntil is the time until which the process is known to hear this node.
	hearsUntil time.Time
}

// A Round identifies an attempt to fetch the access lists.
type Round uint64

// Stats holds the counters of a Watch.
type Stats struct {
	// Number of times that this node was out of contact for so long that it may have missed the removal of a user.
	// It then fetches the access lists before it delivers further messages or runs commands.
	Absences uint64 `metric:"hawser_node_absences_total"`
	// Number of times that this node resumed its deliveries and commands after an absence without having fetched the
	// access lists. A user who was removed meanwhile may have received or sent messages.
	Timeouts uint64 `metric:"hawser_node_absence_timeouts_total"`
}

// New returns a Watch that holds nothing until Enable is called.
func New(ctx context.Context, cfg Config) *Watch {
	w := &Watch{
		ctx:      ctx,
		cfg:      cfg,
		term:     max(cfg.Timeout, 3*cfg.Interval), // the latest echo can be two intervals old
		due:      make(chan struct{}, 1),
		contacts: map[string]*contact{},
		noticed:  map[string]bool{},
	}
	w.currentFor.Store(int64(forever))
	return w
}

// Enable starts the watch with the node's first lease. The caller must serve Due from then on.
func (w *Watch) Enable() { w.update(func(time.Time) { w.isEnabled = true }) }

// Disable ends all holds for good, because nothing serves Due any more.
func (w *Watch) Disable() { w.update(func(time.Time) { w.isDisabled = true }) }

// Observe records the other core nodes and this node's role.
func (w *Watch) Observe(s peers.Surroundings) {
	w.update(func(now time.Time) {
		w.members, w.isClient = s.Members, s.IsClient
		for node, c := range w.contacts {
			if now.Sub(c.heardAt) > forgetAfter {
				delete(w.contacts, node)
			}
		}
	})
}

// Receive records a peer heartbeat, which may be this node's own.
func (w *Watch) Receive(h peers.Heartbeat) {
	w.update(func(now time.Time) {
		c := w.contacts[h.Node]
		if c == nil {
			c = new(contact)
			w.contacts[h.Node] = c
		}
		if !w.isHeard(c, now) {
			w.beginRound()
		}
		echo := slices.IndexFunc(h.Hears, func(heard peers.Heard) bool { return heard.ID == w.cfg.Self })
		switch {
		case h.Leaving && now.Before(c.hearsUntil):
			c.hearsUntil = now.Add(leaveTerms * w.term)
		case echo >= 0:
			c.hearsUntil = w.cfg.Start.Add(h.Hears[echo].Uptime + w.term)
		case c.process == h.Process && c.hearsUntil.Sub(now) < w.term:
			c.hearsUntil = time.Time{} // this node's clock may have stood still, as in a paused virtual machine
		}
		c.process, c.sender, c.heardAt = h.Process, cmp.Or(h.Origin, h.Process), now
		delete(w.noticed, c.sender)
	})
}

// Notice records that a lane has received a message of a sender. It is needed only while IsBehind is true.
func (w *Watch) Notice(sender string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	if sender == "" || w.noticed[sender] || len(w.noticed) >= maxNoticed {
		return
	}
	for _, c := range w.contacts {
		if c.sender == sender && w.isHeard(c, now) {
			return
		}
	}
	w.noticed[sender], w.expectUntil = true, now.Add(w.term)
	w.beginRound()
}

// Suspect makes the node count as behind, because it has not been running since the given time.
func (w *Watch) Suspect(since time.Time) {
	w.update(func(time.Time) {
		w.isWatching = true
		w.fallBehind(since)
	})
}

// IsCurrent reports whether the node has taken part in every removal that has succeeded. It takes no lock.
func (w *Watch) IsCurrent() bool { return int64(time.Since(w.cfg.Start)) < w.currentFor.Load() }

// IsBehind is cheaper than IsCurrent, but it becomes true only when another method has found that the lease has ended.
func (w *Watch) IsBehind() bool { return w.currentFor.Load() == 0 }

// BehindSince returns the earliest time of a removal that the node may have missed, or zero if it is current.
func (w *Watch) BehindSince() (since time.Time) {
	w.update(func(time.Time) { since = w.behindSince })
	return since
}

// Hears reports whether a node's peer heartbeats arrive. Such a node may have a lease, so a removal must include it.
func (w *Watch) Hears(node string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.isHeard(w.contacts[node], time.Now())
}

// Heard returns the other nodes that Hears selects. Those with the most recent echo are first.
func (w *Watch) Heard() (nodes []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	for node, c := range w.contacts {
		if node != w.cfg.Self.Node && w.isHeard(c, now) {
			nodes = append(nodes, node)
		}
	}
	slices.SortFunc(nodes, func(a, b string) int {
		return cmp.Or(w.contacts[b].hearsUntil.Compare(w.contacts[a].hearsUntil), cmp.Compare(a, b))
	})
	return nodes
}

// Due signals that Pending may have a new result.
func (w *Watch) Due() <-chan struct{} { return w.due }

// Pending returns the round for which the access lists must be fetched, if there is one.
func (w *Watch) Pending() (r Round, isPending bool) {
	w.update(func(time.Time) { r, isPending = w.round, !w.behindSince.IsZero() && !w.hasFetched })
	return r, isPending
}

// Finish records that the lists have been fetched and applied since Pending returned r.
func (w *Watch) Finish(r Round) {
	w.update(func(now time.Time) {
		if r != w.round {
			return
		}
		w.hasFetched, w.fetchedAt = true, now
		if now.Before(w.leaseEnd) { // the lease has lasted, or a new round would have begun
			w.behindSince, w.mutedUntil, w.commandHeldAt = time.Time{}, time.Time{}, time.Time{}
			clear(w.noticed)
		}
	})
}

// Stats returns the current counters.
func (w *Watch) Stats() Stats {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.stats
}

// update applies a change. It checks the old lease first, so that a renewal cannot hide an absence.
func (w *Watch) update(change func(now time.Time)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	hadLease := w.checkLease(now)
	change(now)
	w.leaseEnd = w.findLeaseEnd()
	if w.checkLease(now) {
		w.isWatching = w.isWatching || w.isEnabled
		if !hadLease {
			w.beginRound()
		}
	}
	if w.isWatching && w.behindSince.IsZero() {
		w.currentFor.Store(int64(w.leaseEnd.Sub(w.cfg.Start)))
	}
}

// checkLease reports whether the node has a lease, and records the loss of one.
func (w *Watch) checkLease(now time.Time) bool {
	hasLease := now.Before(w.leaseEnd)
	if !hasLease && w.isWatching && w.behindSince.IsZero() {
		w.fallBehind(cmp.Or(w.leaseEnd, now))
	}
	return hasLease
}

// findLeaseEnd returns the time until which a majority of the core nodes hears this node.
func (w *Watch) findLeaseEnd() time.Time {
	var ends []time.Time
	for node, isActive := range w.members {
		if c := w.contacts[node]; isActive && c != nil {
			ends = append(ends, c.hearsUntil)
		} else if isActive {
			ends = append(ends, time.Time{})
		}
	}
	if !w.isClient || len(ends) == 0 {
		ends = append(ends, w.cfg.Start.Add(forever))
	}
	slices.SortFunc(ends, time.Time.Compare)
	return ends[(len(ends)-1)/2]
}

func (w *Watch) fallBehind(since time.Time) {
	if w.behindSince.IsZero() {
		w.behindSince = since
		w.currentFor.Store(0)
		w.stats.Absences++
	}
	w.beginRound()
}

// beginRound does nothing while the node is current.
func (w *Watch) beginRound() {
	if w.behindSince.IsZero() {
		return
	}
	w.round++
	w.hasFetched, w.hasTimedOut = false, false
	wakeup.Send(w.due)
}

func (w *Watch) isHeard(c *contact, now time.Time) bool {
	return c != nil && now.Sub(c.heardAt) <= w.term
}
