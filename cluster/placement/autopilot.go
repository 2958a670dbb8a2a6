package placement

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
)

// AutopilotConfig configures autopilot, which automatically chooses the Raft voters and the
// non-voting standby members. Start from DefaultAutopilotConfig.
type AutopilotConfig struct {
	// Off disables automatic membership changes. Operators must then add and remove members
	// manually.
	Off bool
	// Voters is the target number of voters: 1, 3 or 5. Three voters tolerate one failure,
	// and five tolerate two. If there are too few healthy, eligible nodes to reach the
	// target, autopilot uses the largest possible odd number of voters. The default is 3.
	Voters int
	// Standbys is the number of non-voting members that also run the failure detector. See
	// Group.IsReserve. The default is 2.
	Standbys int
	// Interval is how often autopilot checks the members. The default is 2s.
	Interval time.Duration
	// StableFor is how long a member must be healthy before it can become a voter. The
	// default is 10s.
	StableFor time.Duration
	// DeadAfter is how long a voter must be unhealthy before it is removed. The voter is
	// removed only after a healthy voter has replaced it. The default is 1m.
	DeadAfter time.Duration
	// MaxSilence is how long a member may go without contact from the leader and still be
	// considered healthy. The default is 1s.
	MaxSilence time.Duration
	// MaxLag is how many log entries a member may lag behind the leader and still be
	// considered healthy. The default is 250.
	MaxLag uint64
}

// Defaults of AutopilotConfig. The thresholds match those of hashicorp/raft-autopilot,
// except for MaxSilence. That library uses 200ms, which is too short for traffic between
// zones.
const (
	DefaultVoters            = 3
	DefaultStandbys          = 2
	DefaultAutopilotInterval = 2 * time.Second
	DefaultStableFor         = 10 * time.Second
	DefaultDeadAfter         = time.Minute
	DefaultMaxSilence        = time.Second
	DefaultMaxLag            = 250
)

// minVoters is the minimum number of voters that must remain after a dead voter is removed.
// With only two voters, the cluster could not tolerate any failure.
const minVoters = 3

// DefaultAutopilotConfig returns a configuration with three voters and two standbys.
func DefaultAutopilotConfig() AutopilotConfig {
	return AutopilotConfig{Voters: DefaultVoters, Standbys: DefaultStandbys, Interval: DefaultAutopilotInterval,
		StableFor: DefaultStableFor, DeadAfter: DefaultDeadAfter, MaxSilence: DefaultMaxSilence, MaxLag: DefaultMaxLag}
}

// Validate returns an error that describes the first invalid field.
func (c AutopilotConfig) Validate() error {
	if c.Voters < 1 || c.Voters > MaxVoters || c.Voters%2 == 0 {
		return fmt.Errorf("placement: invalid Autopilot.Voters %d: must be 1, 3 or 5", c.Voters)
	}
	if c.Standbys < 0 || c.Standbys > 10 {
		return fmt.Errorf("placement: invalid Autopilot.Standbys %d: must be between 0 and 10", c.Standbys)
	}
	for _, d := range []struct {
		field string
		value time.Duration
	}{{"Interval", c.Interval}, {"StableFor", c.StableFor}, {"DeadAfter", c.DeadAfter}, {"MaxSilence", c.MaxSilence}} {
		if d.value < time.Millisecond || d.value > 24*time.Hour {
			return fmt.Errorf("placement: invalid Autopilot.%s %v: must be between 1ms and 24h", d.field, d.value)
		}
	}
	return nil
}

// member describes a Raft server, or a node that could become one, as seen by the leader.
type member struct {
	ID       string
	Zone     string
	Leader   bool
	Member   bool // the node is in the Raft configuration
	Voter    bool
	Eligible bool // the node is allowed to vote and is not leaving the cluster
	Leaving  bool // the node is being drained and will then leave the cluster
	Left     bool // the node has left the cluster, or it was removed and no longer responds
	Healthy  bool
	For      time.Duration // time since the Healthy field last changed
	Behind   uint64        // number of missing log entries, if the node has not caught up for behindAfter
	UpToDate bool          // the node has every entry that was committed before it was asked

	Rank        voterRank
	IsOutranked bool // enough nodes have a better Rank to be all the voters, even if some of them are down
}

// change is a kind of update to the Raft membership.
type change string

const (
	changeAdd      change = "add"      // add a node as a non-voting member (a standby)
	changePromote  change = "promote"  // turn a non-voting member into a voter
	changeDemote   change = "demote"   // turn a voter into a non-voting member
	changeRemove   change = "remove"   // remove a member from the Raft configuration
	changeTransfer change = "transfer" // transfer leadership to another voter
)

// decision describes a change to the Raft membership and the reason for that change. The
// zero value indicates that no change is needed.
type decision struct {
	Change change
	ID     string
	Reason string
}

// nextChange returns the most urgent membership change. It returns only one change, because
// Raft applies configuration changes one at a time.
//
// The rules follow raft-autopilot and also take zones into account. Nodes that have left
// are removed first. A dead voter is replaced before it is removed, so a false suspicion
// never reduces the number of voters. The number of voters is kept odd.
func (c AutopilotConfig) nextChange(members []member) decision {
	p := planner{c: c, members: slices.Clone(members)}
	slices.SortFunc(p.members, func(a, b member) int { return cmp.Compare(a.ID, b.ID) })
	if !p.hasQuorum(p.count(isVoter), p.count(isVoter, isHealthy)) {
		return decision{} // without a quorum, no change can be committed
	}
	rules := []func() decision{
		p.transferIfLeaderLeft, p.removeLeft, p.promote, p.removeDead, p.demote, p.preferRank,
		p.spreadZones, p.addStandby,
	}
	for _, rule := range rules {
		if d := rule(); d.Change != "" {
			return d
		}
	}
	return decision{}
}

// planner holds the inputs to one autopilot decision.
type planner struct {
	c       AutopilotConfig
	members []member // sorted by ID
}

func isVoter(m member) bool    { return m.Voter }
func isHealthy(m member) bool  { return m.Healthy }
func isEligible(m member) bool { return m.Eligible }
func isStandby(m member) bool  { return m.Member && !m.Voter }
func isOutside(m member) bool  { return !m.Member }
func isStaying(m member) bool  { return !m.Left }

func (p *planner) filter(filters ...func(member) bool) (found []member) {
	for _, m := range p.members {
		if !slices.ContainsFunc(filters, func(f func(member) bool) bool { return !f(m) }) {
			found = append(found, m)
		}
	}
	return found
}

func (p *planner) count(filters ...func(member) bool) int { return len(p.filter(filters...)) }

func (p *planner) hasQuorum(voters, healthy int) bool { return healthy >= voters/2+1 }

// candidates returns the standbys that may be promoted now.
func (p *planner) candidates() []member {
	return p.filter(isStandby, isHealthy, isEligible, func(m member) bool {
		return m.For >= p.c.StableFor && m.Behind == 0 && !m.IsOutranked
	})
}

// bestOf returns the member with the best rank, and among those one in the zone with the fewest voters.
func (p *planner) bestOf(members []member) member {
	return slices.MinFunc(members, func(a, b member) int {
		return cmp.Or(cmp.Compare(a.Rank, b.Rank), cmp.Compare(p.votersIn(a.Zone), p.votersIn(b.Zone)))
	})
}

// isSettled reports whether there are as many voters as needed, and all of them are healthy.
func (p *planner) isSettled() bool {
	return p.count(isVoter) == p.targetVoters() && p.count(isVoter, isHealthy) == p.count(isVoter)
}

// targetVoters returns the configured number of voters. If there are too few healthy nodes,
// it returns the largest possible odd number instead. A voter that is leaving is counted
// until it stops (see removeLeft).
func (p *planner) targetVoters() int {
	able := p.count(func(m member) bool {
		if !m.Healthy {
			return false
		}
		mayKeepVote := m.Eligible || m.Leaving || m.Left
		if m.Voter && mayKeepVote {
			return true
		}
		return m.Member && m.Eligible && m.For >= p.c.StableFor
	})
	n := min(p.c.Voters, able)
	return max(1, n-(n+1)%2)
}

// votersIn returns the number of voters in the given zone, excluding voters that have left.
func (p *planner) votersIn(zone string) int {
	return p.count(isVoter, isStaying, func(m member) bool { return m.Zone == zone })
}

// transferIfLeaderLeft transfers leadership to another voter if the leader has left the
// cluster.
func (p *planner) transferIfLeaderLeft() decision {
	if p.count(func(m member) bool { return m.Leader && m.Left }) == 0 {
		return decision{}
	}
	if successors := p.filter(isVoter, isHealthy, isStaying); len(successors) > 0 {
		return decision{changeTransfer, successors[0].ID, "the leader has left the cluster"}
	}
	return decision{}
}

// removeLeft removes a member that has left the cluster, provided that the remaining voters
// have a quorum. Standbys are removed first.
//
// If the number of voters is even, a departed voter is removed immediately, so that the
// quorum no longer depends on it. If the number is odd, the voter remains a member until
// DeadAfter has elapsed, because most nodes that leave are only restarting. Keeping the
// voter does no harm, since three voters with one down tolerate as many failures as two
// voters. If each voter were removed during a rolling restart, only one voter would soon
// remain. A core node keeps its vote for as long as it has the role.
func (p *planner) removeLeft() decision {
	even := p.count(isVoter)%2 == 0
	for _, m := range append(p.filter(isStandby), p.filter(isVoter)...) {
		gone := !m.Healthy && m.For >= p.c.DeadAfter && !(m.Voter && m.Rank == rankCore)
		isSurplusVoter := m.Voter && even
		isDue := gone || isSurplusVoter
		if !m.Left || m.Leader || !isDue {
			continue
		}
		others := func(o member) bool { return o.ID != m.ID }
		remaining := p.count(isVoter, others)
		keepsQuorum := p.hasQuorum(remaining, p.count(isVoter, isHealthy, others)) && remaining > 0
		if !m.Voter || keepsQuorum {
			return decision{changeRemove, m.ID, "the node has left the cluster"}
		}
	}
	return decision{}
}

// promote turns a standby member into a voter if there are too few healthy voters.
func (p *planner) promote() decision {
	if p.count(isVoter, isHealthy, isEligible) >= p.targetVoters() {
		return decision{}
	}
	ready := p.candidates()
	if len(ready) == 0 {
		return decision{}
	}
	return decision{changePromote, p.bestOf(ready).ID, "there are too few healthy voters"}
}

// removeDead removes a member that has been unhealthy for DeadAfter. A voter is removed
// only after it has been replaced.
func (p *planner) removeDead() decision {
	dead := func(m member) bool { return !m.Healthy && m.For >= p.c.DeadAfter }
	for _, m := range p.filter(isStandby, dead) {
		if !m.Eligible || p.count(isVoter)+p.count(isStandby) > p.c.Voters {
			return decision{changeRemove, m.ID, "the standby node has stopped replicating the log"}
		}
	}
	replaced := p.count(isVoter, isHealthy, isEligible) >= p.c.Voters && p.count(isVoter) > max(minVoters, p.c.Voters)
	if lost := p.filter(isVoter, dead); replaced && len(lost) > 0 {
		return decision{changeRemove, lost[0].ID, "the voter is dead and has been replaced"}
	}
	return decision{}
}

// demote turns a surplus voter into a standby member, provided that all voters are healthy.
// It prefers a voter that is no longer eligible to vote, then the worst rank, and then the zone
// with the most voters. If the leader has the worst rank, it first gives up the leadership.
func (p *planner) demote() decision {
	voters := p.filter(isVoter)
	if len(voters) <= p.targetVoters() || p.count(isVoter, isHealthy) < len(voters) {
		return decision{}
	}
	spare := p.filter(isVoter, func(m member) bool { return !m.Leader })
	if len(spare) == 0 {
		return decision{}
	}
	worst := slices.MaxFunc(spare, func(a, b member) int {
		return cmp.Or(
			compareBool(!a.Eligible, !b.Eligible),
			cmp.Compare(a.Rank, b.Rank),
			cmp.Compare(p.votersIn(a.Zone), p.votersIn(b.Zone)),
			cmp.Compare(a.ID, b.ID),
		)
	})
	if worst.Eligible && p.count(func(m member) bool { return m.Leader && m.Rank > worst.Rank }) > 0 {
		return decision{changeTransfer, p.bestOf(spare).ID, "the leader is no longer meant to be a voter"}
	}
	return decision{changeDemote, worst.ID, "there are more voters than needed"}
}

func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	default:
		return -1
	}
}

// preferRank promotes a standby that has a better rank than a voter. In a later round, the demote
// method demotes that voter.
func (p *planner) preferRank() decision {
	ready := p.candidates()
	if !p.isSettled() || len(ready) == 0 {
		return decision{}
	}
	if best := p.bestOf(ready); p.count(isVoter, func(m member) bool { return m.Rank > best.Rank }) > 0 {
		return decision{changePromote, best.ID, "the voters follow the core nodes and the operator's choice"}
	}
	return decision{}
}

// spreadZones promotes a standby whose zone has at least two fewer voters than the zone of a
// voter with the same rank. In a later round, the demote method demotes a voter in that other zone.
func (p *planner) spreadZones() decision {
	if !p.isSettled() {
		return decision{}
	}
	for _, m := range p.candidates() {
		isCrowded := func(v member) bool {
			return !v.Leader && v.Rank == m.Rank && p.votersIn(v.Zone) >= p.votersIn(m.Zone)+2
		}
		if p.count(isVoter, isCrowded) > 0 {
			return decision{changePromote, m.ID, "the node's zone has fewer voters than another zone"}
		}
	}
	return decision{}
}

// addStandby adds an eligible node as a standby, as its join did. A node that was removed while
// it was down would otherwise never learn of the leader. It prefers the zone with the fewest members.
func (p *planner) addStandby() decision {
	outside := p.filter(isOutside, isEligible, isHealthy)
	if len(outside) == 0 {
		return decision{}
	}
	membersIn := func(zone string) int { return p.count(func(m member) bool { return m.Member && m.Zone == zone }) }
	best := slices.MinFunc(outside, func(a, b member) int { return cmp.Compare(membersIn(a.Zone), membersIn(b.Zone)) })
	return decision{changeAdd, best.ID, "the node may vote but is not a member"}
}

// canVote reports whether a node may vote. The node's record must allow voting, and the
// node must not be leaving.
func canVote(n *clusterv1.Node) bool {
	if !n.GetVoterEligible() || n.GetDrain().GetLeave() {
		return false
	}
	switch n.GetState() {
	case clusterv1.NodeState_NODE_STATE_ACTIVE, clusterv1.NodeState_NODE_STATE_JOINING,
		clusterv1.NodeState_NODE_STATE_DRAINING,
		// The DOWN state only affects session placement, so a node that still responds can vote.
		clusterv1.NodeState_NODE_STATE_DOWN:
		return true
	}
	return false
}
