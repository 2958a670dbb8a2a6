package embedded

import (
	"context"
	"slices"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/proto/support/ticks"
)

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
	requested := make(map[server.RaftNode]uint64) // the term of each group's latest request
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
			clear(requested)
		}
		for _, name := range failed {
			e.replaceLeader(name, requested)
		}
	}
}

// replaceLeader requests an election in the groups that the named server leads. It does so only once in each term,
// because a request restarts the election timer. A message from the leader cancels the request.
func (e *Server) replaceLeader(name string, requested map[server.RaftNode]uint64) {
	leader, hasRoute := PeerID(name), e.Routes()[name] != 0
	isHeard := func(p *server.Peer) bool { return p.ID == leader && p.Current } // within 3s; see streams.MayBeReplaced
	for _, g := range raftGroups(e.server) {
		if g.GroupLeader() != leader || requested[g] == g.Term() || hasRoute && slices.ContainsFunc(g.Peers(), isHeard) {
			continue
		}
		requested[g] = g.Term()
		_ = g.Campaign() // fails only if the group has just elected this server
	}
}
