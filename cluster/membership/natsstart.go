package membership

import (
	"hawser/cluster/fabric/core"
	"hawser/cluster/ring"
)

// NATSRoutes returns the route URLs of the embedded NATS servers of all core nodes except self.
func NATSRoutes(view *ring.View, self string) (routes []string) {
	for _, n := range ring.CoreNodes(view.State) {
		if n.GetId() != self {
			routes = append(routes, "nats://"+n.GetNatsRoute())
		}
	}
	return routes
}

// IsAlone reports whether the node was the only member of its cluster when it last ran, or is
// about to create a cluster by itself.
func (s *StartupStatus) IsAlone(cfg Config) bool {
	nodes := s.Last.State.GetNodes()
	if len(nodes) == 0 {
		return !s.Outside && cfg.bootstrapsAlone()
	}
	return !s.Outside && len(nodes) == 1 && nodes[0].GetId() == cfg.Record.GetId()
}

// HoldsNATS reports whether the node's embedded NATS server must not start until Enter starts
// it. The node either has to be admitted first, or has to learn its routes from the nodes with
// which it creates the cluster.
func (s *StartupStatus) HoldsNATS(cfg Config) bool {
	if s.Outside {
		return true
	}
	return cfg.BootstrapExpect > 1 && !cfg.HasNATSRoutes && len(s.Last.State.GetNodes()) == 0
}

// Role returns the role in which the node starts. If it turns out to be outdated, FollowRole changes it.
func (s *StartupStatus) Role(cfg Config) core.Role {
	switch {
	case s.Outside || cfg.Record.GetNatsRoute() == "":
		return core.Core // the server is held until the role is known
	case s.isClient:
		return core.Client
	case len(ring.CoreNodes(s.Last.State)) > int(max(s.Last.State.GetCore().GetSize(), ring.DefaultCoreSize)):
		return core.Mesh
	}
	return core.Core
}
