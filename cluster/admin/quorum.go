package admin

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"hawser/cluster/admin/api"
	"hawser/cluster/placement"
	clusterv1 "hawser/proto/cluster/v1"
)

// The leader decides whether the cluster can do without a node. It handles one such request at a time, and asks the
// other nodes for their status first, so that neither a concurrent request nor a recent failure can cost a quorum.

// A loss is what a request takes from the cluster.
type loss int

const (
	lossOfVote    loss = iota // a node leaves the Raft voters
	lossOfNode                // a node leaves the Raft voters and JetStream
	lossOfProcess             // a node stops, but still counts toward every quorum
)

// stopNotice is how long a node counts as stopped after prepareStop, unless the ring shows that it is stopping.
const stopNotice = 30 * time.Second

// plannedStop records that the leader has allowed a run of a node to stop.
type plannedStop struct {
	incarnation uint64
	at          time.Time
}

// lockMembers waits until no other request takes a node or a vote from the cluster, and then updates the request's
// view. It fails unless this node is the leader.
func (c *call) lockMembers() (v *Voter, unlock func(), err error) {
	select {
	case c.s.membersLock <- struct{}{}:
	case <-c.r.Context().Done():
		return nil, nil, api.Errorf(api.ReasonUnavailable,
			"another change to the cluster's members is still in progress; nothing was changed")
	}
	unlock = func() { <-c.s.membersLock }
	if err = c.refreshView(placement.Leader); err == nil {
		if v = c.s.voterIfLeader(); v != nil {
			return v, unlock, nil
		}
		err = errNotLeader
	}
	unlock()
	return nil, nil, err
}

// A quorum is a group that works only while a majority of its members is running.
type quorum struct {
	name    string
	members []string
	size    int               // exceeds len(members) if some members are unknown
	failed  map[string]string // the members that only this group knows to be down, with the reason
	leaving map[string]string // the members that are about to leave only this group, with the reason
}

// checkQuorums returns an error if a quorum depends on the given node. The caller must hold membersLock.
func (c *call) checkQuorums(v *Voter, servers []placement.Server, id string, l loss) error {
	quorums := slices.DeleteFunc(c.listQuorums(servers, id, l), func(q quorum) bool {
		return !slices.Contains(q.members, id)
	})
	var others []string
	for _, q := range quorums {
		for _, other := range q.members {
			runsRaft := isVoter(servers, other) || c.view.Node(other).GetVoterEligible()
			if other != id && runsRaft && !slices.Contains(others, other) {
				others = append(others, other)
			}
		}
	}
	failed := v.RaftNode.Probe(c.r.Context(), others)
	for _, q := range quorums {
		if err := c.checkQuorum(q, id, l, failed); err != nil {
			return err
		}
	}
	return nil
}

func isVoter(servers []placement.Server, id string) bool {
	return slices.ContainsFunc(servers, func(s placement.Server) bool { return s.ID == id && s.Voter })
}

// listQuorums returns the quorums that the loss of a node can affect.
func (c *call) listQuorums(servers []placement.Server, id string, l loss) []quorum {
	voters := quorum{name: "the Raft voters"}
	for _, s := range servers {
		if s.Voter {
			voters.members = append(voters.members, s.ID)
		}
	}
	all := []quorum{voters}
	if l == lossOfVote || c.s.deps.Servers == nil {
		return all
	}
	nats := c.s.deps.Servers.State()
	if nats == nil {
		return all
	}
	jetStream := quorum{name: "JetStream", failed: map[string]string{}, leaving: map[string]string{}}
	for _, s := range nats.Servers {
		jetStream.members = append(jetStream.members, s.Node)
		if !s.Up {
			jetStream.failed[s.Node] = "the NATS server does not respond"
		}
		if c.view.Node(s.Node).GetNatsClient() {
			jetStream.leaving[s.Node] = "the node is no longer a core node"
		}
	}
	// Removing a failed server is how a lost quorum is repaired.
	isRepair := l == lossOfNode && jetStream.failed[id] != ""
	if isRepair || !slices.Contains(jetStream.members, id) {
		return all
	}
	all = append(all, jetStream)
	if l == lossOfNode { // the replicas move first
		return all
	}
	for _, s := range nats.Streams {
		stream := quorum{name: "stream " + s.Name, size: s.Replicas, failed: jetStream.failed}
		for _, replica := range s.Copies {
			stream.members = append(stream.members, replica.Server)
		}
		all = append(all, stream)
	}
	return all
}

// checkQuorum returns an error unless the other members of q are a majority. The error is temporary if the request
// only has to wait for another change.
func (c *call) checkQuorum(q quorum, id string, l loss, failed map[string]string) error {
	size := max(q.size, len(q.members))
	if l != lossOfProcess {
		size--
	}
	var absent []string
	running, leaving, needed := 0, 0, size/2+1
	for _, other := range q.members {
		failure, departure := cmp.Or(failed[other], q.failed[other]), cmp.Or(c.departureOf(other, l), q.leaving[other])
		switch {
		case other == id:
		case failure != "":
			absent = append(absent, other+": "+failure)
		case departure != "":
			absent, leaving = append(absent, other+": "+departure), leaving+1
		default:
			running++
		}
	}
	if running >= needed || size == 0 { // the last member hands over to a new one; see removeLeader
		return nil
	}
	problem := fmt.Sprintf("%s is needed for the quorum of %s, which would have %d of %d members running",
		id, q.name, running, size)
	if len(absent) > 0 {
		problem += " (" + strings.Join(absent, "; ") + ")"
	}
	switch {
	case running+leaving >= needed:
		return api.Errorf(api.ReasonUnavailable, "%s; retry shortly", problem)
	case l == lossOfProcess:
		return api.Errorf(api.ReasonUnsafe, "%s", problem)
	}
	return api.Errorf(api.ReasonConflict,
		"%s; first start the failed nodes, or remove any that are permanently gone", problem)
}

// departureOf returns the reason why a node that still runs cannot be counted on, or "".
func (c *call) departureOf(id string, l loss) string {
	n, planned := c.view.Node(id), c.s.plannedStops[id]
	switch {
	case n == nil:
		return "the node is not a cluster member"
	case c.s.isStopping(n, planned):
		return "the node is about to stop"
	case l == lossOfProcess && isLeaving(n):
		// Such a node may also keep running after a drain. It must not block its own removal or that of another one.
		return "the node is leaving the cluster"
	}
	return ""
}

// isStopping reports whether a planned stop still applies to a node, which may be nil.
func (s *Server) isStopping(n *clusterv1.Node, planned plannedStop) bool {
	isRecent := s.deps.Now().Sub(planned.at) < stopNotice
	return n != nil && n.GetIncarnation() == planned.incarnation && (isRecent || isLeaving(n))
}

func isLeaving(n *clusterv1.Node) bool {
	return n.GetDrain().GetLeave() || n.GetState() == clusterv1.NodeState_NODE_STATE_LEFT
}
