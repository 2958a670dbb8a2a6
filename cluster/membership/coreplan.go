package membership

import (
	"cmp"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// The functions in this file are pure.

// candidateAge is how long a client node must have been active before it can become a core node.
const candidateAge = 3 * time.Second

// wantedCores returns the IDs of the nodes that should be core nodes. It prefers the operator's choice,
// then a zone with few core nodes, and then the nodes that already have the role. A client node that may not vote
// is the last resort, because the voters could not follow it.
func wantedCores(s *clusterv1.State, now time.Time) (wanted []string) {
	candidates := slices.DeleteFunc(slices.Clone(s.GetNodes()), func(n *clusterv1.Node) bool {
		return !mayBeCore(n, now)
	})
	inZone := map[string]int{}
	isPreferred := func(n *clusterv1.Node) bool { return slices.Contains(s.GetCore().GetPreferred(), n.GetId()) }
	isSuitable := func(n *clusterv1.Node) bool { return ring.IsCore(n) || n.GetVoterEligible() }
	for len(wanted) < int(s.GetCore().GetSize()) && len(candidates) > 0 {
		best := slices.MinFunc(candidates, func(a, b *clusterv1.Node) int {
			return cmp.Or(
				trueFirst(isPreferred(a), isPreferred(b)),
				trueFirst(isSuitable(a), isSuitable(b)),
				cmp.Compare(inZone[a.GetZone()], inZone[b.GetZone()]),
				trueFirst(ring.IsCore(a), ring.IsCore(b)),
				trueFirst(ring.IsUp(a), ring.IsUp(b)),
				trueFirst(a.GetVoterEligible(), b.GetVoterEligible()),
				cmp.Compare(a.GetJoinedMs(), b.GetJoinedMs()),
			)
		})
		wanted = append(wanted, best.GetId())
		inZone[best.GetZone()]++
		candidates = slices.DeleteFunc(candidates, func(n *clusterv1.Node) bool { return n == best })
	}
	return wanted
}

func mayBeCore(n *clusterv1.Node, now time.Time) bool {
	age := now.Sub(time.UnixMilli(n.GetStateSinceMs()))
	if ring.IsCore(n) {
		return !HasGone(n) || age < ring.CoreLostAfter
	}
	return n.GetNatsRoute() != "" && n.GetState() == clusterv1.NodeState_NODE_STATE_ACTIVE &&
		n.GetHealthPermille() > 0 && age >= candidateAge
}

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// nextRoleChange returns the node whose role should change next, or nil. Client nodes are promoted first, so
// that the replicas of a demoted node have somewhere to go. A lost core node keeps its role until it has a
// replacement.
func nextRoleChange(s *clusterv1.State, now time.Time) *clusterv1.Node {
	if s.GetCore() == nil || s.GetFrozen() {
		return nil
	}
	wanted := wantedCores(s, now)
	var surplus *clusterv1.Node
	for _, n := range s.GetNodes() {
		switch isWanted := slices.Contains(wanted, n.GetId()); {
		case isWanted && n.GetNatsClient():
			return n
		case !isWanted && ring.IsCore(n):
			if surplus == nil || HasGone(n) {
				surplus = n
			}
		}
	}
	if len(wanted) < min(int(s.GetCore().GetSize()), ring.DefaultCoreSize) {
		return nil
	}
	if surplus != nil && !HasGone(surplus) && !keepsQuorumWithout(s, surplus) {
		return nil
	}
	return surplus
}

// keepsQuorumWithout reports whether the other core nodes are a majority of all of them. A demoted node stops its
// server before it leaves JetStream, so it still counts toward the quorum for a moment.
func keepsQuorumWithout(s *clusterv1.State, demoted *clusterv1.Node) bool {
	cores, running := ring.CoreNodes(s), 0
	for _, n := range cores {
		if n != demoted && ring.IsUp(n) && !n.GetDrain().GetLeave() {
			running++
		}
	}
	return running > len(cores)/2
}

// rankCores returns the core nodes other than self, in the order in which self should use them. Every node
// computes the same assignment of first choices, in which no core node has more than its share of the
// client nodes, and each of them stays in its zone where that allows it. The other core nodes follow in an order that
// differs between the client nodes, so that those of a failed core node spread out.
func rankCores(s *clusterv1.State, self string) (ranked []string) {
	cores := slices.DeleteFunc(ring.CoreNodes(s), func(n *clusterv1.Node) bool { return n.GetId() == self })
	first := assignClients(s)[self]
	order := func(n *clusterv1.Node) uint64 { return xxhash.Sum64String(self + "/" + n.GetId()) }
	slices.SortFunc(cores, func(a, b *clusterv1.Node) int {
		return cmp.Or(trueFirst(ring.IsUp(a), ring.IsUp(b)), trueFirst(a.GetId() == first, b.GetId() == first),
			cmp.Compare(order(a), order(b)))
	})
	for _, n := range cores {
		ranked = append(ranked, n.GetId())
	}
	return ranked
}

// assignClients returns the preferred core node of each client node. It ignores the states of the nodes, so
// that a restart moves no other client node.
func assignClients(s *clusterv1.State) map[string]string {
	cores := ring.CoreNodes(s)
	clients := slices.DeleteFunc(slices.Clone(s.GetNodes()), func(n *clusterv1.Node) bool { return !n.GetNatsClient() })
	if len(cores) == 0 {
		return nil
	}
	slices.SortStableFunc(clients, func(a, b *clusterv1.Node) int {
		return cmp.Compare(a.GetJoinedMs(), b.GetJoinedMs())
	})
	share := (len(clients) + len(cores) - 1) / len(cores)
	assigned, load := make(map[string]string, len(clients)), map[*clusterv1.Node]int{}
	for _, mayLeaveZone := range []bool{false, true} {
		for _, client := range clients {
			isNear := func(core *clusterv1.Node) bool { return mayLeaveZone || core.GetZone() == client.GetZone() }
			best := slices.MinFunc(cores, func(a, b *clusterv1.Node) int {
				return cmp.Or(trueFirst(isNear(a), isNear(b)), cmp.Compare(load[a], load[b]))
			})
			if assigned[client.GetId()] == "" && isNear(best) && load[best] < share {
				assigned[client.GetId()] = best.GetId()
				load[best]++
			}
		}
	}
	return assigned
}
