package home

import (
	"fmt"
	"maps"
	"testing"

	clusterv1 "hawser/proto/cluster/v1"
)

// TestDestinationWithLateReports verifies that a drain fills the other nodes evenly although the load
// reports lag behind its moves. Every session too many on a node has to move again in a rolling restart.
func TestDestinationWithLateReports(t *testing.T) {
	const each, perReport = 100, 25
	v := viewOf([]int{100, 100, 100}, drains(1))
	for seed := range 200 {
		var loads Loads
		now := map[string]int{"n1": each, "n2": each, "n3": each}
		past := []map[string]int{maps.Clone(now), maps.Clone(now)}
		for i := range each {
			if i%perReport == 0 {
				past = append(past, maps.Clone(now))
				report := new(clusterv1.Loads)
				for age, node := range []string{"n3", "n2", "n1"} { // each node's count has another age
					report.Nodes = append(report.Nodes, &clusterv1.NodeLoad{Node: node, Sessions: uint32(past[len(past)-1-age][node])})
				}
				loads.Update(report)
			}
			now[loads.Destination(v, "t", fmt.Sprint(seed, "/", i))]++
			now["n1"]--
		}
		if now["n2"] != 150 || now["n3"] != 150 {
			t.Fatalf("seed %d: the sessions are on %v, want 150 on both n2 and n3", seed, now)
		}
	}
}
