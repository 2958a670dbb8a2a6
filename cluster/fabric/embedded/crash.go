package embedded

import (
	"hash/crc32"
	"maps"
	"slices"
	"time"

	"hawser/cluster/fabric/streams"
)

// A failed server counts as crashed if all of its routes have closed, including the one that carries Raft. An overload
// delays peer heartbeats or closes the busy route, and a single broken link is no failure. After a crash, one chosen server
// starts each election without the random wait of NATS. See "Publishing to a stream" in ../history/DESIGN.md.

const (
	// headStart is how long the other servers wait before they also request an election, in case the chosen server
	// cannot start one.
	headStart = 100 * time.Millisecond
	// crashPeriod is how long a crash is handled specially. Elections that take longer need the random waits.
	crashPeriod = time.Second
	// maxVerdictDelay is how long closed routes are remembered. A later failure is not handled as a crash.
	maxVerdictDelay = 10 * time.Second
)

// A crash describes a server whose routes have all closed.
type crash struct {
	closedAt time.Time
	beginsAt time.Time // when its elections begin; zero until the server has also been reported as failed
}

// crashes tracks the routes to the other servers, by their names. The zero value is ready for use.
type crashes struct {
	connected map[string]bool // see Server.connectedServers
	closed    map[string]crash
}

// observe records the result of Server.connectedServers.
func (c *crashes) observe(connected map[string]bool, now time.Time) {
	if c.closed == nil {
		c.closed = make(map[string]crash)
	}
	maps.DeleteFunc(c.closed, func(name string, x crash) bool {
		return connected[name] || now.Sub(x.closedAt) > maxVerdictDelay
	})
	for name := range c.connected {
		if _, isKnown := c.closed[name]; !connected[name] && !isKnown {
			c.closed[name] = crash{closedAt: now}
		}
	}
	c.connected = connected
}

// sinceElectionsBegan returns the time since the elections for a failed server began, which is negative before they
// do. The second result is false unless the server has just crashed.
func (c *crashes) sinceElectionsBegan(name string, now time.Time) (elapsed time.Duration, hasCrashed bool) {
	x, isClosed := c.closed[name]
	if !isClosed {
		return 0, false
	}
	if x.beginsAt.IsZero() {
		// Package writes relies on the pause. A new write could otherwise overtake one that the leader has lost.
		x.beginsAt = now.Add(max(0, streams.MinLeaderless-now.Sub(x.closedAt)))
		c.closed[name] = x
	}
	elapsed = now.Sub(x.beginsAt)
	return elapsed, elapsed < crashPeriod
}

// replaceCrashed starts the elections that this server is chosen for. It is called repeatedly, because NATS does not let
// a server become a candidate until it has applied all committed entries.
func (l *elector) replaceCrashed(name string, failed []string, now time.Time) {
	crashed, running := PeerID(name), make(map[string]bool)
	for other := range l.crashes.connected {
		running[PeerID(other)] = !slices.Contains(failed, other)
	}
	for group, g := range raftGroups(l.server.server) {
		if leader := g.GroupLeader(); leader != crashed && leader != "" {
			continue
		}
		members := g.PeerNames()
		if !slices.Contains(members, crashed) || !g.HadPreviousLeader() {
			continue
		}
		self := g.ID()
		survivors := slices.DeleteFunc(members, func(id string) bool { return id != self && !running[id] })
		state := l.server.describeGroup(group)
		isChosen := state != nil && mustStand(group, self, crashed, survivors, state.Leader, state.Vote)
		if isChosen && standForElection(g, state.Leader == "") {
			l.elections[g] = election{wait: electionBackoff.First, nextAt: now.Add(electionBackoff.First)}
		}
	}
}

// mustStand reports whether a follower must start an election now, given its leader and its vote in the current term.
func mustStand(group, self, crashed string, survivors []string, leader, vote string) bool {
	if leader == crashed {
		return chooseCandidate(group, survivors) == self
	}
	// A server refuses its vote if its log is longer than the candidate's. If there is a third survivor, the candidate
	// may still win or another server may have refused too, so the random wait of NATS decides.
	hasRefused := leader == "" && vote == ""
	return hasRefused && len(survivors) == 2
}

// chooseCandidate returns the same survivor on every server. It depends on the group, so that the leaders are spread.
func chooseCandidate(group string, survivors []string) string {
	if len(survivors) == 0 {
		return ""
	}
	return slices.Sorted(slices.Values(survivors))[crc32.ChecksumIEEE([]byte(group))%uint32(len(survivors))]
}
