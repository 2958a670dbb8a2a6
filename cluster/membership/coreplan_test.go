package membership

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

var planTime = time.Unix(1e9, 0)

// stateOf returns the nodes n1, n2 and so on. Each word of the layout is a node's zone, which is in upper case for
// a core node. A suffix of "?" marks a node that has just failed, and "!" one that is lost.
// A running node with the suffix "-" may not vote.
func stateOf(layout string, core *clusterv1.Core) *clusterv1.State {
	s := &clusterv1.State{Core: core}
	for i, word := range strings.Fields(layout) {
		zone := strings.ToLower(word[:1])
		n := &clusterv1.Node{
			Id:             fmt.Sprint("n", i+1),
			Zone:           zone,
			NatsRoute:      "route",
			NatsClient:     zone == word[:1],
			State:          clusterv1.NodeState_NODE_STATE_ACTIVE,
			HealthPermille: ring.HealthyPermille,
			JoinedMs:       int64(i),
			VoterEligible:  !strings.HasSuffix(word, "-"),
		}
		if strings.ContainsAny(word, "?!") {
			n.State = clusterv1.NodeState_NODE_STATE_DOWN
		}
		if strings.HasSuffix(word, "?") {
			n.StateSinceMs = planTime.Add(-ring.CoreLostAfter / 2).UnixMilli()
		}
		s.Nodes = append(s.Nodes, n)
	}
	return s
}

func TestRoleChanges(t *testing.T) {
	three := &clusterv1.Core{Size: 3}
	for name, test := range map[string]struct {
		layout string
		core   *clusterv1.Core
		want   string // a plus sign marks a promotion, and a minus sign a demotion
	}{
		"a full mesh stays":                     {"A A A A A", nil, ""},
		"a full mesh is converted":              {"A A A B C", three, "-n2 -n3"},
		"nothing to do":                         {"A B C a b c", three, ""},
		"a short failure":                       {"A B? C a b c", three, ""},
		"a lost core node":                      {"A B! C a b c", three, "+n5 -n2"},
		"no replacement":                        {"A B! C", three, ""},
		"a failed client":                       {"A B! C b? c", three, "+n5 -n2"},
		"a new zone":                            {"A A A b c", three, "+n4 +n5 -n2 -n3"},
		"five":                                  {"A B C a a b", &clusterv1.Core{Size: 5}, "+n4 +n6"},
		"five of four":                          {"A B C a", &clusterv1.Core{Size: 5}, "+n4"},
		"a client that may not vote comes last": {"A B! C b- c", three, "+n5 -n2"},
		"it is better than no replacement":      {"A B! C b-", three, "+n4 -n2"},
		"a core node that may not vote stays":   {"A B- C b", three, ""},
		"a demotion waits for a failed core node": {"A B? C c",
			&clusterv1.Core{Size: 3, Preferred: []string{"n1", "n2", "n4"}}, "+n4"},
		"the operator's choice wins": {"A B C a a",
			&clusterv1.Core{Size: 3, Preferred: []string{"n4", "n5"}}, "+n4 +n5 -n1 -n3"},
	} {
		s := stateOf(test.layout, test.core)
		var steps []string
		for n := nextRoleChange(s, planTime); n != nil && len(steps) < 10; n = nextRoleChange(s, planTime) {
			steps = append(steps, map[bool]string{true: "+", false: "-"}[n.NatsClient]+n.Id)
			n.NatsClient = !n.NatsClient
		}
		if got := strings.Join(steps, " "); got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

func TestClientsSpreadOverCoreNodes(t *testing.T) {
	for layout, wantNear := range map[string]int{
		"A B C" + strings.Repeat(" a b c", 10): 30,
		"A B C" + strings.Repeat(" a", 30):     10,
		"A A A" + strings.Repeat(" a", 30):     30,
	} {
		s := stateOf(layout, &clusterv1.Core{Size: 3})
		load, near, before := map[string]int{}, 0, map[string]string{}
		for _, n := range s.Nodes[3:] {
			first := rankCores(s, n.Id)[0]
			load[first]++
			before[n.Id] = first
			if s.Nodes[slices.IndexFunc(s.Nodes,
				func(core *clusterv1.Node) bool { return core.Id == first })].Zone == n.Zone {
				near++
			}
		}
		if load["n1"] != 10 || load["n2"] != 10 || near != wantNear {
			t.Errorf("%s: got the loads %v with %d clients in their zone, want 10 each and %d",
				layout, load, near, wantNear)
		}
		s.Nodes[0].State = clusterv1.NodeState_NODE_STATE_DOWN
		for id, was := range before {
			now := rankCores(s, id)[0]
			movedNeedlessly := was != "n1" && now != was
			if now == "n1" || movedNeedlessly {
				t.Errorf("%s: after n1 has failed, %s prefers %s instead of %s", layout, id, now, was)
			}
		}
	}
}
