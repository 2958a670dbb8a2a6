package embedded

import (
	"context"
	"maps"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/proto/support/ticks"
)

// While a server is down, two things delay the first election of a stream (raft.go in nats-server 2.15.3):
//
//   - NATS may have chosen that server as the preferred leader. The others wait 4s to 9s for it.
//   - A server with an empty log may have lost its data, so its vote counts toward a quorum only
//     if its "initializing" flag is set. The flag is clear on the preferred leader, and on a server that
//     received the stream during catch-up. The election can then stall until the failed server returns.

// maxAssignmentDelay is the longest expected time from a stream's creation to the start of its
// Raft group. A group that starts later may be the replacement for one that lost its data.
const maxAssignmentDelay = 10 * time.Second

// firstElectionLoop helps new streams to elect a leader while a server is down.
func (e *Server) firstElectionLoop(ctx context.Context) {
	examined := make(map[server.RaftNode]bool)
	for range ticks.Each(ctx, ticks.Step) {
		if up, all := e.servers.Count(time.Now()); up < all && e.running.Load() {
			e.startFirstElections(examined)
		} else {
			clear(examined)
		}
	}
}

// startFirstElections makes this server's vote count in each new stream that has not had a leader, and
// requests an election. It examines each group only once, because a request restarts the election timer.
func (e *Server) startFirstElections(examined map[server.RaftNode]bool) {
	groups := raftGroups(e.server)
	meta := groups[metaGroup]
	maps.DeleteFunc(examined, func(g server.RaftNode, _ bool) bool { return g.State() == server.Closed })
	maps.DeleteFunc(groups, func(_ string, g server.RaftNode) bool {
		// Skip a group for its first tick, to give the preferred leader time to win the election.
		return g == meta || g.HadPreviousLeader() || examined[g] || time.Since(g.Created()) < ticks.Step
	})
	if meta == nil || len(groups) == 0 {
		return
	}
	local, err := e.server.Jsz(&server.JSzOptions{Account: server.DEFAULT_GLOBAL_ACCOUNT, Streams: true, RaftGroups: true})
	if err != nil {
		return // the next call tries again
	}
	for _, g := range groups {
		examined[g] = time.Since(g.Created()) > maxAssignmentDelay // NATS lists a stream only after it has started the group
	}
	for _, account := range local.AccountDetails {
		for _, s := range account.Streams {
			if g := groups[s.RaftGroup]; g != nil {
				examined[g] = true
				if !g.IsObserver() && isFirstGroup(s, meta.Created(), g.Created()) {
					setInitializing(g, true)
					_ = g.Campaign() // fails only if the group has just elected this server
				}
			}
		}
	}
}

// isFirstGroup reports whether a server's Raft group is its first one for a stream, given when JetStream
// and the group started. Only then does an empty log prove that the server has acknowledged nothing.
func isFirstGroup(s server.StreamDetail, jetStreamStarted, groupStarted time.Time) bool {
	keepsReplicas := s.Cluster != nil && s.Cluster.Desired == nil // otherwise a former replica may have all the data
	return keepsReplicas && s.Created.After(jetStreamStarted) && groupStarted.Sub(s.Created) < maxAssignmentDelay
}
