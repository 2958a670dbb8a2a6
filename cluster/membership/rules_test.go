package membership

import (
	"strings"
	"testing"
	"time"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// TestForwarder verifies that the choice of forwarder is deterministic and that the chosen
// node is serving clients.
func TestForwarder(t *testing.T) {
	active := clusterv1.NodeState_NODE_STATE_ACTIVE
	draining := clusterv1.NodeState_NODE_STATE_DRAINING
	down := clusterv1.NodeState_NODE_STATE_DOWN
	for _, c := range []struct {
		states []clusterv1.NodeState // states of nodes a, b and c
		want   string
	}{
		{nil, ""},
		{[]clusterv1.NodeState{active, active, active}, "a"},
		{[]clusterv1.NodeState{draining, active, active}, "b"},
		{[]clusterv1.NodeState{down, draining, active}, "c"},
		{[]clusterv1.NodeState{down, draining, draining}, "b"},
	} {
		s := new(clusterv1.State)
		for i, state := range c.states {
			s.Nodes = append(s.Nodes, &clusterv1.Node{
				Id:             string(rune('a' + i)),
				Weight:         100,
				HealthPermille: 1000,
				State:          state,
			})
		}
		if got := Forwarder(ring.NewView(s)); got != c.want {
			t.Errorf("%v: got %s, want %s", c.states, got, c.want)
		}
	}
}

// TestIsDown verifies that IsDown is true if the ring marks the current incarnation as
// down. It must be false if only an earlier incarnation is down or the node is not in the
// ring yet.
func TestIsDown(t *testing.T) {
	active, down := clusterv1.NodeState_NODE_STATE_ACTIVE, clusterv1.NodeState_NODE_STATE_DOWN
	for _, c := range []struct {
		record *clusterv1.Node
		want   bool
	}{
		{nil, false},
		{&clusterv1.Node{Id: "n1", Incarnation: 3, State: active}, false},
		{&clusterv1.Node{Id: "n1", Incarnation: 2, State: down}, false},
		{&clusterv1.Node{Id: "n1", Incarnation: 3, State: down}, true},
		{&clusterv1.Node{Id: "n1", Incarnation: 4, State: down}, true},
	} {
		if got := IsDown(c.record, 3); got != c.want {
			t.Errorf("%v: got %v, want %v", c.record, got, c.want)
		}
	}
}

// TestRegistration verifies that an incarnation can be registered twice from the same
// address, but not from a copy of the machine at another address.
func TestRegistration(t *testing.T) {
	state, _ := ring.Apply(nil, 1, 1, &clusterv1.Command{
		Body: &clusterv1.Command_Bootstrap{Bootstrap: &clusterv1.Bootstrap{ClusterId: "c1"}},
	})
	for i, c := range []struct {
		addr string
		want bool
	}{{"a:7946", true}, {"a:7946", true}, {"b:7946", false}} {
		record := &clusterv1.Node{
			Id:          strings.Repeat("n", ring.MaxIDBytes),
			Incarnation: 2,
			PeerAddr:    c.addr,
			Weight:      100,
			CommandSet:  1,
		}
		after, result := ring.Apply(state, uint64(i+2), 1, Registration("c1", record, c.addr))
		if ring.IsDone(result) != c.want {
			t.Errorf("%d. from %s: got %v, want done: %v", i+1, c.addr, result, c.want)
		}
		state = after
	}
}

// TestDeparture verifies that a node with an ID of the maximum length can drain during
// shutdown, even if an operator has already started a drain.
func TestDeparture(t *testing.T) {
	long := strings.Repeat("n", ring.MaxIDBytes)
	state := &clusterv1.State{ClusterId: "c1", Nodes: []*clusterv1.Node{
		{Id: "a", Incarnation: 1, Weight: 100, HealthPermille: 1000, State: clusterv1.NodeState_NODE_STATE_ACTIVE},
		{Id: long, Incarnation: 7, Weight: 100, HealthPermille: 1000, State: clusterv1.NodeState_NODE_STATE_ACTIVE}}}
	operators, _ := ring.Apply(state, 1, 1, &clusterv1.Command{
		Body: &clusterv1.Command_StartDrain{
			StartDrain: &clusterv1.StartDrain{Id: long, Drain: &clusterv1.Drain{Id: "d1"}},
		},
	})
	for _, c := range []struct {
		before *clusterv1.State
		drain  string
	}{{state, "stop-7"}, {operators, "d1"}} {
		command := shutdownDrain(long, 7, ring.NewView(c.before).Node(long), 100, time.UnixMilli(2_000))
		after, result := ring.Apply(c.before, 2, 1, command)
		drain := ring.NewView(after).Node(long).GetDrain()
		if !ring.IsDone(result) || drain.GetId() != c.drain || !drain.GetLeave() {
			t.Errorf("want drain %s: got %v, %v", c.drain, drain, result)
		}
	}
}

// TestNameReused verifies that a new node does not receive the cached result of a removed
// node with the same ID, address and incarnation.
func TestNameReused(t *testing.T) {
	var state *clusterv1.State
	var index uint64
	apply := func(c *clusterv1.Command) *clusterv1.Node {
		t.Helper()
		index++
		var result *clusterv1.Result
		state, result = ring.Apply(state, index, 1, c)
		if !ring.IsDone(result) {
			t.Fatalf("%v: %v", c, result)
		}
		return ring.NewView(state).Node("n1")
	}
	record := func(id string) *clusterv1.Node {
		return &clusterv1.Node{Id: id, Incarnation: 2, PeerAddr: id + ":7946", Weight: 100, CommandSet: 1}
	}
	apply(&clusterv1.Command{Body: &clusterv1.Command_Bootstrap{Bootstrap: &clusterv1.Bootstrap{ClusterId: "c1"}}})
	apply(Registration("c1", record("n2"), "other"))
	for _, process := range []string{"first", "second"} {
		own := apply(Registration("c1", record("n1"), process))
		if own.GetState() != clusterv1.NodeState_NODE_STATE_ACTIVE {
			t.Fatalf("%s process: got %v after its registration, want active", process, own)
		}
		own = apply(shutdownDrain("n1", 2, own, 100, time.UnixMilli(2_000)))
		if own.GetState() != clusterv1.NodeState_NODE_STATE_DRAINING {
			t.Fatalf("%s process: got %v after its departure, want draining", process, own)
		}
		apply(&clusterv1.Command{
			Body: &clusterv1.Command_RemoveNode{RemoveNode: &clusterv1.RemoveNode{Id: "n1", Force: true}},
		})
	}
}

func TestMustSkip(t *testing.T) {
	own := &clusterv1.Node{Incarnation: 3, PeerAddr: "a:1"}
	for _, c := range []struct {
		name           string
		start          *earlierStart
		proposed, want bool
	}{
		{"unknown node", nil, false, false},
		{"plain restart", &earlierStart{Incarnation: 2, PeerAddr: "a:1", Gone: true}, false, false},
		{"old disk, not yet evicted", &earlierStart{Incarnation: 3, PeerAddr: "a:1"}, false, true},
		{"own request without a result", &earlierStart{Incarnation: 3, PeerAddr: "a:1"}, true, false},
		{"fewer starts than the record", &earlierStart{Incarnation: 7, PeerAddr: "a:1"}, true, true},
		{"running process elsewhere", &earlierStart{Incarnation: 7, PeerAddr: "b:1"}, false, false},
		{"dead process elsewhere", &earlierStart{Incarnation: 7, PeerAddr: "b:1", Gone: true}, true, true},
	} {
		if got := mustSkip(c.start, own, c.proposed); got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}

// TestSuccessor verifies that a removed machine stays out of the cluster after another
// machine has taken its ID.
func TestSuccessor(t *testing.T) {
	member := ring.NewView(&clusterv1.State{
		ClusterId:   "c1",
		Term:        1,
		ModifyIndex: 5,
		Nodes:       []*clusterv1.Node{{Id: "n1", JoinedMs: 100}},
	})
	removed := ring.NewView(&clusterv1.State{ClusterId: "c1", Term: 1, ModifyIndex: 5})
	for _, c := range []struct {
		name string
		last *ring.View
		you  earlierStart
		want bool
	}{
		{"new address", member, earlierStart{PeerAddr: "b:1", JoinedMs: 100}, false},
		{"successor", member, earlierStart{PeerAddr: "b:1", JoinedMs: 200}, true},
		{"successor after the removal was seen", removed, earlierStart{PeerAddr: "b:1", JoinedMs: 200}, true},
		{"old copy of the disk on the same machine", member, earlierStart{PeerAddr: "a:1", JoinedMs: 200}, false},
	} {
		got := isRemoved([]hello{{Cluster: "c1", Term: 1, ModifyIndex: 9, You: &c.you}}, c.last, "n1", "a:1")
		if got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}
