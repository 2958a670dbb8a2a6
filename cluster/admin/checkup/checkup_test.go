package checkup

import (
	"strings"
	"testing"

	"hawser/cluster/admin/api"
)

// TestFindings verifies that a healthy cluster has no findings and that each problem is
// attributed to the right node.
func TestFindings(t *testing.T) {
	node := func(id string) api.Node {
		return api.Node{ID: id, State: "active", HealthPermille: 1000, Status: &api.NodeStatus{Ready: true, Reports: true}}
	}
	survives := 1
	s := State{Cluster: &api.Cluster{Leader: "n1", Survives: &survives}, Nodes: &api.Nodes{Nodes: []api.Node{node("n1"), node("n2"), node("n3")}}, Voters: new(api.RaftServers)}
	if all := s.Findings(); len(all) > 0 {
		t.Errorf("got %+v of a sound cluster", all)
	}
	survives = 0
	s.Nodes.Nodes[1].State, s.Nodes.Nodes[1].Reason = "down", "silent"
	s.Nodes.Nodes[2].Status.Troubles = []api.Trouble{{What: "its disk is full", Runbook: "disk-full"}}
	var got []string
	for _, f := range s.Findings() {
		got = append(got, f.Where+" "+f.Runbook)
	}
	if want := "n3 disk-full, n2 a-node-was-evicted, cluster low-failure-tolerance"; strings.Join(got, ", ") != want {
		t.Errorf("got %s, want %s", strings.Join(got, ", "), want)
	}
}

// TestInactiveNodes verifies that the findings distinguish a running drain, a finished
// drain and a stopped node.
func TestInactiveNodes(t *testing.T) {
	for want, n := range map[string]api.Node{
		"a-drain-is-stuck: the node is draining":           {State: "draining", Status: &api.NodeStatus{Ready: true, Sessions: 1}},
		"a-drain-is-stuck: the node has finished draining": {State: "draining", Status: &api.NodeStatus{Ready: true}},
		"a-node-has-stopped: the node has stopped":         {State: "left", Status: &api.NodeStatus{Ready: true}},
	} {
		n.ID, n.HealthPermille, n.Status.Reports = "n2", 1000, true
		s := State{Cluster: &api.Cluster{Leader: "n1"}, Nodes: &api.Nodes{Nodes: []api.Node{n}}, Voters: new(api.RaftServers)}
		if all := s.Findings(); len(all) != 1 || !strings.HasPrefix(all[0].Runbook+": "+all[0].What, want) {
			t.Errorf("got %+v, want %s", all, want)
		}
	}
}

func TestFailedOrderIsReportedOnce(t *testing.T) {
	node := func(id, what string) api.Node {
		return api.Node{ID: id, State: "active", HealthPermille: 1000,
			Status: &api.NodeStatus{Ready: true, Reports: true, Troubles: []api.Trouble{{What: what, Runbook: acmeRunbook}}}}
	}
	s := State{Cluster: &api.Cluster{Leader: "n1"}, Voters: new(api.RaftServers),
		Nodes: &api.Nodes{Nodes: []api.Node{node("n1", "an order failed"), node("n2", "cannot save"), node("n3", "an order failed")}}}
	got := map[string]string{}
	for _, f := range s.Findings() {
		got[f.What] += f.Where
	}
	if len(got) != 2 || got["an order failed"] != wholeCluster || got["cannot save"] != "n2" {
		t.Errorf("got %v, want the order for the cluster and the file for n2", got)
	}
}
