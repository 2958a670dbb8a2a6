package home

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"testing"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// viewOf returns a view of active nodes n1, n2, … with the given weights.
func viewOf(weights []int, change ...func(*clusterv1.State)) *ring.View {
	s := &clusterv1.State{ClusterId: "c", Version: 1}
	for i, w := range weights {
		id := fmt.Sprintf("n%d", i+1)
		s.Nodes = append(s.Nodes, &clusterv1.Node{Id: id, Incarnation: 1, Weight: uint32(w), HealthPermille: 1000,
			State: clusterv1.NodeState_NODE_STATE_ACTIVE, PublicUrl: "ws://" + id})
	}
	for _, c := range change {
		c(s)
	}
	return ring.NewView(s)
}

func drains(node int) func(*clusterv1.State) {
	return func(s *clusterv1.State) { s.Nodes[node-1].State = clusterv1.NodeState_NODE_STATE_DRAINING }
}

func rebalances(from, to string, moved uint32, state clusterv1.RebalanceState) func(*clusterv1.State) {
	return func(s *clusterv1.State) {
		s.Rebalance = &clusterv1.Rebalance{
			Id:        "r",
			State:     state,
			Transfers: []*clusterv1.Transfer{{From: from, To: to, Sessions: 5, Moved: moved}},
		}
	}
}

func oneAddress(s *clusterv1.State) {
	for _, n := range s.Nodes {
		n.PublicUrl = "wss://balancer"
	}
}

func even(string) (int, int)    { return 1000, 0 }
func unknown(string) (int, int) { return 0, 0 }
func none(string) int           { return 0 }

func TestPlaceOfSessions(t *testing.T) {
	const (
		running  = clusterv1.RebalanceState_REBALANCE_STATE_RUNNING
		finished = clusterv1.RebalanceState_REBALANCE_STATE_DONE
	)
	three := []int{100, 100, 100}
	pinned := func(s *clusterv1.State) { s.Pins = []*clusterv1.Pin{{Key: "t/s", Node: "n3"}} }
	ahead := func(node string) (int, int) { return map[string]int{"n1": 2000, "n2": 1000, "n3": 0}[node], 0 }
	for name, c := range map[string]struct {
		view  *ring.View
		node  string // the session's previous node
		loads ring.Load
		want  string // "n1" is the entry node; "others" means n2 or n3
	}{
		"new":                               {viewOf(three), "", even, "n1"},
		"new, nobody has told loads":        {viewOf(three), "", unknown, "n1"},
		"back":                              {viewOf(three), "n1", even, "n1"},
		"from another node":                 {viewOf(three), "n2", even, "n1"},
		"from a node that nobody has":       {viewOf(three), "n9", even, "n1"},
		"pinned":                            {viewOf(three, pinned), "n1", even, "n3"},
		"pinned to a node that is drained":  {viewOf(three, pinned, drains(3)), "n1", even, "n1"},
		"the entry drains":                  {viewOf(three, drains(1)), "n1", even, "others"},
		"the entry has weight 0":            {viewOf([]int{0, 100, 100}), "", even, "others"},
		"the entry has more than its share": {viewOf(three), "", ahead, "others"},
		"a drain sent it, though the entry has more than its share": {viewOf(three, drains(2)), "n2", ahead, "n1"},
		"a rebalance sent it": {viewOf(three, rebalances("n2", "n1", 1, running)),
			"n2", ahead, "n1"},
		"a rebalance that is finished sent it": {viewOf(three, rebalances("n2", "n1", 5, finished)),
			"n2", ahead, "others"},
		"a rebalance led it back to the entry": {viewOf(three, rebalances("n1", "n2", 1, running)),
			"n1", ahead, "n1"},
		"the entry has given what it was to give": {viewOf(three, rebalances("n1", "n2", 5, running)),
			"n1", even, "n1"},
		"behind one address a drain sends it anywhere": {viewOf(three, drains(2), oneAddress), "n2", ahead, "others"},
	} {
		for i := range 50 {
			own, _ := c.loads("n1")
			got := Entry{
				Self:   "n1",
				Own:    own,
				Loads:  c.loads,
				Known:  true,
				Sent:   none,
				Random: float64(i) / 50,
			}.Place(c.view, Session{"t", "s", c.node})
			isOther := got == "n2" || got == "n3"
			matchesOthers := c.want == "others" && isOther
			if got != c.want && !matchesOthers {
				t.Errorf("%s: got %q, want %s", name, got, c.want)
				break
			}
		}
	}
	got := (Entry{Self: "n1", Loads: unknown, Sent: none}).Place(ring.NewView(nil), Session{"t", "s", ""})
	if got != "" {
		t.Errorf("without nodes: got %q, want none", got)
	}
	if got := (Entry{
		Self:       "n1",
		Own:        2000,
		Loads:      ahead,
		Known:      true,
		Sent:       none,
		HasSession: true,
	}).Place(viewOf(three), Session{"t", "s", "n1"}); got != "n1" {
		t.Errorf("a client that was asked to come directly: got %q, want it to stay", got)
	}
	full := viewOf(three, func(s *clusterv1.State) { s.Nodes[0].MaxSessions = 10 })
	if got := (Entry{
		Self:  "n1",
		Own:   10,
		Loads: unknown,
		Sent:  none,
	}).Place(full, Session{"t", "s", ""}); got == "n1" || got == "" {
		t.Errorf("at its hard limit: got %q, want another node", got)
	}
}

// town simulates a cluster behind a load balancer that sends every node the same number of
// clients. Each node counts its sessions once per second, at a different moment than the
// other nodes. The leader broadcasts the counts every two seconds.
type town struct {
	view     *ring.View
	nodes    []string
	has      map[string]int // current session count of each node
	beat     map[string]int // session count in each node's last heartbeat
	at       map[string]int // step at which that heartbeat was sent
	loads    map[string]*Loads
	late     int // steps between n1's heartbeats, if longer than the usual interval
	step     int // current step; each step is 10 ms
	relayed  int
	sessions []string // home node of each session
}

func newTown(weights ...int) *town {
	w := &town{
		view:  viewOf(weights),
		has:   map[string]int{},
		beat:  map[string]int{},
		at:    map[string]int{},
		loads: map[string]*Loads{},
	}
	for i := range weights {
		node := fmt.Sprintf("n%d", i+1)
		w.nodes = append(w.nodes, node)
		w.loads[node] = new(Loads)
	}
	return w
}

// tick advances the simulation by 10 ms.
func (w *town) tick() {
	w.step++
	for i, node := range w.nodes {
		every := 100
		if node == "n1" {
			every = max(every, w.late)
		}
		if w.step%every == i*37%100 {
			w.beat[node], w.at[node] = w.has[node], w.step
		}
	}
	if w.step%200 == 0 {
		told := &clusterv1.Loads{Term: 1}
		for _, node := range w.nodes {
			told.Nodes = append(told.Nodes, &clusterv1.NodeLoad{
				Node:     node,
				Sessions: uint32(w.beat[node]),
				Late:     w.step-w.at[node] > 150,
			})
		}
		for _, l := range w.loads {
			l.Update(told)
		}
	}
}

// arrive connects a client to the given entry node. The before parameter is the session's
// previous node.
func (w *town) arrive(entry, before string, rng *rand.Rand) {
	at := Entry{Self: entry, Own: w.has[entry], Random: rng.Float64()}
	node := w.loads[entry].Place(w.view, at, Session{"t", strconv.FormatUint(rng.Uint64(), 10), before})
	if node != entry {
		w.relayed++
	}
	w.has[node]++
	w.sessions = append(w.sessions, node)
}

func TestOverloadStartsNoRelay(t *testing.T) {
	for _, c := range []struct{ isShared, isLate, wantsRelay bool }{{false, false, true}, {true, false, false}, {false, true, false}} {
		var l Loads
		l.Update(&clusterv1.Loads{Overloaded: c.isShared, Nodes: []*clusterv1.NodeLoad{
			{Node: "n1", Sessions: 3000}, {Node: "n2", Sessions: 1000}, {Node: "n3", Sessions: 1000},
		}})
		node := l.Place(viewOf([]int{100, 100, 100}), Entry{Self: "n1", Own: 3000, IsLate: c.isLate, Random: 0.5}, Session{"t", "s", ""})
		if (node != "n1") != c.wantsRelay {
			t.Errorf("%+v: a node with far more than its share has chosen %s", c, node)
		}
	}
}

// TestStormThroughOneNode verifies that clients that all connect through one node are
// distributed as soon as the load report shows the imbalance.
func TestStormThroughOneNode(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	w := newTown(100, 100, 100)
	for range 1200 {
		for range 10 {
			w.arrive("n1", "", rng)
		}
		w.tick()
	}
	for _, node := range w.nodes {
		if w.has[node] > 4000*3/2 {
			t.Errorf("got %v, want no node far above its share", w.has)
		}
	}
}
