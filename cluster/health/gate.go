package health

import (
	"fmt"
	"slices"
	"time"
)

// Timing and thresholds of the Gate.
const (
	// SettleTime is how long a voter must run without a pause or a NATS outage before it
	// may request an eviction. This is long enough to receive several heartbeats from every
	// live node.
	SettleTime = 5 * time.Second
	// electionTime is how long a new leader waits for the previous leader's last decision
	// to arrive. A short wait is enough, because voters are already monitoring the nodes
	// before an election. The wait must be short so that a failed leader, like any other
	// node, is evicted within 5 seconds.
	electionTime = 500 * time.Millisecond
	// FreezeWindow is how long an eviction counts toward a freeze.
	FreezeWindow = 30 * time.Second
	// freezeLeast is the largest number of suspected nodes that never triggers a freeze.
	// This minimum is needed because in a small cluster, one or two nodes already make up
	// more than a third of the cluster.
	freezeLeast = 2
	// pauseLimit is the longest normal gap between two calls to Step. A longer gap
	// indicates that this voter was paused, for example by SIGSTOP, a frozen VM or CPU
	// starvation. The idea of checking the local node first comes from Lifeguard
	// (arXiv:1707.00788).
	pauseLimit = time.Second
)

// VoterStatus describes the state of the local voter. It is the input to Gate.Step.
type VoterStatus struct {
	Connected    bool      // whether the voter is connected to NATS
	Leading      bool      // whether the voter is the Raft leader
	LeadingSince time.Time // when the voter last became the leader
	Nodes        int       // number of monitored nodes
}

// Verdict describes which actions a Gate currently allows.
type Verdict struct {
	Disturbed bool   // this voter was paused or disconnected, so it must not blame other nodes for missing heartbeats
	Evict     bool   // suspected nodes may be voted on and evicted
	Why       string // the reason why Evict is false
}

// Gate blocks evictions that are likely to be wrong. It prevents a voter from mistaking its
// own problems for failures of other nodes. It also prevents a single incident from
// evicting a large part of the cluster.
type Gate struct {
	lastDisturbed time.Time  // when this voter was last paused or disconnected from NATS
	last          time.Time  // time of the last Step
	evictions     []eviction // at most one entry per node, within the last FreezeWindow
}

// eviction records when a node was evicted.
type eviction struct {
	node string
	at   time.Time
}

// NewGate returns a Gate for a voter that starts monitoring at the given time.
func NewGate(now time.Time) Gate { return Gate{lastDisturbed: now, last: now} }

// RecordEviction records when a node was evicted. It replaces any earlier record for that node.
func (g *Gate) RecordEviction(at time.Time, node string) {
	g.evictions = slices.DeleteFunc(g.evictions, func(r eviction) bool { return r.node == node })
	g.evictions = append(g.evictions, eviction{node, at})
}

// Step returns the verdict for the current time. Every voter must call it several times per
// second, because a long gap between calls is treated as a pause of the voter.
func (g *Gate) Step(now time.Time, v VoterStatus) Verdict {
	disturbed := !v.Connected || now.Sub(g.last) > pauseLimit
	g.last = now
	if disturbed {
		g.lastDisturbed = now
	}
	g.evictions = slices.DeleteFunc(g.evictions, func(r eviction) bool { return now.Sub(r.at) > FreezeWindow })
	verdict := Verdict{Disturbed: disturbed}
	verdict.Why = g.blockedReason(now, v)
	verdict.Evict = verdict.Why == ""
	return verdict
}

// blockedReason returns the reason why evictions are currently blocked, or "" if they are
// allowed.
func (g *Gate) blockedReason(now time.Time, v VoterStatus) string {
	switch {
	case !v.Connected:
		return "this voter is not connected to NATS"
	case now.Sub(g.lastDisturbed) < SettleTime:
		return fmt.Sprintf("this voter has been monitoring without interruption for only %s (%s required)",
			now.Sub(g.lastDisturbed).Round(100*time.Millisecond), SettleTime)
	case v.Leading && now.Sub(v.LeadingSince) < electionTime:
		return "this voter has just been elected leader"
	}
	return ""
}

// TooMany reports whether so many nodes have failed that evicting them is unsafe. It counts
// the nodes that are currently suspect, plus the nodes that were evicted within FreezeWindow.
// The result is true if the count is greater than two and exceeds the given share of all nodes.
//
// The "watched" parameter is the number of monitored nodes, including suspected nodes. The
// isWatched function reports whether a node is included in that number.
func (g *Gate) TooMany(share float64, suspects []string, watched int, isWatched func(node string) bool) (why string, yes bool) {
	all, n := watched, len(suspects)
	for _, r := range g.evictions {
		if !isWatched(r.node) {
			all++ // the node has been evicted, so it is not counted among the monitored nodes
		}
		if !slices.Contains(suspects, r.node) {
			n++
		}
	}
	if n <= freezeLeast || float64(n) <= share*float64(all) {
		return "", false
	}
	return fmt.Sprintf("%d of %d nodes became suspect within %s", n, all, FreezeWindow), true
}
