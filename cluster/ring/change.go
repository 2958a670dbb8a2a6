package ring

import (
	"slices"

	"google.golang.org/protobuf/proto"

	clusterv1 "hawser/proto/cluster/v1"
)

// change holds the working state while one command is applied. Lists and records are copied
// on write, so a command only copies the data that it modifies.
type change struct {
	// The index and term of the log entry.
	index     uint64
	term      uint64
	now       int64 // the clock time of the leader that proposed the command, in Unix milliseconds
	automatic bool  // the command was issued by a control loop rather than an operator

	before      *clusterv1.State // the previous state; read-only
	state       *clusterv1.State // the new state; each list is shared with the previous state until that list is cloned
	nodesCloned bool             // whether state.Nodes has been cloned
}

func newChange(s *clusterv1.State, index, term uint64, c *clusterv1.Command) *change {
	return &change{
		index:     index,
		term:      term,
		now:       c.GetTimeMs(),
		automatic: c.GetAutomatic(),
		before:    s,
		state:     shallowCopy(s),
	}
}

// shallowCopy returns a shallow copy of s. A test counts the fields of State to detect any
// field that is not copied here. Unknown fields from newer releases are preserved, because
// this node may forward the state to other nodes.
func shallowCopy(s *clusterv1.State) *clusterv1.State {
	shared := &clusterv1.State{
		ClusterId:    s.GetClusterId(),
		Version:      s.GetVersion(),
		ModifyIndex:  s.GetModifyIndex(),
		Term:         s.GetTerm(),
		CommandSet:   s.GetCommandSet(),
		Config:       s.GetConfig(),
		Health:       s.GetHealth(),
		Nodes:        s.GetNodes(),
		Pins:         s.GetPins(),
		Frozen:       s.GetFrozen(),
		FrozenReason: s.GetFrozenReason(),
		Rebalance:    s.GetRebalance(),
		RingHash:     s.GetRingHash(),
		JoinTokens:   s.GetJoinTokens(),
		Answered:     s.GetAnswered(),
		TicketKeys:   s.GetTicketKeys(),
		Tenants:      s.GetTenants(),
		TenantsHash:  s.GetTenantsHash(),
		Regions:      s.GetRegions(),
		Settings:     s.GetSettings(),
		SettingsHash: s.GetSettingsHash(),
		Core:         s.GetCore(),
		Revoked:      s.GetRevoked(),
	}
	if unknown := s.ProtoReflect().GetUnknown(); len(unknown) > 0 {
		shared.ProtoReflect().SetUnknown(unknown)
	}
	return shared
}

// Public returns a shallow copy of s that omits the join tokens, the cached results, the revoked credentials and the
// records of tenants and settings, because they are large or secret. The copy is used for ring updates and
// by the admin API.
func Public(s *clusterv1.State) *clusterv1.State {
	p := shallowCopy(s)
	p.JoinTokens, p.Answered, p.Tenants, p.Settings, p.Revoked = nil, nil, nil, nil, nil
	return p
}

// cloneNodesOnce makes the node list writable by cloning it on the first call.
func (ch *change) cloneNodesOnce() {
	if !ch.nodesCloned {
		ch.state.Nodes, ch.nodesCloned = slices.Clone(ch.state.GetNodes()), true
	}
}

// editNode returns a writable copy of a node's record, or nil if the node does not exist.
func (ch *change) editNode(id string) *clusterv1.Node {
	i, found := findNode(ch.state, id)
	if !found {
		return nil
	}
	ch.cloneNodesOnce()
	n := proto.CloneOf(ch.state.Nodes[i])
	n.ModifyIndex = ch.index
	ch.state.Nodes[i] = n
	return n
}

// putNode adds or replaces a node's record.
func (ch *change) putNode(n *clusterv1.Node) {
	n.ModifyIndex = ch.index
	ch.cloneNodesOnce()
	i, found := findNode(ch.state, n.GetId())
	if found {
		ch.state.Nodes[i] = n
		return
	}
	ch.state.Nodes = slices.Insert(ch.state.Nodes, i, n)
}

// deleteNode removes a node's record.
func (ch *change) deleteNode(id string) {
	ch.cloneNodesOnce()
	if i, found := findNode(ch.state, id); found {
		ch.state.Nodes = slices.Delete(ch.state.Nodes, i, i+1)
	}
}

// setState changes the state of a writable node record. It clears the node's drain unless
// the new state is DRAINING.
func (ch *change) setState(n *clusterv1.Node, to clusterv1.NodeState, reason string) {
	n.State, n.StateSinceMs, n.Reason = to, ch.now, reason
	if to != clusterv1.NodeState_NODE_STATE_DRAINING {
		n.Drain = nil
	}
}

// node returns a node's current record, which the caller must not modify.
func (ch *change) node(id string) *clusterv1.Node { return nodeOf(ch.state, id) }

// checkPointLimit rejects a command if the ring could exceed max_points as a result.
// Because this check runs after every command, the previous state is always within
// max_points.
func (ch *change) checkPointLimit() outcome {
	if after, most := potentialPoints(ch.state), maxPoints(ch.state); after > most {
		return invalidOutcome("the ring would have %d points, which exceeds max_points (%d); lower the node weights, "+
			"or raise max_points (each point uses 24 bytes on every node). "+
			"Lowering points_per_weight_100 also works, but it remaps sessions on all nodes",
			after, most)
	}
	return done
}

// potentialPoints returns the number of points that the ring would have if all nodes were
// up and healthy. Limiting only the current points would let the ring exceed the limit when
// nodes recover.
func potentialPoints(s *clusterv1.State) uint64 {
	sum := uint64(0)
	for _, n := range s.GetNodes() {
		if n.GetState() != clusterv1.NodeState_NODE_STATE_LEFT {
			sum += uint64(PointsOf(perWeight(s), n.GetWeight(), HealthyPermille))
		}
	}
	return sum
}

// emptiedRing reports whether the command being applied has left the ring without any node
// that accepts sessions.
func (ch *change) emptiedRing() bool {
	return slices.ContainsFunc(ch.before.GetNodes(), Placeable) && !slices.ContainsFunc(ch.state.GetNodes(), Placeable)
}

// commit updates the state's modify index, term, ring hash and version, and returns the
// state.
func (ch *change) commit() *clusterv1.State {
	s := ch.state
	s.ModifyIndex, s.Term = ch.index, ch.term
	slots := placeableSlots(s)
	moved := !slices.Equal(slots, placeableSlots(ch.before))
	if moved || s.GetRingHash() == 0 {
		s.RingHash = newRing(slots).Hash()
	}
	if moved || !samePins(s, ch.before) {
		s.Version++
	}
	return s
}

func samePins(a, b *clusterv1.State) bool {
	return slices.EqualFunc(a.GetPins(), b.GetPins(), func(x, y *clusterv1.Pin) bool {
		return x.GetKey() == y.GetKey() && x.GetNode() == y.GetNode()
	})
}
