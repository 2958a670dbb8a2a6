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

// crashPoll is how often ElectionLoop looks for the changes that NATS does not report. These are the removal of a
// route that has just closed, and the progress of the elections after a crash.
const crashPoll = 10 * time.Millisecond

// An election describes the requests that this server has made in one Raft group. The wait doubles after each, because
// a request restarts the election timer, and a busy cluster needs longer to count the votes.
type election struct {
	wait   time.Duration
	nextAt time.Time
}

// Failures tells a Server which of the other servers have failed. Its methods must not block.
type Failures interface {
	// Failed returns the names of the servers with which a majority has lost contact, or that have no streams.
	Failed() []string
	// HasNoStreams reports whether a running server has announced that its disk has failed or stalled.
	HasNoStreams(name string) bool
	// FailedChanged returns a channel that receives a value after the result of Failed has changed.
	FailedChanged() <-chan struct{}
	// RoutesChanged is called when the server may have gained or lost a route.
	RoutesChanged()
}

// An elector replaces the leaders of one server's Raft groups. It is owned by ElectionLoop.
type elector struct {
	server    *Server
	failures  Failures
	routes    int // the number of routes at the last step
	crashes   crashes
	elections map[server.RaftNode]election
}

// ElectionLoop requests an election for each Raft group whose leader has failed, until ctx is done. NATS itself
// would wait for 4s to 9s, even if the leader's connections have been closed.
func (e *Server) ElectionLoop(ctx context.Context, failures Failures) {
	if e == nil || !e.clustered || e.store == nil {
		return
	}
	l := &elector{server: e, failures: failures, elections: make(map[server.RaftNode]election)}
	ticker := ticks.New(ticks.Step)
	defer ticker.Stop()
	var settled, poll <-chan time.Time
	for {
		hasJustClosed := false
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		case <-failures.FailedChanged():
		case <-e.closedRoutes:
			hasJustClosed, settled = true, time.After(crashPoll)
		case <-settled:
			hasJustClosed = true
		case <-poll:
		}
		if !e.running.Load() {
			continue
		}
		l.observeRoutes(hasJustClosed)
		if isUrgent := l.replaceLeaders(time.Now()); isUrgent {
			poll = time.After(crashPoll)
		}
	}
}

// observeRoutes reports a change of the routes. Their number is not enough just after a route has closed, because
// that route counts until NATS has removed all of its subscriptions.
func (l *elector) observeRoutes(hasJustClosed bool) {
	routes := l.server.server.NumRoutes()
	hasChanged := routes != l.routes || hasJustClosed
	if hasChanged {
		l.routes = routes
		l.failures.RoutesChanged()
	}
	if hasChanged || len(l.crashes.closed) > 0 { // a new route gets its subscriptions without any event
		l.crashes.observe(l.server.connectedServers(), time.Now())
	}
}

// replaceLeaders acts on the failed servers. It reports whether one of them has just crashed.
func (l *elector) replaceLeaders(now time.Time) (isUrgent bool) {
	failed := l.failures.Failed()
	if len(failed) == 0 {
		clear(l.elections)
	}
	for _, name := range failed {
		elapsed, hasCrashed := l.crashes.sinceElectionsBegan(name, now)
		if hasCrashed && elapsed >= 0 {
			l.replaceCrashed(name, failed, now)
		}
		if !hasCrashed || elapsed >= headStart {
			l.requestElections(name, now)
		}
		isUrgent = isUrgent || hasCrashed
	}
	return isUrgent
}

// requestElections requests an election in the groups that the named server leads. A message from the leader cancels the
// request. It is repeated while the group has no leader, because NATS would wait for 4s to 9s again after a split vote.
func (l *elector) requestElections(name string, now time.Time) {
	failed, mayRespond := PeerID(name), l.server.Routes()[name] != 0 && !l.failures.HasNoStreams(name)
	isHeard := func(p *server.Peer) bool { return p.ID == failed && p.Current } // within 3s; see streams.MayBeReplaced
	isReachable := func(g server.RaftNode) bool { return mayRespond && slices.ContainsFunc(g.Peers(), isHeard) }
	for _, g := range raftGroups(l.server.server) {
		last, isRequested := l.elections[g]
		leader := g.GroupLeader()
		hasFailed := leader == failed && !isReachable(g)
		isUndecided := leader == "" && isRequested
		needsElection := hasFailed || isUndecided
		if needsElection && !now.Before(last.nextAt) {
			wait := electionBackoff.Next(last.wait)
			l.elections[g] = election{wait: wait, nextAt: now.Add(wait)}
			_ = g.Campaign() // fails only if the group has just elected this server
		}
	}
}
