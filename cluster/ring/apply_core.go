package ring

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	clusterv1 "hawser/proto/cluster/v1"
)

const (
	// CoreSet is the command set that introduced SetCore and SetNatsClient.
	CoreSet = 4
	// VoterChoiceSet is the command set that introduced the voters and non-voters of SetCore.
	VoterChoiceSet = 5
	// CoreLostAfter is how long a core node may be down before another node takes its role. It exceeds the
	// time that a machine needs to reboot, because the new core node has to copy all streams.
	CoreLostAfter = 5 * time.Minute
	// ClientForgottenAfter is how long a client node may be shut down before the leader removes it. It covers a weekend.
	ClientForgottenAfter = 3 * 24 * time.Hour
	// DefaultCoreSize and LargeCoreSize are the possible numbers of core nodes.
	DefaultCoreSize, LargeCoreSize = 3, 5
)

// IsCore reports whether n is a core node, which runs a clustered embedded NATS server. In a full
// mesh, every node is a core node.
func IsCore(n *clusterv1.Node) bool { return n.GetNatsRoute() != "" && !n.GetNatsClient() }

// HasDeparted reports whether n is a client node that has been shut down.
func HasDeparted(n *clusterv1.Node) bool {
	return n.GetNatsClient() && n.GetState() == clusterv1.NodeState_NODE_STATE_LEFT
}

// CoreNodes returns the records of the core nodes, sorted by ID.
func CoreNodes(s *clusterv1.State) (cores []*clusterv1.Node) {
	for _, n := range s.GetNodes() {
		if IsCore(n) {
			cores = append(cores, n)
		}
	}
	return cores
}

// HasCoreNodes reports whether the leader assigns the core role. That is not so in a full mesh, or after a
// cluster has moved to external NATS, although its state then keeps the roles.
func HasCoreNodes(s *clusterv1.State) bool {
	return s.GetCore() != nil && slices.ContainsFunc(s.GetNodes(), IsCore)
}

// SupportsCore reports whether the cluster can have core nodes. Nodes that are down count too, because
// they could not return with an older release.
func SupportsCore(s *clusterv1.State) bool {
	if len(s.GetNodes()) == 0 {
		return false
	}
	isOlder := func(n *clusterv1.Node) bool { return n.GetCommandSet() < CoreSet }
	return s.GetCommandSet() >= CoreSet || !slices.ContainsFunc(s.GetNodes(), isOlder)
}

// JoinsAsClient reports whether the given node should join without a NATS server. A cluster switches
// to core nodes when it grows beyond three nodes, but a larger full mesh stays as it is.
func JoinsAsClient(s *clusterv1.State, id string) bool {
	if old := nodeOf(s, id); old != nil {
		return old.GetNatsClient()
	}
	cores := len(CoreNodes(s))
	if s.GetCore() != nil {
		return cores >= int(s.GetCore().GetSize())
	}
	return cores == DefaultCoreSize && SupportsCore(s)
}

// setCore sets the number of core nodes, the nodes that the operator prefers for that role, and the
// exceptions to the rule that the core nodes are the voters.
func (ch *change) setCore(requested *clusterv1.Core) outcome {
	if have := ch.state.GetCommandSet(); have < CoreSet {
		return unsupportedOutcome("core nodes require command set %d, but the cluster uses %d; "+
			"upgrade every node, then raise the command set", CoreSet, have)
	}
	core := &clusterv1.Core{
		Size:      requested.GetSize(),
		Preferred: sortedSet(requested.GetPreferred()),
		Voters:    sortedSet(requested.GetVoters()),
		NonVoters: sortedSet(requested.GetNonVoters()),
	}
	if o := ch.checkVoterChoice(core); !o.ok() {
		return o
	}
	if core.Size != DefaultCoreSize && core.Size != LargeCoreSize {
		return invalidOutcome("the number of core nodes must be %d or %d, not %d",
			DefaultCoreSize, LargeCoreSize, core.Size)
	}
	if len(core.Preferred) > int(core.Size) {
		return invalidOutcome("%d nodes are named, but the number of core nodes is %d", len(core.Preferred), core.Size)
	}
	if len(CoreNodes(ch.state)) == 0 {
		return conflictOutcome("no node runs a clustered embedded NATS server, so the cluster cannot have core nodes")
	}
	for _, id := range core.Preferred {
		if o := ch.checkMayBeCore(id); !o.ok() {
			return o
		}
	}
	if proto.Equal(core, ch.state.GetCore()) {
		return unchanged
	}
	ch.state.Core = core
	return done
}

func sortedSet(ids []string) []string { return slices.Compact(slices.Sorted(slices.Values(ids))) }

func (ch *change) checkVoterChoice(core *clusterv1.Core) outcome {
	for _, id := range slices.Concat(core.GetVoters(), core.GetNonVoters()) {
		if have := ch.state.GetCommandSet(); have < VoterChoiceSet {
			return unsupportedOutcome("a choice of voters requires command set %d, but the cluster uses %d",
				VoterChoiceSet, have)
		}
		if ch.node(id) == nil {
			return nodeNotFound(id)
		}
	}
	return done
}

func (ch *change) checkMayBeCore(id string) outcome {
	n := ch.node(id)
	if n == nil {
		return nodeNotFound(id)
	}
	if n.GetNatsRoute() == "" {
		return conflictOutcome("node %s cannot be a core node, because it has no nats.cluster_listen", id)
	}
	return done
}

// setNATSClient changes the role of a node.
func (ch *change) setNATSClient(b *clusterv1.SetNatsClient) outcome {
	if ch.state.GetCore() == nil {
		return conflictOutcome("every node of this cluster runs a NATS server; set the number of core nodes first")
	}
	if o := ch.checkMayBeCore(b.GetId()); !o.ok() {
		return o
	}
	if ch.node(b.GetId()).GetNatsClient() == b.GetNatsClient() {
		return unchanged
	}
	if ch.automatic && ch.state.GetFrozen() {
		return ch.frozenConflict()
	}
	if b.GetNatsClient() && len(CoreNodes(ch.state)) == 1 {
		return conflictOutcome("node %s is the last core node", b.GetId())
	}
	ch.editNode(b.GetId()).NatsClient = b.GetNatsClient()
	return done
}

// releaseCore prepares the removal of a node. Other nodes can only join the JetStream cluster of a core
// node, so the last one must stay while there are client nodes.
func (ch *change) releaseCore(n *clusterv1.Node) outcome {
	if IsCore(n) && len(CoreNodes(ch.state)) == 1 &&
		slices.ContainsFunc(ch.state.GetNodes(), (*clusterv1.Node).GetNatsClient) {
		return conflictOutcome("node %s is the last core node; wait until another node has taken that role", n.GetId())
	}
	if core := proto.CloneOf(ch.state.GetCore()); core != nil {
		for _, ids := range []*[]string{&core.Preferred, &core.Voters, &core.NonVoters} {
			*ids = slices.DeleteFunc(*ids, func(id string) bool { return id == n.GetId() })
		}
		ch.state.Core = core
	}
	return done
}
