package placement

import (
	"slices"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// The voters follow the core role, so that the operator has one set of machines to protect. Autopilot
// never promotes another node for a core node that is merely down: the quorum would then depend on that
// other node, although a majority of the core nodes is running.

// voterRank orders the candidates for a vote. Lower ranks are preferred. In a cluster without roles, all
// nodes have the same rank.
type voterRank int

const (
	rankPromoted voterRank = iota // by an operator
	rankCore
	rankClient
	rankDemoted // by an operator
)

func rankOf(s *clusterv1.State, id string, n *clusterv1.Node) voterRank {
	switch {
	case slices.Contains(s.GetCore().GetVoters(), id):
		return rankPromoted
	case slices.Contains(s.GetCore().GetNonVoters(), id):
		return rankDemoted
	case ring.IsCore(n):
		return rankCore
	}
	return rankClient
}

// followRoles ranks the members, and returns the configuration with the number of voters that the roles
// call for. Any number other than the default is the operator's choice.
func (c AutopilotConfig) followRoles(view *ring.View, members []member) AutopilotConfig {
	s := view.State
	if !ring.HasCoreNodes(s) {
		return c
	}
	if c.Voters == DefaultVoters {
		c.Voters = int(s.GetCore().GetSize())
	}
	var ranks []voterRank
	for _, n := range s.GetNodes() {
		rank := rankOf(s, n.GetId(), n)
		isEligibleCore := rank == rankCore && n.GetVoterEligible()
		if canVote(n) || isEligibleCore {
			ranks = append(ranks, rank)
		}
	}
	slices.Sort(ranks)
	for i := range members {
		m := &members[i]
		m.Rank = rankOf(s, m.ID, view.Node(m.ID))
		m.IsOutranked = len(ranks) >= c.Voters && m.Rank > ranks[c.Voters-1]
	}
	return c
}

// PendingVoterChange describes the next change that autopilot will make to the set of voters. It returns ""
// if there is none, or if this node is not the leader.
func (g *Group) PendingVoterChange() string {
	if !g.IsLeader() || g.cfg.Autopilot.Off {
		return ""
	}
	view, reported := g.View(), g.Autopilot().Members
	members := g.listMembers(view, g.servers())
	for i := range members {
		m := &members[i]
		hasFailed := slices.ContainsFunc(reported, func(h MemberHealth) bool { return h.ID == m.ID && !h.Healthy })
		m.Healthy, m.For = ring.IsUp(view.Node(m.ID)) && !hasFailed, g.cfg.Autopilot.StableFor
	}
	switch d := g.cfg.Autopilot.followRoles(view, members).nextChange(members); d.Change {
	case changePromote:
		return d.ID + " is not a Raft voter yet"
	case changeDemote:
		return d.ID + " is still a Raft voter"
	case changeTransfer:
		return g.cfg.NodeID + " is still the Raft leader"
	}
	return ""
}
