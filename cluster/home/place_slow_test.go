//go:build slow

package home

import (
	"math"
	"math/rand/v2"
	"testing"
)

// TestBlindBalancer connects 12,000 new clients and then makes all of them resume at the
// same time. It verifies that the nodes keep their shares and relay no more clients than
// the shares require.
func TestBlindBalancer(t *testing.T) {
	const clients = 12000
	for name, c := range map[string]struct {
		weights []int
		relayed float64 // maximum fraction of clients that may be relayed
	}{
		"equal":    {[]int{100, 100, 100}, 0.02},
		"one half": {[]int{100, 100, 50}, 0.15},
		"a tenth":  {[]int{100, 10, 100}, 0.31},
		"five":     {[]int{100, 100, 100, 100, 100}, 0.02},
	} {
		for _, perTick := range []int{5, 10, 20} {
			for seed := range uint64(5) {
				rng := rand.New(rand.NewPCG(seed, 1))
				w := newTown(c.weights...)
				judge := func(when string) {
					t.Helper()
					if got := float64(w.relayed) / clients; got > c.relayed {
						t.Errorf("%s, %d/s, seed %d, %s: %.1f %% are passed on, want %.1f %%",
							name, perTick*100, seed, when, 100*got, 100*c.relayed)
					}
					for _, node := range w.nodes {
						weight, all := w.view.Weight(node)
						want := clients * float64(weight) / float64(all)
						off := math.Abs(float64(w.has[node])/want - 1)
						if off > 0.05 && math.Abs(float64(w.has[node])-want) > 64 {
							t.Errorf("%s, %d/s, seed %d, %s: %s has %d sessions, want %.0f",
								name, perTick*100, seed, when, node, w.has[node], want)
						}
					}
				}
				for n := 0; n < clients; w.tick() {
					for range perTick {
						w.arrive(w.nodes[n%len(w.nodes)], "", rng)
						n++
					}
				}
				judge("from cold")
				for range 500 {
					w.tick()
				}
				before := w.sessions
				w.sessions, w.relayed = nil, 0
				clear(w.has)
				rng.Shuffle(len(before), func(i, j int) { before[i], before[j] = before[j], before[i] })
				for n := 0; n < clients; w.tick() {
					for range perTick {
						w.arrive(w.nodes[n%len(w.nodes)], before[n], rng)
						n++
					}
				}
				judge("all again")
			}
		}
	}
}

// TestLateCounts disconnects and reconnects all clients while the load report still shows
// one node's old session count. It verifies that this node serves the clients that connect
// to it.
func TestLateCounts(t *testing.T) {
	const clients = 12000
	for _, every := range []int{100, 150, 200, 400} {
		for _, perTick := range []int{10, 20, 40} {
			for seed := range uint64(10) {
				rng := rand.New(rand.NewPCG(seed, 1))
				w := newTown(100, 100, 100)
				w.late = every
				for _, node := range w.nodes {
					w.has[node] = clients / 3
				}
				for range 800 + rng.IntN(400) {
					w.tick()
				}
				clear(w.has)
				for n := 0; n < clients; w.tick() {
					for range perTick {
						w.arrive(w.nodes[n%3], w.nodes[rng.IntN(3)], rng)
						n++
					}
				}
				if w.relayed > clients/50 || w.has["n1"] < clients*95/300 || w.has["n1"] > clients*105/300 {
					t.Errorf("n1 counts every %d0 ms, %d00/s, seed %d: %d are passed on, and sessions are on %v",
						every, perTick, seed, w.relayed, w.has)
				}
			}
		}
	}
}
