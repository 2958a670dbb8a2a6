package ring

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	clusterv1 "hawser/proto/cluster/v1"
)

var sizes = []int{3, 32, 512, 1000}

// sized returns a state with n nodes of weight 100. It constructs the state directly,
// because applying 1000 registrations would build 1000 rings.
func sized(n int) *clusterv1.State {
	s := &clusterv1.State{ClusterId: "c1", CommandSet: 1, Config: withRingDefaults(nil), Health: DefaultHealthPolicy()}
	for i := range n {
		one := node(fmt.Sprintf("n%04d", i))
		one.State, one.HealthPermille = active, HealthyPermille
		s.Nodes = append(s.Nodes, one)
	}
	s.RingHash = newRing(placeableSlots(s)).Hash()
	return s
}

func BenchmarkOwner(b *testing.B) {
	sample := keys(rand.New(rand.NewPCG(1, 1)), 1<<16)
	for _, n := range sizes {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			r := NewView(sized(n)).Ring
			for i := 0; b.Loop(); i++ {
				r.Owner(sample[i&(1<<16-1)])
			}
		})
	}
}

func BenchmarkKey(b *testing.B) {
	for b.Loop() {
		Key("acme", "0123456789abcdef012345")
	}
}

func BenchmarkPlace(b *testing.B) {
	for _, n := range sizes {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			v, load := NewView(sized(n)), func(string) (int, int) { return 1000, 5000 }
			for i := 0; b.Loop(); i++ {
				v.Place("acme", "0123456789abcdef012345", load)
			}
		})
	}
}

func BenchmarkNewView(b *testing.B) {
	for _, n := range sizes {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			s := sized(n)
			b.ReportAllocs()
			for b.Loop() {
				NewView(s)
			}
		})
	}
}

// BenchmarkApply measures a weight change and a progress report. Only the weight change has
// to build a ring to compute the ring hash.
func BenchmarkApply(b *testing.B) {
	for _, n := range []int{3, 1000} {
		s := sized(n)
		for name, c := range map[string]*clusterv1.Command{
			"weight": command(&clusterv1.SetWeight{Id: "n0001", Weight: 50}),
			"freeze": command(&clusterv1.Freeze{On: true}),
		} {
			b.Run(fmt.Sprintf("%s/%d", name, n), func(b *testing.B) {
				for b.Loop() {
					Apply(s, 7, 1, c)
				}
			})
		}
	}
}

func BenchmarkDiff(b *testing.B) {
	before := sized(1000)
	after, _ := Apply(before, 7, 1, command(&clusterv1.SetWeight{Id: "n0001", Weight: 50}))
	x, y := NewView(before).Ring, NewView(after).Ring
	for b.Loop() {
		Diff(x, y)
	}
}

// BenchmarkSnapshot measures writing and reading a snapshot of 1000 nodes.
func BenchmarkSnapshot(b *testing.B) {
	s := sized(1000)
	for b.Loop() {
		if _, err := ReadSnapshot(bytes.NewReader(snapshot(b, s))); err != nil {
			b.Fatal(err)
		}
	}
}
