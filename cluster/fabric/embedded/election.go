package embedded

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/proto/support/backoff"
	"hawser/proto/support/ticks"
)

// electionBackoff is the wait between requests for an election. The first wait exceeds the 800ms after which NATS
// acts on a request at the latest.
var electionBackoff = backoff.Policy{First: time.Second, Max: math.MaxInt64}

// An election describes the requests that this server has made in one Raft group. The wait doubles after each, because
// a request restarts the election timer, and a busy cluster needs longer to count the votes.
type election struct {
	wait   time.Duration
	nextAt time.Time
}

// Failures tells a Server which of the other servers have failed. Its methods must not block.
type Failures interface {
	// Failed returns the names of the servers with which a majority has lost contact.
	Failed() []string
	// RoutesChanged is called when the server has gained or lost a route.
	RoutesChanged()
}

// ElectionLoop requests an election for each Raft group whose leader has failed, until ctx is done. NATS itself
// would wait for 4s to 9s, even if the leader's connections have been closed.
func (e *Server) ElectionLoop(ctx context.Context, failures Failures) {
	if e == nil || !e.clustered || e.store == nil {
		return
	}
	routes := 0
	elections := make(map[server.RaftNode]election)
	for range ticks.Each(ctx, ticks.Step) {
		if !e.running.Load() {
			continue
		}
		if now := e.server.NumRoutes(); now != routes {
			routes = now
			failures.RoutesChanged()
		}
		failed := failures.Failed()
		if len(failed) == 0 {
			clear(elections)
		}
		for _, name := range failed {
			e.replaceLeader(name, elections)
		}
	}
}

// replaceLeader requests an election in the groups that the named server leads. A message from the leader cancels the
// request. It is repeated while the group has no leader, because NATS would wait for 4s to 9s again after a split vote.
func (e *Server) replaceLeader(name string, elections map[server.RaftNode]election) {
	failed, hasRoute, now := PeerID(name), e.Routes()[name] != 0, time.Now()
	isHeard := func(p *server.Peer) bool { return p.ID == failed && p.Current } // within 3s; see streams.MayBeReplaced
	isReachable := func(g server.RaftNode) bool { return hasRoute && slices.ContainsFunc(g.Peers(), isHeard) }
	for _, g := range raftGroups(e.server) {
		last, isRequested := elections[g]
		leader := g.GroupLeader()
		hasFailed := leader == failed && !isReachable(g)
		isUndecided := leader == "" && isRequested
		needsElection := hasFailed || isUndecided
		if needsElection && !now.Before(last.nextAt) {
			wait := electionBackoff.Next(last.wait)
			elections[g] = election{wait: wait, nextAt: now.Add(wait)}
			_ = g.Campaign() // fails only if the group has just elected this server
		}
	}
}
