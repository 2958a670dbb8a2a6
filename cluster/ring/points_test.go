package ring

import (
	"fmt"
	"slices"
	"testing"

	clusterv1 "hawser/proto/cluster/v1"
)

func TestPointsOf(t *testing.T) {
	for _, c := range []struct {
		per100, weight, health uint32
		want                   int
	}{
		{160, 100, 1000, 160},
		{160, 100, 750, 120},
		{160, 50, 1000, 80},
		{160, 100, 0, 0},
		{160, 0, 1000, 0},
		{160, 1, 1000, 2}, // 1.6
		{160, 1, 250, 1},  // 0.4 is raised to the minimum of 1
		{1, 1, 250, 1},    // 0.0025
		{3, 50, 1000, 2},  // 1.5 is rounded up
		{3, 50, 750, 1},   // 1.125
		{10_000, 10_000, 1000, 1_000_000},
	} {
		if got := PointsOf(c.per100, c.weight, c.health); got != c.want {
			t.Errorf("%d × weight %d × health %d: got %d points, want %d", c.per100, c.weight, c.health, got, c.want)
		}
	}
}

func TestOwnerIsFirstPointAtOrAfter(t *testing.T) {
	r := newWorld(t, "n1", "n2", "n3").view().Ring
	if got, want := r.Len(), 480; got != want {
		t.Fatalf("got %d points, want %d", got, want)
	}
	for i, p := range r.points {
		for _, at := range []struct {
			hash uint64
			want uint32
		}{{p.hash, p.node}, {p.hash + 1, r.points[(i+1)%len(r.points)].node}} {
			if got, _ := r.Owner(at.hash); got != r.nodes[at.want] {
				t.Fatalf("owner of %016x: got %s, want %s", at.hash, got, r.nodes[at.want])
			}
		}
	}
}

// TestOwnerAsBySearch verifies that the lookup table gives the same results as a plain
// search.
func TestOwnerAsBySearch(t *testing.T) {
	random := seeded(t)
	for _, n := range []int{1, 2, 5, 17} {
		var slots []slot
		for i := range n {
			slots = append(slots, slot{fmt.Sprintf("n%02d", i), 1 + random.IntN(200)})
		}
		r := newRing(slots)
		for range 5000 {
			h := random.Uint64()
			i := slices.IndexFunc(r.points, func(p point) bool { return p.hash >= h })
			want := r.nodes[r.points[max(i, 0)].node]
			if got, ok := r.Owner(h); got != want || !ok {
				t.Fatalf("%d nodes, owner of %016x: got %s, want %s", n, h, got, want)
			}
		}
	}
}

func TestEmptyRing(t *testing.T) {
	r := NewView(nil).Ring
	if node, ok := r.Owner(7); ok || node != "" {
		t.Errorf("got owner %q of an empty ring", node)
	}
	if got := r.Owners(7, 3); len(got) != 0 {
		t.Errorf("got owners %v of an empty ring", got)
	}
	if r.Share("n1") != 0 || r.Points("n1") != 0 {
		t.Error("a node that is not there has a share")
	}
}

func TestOwners(t *testing.T) {
	random := seeded(t)
	r := newWorld(t, "n1", "n2", "n3", "n4").view().Ring
	for _, k := range keys(random, 1000) {
		owners := r.Owners(k, 9)
		if len(owners) != 4 || len(slices.Compact(slices.Sorted(slices.Values(owners)))) != 4 {
			t.Fatalf("got %v, want the four nodes once each", owners)
		}
		if first, _ := r.Owner(k); owners[0] != first {
			t.Fatalf("got %s first, want the owner %s", owners[0], first)
		}
		if got := r.Owners(k, 2); !slices.Equal(got, owners[:2]) {
			t.Fatalf("got %v, want the first two of %v", got, owners)
		}
		// If the owner is removed, the key goes to the next node on the ring.
		w := newRing(without(r, owners[0]))
		if got, _ := w.Owner(k); got != owners[1] {
			t.Fatalf("without %s: got %s, want %s", owners[0], got, owners[1])
		}
	}
}

func without(r *Ring, node string) []slot {
	var slots []slot
	for i, n := range r.nodes {
		if n != node {
			slots = append(slots, slot{n, r.counts[i]})
		}
	}
	return slots
}

func TestOwnersSpread(t *testing.T) {
	random := seeded(t)
	w := newWorld(t)
	for id, zone := range map[string]string{"n1": "a", "n2": "a", "n3": "b", "n4": "b", "n5": ""} {
		n := node(id)
		n.Zone = zone
		w.do(&clusterv1.RegisterNode{Node: n})
	}
	v := w.view()
	for _, k := range keys(random, 1000) {
		got := v.OwnersSpread(k, 5)
		zones := map[string]bool{}
		for _, id := range got[:3] {
			zones[v.Node(id).GetZone()] = true
		}
		if owner, _ := v.Ring.Owner(k); len(zones) != 3 || got[0] != owner || len(got) != 5 {
			t.Fatalf("got %v: want three zones first, and the owner %s before all", got, owner)
		}
		if two := v.OwnersSpread(k, 2); !slices.Equal(two, got[:2]) {
			t.Fatalf("got %v, want the first two of %v", two, got)
		}
	}
}

func TestSharesAddUp(t *testing.T) {
	random := seeded(t)
	for range 50 {
		var slots []slot
		for i := range 2 + random.IntN(20) {
			slots = append(slots, slot{fmt.Sprintf("n%02d", i), 1 + random.IntN(300)})
		}
		r, sum := newRing(slots), uint64(0)
		for _, n := range r.Nodes() {
			sum += r.Share(n)
		}
		if sum != 0 { // 2^64 wraps to 0
			t.Fatalf("shares of %d nodes: the sum is %d away from 2^64", len(slots), sum)
		}
	}
	alone := newRing([]slot{{"n1", 3}})
	if got := alone.Share("n1"); got != wholeRing || Permille(got) != 1000 || PPM(got) != 1_000_000 {
		t.Errorf("only node: got share %d, %d permille", got, Permille(got))
	}
}

// TestPointsOfEqualHash verifies that the lower node ID wins if two points have the same
// hash. The points are constructed directly, because no XXH64 collision is readily
// available.
func TestPointsOfEqualHash(t *testing.T) {
	r := &Ring{points: []point{{9, 1}, {5, 2}, {5, 0}, {5, 1}}, nodes: []string{"a", "b", "c"}}
	slices.SortFunc(r.points, comparePoints)
	r.buildIndex()
	r.computeShares()
	for hash, want := range map[uint64]string{5: "a", 4: "a", 6: "b", 10: "a"} {
		if got, _ := r.Owner(hash); got != want {
			t.Errorf("owner of %d: got %s, want %s", hash, got, want)
		}
	}
	if r.Share("c") != 0 {
		t.Errorf("share of a node behind others: got %d, want 0", r.Share("c"))
	}
}
