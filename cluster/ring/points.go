package ring

import (
	"cmp"
	"encoding/binary"
	"iter"
	"math/bits"
	"slices"
	"strconv"

	"github.com/cespare/xxhash/v2"

	clusterv1 "hawser/proto/cluster/v1"
)

// Ring holds the sorted hash points of all nodes that accept sessions. It is immutable and
// safe for concurrent use.
type Ring struct {
	points []point
	nodes  []string // sorted node IDs, indexed by point.node
	counts []int    // number of points per node
	shares []uint64 // number of hash values that each node owns; see Share
	hash   uint64

	// The "first" field is a lookup table indexed by the top bits of a hash.
	// first[h>>shift] is the index of the first point whose top bits are not less than
	// those of h. Points are evenly distributed, so a search from that index takes one or
	// two steps regardless of the number of nodes.
	first []uint32
	shift uint
}

// point is a position on the ring. It uses 16 bytes including padding, plus 4 to 8 bytes in
// the lookup table.
type point struct {
	hash uint64
	node uint32
}

// slot holds the inputs that determine one node's points on the ring.
type slot struct {
	node   string
	points int
}

// PointsOf returns the number of points for a node with the given weight and health. The
// formula is round(per100 × weight/100 × health/1000). The result is at least 1 unless an
// argument is 0, so a node with a small weight still receives a point. The product cannot
// overflow, because the limits on the arguments keep it below 2^37.
func PointsOf(per100, weight, healthPermille uint32) int {
	product := uint64(per100) * uint64(weight) * uint64(healthPermille)
	if product == 0 {
		return 0
	}
	const whole = NominalWeight * HealthyPermille
	return int(max(1, (product+whole/2)/whole))
}

// Placeable reports whether n accepts new sessions, meaning that it is active and has
// nonzero weight and health.
func Placeable(n *clusterv1.Node) bool {
	return n.GetState() == clusterv1.NodeState_NODE_STATE_ACTIVE && n.GetWeight() > 0 && n.GetHealthPermille() > 0
}

// placeableSlots returns a slot for each node in s that accepts new sessions. The ring does
// not depend on any other part of the state.
func placeableSlots(s *clusterv1.State) []slot {
	var slots []slot
	for _, n := range s.GetNodes() {
		if Placeable(n) {
			slots = append(slots, slot{n.GetId(), PointsOf(perWeight(s), n.GetWeight(), n.GetHealthPermille())})
		}
	}
	return slots
}

func perWeight(s *clusterv1.State) uint32 {
	return cmp.Or(s.GetConfig().GetPointsPerWeight_100(), DefaultPointsPerWeight100)
}

// newRing builds a ring from slots, which must be sorted by node ID.
func newRing(slots []slot) *Ring {
	total := 0
	for _, s := range slots {
		total += s.points
	}
	r := &Ring{points: make([]point, 0, total)}
	for i, s := range slots {
		r.nodes, r.counts = append(r.nodes, s.node), append(r.counts, s.points)
		r.points = appendPoints(r.points, s, uint32(i))
	}
	slices.SortFunc(r.points, comparePoints)
	r.buildIndex()
	r.computeShares()
	r.hash = r.digest()
	return r
}

// appendPoints appends the points of a slot. Point i is XXH64("<node>_<i>"). This matches
// the ring_hash policies of Envoy and gRPC if they use the node ID as the hash_key. A
// weight change adds or removes only the node's last points and does not affect other
// nodes. The hash has 64 bits because a million 32-bit points would collide about a
// hundred times.
func appendPoints(points []point, s slot, node uint32) []point {
	name := append([]byte(s.node), '_')
	prefix := len(name)
	for i := range s.points {
		name = strconv.AppendInt(name[:prefix], int64(i), 10)
		points = append(points, point{xxhash.Sum64(name), node})
	}
	return points
}

// comparePoints orders points by hash. If two hashes collide, the point of the node with
// the lower ID sorts first, so that node owns the range. Envoy and gRPC do not define the
// order in that case.
func comparePoints(a, b point) int {
	return cmp.Or(cmp.Compare(a.hash, b.hash), cmp.Compare(a.node, b.node))
}

// buildIndex builds the table that speeds up searches for a hash. The table has one or two
// 4-byte entries per ring point.
func (r *Ring) buildIndex() {
	width := bits.Len(uint(len(r.points)))
	r.shift = 64 - uint(width)
	r.first = make([]uint32, 1<<width)
	next := 0
	for b := range r.first {
		for next < len(r.points) && r.points[next].hash>>r.shift < uint64(b) {
			next++
		}
		r.first[b] = uint32(next)
	}
}

// computeShares counts the hashes that each node owns. A point owns the hashes after the
// previous point, up to and including its own hash.
func (r *Ring) computeShares() {
	r.shares = make([]uint64, len(r.nodes))
	if len(r.nodes) == 1 {
		r.shares[0] = wholeRing
		return
	}
	for i, p := range r.points {
		r.shares[p.node] += p.hash - r.points[r.previousIndex(i)].hash
	}
}

func (r *Ring) previousIndex(i int) int { return (i + len(r.points) - 1) % len(r.points) }

// digest returns the XXH64 hash of the sorted points. Each point is encoded as its 8-byte
// big-endian hash followed by the node ID.
func (r *Ring) digest() uint64 {
	d := xxhash.New()
	var record []byte
	for _, p := range r.points {
		record = binary.BigEndian.AppendUint64(record[:0], p.hash)
		record = append(record, r.nodes[p.node]...)
		_, _ = d.Write(record) // writing to a hash never fails
	}
	return d.Sum64()
}

// Owner returns the node that has the first point at or after hash, wrapping around at the
// end of the ring. ok is false if the ring is empty.
func (r *Ring) Owner(hash uint64) (node string, ok bool) {
	if len(r.points) == 0 {
		return "", false
	}
	return r.nodes[r.points[r.search(hash)].node], true
}

// search returns the index of the first point at or after hash. The ring must not be empty.
func (r *Ring) search(hash uint64) int {
	i := int(r.first[hash>>r.shift])
	for i < len(r.points) && r.points[i].hash < hash {
		i++
	}
	if i == len(r.points) {
		return 0
	}
	return i
}

// Walk yields each node once, in ring order starting at hash. The first node is the owner.
// Each later node would be the owner if all earlier nodes were removed.
func (r *Ring) Walk(hash uint64) iter.Seq[string] {
	return func(yield func(string) bool) {
		if len(r.points) == 0 {
			return
		}
		seen := make([]bool, len(r.nodes))
		for i, left := r.search(hash), len(r.nodes); left > 0; i = (i + 1) % len(r.points) {
			node := r.points[i].node
			if seen[node] {
				continue
			}
			seen[node] = true
			left--
			if !yield(r.nodes[node]) {
				return
			}
		}
	}
}

// Owners returns the first n nodes in the order of Walk. If the ring has fewer than n
// nodes, it returns all of them.
func (r *Ring) Owners(hash uint64, n int) []string {
	var owners []string
	for node := range r.Walk(hash) {
		if len(owners) >= n {
			break
		}
		owners = append(owners, node)
	}
	return owners
}

// Hash returns a fingerprint of the ring. Rings with the same fingerprint assign every key
// to the same owner.
func (r *Ring) Hash() uint64 { return r.hash }

// Len returns the number of points in the ring.
func (r *Ring) Len() int { return len(r.points) }

// Nodes returns the sorted IDs of the nodes in the ring. The caller must not modify the
// slice.
func (r *Ring) Nodes() []string { return r.nodes }

// Points returns a node's number of points, or 0 if the node is not in the ring. A load
// balancer that mirrors the ring must use this number as the node's weight (see
// cluster/DESIGN.md).
func (r *Ring) Points(node string) int {
	if i, found := slices.BinarySearch(r.nodes, node); found {
		return r.counts[i]
	}
	return 0
}

// Share returns how many of the 2^64 hashes a node owns, or 0 if the node is not in the
// ring. If the node owns the whole ring, Share returns 2^64-1, because 2^64 does not fit in
// a uint64. Permille and PPM convert a share to a fraction.
func (r *Ring) Share(node string) uint64 {
	if i, found := slices.BinarySearch(r.nodes, node); found {
		return r.shares[i]
	}
	return 0
}

// pointAt returns the hash of the first point at or after hash, or 0 if the ring is empty.
func (r *Ring) pointAt(hash uint64) uint64 {
	if len(r.points) == 0 {
		return 0
	}
	return r.points[r.search(hash)].hash
}

// wholeRing is the share that represents all 2^64 hashes.
const wholeRing = 1<<64 - 1

// Permille converts a share to thousandths of the ring, rounded to the nearest integer.
func Permille(share uint64) uint32 { return scaleShare(share, 1000) }

// PPM converts a share to millionths of the ring, rounded to the nearest integer.
func PPM(share uint64) uint32 { return scaleShare(share, 1_000_000) }

// scaleShare returns share × whole / 2^64, rounded to the nearest integer.
func scaleShare(share, whole uint64) uint32 {
	high, low := bits.Mul64(share, whole)
	return uint32(high + low>>63)
}
