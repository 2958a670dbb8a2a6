package checkup

import (
	"slices"
	"strings"
	"testing"
	"time"

	"hawser/cluster/admin/api"
	"hawser/cluster/health"
)

// probed returns a healthy cluster of six nodes after the probes. The voters are the core nodes n1 to n3.
func probed() State {
	s := newCoreState(3)
	s.Reachability = &api.Reachability{Node: "n1"}
	for _, n := range s.Nodes.Nodes {
		others := slices.DeleteFunc(idsOf(s.Nodes.Nodes), func(id string) bool { return id == n.ID })
		s.Reachability.Reports = append(s.Reachability.Reports, api.NodeReport{
			ID:            n.ID,
			Reached:       others,
			NATSConnected: true,
		})
		s.Voters.Servers = append(s.Voters.Servers, api.RaftServer{
			ID:      n.ID,
			Voter:   n.NATSRole == api.RoleCore,
			Healthy: true,
		})
	}
	return s
}

func (s State) cut(from, to string, refused bool) {
	if r := reportOf(s.Reachability, from); r != nil {
		r.Reached = slices.DeleteFunc(r.Reached, func(id string) bool { return id == to })
		r.Unreachable = append(r.Unreachable, api.FailedProbe{Node: to, Refused: refused})
	}
}

func (s State) fail(refused bool, ids ...string) {
	for _, id := range ids {
		s.Reachability.Reports = slices.DeleteFunc(s.Reachability.Reports, func(r api.NodeReport) bool {
			return r.ID == id
		})
		for _, n := range s.Nodes.Nodes {
			s.cut(n.ID, id, refused)
		}
		s.node(id).Status.HeartbeatAgeMS = 20_000
	}
}

func (s State) complain(id, runbook, what string) {
	r := reportOf(s.Reachability, id)
	r.Troubles = append(r.Troubles, api.Trouble{What: what, Runbook: runbook})
}

func (s State) reportSlow(v health.SlowCore) {
	for _, n := range s.CoreNodes() {
		s.complain(n.ID, SlowCoreRunbook, DescribeSlowCore(v))
	}
}

func (s State) loseLeader() { s.Cluster.Leader, s.Cluster.Source.Consistency = "", "stale" }

func TestDiagnose(t *testing.T) {
	for name, c := range map[string]struct {
		fault  func(s State)
		want   []string // the start of each finding
		advice string
	}{
		"healthy": {fault: func(State) {}},
		"core node stalls": {
			fault: func(s State) {
				s.reportSlow(health.SlowCore{Node: "n2", Delay: time.Second, IsStalling: true})
				s.node("n2").HealthPermille, s.node("n2").Status.Recovering = 500, true
				s.complain("n5", notReadyRunbook, "the node is not ready")
				s.complain("n1", "clients-are-turned-away", "the accept queue was full")
			},
			want: []string{"n2: core node n2 is slow because its process keeps stalling", "n1: the accept queue"},
		},
		"core node is too slow for probes": {
			fault: func(s State) {
				s.reportSlow(health.SlowCore{Node: "n2", Delay: 5 * time.Second})
				s.fail(false, "n2")
				s.complain("n1", NodeLinkRunbook, "the NATS link between n1 and n2 is broken")
			},
			want: []string{"n2: core node n2 is slow because of packet loss or congestion"},
		},
		"slow core node has stopped": {
			fault: func(s State) {
				s.reportSlow(health.SlowCore{Node: "n2", Delay: time.Second})
				s.fail(true, "n2")
			},
			want: []string{"n2: core node n2 has stopped"},
		},
		"core node is on probation": {
			fault:  func(s State) { s.reportSlow(health.SlowCore{Node: "n2"}) },
			advice: "core node n2 was slow",
		},
		"a disk has stalled": {
			fault: func(s State) {
				s.node("n2").State, s.Cluster.NATS.Servers[1].Up, s.Voters.Servers[1].Healthy = "down", false, false
				s.Cluster.NATS.Streams = []api.NATSStream{{Name: "S", Replicas: 3, Missing: 1}}
				s.complain("n2", notReadyRunbook, "the node is not ready: the disk has stalled")
				s.complain("n2", BrokenDiskRunbook, "the disk has stalled")
			},
			want: []string{"n2: n2 does not serve, because the disk has stalled; repair"},
		},
		"a disk has stalled, and its node keeps serving": {
			fault: func(s State) {
				s.complain("n2", BrokenDiskRunbook, "the disk has stalled")
				s.complain("n5", "api-calls-fail", "API calls are failing")
			},
			want: []string{"n2: on n2, the disk has stalled; repair"},
		},
		"a client node was shut down": {
			fault: func(s State) {
				s.fail(false, "n5")
				s.node("n5").State = "left"
			},
			advice: "client nodes that were shut down: n5; the cluster forgets such a node unless it returns within 3 days",
		},
		"a core node was shut down": {
			fault: func(s State) {
				s.fail(true, "n2")
				s.node("n2").State = "left"
			},
			want: []string{"n2: core node n2 was shut down"},
		},
		"a client node has left, but is running": {
			fault: func(s State) { s.node("n5").State = "left" },
			want:  []string{"n5: the node is running, but is not in the cluster"},
		},
		"core node is evicted": {
			fault: func(s State) {
				s.fail(true, "n2")
				s.node("n2").State, s.node("n2").StateSince = "down", time.Date(2027, 1, 1, 12, 0, 0, 0, time.UTC)
				s.Cluster.NATS.Servers[1].Up, s.Voters.Servers[1].Healthy, s.Cluster.Survives = false, false, new(0)
				s.Cluster.NATS.Streams = []api.NATSStream{{Name: "S", Replicas: 3, Missing: 1}}
				s.complain("n5", notReadyRunbook, "the node is not ready")
				s.complain("n1", NodeLinkRunbook, "the NATS link between n1 and n2 is broken")
			},
			want: []string{"n2: core node n2 has stopped; start it, or another node takes its role at 12:05:00 UTC"},
		},
		"two core nodes without a quorum": {
			fault: func(s State) {
				s.fail(true, "n2", "n3")
				s.loseLeader()
				s.node("n4").Status.HeartbeatAgeMS, s.node("n5").Status = 20_000, nil
				s.complain("n5", notReadyRunbook, "the node is not ready")
			},
			want: []string{
				"cluster: 2 of 3 core nodes are down, so no node is ready: n2 has stopped, n3 has stopped; start",
			},
		},
		"two voters that are not core nodes": {
			fault: func(s State) {
				for i := range s.Voters.Servers {
					s.Voters.Servers[i].Voter = i == 0 || i >= 4
				}
				s.fail(false, "n5", "n6")
				s.loseLeader()
			},
			want:   []string{"cluster: 2 of 3 Raft voters are down"},
			advice: "the Raft voters (n1, n5, n6) differ from the core nodes (n1, n2, n3)",
		},
		"a stream has lost its majority": {
			fault: func(s State) {
				s.fail(true, "n2")
				s.Cluster.NATS.Streams = []api.NATSStream{{
					Name:   "S",
					Reason: "no leader",
					Copies: []api.StreamCopy{{Server: "n1"}, {Server: "n2"}},
				}}
			},
			want: []string{"n2: 1 of 2 replicas of stream S are down, so its data is unavailable"},
		},
		"a link between core nodes is more serious than a client node": {
			fault: func(s State) {
				s.fail(true, "n4")
				s.cut("n2", "n3", false)
			},
			want: []string{"cluster: the link between n2 and n3", "n4: node n4 has stopped"},
		},
		"a link to another region is down": {
			fault: func(s State) {
				for _, id := range []string{"n1", "n2"} {
					s.complain(id, "shared-channels-are-unavailable", "some shared channels do not work")
					s.complain(id, LinkRunbook, "the link to region west is down")
				}
			},
			want: []string{"cluster: the link to region west is down"},
		},
		"a node has just joined": {fault: func(s State) { s.node("n6").Status = nil }},
		"a client node explains no fault of another node": {
			fault: func(s State) {
				s.fail(false, "n4")
				s.complain("n5", notReadyRunbook, "the node is not ready")
				s.complain("n6", diskRunbook, "the disk is low")
			},
			want: []string{"n4: node n4 does not respond", "n6: the disk is low", "n5: the node is not ready"},
		},
		"the responding node is cut off": {
			fault: func(s State) {
				s.fail(false, "n2", "n3", "n4", "n5", "n6")
				s.loseLeader()
			},
			want: []string{"cluster: n1 cannot reach any other node"},
		},
		"broken link of a client node": {
			fault: func(s State) {
				s.cut("n4", "n2", false)
				s.cut("n2", "n4", false)
				reportOf(s.Reachability, "n4").CoreNode = "n3"
				s.node("n2").HealthPermille, s.Voters.Servers[3].Behind = 750, 3
			},
			want: []string{
				"cluster: the link between n2 and n4 is broken; repair the network between them; n4 uses core node n3",
			},
		},
		"several links of one node": {
			fault: func(s State) {
				s.cut("n1", "n5", false)
				s.cut("n5", "n2", false)
			},
			want: []string{"cluster: the links between n5 and n1, n2 are broken"},
		},
		"only the NATS route is broken": {
			fault: func(s State) {
				s.complain("n2", NodeLinkRunbook, "the NATS link between n2 and n3 is broken")
				s.complain("n3", NodeLinkRunbook, "the NATS link between n2 and n3 is broken")
				s.complain("n3", notReadyRunbook, "the node is not ready")
			},
			want: []string{"cluster: the NATS link between n2 and n3 is broken; check"},
		},
		"full disk": {
			fault: func(s State) {
				s.complain("n1", notReadyRunbook, "the node is not ready: the disk that contains node.data_dir is full")
				s.complain("n1", diskRunbook, "the disk has only 4 of 200 MiB free")
				s.Cluster.NATS.Streams = []api.NATSStream{{Name: "S", Replicas: 3, Missing: 1}}
			},
			want: []string{"n1: n1 does not serve, because the disk has only 4 of 200 MiB free; free"},
		},
		"a standby stays behind": {
			fault: func(s State) { s.Voters.Servers[4].Behind = 12 },
			want:  []string{"n5: the node's Raft log stays 12 entries behind the leader n1"},
		},
		"the fault has ended": {
			fault:  func(s State) { s.node("n4").HealthPermille, s.node("n4").Status.Recovering = 500, true },
			advice: "the fault on n4 has ended",
		},
	} {
		s := probed()
		c.fault(s)
		report := s.Diagnose()
		var got []string
		for _, f := range report.Findings {
			got = append(got, f.Where+": "+f.What)
		}
		if !slices.EqualFunc(got, c.want, strings.HasPrefix) || report.OK != (c.want == nil) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
		adviceMatches := len(report.Advice) == 0
		if c.advice != "" {
			adviceMatches = len(report.Advice) == 1 && strings.HasPrefix(report.Advice[0].What, c.advice)
		}
		if !adviceMatches {
			t.Errorf("%s: got the advice %v, want %q", name, report.Advice, c.advice)
		}
	}
}

// The node that responds does not provide the results of its probes.
func TestDiagnoseWithoutProbes(t *testing.T) {
	s := newCoreState(3)
	s.node("n2").State = "down"
	all := s.Diagnose().Findings
	if len(all) != 1 || !slices.Equal(all[0].Nodes(), []string{"n2"}) || len(all[0].Consequences()) != 2 {
		t.Errorf("got %+v, want n2 with its state and the missing core node as consequences", all)
	}
}
