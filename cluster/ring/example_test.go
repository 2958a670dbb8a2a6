package ring_test

import (
	"fmt"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// In this example, three nodes join, one node's weight is doubled, and one node drains.
// Each step is a command in the log, and every voter that applies the log reaches the same
// state.
func Example() {
	var state *clusterv1.State
	index := uint64(0)
	apply := func(c *clusterv1.Command) {
		index++
		next, result := ring.Apply(state, index, 1, c)
		if result.GetCode() != clusterv1.Code_CODE_OK {
			fmt.Println(result.GetMessage())
		}
		state = next
	}
	apply(&clusterv1.Command{Body: &clusterv1.Command_Bootstrap{Bootstrap: &clusterv1.Bootstrap{ClusterId: "example"}}})
	for _, id := range []string{"n1", "n2", "n3"} {
		node := &clusterv1.Node{Id: id, Incarnation: 1, Weight: 100, CommandSet: 1}
		apply(&clusterv1.Command{Body: &clusterv1.Command_RegisterNode{RegisterNode: &clusterv1.RegisterNode{Node: node}}})
	}
	three := ring.NewView(state)
	placed := three.Place("acme", "s1", nil)
	fmt.Printf("version %d: %s, by %s\n", placed.Version, placed.Node, placed.Reason)

	apply(&clusterv1.Command{Body: &clusterv1.Command_SetWeight{SetWeight: &clusterv1.SetWeight{Id: "n3", Weight: 200}}})
	heavier := three.Next(state)
	for _, m := range ring.Diff(three.Ring, heavier.Ring) {
		fmt.Printf("%s gives %d permille of the ring to %s\n", m.From, ring.Permille(m.Share), m.To)
	}

	apply(&clusterv1.Command{Body: &clusterv1.Command_StartDrain{StartDrain: &clusterv1.StartDrain{Id: placed.Node, Drain: &clusterv1.Drain{Id: "d1"}}}})
	fmt.Println(heavier.Next(state).Explain("acme", "s1", nil, placed.Node).Why)

	apply(&clusterv1.Command{Body: &clusterv1.Command_SetWeight{SetWeight: &clusterv1.SetWeight{Id: "n3", Weight: 20_000}}})
	// Output:
	// version 3: n2, by owner
	// n1 gives 86 permille of the ring to n3
	// n2 gives 94 permille of the ring to n3
	// The session is on n2, which is draining and will move it to n3.
	// weight 20000: must be between 0 (no new sessions) and 10000; the default is 100
}
