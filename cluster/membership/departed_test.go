package membership

import (
	"strings"
	"testing"
	"time"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

func TestNextToForget(t *testing.T) {
	const long, day = ring.ClientForgottenAfter, 24 * time.Hour
	shutDown := func(n *clusterv1.Node, ago time.Duration) {
		n.State, n.StateSinceMs = clusterv1.NodeState_NODE_STATE_LEFT, planTime.Add(-ago).UnixMilli()
	}
	many := func(ago time.Duration) func(*clusterv1.State) {
		return func(s *clusterv1.State) {
			s.Nodes = stateOf("A A A"+strings.Repeat(" a", maxDeparted+1), nil).Nodes
			for i, n := range s.Nodes[3:] {
				shutDown(n, ago-time.Duration(i)*time.Second)
			}
		}
	}
	for name, c := range map[string]struct {
		change func(*clusterv1.State)
		uptime time.Duration
		want   string
	}{
		"a client node":      {func(s *clusterv1.State) { shutDown(s.Nodes[3], long) }, day, "n4"},
		"too early":          {func(s *clusterv1.State) { shutDown(s.Nodes[3], long-time.Minute) }, day, ""},
		"a core node":        {func(s *clusterv1.State) { shutDown(s.Nodes[2], long) }, day, ""},
		"a crashed node":     {func(s *clusterv1.State) { s.Nodes[3].State = clusterv1.NodeState_NODE_STATE_DOWN }, day, ""},
		"the cluster starts": {func(s *clusterv1.State) { shutDown(s.Nodes[3], long) }, time.Minute, ""},
		"a frozen ring":      {func(s *clusterv1.State) { shutDown(s.Nodes[3], long); s.Frozen = true }, day, ""},
		"a preferred core":   {func(s *clusterv1.State) { shutDown(s.Nodes[3], long); s.Core.Preferred = []string{"n4"} }, day, ""},
		"too many":           {many(2 * time.Hour), day, "n4"},
		"too many, just now": {many(10 * time.Minute), day, ""},
	} {
		s := stateOf("A A A a a", &clusterv1.Core{Size: 3})
		c.change(s)
		if got := nextToForget(s, planTime, c.uptime).GetId(); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
