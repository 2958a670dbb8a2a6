package fabric

import (
	"bytes"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"hawser/cluster/fabric/routing"
	"hawser/cluster/fabric/status"
	"hawser/proto/support/conditions"
)

var (
	errRulesDiffer  = status.Unavailable("the nodes have different rules for this channel; retry after the change has reached all nodes")
	errRulesUnknown = status.Unavailable("the node has not heard from the other nodes yet")
)

// conflicts tracks whether other nodes route channels differently. See "Different rules" in DESIGN.md.
type conflicts struct {
	announcement atomic.Pointer[[]byte] // as every heartbeat carries it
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

// awaitAnnouncements prepares this node's announcement. Unless the node starts as the only member of
// its cluster, it refuses all writes until the first call of handleAnnouncements.
func (f *Fabric) awaitAnnouncements() {
	f.conflicts.warning.Interval = time.Second
	f.announce(routing.Progress{Version: f.cfg.Version, IsCatchingUp: f.isCatchingUp()})
	mayHavePeers := f.cfg.Members != nil && !f.cfg.Embedded.Alone
	f.updateConflicts(func(d *disagreement) { d.isUnknown = mayHavePeers })
}

// handleAnnouncements receives the announcement of every other running node. It is first called when
// the node has heard from all of them, before any subscription is confirmed, and then after each change.
func (f *Fabric) handleAnnouncements(all map[string][]byte) {
	f.updateConflicts(func(d *disagreement) {
		f.conflicts.heard, d.isUnknown = all, false
		f.compareRoutes(d)
	})
	signal(f.changes.kick)
}

// compareRoutes is an argument for updateConflicts.
func (f *Fabric) compareRoutes(d *disagreement) {
	d.Conflicts = routing.Compare(f.changes.active.Load().table, f.conflicts.heard)
	var newest uint64
	for _, p := range d.Progress {
		newest = max(newest, p.Version)
	}
	f.conflicts.newest.Store(newest)
}

// announce sends this node's routes and its progress to the other nodes, unless they are unchanged.
func (f *Fabric) announce(p routing.Progress) {
	next := f.changes.active.Load().table.Announcement(p)
	if old := f.conflicts.announcement.Swap(&next); old != nil && !bytes.Equal(*old, next) {
		f.peers.observe()
		f.peers.sendHeartbeat(true)
	}
}

// checkProgress returns an error if a running node has yet to reach p. It disregards the nodes whose
// version is lower than "from".
func (f *Fabric) checkProgress(p routing.Progress, from uint64) error {
	f.conflicts.mu.Lock()
	defer f.conflicts.mu.Unlock()
	for node, other := range f.conflicts.peers.Progress {
		if other.Version >= from && other.IsBefore(p) {
			return fmt.Errorf("node %s has not finished changing its channel rules", node)
		}
	}
	return nil
}

// updateConflicts applies a change in the knowledge about other nodes, and examines the streams again.
func (f *Fabric) updateConflicts(change func(*disagreement)) {
	c := &f.conflicts
	c.mu.Lock()
	defer c.mu.Unlock()
	change(&c.peers)
	if c.peers.IsEmpty() && !c.peers.isUnknown && !f.history.HasForeignLayout() {
		c.current.Store(nil)
	} else {
		c.current.Store(new(c.peers))
	}
	f.strays.outdated.Store(true)
}

// rulesDiffer reports whether another node is known to have different classes.
func (f *Fabric) rulesDiffer() bool {
	d := f.conflicts.current.Load()
	return d != nil && !d.isUnknown
}

// mayRulesDiffer is like rulesDiffer, but is also true if a node does not announce its routes.
func (f *Fabric) mayRulesDiffer() bool {
	f.conflicts.mu.Lock()
	defer f.conflicts.mu.Unlock()
	return f.conflicts.peers.HasSilent || f.rulesDiffer()
}

// followLeader checks the shared streams about once a second while the rules differ, because each
// new leader node may configure them differently.
func (f *Fabric) followLeader() {
	if f.history != nil && f.rulesDiffer() {
		for _, s := range f.history.All() {
			s.ScheduleCheck()
		}
	}
}

// CheckRoute returns a *status.Error with code 503 if subscribers on another node might not receive
// what this node writes to a channel, because that node has different channel rules or the rule is changing. The Fabric's
// own methods call it before they write. CheckRoute does not block.
func (f *Fabric) CheckRoute(channel string) error { return status.OrNil(f.checkRoute(channel)) }

func (f *Fabric) checkRoute(channel string) *status.Error {
	if f.held.selects(channel) && !f.held.isReleasing.Load() {
		return status.ErrRuleChanging
	}
	d := f.conflicts.current.Load()
	if d == nil {
		return nil
	}
	if d.isUnknown {
		return errRulesUnknown
	}
	nodes := d.Opponents(channel)
	if nodes == nil && f.history.IsExcluded(channel) {
		nodes = []string{"the leader"}
	}
	if nodes == nil {
		return nil
	}
	f.conflicts.refused.Add(1)
	f.conflicts.warning.Do(func() {
		f.limitedLog.Warn("rejecting publications and updates because other nodes have different rules for their channel; restart the nodes with the same rules",
			"nodes", strings.Join(nodes, ","), conditions.Detail("channel", channel))
	})
	return errRulesDiffer
}
