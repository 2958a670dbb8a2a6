package checkup

import (
	"slices"

	"hawser/cluster/admin/api"
)

// UnsureRunbook is the anchor of the runbook section about inconclusive health checks. The
// admin API lists their results separately, in api.NodeStatus.Unsure, so that older
// versions of the hawser command do not treat them as problems.
const UnsureRunbook = "the-doctor-is-unsure"

// Unsure returns the results of the health checks on running nodes that were inconclusive.
func (s State) Unsure() (all []api.Finding) {
	for _, n := range s.Nodes.Nodes {
		if n.Status == nil || !isRunning(n) {
			continue
		}
		for _, t := range slices.Concat(n.Status.Unsure, n.Status.Troubles) { // an older leader lists inconclusive observations under Troubles
			if t.Runbook == UnsureRunbook {
				all = append(all, api.Finding{Where: n.ID, What: t.What, Runbook: t.Runbook})
			}
		}
	}
	return append(all, s.findMissingServers()...)
}

// findMissingServers reports active nodes whose NATS server is not a member of JetStream. A
// node may legitimately use another node's server, so a missing server is reported only as
// a possible cause of reduced fault tolerance. In a cluster with core nodes, checkCore applies instead.
func (s State) findMissingServers() (all []api.Finding) {
	nats := s.Cluster.NATS
	if s.Cluster.Core != nil || nats == nil || nats.Leader == "" || !slices.ContainsFunc(s.Findings(), func(f api.Finding) bool { return f.Runbook == "low-failure-tolerance" }) {
		return nil
	}
	for _, n := range s.Nodes.Nodes {
		if n.State == "active" && s.Server(n.ID) == nil {
			all = append(all, api.Finding{Where: n.ID, Runbook: UnsureRunbook,
				What: "the node's NATS server is not a member of JetStream; if a node with this ID was recently removed, NATS may ignore the server for up to five minutes"})
		}
	}
	return all
}
