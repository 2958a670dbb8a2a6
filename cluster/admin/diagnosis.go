package admin

import (
	"slices"

	"hawser/cluster/admin/api"
	"hawser/cluster/admin/checkup"
)

func (s *Server) getCheckup(c *call) (any, error) {
	reports := s.probeNodes(c) // first, so that the nodes' heartbeats are newer than the probes
	state, err := s.checkupState(c)
	if err != nil {
		return nil, err
	}
	state.Reachability = reports
	return state.Diagnose(), nil
}

// checkupState uses only the view and the source of c.
func (s *Server) checkupState(c *call) (*checkup.State, error) {
	cluster, err := s.getCluster(c)
	if err != nil {
		return nil, err
	}
	nodes, err := s.listNodes(c)
	if err != nil {
		return nil, err
	}
	voters, err := s.getServers(c)
	if err != nil {
		voters = api.RaftServers{} // this node is outside the Raft group and cannot reach a leader
	}
	c1, n1, v1 := cluster.(api.Cluster), nodes.(api.Nodes), voters.(api.RaftServers)
	return &checkup.State{Cluster: &c1, Nodes: &n1, Voters: &v1}, nil
}

func (s *Server) getReachability(c *call) (any, error) {
	if s.deps.Reachability == nil {
		return nil, api.Errorf(api.ReasonUnsupported, "this node cannot probe the other nodes")
	}
	return s.probeNodes(c), nil
}

// probeNodes returns nil if this node cannot probe the others.
func (s *Server) probeNodes(c *call) *api.Reachability {
	if s.deps.Reachability == nil {
		return nil
	}
	return &api.Reachability{Node: s.cfg.NodeID, Reports: s.deps.Reachability(c.r.Context())}
}

// addNodeLinks adds the link from each client node to its core node, and the broken links.
func addNodeLinks(t *api.Topology, r *api.Reachability) {
	if r == nil {
		return
	}
	link := func(from, to, state, text string) {
		t.Links = append(t.Links, api.Link{
			From:  api.NodePart(from),
			To:    api.NodePart(to),
			Kind:  "messages",
			State: state,
			Text:  text,
		})
	}
	broken := checkup.BrokenLinks(r)
	for _, ends := range broken {
		link(ends[0], ends[1], api.StateFailed, "the link is broken")
	}
	for _, n := range r.Reports {
		if n.CoreNode == "" {
			continue
		}
		if i := slices.IndexFunc(t.Parts, func(p api.Part) bool { return p.ID == api.NodePart(n.ID) }); i >= 0 {
			t.Parts[i].CoreNode = n.CoreNode
		}
		if !slices.Contains(broken, [2]string{min(n.ID, n.CoreNode), max(n.ID, n.CoreNode)}) {
			link(n.ID, n.CoreNode, api.StateOK, "uses this core node")
		}
	}
}
