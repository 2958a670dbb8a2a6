package checkup

import (
	"slices"
	"strings"
	"testing"

	"hawser/cluster/admin/api"
)

func TestFindingsNameTheObserver(t *testing.T) {
	for _, tt := range []struct{ leader, consistency, want string }{
		{"", "stale", "n1 has no leader"},
		{"n3", "stale", "n1 did not receive a response from the leader n3"},
		{"n1", "leader", "n1 is not receiving heartbeats from this node"},
	} {
		source := api.Source{Node: "n1", Consistency: tt.consistency}
		all := State{
			Cluster: &api.Cluster{Leader: tt.leader, Source: source},
			Nodes:   &api.Nodes{Nodes: []api.Node{{ID: "n2", State: "active", HealthPermille: 1000}}, Source: source},
			Voters:  new(api.RaftServers),
		}.Findings()
		if !slices.ContainsFunc(all, func(f api.Finding) bool { return strings.HasPrefix(f.What, tt.want) }) {
			t.Errorf("got %v, want a finding that begins with %q", all, tt.want)
		}
	}
}
