package checkup

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"hawser/cluster/admin/api"
)

// newCoreState returns a healthy cluster of six nodes in three zones. The first nodes are core nodes.
func newCoreState(cores int) State {
	s := State{
		Cluster: &api.Cluster{Leader: "n1", Core: &api.Core{Size: 3}, NATS: &api.NATS{Leader: "n1"}},
		Nodes:   new(api.Nodes),
		Voters:  new(api.RaftServers),
	}
	for i := range 6 {
		n := api.Node{
			ID:             fmt.Sprint("n", i+1),
			State:          "active",
			Zone:           []string{"a", "b", "c"}[i%3],
			NATSRole:       api.RoleClient,
			HealthPermille: 1000,
			VoterEligible:  true,
			Status:         &api.NodeStatus{Ready: true, Reports: true},
		}
		if i < cores {
			n.NATSRole = api.RoleCore
			s.Cluster.NATS.Servers = append(s.Cluster.NATS.Servers, api.NATSServer{Node: n.ID, Up: true, Member: true})
		}
		s.Nodes.Nodes = append(s.Nodes.Nodes, n)
	}
	return s
}

func TestCoreNodes(t *testing.T) {
	for name, c := range map[string]struct {
		cores                    int
		change                   func(s State)
		finding, advice, pending string
	}{
		"healthy": {cores: 3},
		"small mesh": {
			cores:  5,
			change: func(s State) { s.Cluster.Core, s.Nodes.Nodes = nil, s.Nodes.Nodes[:5] },
		},
		"large mesh": {
			cores:  6,
			change: func(s State) { s.Cluster.Core = nil },
			advice: "6 nodes run NATS servers",
		},
		"fewer nodes than requested": {
			cores:  4,
			change: func(s State) { s.Cluster.Core.Size, s.Nodes.Nodes = 5, s.Nodes.Nodes[:4] },
		},
		"promotion": {
			cores:   2,
			finding: "only 2 of 3 core nodes",
			pending: "is 2 instead of 3",
		},
		"conversion": {
			cores:   6,
			advice:  "6 core nodes instead of 3",
			pending: "is 6 instead of 3",
		},
		"core node is down": {
			cores:   3,
			change:  func(s State) { s.Nodes.Nodes[1].State, s.Cluster.NATS.Servers[1].Up = "down", false },
			finding: "only 2 of 3 core nodes",
			pending: "n2 is not responding",
		},
		"server has not joined": {
			cores:   3,
			change:  func(s State) { s.Cluster.NATS.Servers = s.Cluster.NATS.Servers[:2] },
			finding: "is a core node, but its NATS server is not a member",
			pending: "n3 is not a member",
		},
		"server has not left": {
			cores:   4,
			change:  func(s State) { s.Nodes.Nodes[3].NATSRole, s.Cluster.NATS.Servers[3].Member = api.RoleClient, false },
			finding: "no longer a core node",
			pending: "n4 has not left",
		},
		"named node is a client": {
			cores:   3,
			change:  func(s State) { s.Cluster.Core.Preferred = []string{"n5"} },
			pending: "n5 is not a core node yet",
		},
		"named node is down": {
			cores:  3,
			change: func(s State) { s.Cluster.Core.Preferred, s.Nodes.Nodes[4].State = []string{"n5"}, "down" },
		},
		"two core nodes share a zone": {
			cores:  3,
			change: func(s State) { s.Nodes.Nodes[2].Zone = "a" },
			advice: "zone a has 2, and zone c has 0",
		},
		"two zones": {
			cores:  3,
			change: func(s State) { s.Nodes.Nodes[2].Zone, s.Nodes.Nodes[5].Zone = "a", "b" },
		},
	} {
		s := newCoreState(c.cores)
		if c.change != nil {
			c.change(s)
		}
		check := func(kind, got, want string) {
			if (got == "") != (want == "") || !strings.Contains(got, want) {
				t.Errorf("%s: got the %s %q, want %q", name, kind, got, want)
			}
		}
		check("finding", coreText(s.Findings()), c.finding)
		check("advice", coreText(s.Advice()), c.advice)
		check("pending change", s.PendingRoleChange(), c.pending)
	}
}

func coreText(all []api.Finding) (text string) {
	for _, f := range all {
		if f.Runbook == CoreRunbook {
			text += f.What
		}
	}
	return text
}

func TestClientNodesNeedNoServer(t *testing.T) {
	s := newCoreState(3)
	if got := s.Findings(); len(got) > 0 {
		t.Errorf("got %v, want no findings", got)
	}
	s.Cluster.NATS.Streams = []api.NATSStream{{Name: "S", Replicas: 3, Missing: 1}}
	if got := s.Unsure(); len(got) > 0 {
		t.Errorf("got %v, want nothing about the client nodes", got)
	}
}

func TestCoreNodesOfOlderRelease(t *testing.T) {
	s := newCoreState(3)
	for i := range s.Nodes.Nodes {
		s.Nodes.Nodes[i].NATSRole = ""
	}
	if got := s.CoreNodes(); len(got) != 3 || slices.ContainsFunc(got, func(n api.Node) bool { return n.ID > "n3" }) {
		t.Errorf("got %v, want the nodes that have a server", got)
	}
}
