package ring

import (
	"fmt"
	"math"
	"math/rand/v2"
	"sort"
	"testing"

	"github.com/cespare/xxhash/v2"

	clusterv1 "hawser/proto/cluster/v1"
)

// host is a load balancer endpoint with its hash_key and load_balancing_weight.
type host struct {
	key    string
	weight int
}

type entry struct {
	hash uint64
	host string
}

// envoyRing reimplements RingHashLoadBalancer::Ring from Envoy's ring_hash_lb.cc. The
// weights are normalized to sum to 1 and then scaled so that the smallest weight gets a
// whole number of hashes. Each host receives hashes until the running total is reached.
// gRPC's ringhash/ring.go uses the same algorithm.
func envoyRing(hosts []host, minimum, maximum uint64) []entry {
	sum, least := 0, math.MaxInt
	for _, h := range hosts {
		sum, least = sum+h.weight, min(least, h.weight)
	}
	minNormalized := float64(least) / float64(sum)
	scale := math.Min(math.Ceil(minNormalized*float64(minimum))/minNormalized, float64(maximum))
	var ring []entry
	current, target := 0.0, 0.0
	for _, h := range hosts {
		target += scale * (float64(h.weight) / float64(sum))
		for i := 0; current < target; i++ {
			ring = append(ring, entry{xxhash.Sum64String(fmt.Sprintf("%s_%d", h.key, i)), h.key})
			current++
		}
	}
	sort.Slice(ring, func(i, j int) bool { return ring[i].hash < ring[j].hash })
	return ring
}

// envoyHost reimplements chooseHost from Envoy's ring_hash_lb.cc, which uses the ketama
// binary search.
func envoyHost(ring []entry, h uint64) string {
	low, high := 0, len(ring)
	for {
		mid := (low + high) / 2
		if mid == len(ring) {
			return ring[0].host
		}
		at, before := ring[mid].hash, uint64(0)
		if mid > 0 {
			before = ring[mid-1].hash
		}
		if h <= at && (mid == 0 || h > before) {
			return ring[mid].host
		}
		if at < h {
			low = mid + 1
		} else {
			high = mid - 1
		}
		if low > high {
			return ring[0].host
		}
	}
}

// export returns the load balancer configuration for a ring (see cluster/DESIGN.md).
func export(r *Ring) (hosts []host, size uint64) {
	for _, n := range r.Nodes() {
		hosts = append(hosts, host{n, r.Points(n)})
	}
	return hosts, uint64(r.Len())
}

// TestEnvoyAgrees verifies that Envoy and hawser choose the same node for each of 1000
// keys. Hash collisions are ignored, because they practically never occur with 64 bits.
func TestEnvoyAgrees(t *testing.T) {
	random := seeded(t)
	for name, w := range map[string]*world{
		"one":          newWorld(t, "n1"),
		"three":        newWorld(t, "n1", "n2", "n3"),
		"five":         newWorld(t, "hawser-a", "hawser-b", "hawser-c", "hawser-d", "hawser-e"),
		"weights":      weighted(t, 50, 100, 200, 400),
		"one is ill":   healths(t, 1000, 1000, 500),
		"one is worse": healths(t, 1000, 250, 1000, 750),
	} {
		r := w.view().Ring
		hosts, size := export(r)
		if got := disagree(r, envoyRing(hosts, size, size), keys(random, 1000)); got != 0 {
			t.Errorf("%s: Envoy and the ring disagree about %d of 1000 keys", name, got)
		}
	}
}

// TestEnvoyNearlyAgrees compares Envoy's ring with hawser's for arbitrary weights and
// health values. Envoy sums floating-point numbers, so a host can get a point that belongs
// to its neighbor. Across many clusters, 1 key in 60,000 went to a different node, at the
// cost of one extra hop. Without maximum_ring_size, Envoy can round up by a whole point for
// each point of the smallest host. A quarter of the keys then differ.
func TestEnvoyNearlyAgrees(t *testing.T) {
	random := seeded(t)
	for range 10 {
		r := randomWorld(t, random, 2+random.IntN(30)).view().Ring
		hosts, size := export(r)
		theirs := envoyRing(hosts, size, size)
		if got := disagree(r, theirs, keys(random, 1000)); got > 10 {
			t.Errorf("%d nodes, %d points (Envoy makes %d): they disagree about %d of 1000 keys", len(hosts), size, len(theirs), got)
		}
	}
}

func disagree(ours *Ring, theirs []entry, sample []uint64) int {
	different := 0
	for _, k := range sample {
		if owner, _ := ours.Owner(k); envoyHost(theirs, k) != owner {
			different++
		}
	}
	return different
}

// healths returns a cluster whose nodes have weight 100 and the given health values.
func healths(t testing.TB, permille ...uint32) *world {
	w := newWorld(t)
	for i, health := range permille {
		n := node(fmt.Sprintf("n%d", i))
		n.HealthPermille = health
		w.do(&clusterv1.RegisterNode{Node: n})
	}
	return w
}

// weighted returns a cluster of nodes n0, n1, … with the given weights.
func weighted(t testing.TB, weights ...uint32) *world {
	w := newWorld(t)
	for i, weight := range weights {
		n := node(fmt.Sprintf("n%d", i))
		n.Weight = weight
		w.do(&clusterv1.RegisterNode{Node: n})
	}
	return w
}

// randomWorld returns a cluster whose nodes have random weights and health values. One
// additional node is guaranteed to accept sessions.
func randomWorld(t testing.TB, random *rand.Rand, nodes int) *world {
	w := newWorld(t, "base")
	for i := range nodes {
		n := node(fmt.Sprintf("node-%d", i))
		n.Weight = random.Uint32N(400)
		n.HealthPermille = 250 * (1 + random.Uint32N(4))
		w.do(&clusterv1.RegisterNode{Node: n})
	}
	return w
}

// TestXXH64 checks the hash against the test vectors in its specification. This catches a
// library that has a bug or uses a different seed.
func TestXXH64(t *testing.T) {
	for text, want := range map[string]uint64{
		"":    0xef46db3751d8e999,
		"a":   0xd24ec4f1a98c6e5b,
		"abc": 0x44bc2cf5ad770999,
		"Nobody inspects the spammish repetition": 0xfbcea83c8a378bf1,
	} {
		if got := xxhash.Sum64String(text); got != want {
			t.Errorf("XXH64 of %q: got %016x, want %016x", text, got, want)
		}
	}
	if got, want := Key("acme", "s1"), xxhash.Sum64String("acme/s1"); got != want {
		t.Errorf("key: got %016x, want that of acme/s1, %016x", got, want)
	}
}
