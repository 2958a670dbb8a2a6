package checkup

import (
	"maps"
	"slices"
	"time"

	"hawser/cluster/admin/api"
	"hawser/cluster/ring"
)

// HasDeparted reports whether n is a client node that has been shut down. No other node depends on it, so that is no fault.
func (s State) HasDeparted(n api.Node) bool {
	return n.State == "left" && n.NATSRole == api.RoleClient && !s.isReached(n.ID) && !slices.Contains(s.voterIDs(), n.ID)
}

// withoutDeparted returns the state as it will be when the cluster has forgotten its departed nodes.
func (s State) withoutDeparted() State {
	departed := len(filter(s.Nodes.Nodes, s.HasDeparted))
	if departed == 0 {
		return s
	}
	nodes, cluster := *s.Nodes, *s.Cluster
	nodes.Nodes = slices.DeleteFunc(slices.Clone(nodes.Nodes), s.HasDeparted)
	cluster.Nodes = maps.Clone(cluster.Nodes)
	if cluster.Nodes["left"] >= departed { // the two responses may be from different moments
		cluster.Nodes["left"] -= departed
	}
	s.Nodes, s.Cluster = &nodes, &cluster
	return s
}

// adviseOnDeparted names the departed nodes, because an operator may have meant to start them again.
func (s State) adviseOnDeparted() (all findings) {
	if departed := filter(s.Nodes.Nodes, s.HasDeparted); len(departed) > 0 {
		all.add(wholeCluster, "a-node-has-stopped",
			"client nodes that were shut down: %s; the cluster forgets such a node unless it returns within %d days",
			abridgeNodes(idsOf(departed)), ring.ClientForgottenAfter/(24*time.Hour))
	}
	return all
}
