package home

import (
	"maps"
	"slices"
	"time"

	"hawser/cluster/ring"
)

// totalLife is how long the highest observed total of sessions remains in use. Nodes count
// their sessions at different moments, so the latest total can be too low while sessions
// are moving. If that low total were used, every node would appear to be above its share.
const totalLife = 5 * time.Second

// shares compares the session counts in the leader's load report with the node weights
// during a rebalance.
type shares struct {
	counts map[string]int // session count of each active node
	due    map[string]int // target session count of each node; the targets add up to the "total" field
	needed int            // number of sessions that must move to bring every node close enough to its target
	over   int            // number of nodes that have more than their share of sessions

	version uint64 // ring version
	total   int
	totalAt time.Duration
	next    int // highest total number of sessions observed since totalAt
}

// update recomputes each node's share from the current session counts. The "at" parameter
// is how long the rebalance has been running.
func (s *shares) update(v *ring.View, counts map[string]int, at time.Duration) {
	sum, before := 0, s.total
	for _, n := range counts {
		sum += n
	}
	if s.next = max(s.next, sum); sum >= s.total || at-s.totalAt > totalLife {
		s.total, s.totalAt, s.next = s.next, at, 0
	}
	if s.due != nil && s.total == before && s.version == v.State.GetVersion() && maps.Equal(counts, s.counts) {
		return
	}
	s.counts, s.version, s.due, s.needed, s.over = counts, v.State.GetVersion(), make(map[string]int), 0, 0
	for _, t := range ring.PlanRebalance(v, counts) {
		s.needed += int(t.GetSessions())
	}
	// Round the running sum, so that every node computes the same integer targets.
	weights, given := uint64(0), 0
	for _, node := range slices.Sorted(maps.Keys(counts)) {
		weight, all := v.Weight(node)
		weights += weight
		upTo := int(float64(s.total) * (float64(weights) / float64(max(all, 1))))
		s.due[node], given = upTo-given, upTo
		if counts[node] > s.due[node] {
			s.over++
		}
	}
}

// furthestBelowShare returns the node that is furthest below its share, or "" if there is
// none. It excludes source nodes that started at or below their share, because only an
// operator's custom plan moves sessions away from such nodes.
func (s *shares) furthestBelowShare(v *ring.View, start map[string]int) (node string) {
	most := 0
	for _, id := range v.Ring.Nodes() {
		if lack := s.due[id] - s.counts[id]; lack > most && (start[id] > s.due[id] || len(transfersOf(v.State.GetRebalance(), id)) == 0) {
			node, most = id, lack
		}
	}
	return node
}
