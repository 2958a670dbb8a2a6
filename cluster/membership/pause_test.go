package membership

import (
	"testing"

	clusterv1 "hawser/proto/cluster/v1"
)

func TestMayPauseTogether(t *testing.T) {
	core := &clusterv1.Node{Id: "core"}
	voter := &clusterv1.Node{Id: "voter", NatsClient: true, VoterEligible: true}
	eligible := &clusterv1.Node{Id: "eligible", NatsClient: true, VoterEligible: true}
	first := &clusterv1.Node{Id: "first", NatsClient: true}
	second := &clusterv1.Node{Id: "second", NatsClient: true}
	state := &clusterv1.State{Nodes: []*clusterv1.Node{core, voter, eligible, first, second}}
	voters := []string{"voter"}
	for name, c := range map[string]struct {
		nodes  []*clusterv1.Node
		voters []string
		want   bool
	}{
		"client nodes":           {[]*clusterv1.Node{first, eligible}, voters, true},
		"a core node":            {[]*clusterv1.Node{first, core}, voters, false},
		"a voter":                {[]*clusterv1.Node{voter, first}, voters, false},
		"too many":               {[]*clusterv1.Node{first, second, eligible}, voters, false},
		"unknown voters":         {[]*clusterv1.Node{first, eligible}, nil, false},
		"nodes that cannot vote": {[]*clusterv1.Node{first, second}, nil, true},
	} {
		if got := mayPauseTogether(state, c.nodes, c.voters); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
