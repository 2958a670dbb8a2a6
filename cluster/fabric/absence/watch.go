package absence

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"hawser/cluster/fabric/peers"
	"hawser/proto/support/lateness"
	"hawser/proto/support/wakeup"
)

const (
	// forever is the length of the lease of a node that is a quorum by itself.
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
	hasServed  atomic.Bool
	isStopped  atomic.Bool
	hasDropped atomic.Bool

	mu          sync.Mutex // guards the remaining fields
	isEnabled   bool
	members     map[string]bool // see peers.Surroundings
	voters      []string
	isClient    bool
	lateSince   time.Time           // zero unless this node is a late client node
	contacts    map[string]*contact // by node, including this one
	leaseEnd    time.Time
	graceEnd    time.Time // of the lease that an upgraded process has until it is heard
	behindSince time.Time // zero while the node is current
	round       Round
	leaseRound  Round // the first round of the present absence, or the first since the lease has last returned
	stats       Stats

	verdict      verdict
	servedAt     time.Time // when the node was last known to serve
	holdingSince time.Time
	exemptUntil  time.Time // see BeginPause

	// These fields decide whether the node serves without a lease.
	hasFetched     bool            // the round has ended without a lease
	isIntact       bool            // the node has heard itself without a break since it had every removal
	confirmedUntil time.Time       // see Confirm
	noticed        map[string]bool // the senders for which Notice has begun a round
	expectUntil    time.Time       // peer heartbeats that would begin a round are awaited until then
}

// A contact describes the latest process of a node.
type contact struct {
	process string
	sender  string // the ID in its stamps and marks
	heardAt time.Time
	// hearsUntil is the time until which the process is known to hear this node.
	hearsUntil time.Time

	isLateClient bool
	// hasFixedTerm is true for a node of release 0.7.0, which does not follow rule 6.
	hasFixedTerm bool
}

// A Round identifies an attempt to fetch the removals.
type Round uint64

// Sources describes the nodes whose removals a round has applied.
type Sources struct {
	Nodes      []string
	HasCurrent bool // one of them was current
	HasServing bool // one of them was serving
	HasFailed  bool // another node that is heard has not responded
}

// Stats holds the counters of a Watch.
type Stats struct {
	// Number of times that this node was out of contact for so long that it may have missed the
	// removal of a user.
	Absences uint64 `metric:"hawser_node_absences_total"`
	// Number of times that an absence of this node lasted so long that the node began to refuse logins and commands
	// instead of letting them wait.
	Timeouts uint64 `metric:"hawser_node_absence_timeouts_total"`
	// 1 if this node is in contact with a quorum and has applied every removal of a user or a key, and 0 otherwise.
	IsCurrent bool `metric:"hawser_node_current"`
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

// Enable starts the watch of a node that has just started, and is therefore behind. The caller must read Due from
// then on.
func (w *Watch) Enable() {
	w.update(func(now time.Time) {
		w.isEnabled, w.servedAt = true, now
		w.fallBehind(now)
	})
}

// EnableUpgraded is like Enable for a process that continues an earlier one. The node cannot be evicted before the
// given time, because it has announced its pause.
func (w *Watch) EnableUpgraded(exemptUntil time.Time) {
	w.update(func(now time.Time) {
		w.hasServed.Store(true)
		w.isEnabled, w.graceEnd, w.leaseEnd = true, exemptUntil, exemptUntil
		w.checkLease(now)
	})
}

// BeginPause lets a process that is handing over its connections serve until the given time, even without a lease. Its
// peers stop echoing it before its lanes have stopped. The node must have served after it announced its pause, and
// that announcement must rule out an eviction before the given time.
func (w *Watch) BeginPause(exemptUntil time.Time) {
	w.update(func(time.Time) { w.exemptUntil = exemptUntil })
}

// Stop releases all waiting deliveries. Call it when nothing reads from Due any more.
func (w *Watch) Stop() { w.isStopped.Store(true) }

// Observe records the other core nodes, this node's role, and the Raft voters, which may be unknown.
func (w *Watch) Observe(s peers.Surroundings, voters []string) {
	w.update(func(now time.Time) {
		w.members, w.isClient, w.voters = s.Members, s.IsClient, voters
		if w.lateSince = cmp.Or(w.lateSince, now); !s.IsLateClient() {
			w.lateSince = time.Time{}
		}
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
			w.isIntact = w.isIntact && h.Node != w.cfg.Self.Node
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
		c.isLateClient, c.hasFixedTerm = h.IsLateClient(), h.PlainIDs == nil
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

// Heard returns the other nodes that Hears selects. The core nodes are first, because a quorum needs only a few of them.
// Otherwise, those with the most recent echo are first.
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
		switch {
		case w.members[a] && !w.members[b]:
			return -1
		case w.members[b] && !w.members[a]:
			return 1
		}
		return cmp.Or(w.contacts[b].hearsUntil.Compare(w.contacts[a].hearsUntil), cmp.Compare(a, b))
	})
	return nodes
}

// Due signals that Pending may have a new result.
func (w *Watch) Due() <-chan struct{} { return w.due }

// Pending returns the round for which the removals must be fetched, if there is one.
func (w *Watch) Pending() (r Round, isPending bool) {
	w.update(func(time.Time) { r, isPending = w.round, !w.behindSince.IsZero() && !w.hasFetched })
	return r, isPending
}

// Finish records what has been fetched and applied since Pending returned r. It returns false if that is not enough,
// so that the caller must try again.
func (w *Watch) Finish(r Round, from Sources) (isOver bool) {
	w.update(func(now time.Time) {
		hasKeptLease := r >= w.leaseRound && now.Before(w.leaseEnd)
		switch {
		case hasKeptLease && (from.HasCurrent || w.isQuorum(from.Nodes, now)):
			w.behindSince, isOver = time.Time{}, true
			clear(w.noticed)
		case r != w.round:
			isOver = true
		case !now.Before(w.leaseEnd):
			w.isIntact = w.isIntact || from.HasServing
			w.hasFetched = w.isIntact && !from.HasFailed
			isOver = w.hasFetched
		}
	})
	return isOver
}

// IsQuorum reports whether the given nodes form a quorum together with this node.
func (w *Watch) IsQuorum(nodes []string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.isQuorum(nodes, time.Now())
}

func (w *Watch) isQuorum(nodes []string, now time.Time) bool {
	return now.Before(w.findLeaseEnd(func(node string) bool { return slices.Contains(nodes, node) }))
}

// IsCatchingUp reports whether the node is behind although it is in contact with a quorum again.
func (w *Watch) IsCatchingUp() (is bool) {
	w.update(func(now time.Time) { is = !w.behindSince.IsZero() && now.Before(w.leaseEnd) })
	return is
}

// Stats returns the current counters.
func (w *Watch) Stats() Stats {
	w.mu.Lock()
	defer w.mu.Unlock()
	stats := w.stats
	stats.IsCurrent = w.IsCurrent()
	return stats
}

// update applies a change. It checks the old lease first, so that a renewal cannot hide an absence.
func (w *Watch) update(change func(now time.Time)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	hadLease := w.checkLease(now)
	change(now)
	w.leaseEnd = w.findLeaseEnd(func(string) bool { return true })
	if now.Before(w.leaseEnd) || !w.behindSince.IsZero() {
		w.graceEnd = time.Time{}
	}
	w.leaseEnd = cmp.Or(w.graceEnd, w.leaseEnd)
	if w.checkLease(now) && !hadLease {
		w.beginRound()
		w.leaseRound = w.round
	}
	if !w.isEnabled {
		return
	}
	w.judgeAt(now)
	if w.behindSince.IsZero() {
		w.isIntact = true
		w.currentFor.Store(int64(w.leaseEnd.Sub(w.cfg.Start)))
	}
}

// checkLease reports whether the node has a lease, and records the loss of one.
func (w *Watch) checkLease(now time.Time) bool {
	hasLease := now.Before(w.leaseEnd)
	if !hasLease && w.isEnabled && w.behindSince.IsZero() {
		w.servedAt = cmp.Or(w.leaseEnd, now)
		w.stats.Absences++
		w.fallBehind(w.servedAt)
	}
	return hasLease
}

// findLeaseEnd returns the time until which a quorum of this node and the selected ones hears this node.
func (w *Watch) findLeaseEnd(selects func(node string) bool) time.Time {
	var cores []string
	for node, isActive := range w.members {
		if isActive {
			cores = append(cores, node)
		}
	}
	if !w.isClient && w.members != nil {
		cores = append(cores, w.cfg.Self.Node)
	}
	byCores := w.findEnd(cores, len(cores)/2+1, selects)
	if byVoters := w.findEnd(w.voters, (len(w.voters)+1)/2, selects); byVoters.After(byCores) {
		return byVoters
	}
	return byCores
}

// findEnd returns the time until which at least the given number of the nodes hears this node.
func (w *Watch) findEnd(nodes []string, needed int, selects func(node string) bool) time.Time {
	if len(nodes) == 0 {
		return time.Time{}
	}
	ends := make([]time.Time, len(nodes))
	for i, node := range nodes {
		if node == w.cfg.Self.Node {
			ends[i] = w.cfg.Start.Add(forever)
		} else if c := w.contacts[node]; c != nil && selects(node) {
			ends[i] = w.extend(c.hearsUntil)
		}
	}
	slices.SortFunc(ends, time.Time.Compare)
	return ends[len(ends)-needed]
}

// extend applies rule 6 to the end of the term of one of this node's heartbeats.
func (w *Watch) extend(end time.Time) time.Time {
	sentAt := end.Add(-w.term)
	if w.lateSince.IsZero() || sentAt.Before(w.lateSince) {
		return end
	}
	for _, c := range w.contacts {
		if c.hasFixedTerm {
			return end
		}
	}
	return sentAt.Add(lateness.Extend(w.term, true))
}

func (w *Watch) fallBehind(since time.Time) {
	w.behindSince = since
	w.currentFor.Store(0)
	w.beginRound()
	w.leaseRound = w.round
}

// beginRound does nothing while the node is current.
func (w *Watch) beginRound() {
	if w.behindSince.IsZero() {
		return
	}
	w.round++
	w.hasFetched = false
	wakeup.Send(w.due)
}

func (w *Watch) isHeard(c *contact, now time.Time) bool {
	return c != nil && now.Sub(c.heardAt) <= lateness.Extend(w.term, c.isLateClient || !w.lateSince.IsZero())
}
