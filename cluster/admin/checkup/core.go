package checkup

import (
	"fmt"
	"slices"
	"strings"

	"hawser/cluster/admin/api"
)

// CoreRunbook is the anchor of the runbook section about core nodes.
const CoreRunbook = "core-nodes"

// maxMeshNodes is the size of the largest full mesh that needs no conversion. It equals the largest
// number of core nodes.
const maxMeshNodes = 5

// CoreNodes returns the nodes that run a clustered NATS server, including those that are down.
func (s State) CoreNodes() (cores []api.Node) {
	// Older releases do not report roles.
	reportsRoles := slices.ContainsFunc(s.Nodes.Nodes, func(n api.Node) bool { return n.NATSRole != "" })
	for _, n := range s.Nodes.Nodes {
		isImplicitCore := !reportsRoles && s.Server(n.ID) != nil
		if n.NATSRole == api.RoleCore || isImplicitCore {
			cores = append(cores, n)
		}
	}
	return cores
}

// Server returns a node's NATS server, or nil if the node is not a member of JetStream.
func (s State) Server(id string) *api.NATSServer {
	if s.Cluster.NATS == nil {
		return nil
	}
	servers := s.Cluster.NATS.Servers
	if i := slices.IndexFunc(servers, func(server api.NATSServer) bool { return server.Node == id }); i >= 0 {
		return &servers[i]
	}
	return nil
}

// PendingCoreChange returns "" if the roles match the request and the streams have all their replicas. Otherwise, it
// describes what the cluster is waiting for.
func (s State) PendingCoreChange() string {
	switch pending := s.PendingRoleChange(); {
	case s.Cluster.Core == nil:
		return ""
	case pending != "" && s.Cluster.Frozen:
		return pending + ", and no role changes until the ring is unfrozen"
	case pending != "":
		return pending
	case IsCatchingUp(s.Cluster.NATS):
		return "stream replicas are catching up"
	case s.Voters.Source.Consistency == "stale": // only a leader knows whether the voters will change
		return "the cluster is electing a leader"
	}
	return ""
}

// IsCatchingUp reports whether a stream lacks replicas or a leader although no server is known to be down.
func IsCatchingUp(nats *api.NATS) bool {
	return nats != nil && !slices.ContainsFunc(nats.Servers, func(s api.NATSServer) bool { return !s.Up }) &&
		slices.ContainsFunc(nats.Streams, func(s api.NATSStream) bool { return s.Missing > 0 || s.Reason != "" })
}

// PendingRoleChange describes the next difference between the requested and the actual core nodes, or the
// next change of the voters that follow them. It returns "" if there is none.
func (s State) PendingRoleChange() string {
	if s.Cluster.Core == nil {
		return ""
	}
	cores := s.CoreNodes()
	if pending := s.pendingServerChange(cores); pending != "" {
		return pending
	}
	if want := s.wantedCoreNodes(); len(cores) != want {
		return fmt.Sprintf("the number of core nodes is %d instead of %d", len(cores), want)
	}
	for _, n := range s.Nodes.Nodes {
		if n.NATSRole == api.RoleClient && isRunning(n) && slices.Contains(s.Cluster.Core.Preferred, n.ID) {
			return fmt.Sprintf("%s is not a core node yet", n.ID)
		}
	}
	if s.Voters != nil {
		return s.Voters.Pending
	}
	return ""
}

// pendingServerChange describes the next difference between the core nodes and the members of JetStream.
func (s State) pendingServerChange(cores []api.Node) string {
	if s.Cluster.NATS == nil {
		return "" // JetStream is disabled
	}
	if len(s.Cluster.NATS.Servers) == 0 {
		return "the members of JetStream are unknown"
	}
	for _, n := range cores {
		switch server := s.Server(n.ID); {
		case server == nil:
			return fmt.Sprintf("the NATS server of %s is not a member of JetStream", n.ID)
		case !server.Up:
			return fmt.Sprintf("the NATS server of %s is not responding", n.ID)
		}
	}
	for _, server := range s.Cluster.NATS.Servers {
		if !slices.ContainsFunc(cores, func(n api.Node) bool { return n.ID == server.Node }) {
			return fmt.Sprintf("the NATS server of %s has not left JetStream yet", server.Node)
		}
	}
	return ""
}

func (s State) wantedCoreNodes() int { return min(int(s.Cluster.Core.Size), len(s.Nodes.Nodes)) }

func (s State) isClientNode(id string) bool {
	return slices.ContainsFunc(s.Nodes.Nodes, func(n api.Node) bool {
		return n.ID == id && n.NATSRole == api.RoleClient
	})
}

func isRunning(n api.Node) bool { return n.State != "down" && n.State != "left" }

// checkCore reports core nodes that are missing, or that are not members of JetStream.
func (s State) checkCore(all *findings) {
	if s.Cluster.Core == nil {
		return
	}
	running := slices.DeleteFunc(s.CoreNodes(), func(n api.Node) bool { return !isRunning(n) || s.HasFailed(n) })
	if want := s.wantedCoreNodes(); len(running) < want {
		all.add(wholeCluster, CoreRunbook, "only %d of %d core nodes are running", len(running), want)
	}
	if nats := s.Cluster.NATS; nats == nil || nats.Leader == "" {
		return // the members of JetStream are unknown
	}
	for _, n := range running {
		if s.Server(n.ID) == nil {
			all.add(n.ID, CoreRunbook, "the node is a core node, but its NATS server is not a member of JetStream")
		}
	}
}

// Advice returns recommended changes to a cluster that works as it is.
func (s State) Advice() []api.Finding {
	all, cores := new(findings), s.CoreNodes()
	switch {
	case s.Cluster.Core == nil && len(cores) > maxMeshNodes:
		all.add(wholeCluster, CoreRunbook, "%d nodes run NATS servers, and each one processes every subscription; "+
			"to increase capacity, run hawser cluster core 3", len(cores))
	case s.Cluster.Core == nil:
	case len(cores) > s.wantedCoreNodes():
		all.add(wholeCluster, CoreRunbook,
			"the cluster has %d core nodes instead of %d; the leader demotes one at a time",
			len(cores), s.wantedCoreNodes())
	default:
		s.checkCoreZones(cores, all)
		s.checkVoters(cores, all)
	}
	return *all
}

// checkVoters explains the risk if the voters differ from the core nodes and the leader is not going to change them.
func (s State) checkVoters(cores []api.Node, all *findings) {
	voters, ids := s.voterIDs(), idsOf(cores)
	if s.PendingRoleChange() != "" || len(voters) == 0 || s.Voters.Source.Consistency == "stale" ||
		slices.ContainsFunc(cores, s.HasFailed) {
		return
	}
	// An even number of core nodes has one voter less.
	if len(voters) < len(cores)-1 || slices.ContainsFunc(voters, s.isClientNode) {
		cause := ""
		if barred := filter(cores, func(n api.Node) bool { return !n.VoterEligible }); len(barred) > 0 {
			cause = "; " + strings.Join(idsOf(barred), ", ") +
				" may not vote, because of cluster.voter or the join token"
		}
		all.add(wholeCluster, CoreRunbook,
			"the Raft voters (%s) differ from the core nodes (%s), so the cluster needs a majority of both sets, "+
				"and cannot start with only one of them%s",
			strings.Join(voters, ", "), strings.Join(ids, ", "), cause)
	}
}

// checkCoreZones reports a zone that should give one of its core nodes to another zone.
func (s State) checkCoreZones(cores []api.Node, all *findings) {
	perZone, fullest := map[string]int{}, ""
	for _, n := range cores {
		if n.Zone == "" {
			continue
		}
		perZone[n.Zone]++
		if perZone[n.Zone] > perZone[fullest] {
			fullest = n.Zone
		}
	}
	for _, n := range s.Nodes.Nodes {
		isCandidate := n.NATSRole == api.RoleClient && isRunning(n) && n.VoterEligible
		if isCandidate && n.Zone != "" && perZone[n.Zone]+1 < perZone[fullest] {
			all.add(wholeCluster, CoreRunbook,
				"the core nodes are not spread over the zones: zone %s has %d, and zone %s has %d",
				fullest, perZone[fullest], n.Zone, perZone[n.Zone])
			return
		}
	}
}
