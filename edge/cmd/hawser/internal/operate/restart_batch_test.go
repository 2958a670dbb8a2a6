package operate

import (
	"fmt"
	"strings"
	"testing"

	"hawser/cluster/admin/api"
	"hawser/cluster/admin/checkup"
)

// newCoreClusterReport describes the nodes 1, 2 and so on. The first three are core nodes and voters, and
// the first is the leader.
func newCoreClusterReport(nodes int) *clusterReport {
	s := &clusterReport{State: checkup.State{
		Cluster: &api.Cluster{Core: &api.Core{Size: 3}, NATS: new(api.NATS)},
		Nodes:   new(api.Nodes),
		Voters:  new(api.RaftServers),
	}}
	for i := range nodes {
		n := api.Node{
			ID:             fmt.Sprint(i + 1),
			State:          "active",
			Weight:         100,
			HealthPermille: 1000,
			NATSRole:       api.RoleClient,
			Leader:         i == 0,
			Status:         &api.NodeStatus{Sessions: 1000},
		}
		if i < 3 {
			n.NATSRole = api.RoleCore
			s.Cluster.NATS.Servers = append(s.Cluster.NATS.Servers, api.NATSServer{Node: n.ID, Up: true, Member: true})
		}
		s.Nodes.Nodes = append(s.Nodes.Nodes, n)
		s.Voters.Servers = append(s.Voters.Servers, api.RaftServer{ID: n.ID, Voter: i < 3})
	}
	return s
}

func TestBatches(t *testing.T) {
	const oneAtATime = "2, 3, 4, 5, 6, 7, 8, 9, 10, 1"
	for name, c := range map[string]struct {
		nodes  int
		limits batchLimits
		change func(s *clusterReport)
		want   string
	}{
		"small cluster": {nodes: 6, want: "2, 3, 4, 5, 6, 1"},
		"ten nodes":     {nodes: 10, want: "2, 3, 4+5, 6+7, 8+9, 10, 1"},
		"32 nodes": {
			nodes: 32,
			want:  "2, 3, 4+5+6+7+8+9, 10+11+12+13+14+15, 16+17+18+19+20+21, 22+23+24+25+26+27, 28+29+30+31+32, 1",
		},
		"smaller batches":  {nodes: 10, limits: batchLimits{size: 1}, want: oneAtATime},
		"freeze threshold": {nodes: 10, limits: batchLimits{size: 9}, want: "2, 3, 4+5+6, 7+8+9, 10, 1"},
		"lower threshold": {
			nodes:  10,
			limits: batchLimits{size: 9, freezePermille: 100},
			want:   "2, 3, 4+5, 6+7, 8+9, 10, 1",
		},
		"only admin URL": {nodes: 10, limits: batchLimits{entry: "9"}, want: "2, 3, 9, 4+5, 6+7, 8+10, 1"},
		"client node votes": {
			nodes:  10,
			change: func(s *clusterReport) { s.Voters.Servers[4].Voter = true },
			want:   "2, 3, 5, 4+6, 7+8, 9+10, 1",
		},
		"unknown voters": {
			nodes:  10,
			change: func(s *clusterReport) { s.Voters.Servers = nil },
			want:   oneAtATime,
		},
		"pending role change": {
			nodes:  10,
			change: func(s *clusterReport) { s.Cluster.Core.Size = 5 },
			want:   oneAtATime,
		},
		"session limits": {
			nodes: 10,
			change: func(s *clusterReport) {
				for i := range s.Nodes.Nodes {
					s.Nodes.Nodes[i].MaxSessions = 1200
				}
			},
			want: oneAtATime,
		},
		"pool of two nodes": {
			nodes:  10,
			limits: batchLimits{size: 3},
			change: func(s *clusterReport) { s.node("4").Pool, s.node("5").Pool = "large", "large" },
			want:   "2, 3, 4+6+7, 5+8+9, 10, 1",
		},
	} {
		s := newCoreClusterReport(c.nodes)
		if c.change != nil {
			c.change(s)
		}
		ids := idsOf(s.Nodes.Nodes)
		c.limits.sort(s, ids)
		if got := strings.ReplaceAll(c.limits.formatOrder(s, ids), " + ", "+"); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}
