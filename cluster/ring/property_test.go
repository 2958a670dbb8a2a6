package ring

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"google.golang.org/protobuf/proto"

	clusterv1 "hawser/proto/cluster/v1"
)

// TestChangeMovesOnlyItsOwnKeys verifies guarantee P5 with 10,000 keys: after a change to
// one node, keys move only to or from that node.
func TestChangeMovesOnlyItsOwnKeys(t *testing.T) {
	random := seeded(t)
	sample := keys(random, 10_000)
	for name, change := range map[string]func(w *world) (proto.Message, string){
		"join": func(w *world) (proto.Message, string) {
			n := node("newcomer")
			n.Weight = 1 + random.Uint32N(400)
			return &clusterv1.RegisterNode{Node: n}, n.GetId()
		},
		"leave": func(w *world) (proto.Message, string) {
			n := anyNode(w, random)
			return &clusterv1.SetNodeState{Id: n.GetId(), Incarnation: 1, State: left}, n.GetId()
		},
		"down": func(w *world) (proto.Message, string) {
			n := anyNode(w, random)
			return &clusterv1.SetNodeState{Id: n.GetId(), Incarnation: 1, State: down}, n.GetId()
		},
		"drain": func(w *world) (proto.Message, string) {
			n := anyNode(w, random)
			return &clusterv1.StartDrain{Id: n.GetId(), Drain: &clusterv1.Drain{Id: "d1"}}, n.GetId()
		},
		"remove": func(w *world) (proto.Message, string) {
			n := anyNode(w, random)
			return &clusterv1.RemoveNode{Id: n.GetId(), Force: true}, n.GetId()
		},
		"weight": func(w *world) (proto.Message, string) {
			n := anyNode(w, random)
			return &clusterv1.SetWeight{Id: n.GetId(), Weight: n.GetWeight() + 1 + random.Uint32N(200)}, n.GetId()
		},
		"health": func(w *world) (proto.Message, string) {
			n := anyNode(w, random)
			permille := (n.GetHealthPermille() + 250) % 1250
			return &clusterv1.SetHealth{Nodes: []*clusterv1.NodeHealth{{Id: n.GetId(), Incarnation: 1, HealthPermille: permille}}}, n.GetId()
		},
	} {
		t.Run(name, func(t *testing.T) {
			for range 5 {
				w := randomWorld(t, random, 1+random.IntN(20))
				before := w.view().Ring
				body, subject := change(w)
				w.do(body)
				checkMoves(t, before, w.view().Ring, sample, subject)
			}
		})
	}
}

func anyNode(w *world, random *rand.Rand) *clusterv1.Node {
	return w.state.Nodes[1+random.IntN(len(w.state.Nodes)-1)] // skip the base node, so that one node remains in the ring
}

func checkMoves(t *testing.T, before, after *Ring, sample []uint64, subject string) {
	t.Helper()
	was, is := ownersOf(before, sample), ownersOf(after, sample)
	for i, k := range sample {
		if was[i] != is[i] && was[i] != subject && is[i] != subject {
			t.Fatalf("key %016x moved from %s to %s, and only %s changed", k, was[i], is[i], subject)
		}
	}
	for _, m := range Diff(before, after) {
		if m.From != subject && m.To != subject {
			t.Fatalf("diff has %d ppm from %s to %s, and only %s changed", m.PPM, m.From, m.To, subject)
		}
	}
}

// TestDiffAgreesWithKeys verifies that the shares reported by Diff match the movement of a
// sample of keys.
func TestDiffAgreesWithKeys(t *testing.T) {
	random := seeded(t)
	const n = 100_000
	sample := keys(random, n)
	for range 5 {
		before := randomWorld(t, random, 1+random.IntN(12)).view().Ring
		after := randomWorld(t, random, 1+random.IntN(12)).view().Ring
		was, is := ownersOf(before, sample), ownersOf(after, sample)
		counted := map[[2]string]int{}
		for i := range sample {
			if was[i] != is[i] {
				counted[[2]string{was[i], is[i]}]++
			}
		}
		for _, m := range Diff(before, after) {
			got := counted[[2]string{m.From, m.To}] * (1_000_000 / n)
			// The margin is five standard deviations for a sample of n keys and a
			// worst-case share of 1/2.
			if off := got - int(m.PPM); off > 8000 || off < -8000 {
				t.Errorf("%s to %s: diff says %d ppm, keys say %d", m.From, m.To, m.PPM, got)
			}
			delete(counted, [2]string{m.From, m.To})
		}
		for pair, keys := range counted {
			t.Errorf("%d keys moved from %s to %s, and diff has no such move", keys, pair[0], pair[1])
		}
	}
}

func TestDiff(t *testing.T) {
	one, two := newWorld(t, "n1").view().Ring, newWorld(t, "n1", "n2").view().Ring
	none := NewView(nil).Ring
	if got := Diff(two, two); len(got) != 0 {
		t.Errorf("no change: got %v", got)
	}
	if got := Diff(none, none); len(got) != 0 {
		t.Errorf("no ring at all: got %v", got)
	}
	joined := Diff(one, two)
	if len(joined) != 1 || joined[0].From != "n1" || joined[0].To != "n2" || joined[0].Share != two.Share("n2") {
		t.Errorf("join: got %+v, want n1 to n2 with the %d hashes of n2", joined, two.Share("n2"))
	}
	if got := Moved(joined); got != two.Share("n2") {
		t.Errorf("sum: got %d, want %d", got, two.Share("n2"))
	}
	fresh := Diff(none, one)
	if len(fresh) != 1 || fresh[0].From != "" || fresh[0].To != "n1" || Permille(fresh[0].Share) != 1000 {
		t.Errorf("first node: got %+v, want everything from nobody to n1", fresh)
	}
}

// TestSpreadOfShares verifies that with 160 points per node, each of 32 nodes is within 30%
// of its fair share. An earlier study with 32 nodes found a deviation of 5%, and 12% at
// most.
func TestSpreadOfShares(t *testing.T) {
	var ids []string
	for i := range 32 {
		ids = append(ids, fmt.Sprintf("n%d", i+1))
	}
	r := newWorld(t, ids...).view().Ring
	for _, id := range ids {
		if got := Permille(r.Share(id)) * 32; got < 700 || got > 1300 {
			t.Errorf("%s owns %d permille of its share, want 700 to 1300", id, got)
		}
	}
}
