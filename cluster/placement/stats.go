package placement

import (
	"maps"
	"strconv"

	"github.com/hashicorp/raft"
)

// Counters contains the metrics of a Group.
type Counters struct {
	// 1 if this node is the Raft leader, otherwise 0.
	Leading bool `metric:"hawser_cluster_leader"`
	// Current Raft term.
	Term         uint64 `metric:"hawser_cluster_raft_term"`
	LastIndex    uint64 // last index in the log
	CommitIndex  uint64 // highest index known to be committed
	AppliedIndex uint64 // highest index applied to View
	// Number of voters in this node's copy of the Raft configuration.
	Voters int `metric:"hawser_cluster_voters"`
	// Number of Raft leader changes that this node has observed. The first
	// leader after a start does not count.
	LeaderChanges uint64 `metric:"hawser_cluster_leader_changes_total"`
	// Number of Raft commands that this node committed as the leader.
	Decided uint64 `metric:"hawser_cluster_commands_total"`
	Refused uint64 // commands that failed without changing anything
	// Number of Raft commands that this node proposed without learning the outcome.
	Unknown        uint64 `metric:"hawser_cluster_commands_unknown_total"`
	StreamsRefused uint64 // connections rejected because their header was invalid or too many others were still sending a header
}

// Counters returns the Group's metrics. The values are read one at a time, so they are not
// a consistent snapshot.
func (g *Group) Counters() Counters {
	c := Counters{
		Leading: g.IsLeader(), Term: g.raft.CurrentTerm(), LastIndex: g.raft.LastIndex(), CommitIndex: g.raft.CommitIndex(),
		AppliedIndex: g.fsm.applied.Load(), LeaderChanges: g.leaderChanges.Load(), Decided: g.proposals.decided.Load(),
		Refused: g.proposals.refused.Load(), Unknown: g.proposals.unknown.Load(), StreamsRefused: g.streams.refused.Load(),
	}
	for _, s := range g.raft.GetConfiguration().Configuration().Servers {
		if s.Suffrage == raft.Voter {
			c.Voters++
		}
	}
	return c
}

// Stats returns the statistics of raft and of the Group as text for display.
func (g *Group) Stats() map[string]string {
	number := func(n uint64) string { return strconv.FormatUint(n, 10) }
	c := g.Counters()
	stats := g.raft.Stats()
	maps.Copy(stats, map[string]string{
		"cluster_id": g.clusterID(), "leading": strconv.FormatBool(c.Leading), "fsm_index": number(c.AppliedIndex),
		"leader_changes": number(c.LeaderChanges), "commands_decided": number(c.Decided), "commands_refused": number(c.Refused),
		"commands_unknown": number(c.Unknown), "streams_refused": number(c.StreamsRefused),
	})
	return stats
}
