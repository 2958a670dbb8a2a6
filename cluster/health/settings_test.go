package health

import (
	"fmt"
	"testing"

	clusterv1 "hawser/proto/cluster/v1"
)

func TestCompareSettings(t *testing.T) {
	report := func(secret, channels uint64) *clusterv1.Settings {
		s := &clusterv1.Settings{KeyedBy: "secret", Digests: map[string]uint64{"secret": secret}}
		if channels != 0 {
			s.Digests["channels"] = channels
		}
		return s
	}
	closed, open := &clusterv1.Settings{HasClosedDefault: new(true)}, &clusterv1.Settings{HasClosedDefault: new(false)}
	aged := func(ages uint64) *clusterv1.Settings {
		s := report(1, 2)
		s.StateAges = &ages
		return s
	}
	unkeyed := &clusterv1.Settings{Digests: map[string]uint64{"channels": 9}}
	for _, c := range []struct {
		name    string
		reports []*clusterv1.Settings
		down    string
		want    string
	}{
		{"equal", []*clusterv1.Settings{report(1, 2), report(1, 2), report(1, 2)}, "", "map[]"},
		{"minority", []*clusterv1.Settings{report(1, 2), report(1, 2), report(1, 3)}, "", "map[n3:{[channels] [n1 n2]}]"},
		{"default value", []*clusterv1.Settings{report(1, 0), report(1, 2), report(1, 2)}, "", "map[n1:{[channels] [n2 n3]}]"},
		{"default rule", []*clusterv1.Settings{closed, closed, open}, "", "map[n3:{[channels] [n1 n2]}]"},
		{"default rule of 0.7.0", []*clusterv1.Settings{closed, closed, {}}, "", "map[]"},
		{"state_age", []*clusterv1.Settings{aged(1), aged(1), aged(2)}, "", "map[n3:{[channels] [n1 n2]}]"},
		{"state_age of 0.7.0", []*clusterv1.Settings{aged(1), aged(1), report(1, 2)}, "", "map[]"},
		{"tie", []*clusterv1.Settings{report(1, 2), report(1, 3)}, "", "map[n1:{[channels] [n2]} n2:{[channels] [n1]}]"},
		{"other secret", []*clusterv1.Settings{report(1, 2), report(1, 2), report(5, 6)}, "", "map[n3:{[secret] [n1 n2]}]"},
		{"no secret", []*clusterv1.Settings{report(1, 2), report(1, 2), unkeyed}, "", "map[n3:{[secret] [n1 n2]}]"},
		{"older release", []*clusterv1.Settings{report(1, 2), nil, nil}, "", "map[]"},
		{"stopped node", []*clusterv1.Settings{report(1, 2), report(1, 2), report(1, 3)}, "n3", "map[]"},
	} {
		var nodes []*clusterv1.Node
		var fleet []Status
		for i, r := range c.reports {
			n := &clusterv1.Node{Id: fmt.Sprint("n", i+1), State: clusterv1.NodeState_NODE_STATE_ACTIVE}
			if n.Id == c.down {
				n.State = clusterv1.NodeState_NODE_STATE_DOWN
			}
			nodes, fleet = append(nodes, n), append(fleet, Status{Node: n.Id, Heartbeat: &clusterv1.Heartbeat{Settings: r}})
		}
		if got := fmt.Sprint(CompareSettings(nodes, fleet)); got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}
