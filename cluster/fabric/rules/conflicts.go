package rules

import (
	"bytes"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/time/rate"

	"hawser/cluster/fabric/routing"
	"hawser/cluster/fabric/status"
	"hawser/proto/support/conditions"
	"hawser/proto/support/wakeup"
)

var (
	// ErrDiffer and ErrUnknown are results of Book.Check.
	ErrDiffer = status.Unavailable(
		"the nodes have different rules for this channel; retry after the change has reached all nodes",
	)
	ErrUnknown = status.Unavailable("the node has not heard from the other nodes yet")
)

// conflicts tracks whether other nodes route channels differently. See "Different rules" in ../DESIGN.md.
type conflicts struct {
	announcement atomic.Pointer[[]byte] // as every peer heartbeat carries it
	newest       atomic.Uint64          // the highest version of the settings on another node

	// current is nil while all nodes are known to agree, and is written while mu is held.
	current atomic.Pointer[disagreement]
	refused atomic.Uint64
	warning rate.Sometimes // even a suppressed log message is too slow for a flood

	mu    sync.Mutex
	peers disagreement      // guarded by mu
	heard map[string][]byte // the announcements of the other nodes; guarded by mu
}

// A disagreement is what a node knows about the routes of the others.
type disagreement struct {
	routing.Conflicts
	isUnknown bool // the node is starting
}

// HandleAnnouncements receives the announcement of every other running node. It is first called when
// the node has heard from all of them, before any subscription is confirmed, and then after each change.
func (b *Book) HandleAnnouncements(all map[string][]byte) {
	b.updateConflicts(func(d *disagreement) {
		b.conflicts.heard, d.isUnknown = all, false
		b.compareRoutes(d)
	})
	wakeup.Send(b.kick)
}

// compareRoutes is an argument for updateConflicts.
func (b *Book) compareRoutes(d *disagreement) {
	d.Conflicts = routing.Compare(b.active.Load().table, b.conflicts.heard)
	var newest uint64
	for _, p := range d.Progress {
		newest = max(newest, p.Version)
	}
	b.conflicts.newest.Store(newest)
}

// announce sends this node's routes and its progress to the other nodes, unless they are unchanged.
func (b *Book) announce(p routing.Progress) {
	next := b.active.Load().table.Announcement(p)
	if old := b.conflicts.announcement.Swap(&next); old != nil && !bytes.Equal(*old, next) {
		b.cfg.Parts.Announce()
	}
}

// checkProgress returns an error if a running node has yet to reach p. It disregards the nodes whose
// version is lower than "from".
func (b *Book) checkProgress(p routing.Progress, from uint64) error {
	b.conflicts.mu.Lock()
	defer b.conflicts.mu.Unlock()
	for node, other := range b.conflicts.peers.Progress {
		if other.Version >= from && other.IsBefore(p) {
			return fmt.Errorf("node %s has not finished changing its channel rules", node)
		}
	}
	return nil
}

// updateConflicts applies a change in the knowledge about other nodes, and examines the streams again.
func (b *Book) updateConflicts(change func(*disagreement)) {
	c := &b.conflicts
	c.mu.Lock()
	defer c.mu.Unlock()
	change(&c.peers)
	if c.peers.IsEmpty() && !c.peers.isUnknown && !b.history.HasForeignLayout() {
		c.current.Store(nil)
	} else {
		c.current.Store(new(c.peers))
	}
	b.cfg.Parts.Reroute()
	wakeup.Send(b.wakeHold)
}

// HandleLayout must be called when a stream's subjects have changed.
func (b *Book) HandleLayout() { b.updateConflicts(func(*disagreement) {}) }

// Announcement returns what every peer heartbeat must carry.
func (b *Book) Announcement() []byte { return *b.conflicts.announcement.Load() }

// Differ reports whether another node is known to have different classes.
func (b *Book) Differ() bool {
	d := b.conflicts.current.Load()
	return d != nil && !d.isUnknown
}

// MayDiffer is like Differ, but is also true if a node does not announce its routes.
func (b *Book) MayDiffer() bool {
	b.conflicts.mu.Lock()
	defer b.conflicts.mu.Unlock()
	return b.conflicts.peers.HasSilent || b.Differ()
}

// followLeader checks the shared streams about once a second while the rules differ, because each
// new leader node may configure them differently.
func (b *Book) followLeader() {
	if b.history != nil && b.Differ() {
		for _, s := range b.history.All() {
			s.ScheduleCheck()
		}
	}
}

// Check returns an error with code 503 if subscribers on another node might not receive what this node writes to a
// channel, because that node has different channel rules or the rule is changing. It does not block.
func (b *Book) Check(channel string) *status.Error {
	if b.held.selects(channel) && !b.held.isReleasing.Load() {
		return status.ErrRuleChanging
	}
	d := b.conflicts.current.Load()
	if d == nil {
		return nil
	}
	if d.isUnknown {
		return ErrUnknown
	}
	nodes := d.Opponents(channel)
	if nodes == nil && b.history.IsExcluded(channel) {
		nodes = []string{"the leader"}
	}
	if nodes == nil {
		return nil
	}
	b.conflicts.refused.Add(1)
	b.conflicts.warning.Do(func() {
		b.cfg.Endpoint.Log.Warn("rejecting publications and updates because other nodes have different rules for their channel; restart the nodes with the same rules",
			"nodes", strings.Join(nodes, ","), conditions.Detail("channel", channel))
	})
	return ErrDiffer
}

// CountPeers returns the number of other nodes whose progress a change waits for.
func (b *Book) CountPeers() int {
	b.conflicts.mu.Lock()
	defer b.conflicts.mu.Unlock()
	return len(b.conflicts.peers.Progress)
}
