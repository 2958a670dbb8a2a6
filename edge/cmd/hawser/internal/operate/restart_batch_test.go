package operate

import (
	"fmt"
	"strings"
	"testing"

	"hawser/cluster/admin/api"
	"hawser/cluster/admin/checkup"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/tests/testkit"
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
		"lower threshold":  {nodes: 10, limits: batchLimits{size: 9, freezePermille: 100}, want: "2, 3, 4+5, 6+7, 8+9, 10, 1"},
		"only admin URL":   {nodes: 10, limits: batchLimits{entry: "9"}, want: "2, 3, 9, 4+5, 6+7, 8+10, 1"},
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

func TestRestartInBatches(t *testing.T) {
	testkit.SkipIfShort(t)
	f := hawser.Mesh(t, 6)
	keepTicking(t, f)
	wantOutput(t, f, "cluster core 3 --yes", command.ExitOK, "client nodes 3")
	wantOutput(t, f, "cluster restart --batch=-1", command.ExitUsage, "must not be negative")

	f.FailUpgrade("n5", "cannot listen")
	wantOutput(t, f, "cluster restart --upgrade --batch=2", command.ExitFailed, "restart order: n2, n3, n4 + n5, n6, n1", "n3 upgraded",
		"stopped at n4, n5: n5: the upgrade failed", "to continue: hawser cluster restart --upgrade --batch 2 n4 n5 n6 n1")
	f.RefuseUpgrade("n5", nil)
	wantOutput(t, f, "cluster restart --upgrade --batch=2 n4 n5 n6 n1", command.ExitOK, "n4 upgraded", "n5 upgraded", "n1 upgraded", "done")

	// A restart that was interrupted during the drain can be resumed.
	wantOutput(t, f, "node drain n4", command.ExitOK, "ok")
	wantOutput(t, f, "node drain n5", command.ExitOK, "ok")
	out := wantOutput(t, f, "cluster restart --batch=2 n4 n5", command.ExitOK, "n4 is empty", "n5 is empty", "n4 restarted", "n5 restarted", "done")
	if strings.Index(out, "n4 restarted") < strings.Index(out, "n5 is empty") {
		t.Errorf("got %q, want both nodes to drain before either restarts", out)
	}
	for id, want := range map[string]uint64{"n4": 2, "n5": 2, "n6": 1} {
		if got := f.View().Node(id).GetIncarnation(); got != want {
			t.Errorf("%s: got incarnation %d, want %d", id, got, want)
		}
	}

	f.URLs = f.URLs[3:4]
	wantOutput(t, f, "cluster restart --batch=2 --dry-run", command.ExitOK, "restart order: n2, n3, n4, n5 + n6, n1")
}
