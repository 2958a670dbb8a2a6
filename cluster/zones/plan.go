package zones

import (
	"cmp"
	"maps"
	"slices"
)

// move describes the transfer of one stream replica to another node.
type move struct{ stream, from, to string }

// layout describes the placement of one stream's replicas.
type layout struct {
	stream   string
	leader   string
	replicas []string // nodes that store a replica, including the stream's leader
}

// crowdingScore returns a score for how unevenly replicas are spread. Lower is better. The
// score is the sum of the squared replica counts of all zones. As in voter placement, all
// nodes without a zone are treated as a single zone. Each replica on such a node adds 1 to
// the score, so that known zones are preferred.
func crowdingScore(replicas []string, zoneOf map[string]string) int {
	inZone := map[string]int{}
	for _, node := range replicas {
		inZone[zoneOf[node]]++
	}
	sum := inZone[""]
	for _, n := range inZone {
		sum += n * n
	}
	return sum
}

// planMove returns the permitted replica move that most reduces a stream's crowding score,
// or false if the score cannot be reduced. Because every move lowers the score, repeated
// planning always terminates. Among equally good moves, planMove prefers to leave the
// stream's leader in place. Any remaining tie goes to the target node with the fewest
// replicas.
func planMove(l layout, zoneOf map[string]string, load map[string]int, allowed func(move) bool) (move, bool) {
	if len(l.replicas) < 2 {
		return move{}, false
	}
	type option struct {
		move
		crowding, elections int
	}
	var options []option
	before := crowdingScore(l.replicas, zoneOf)
	for _, to := range slices.Sorted(maps.Keys(zoneOf)) {
		if slices.Contains(l.replicas, to) {
			continue
		}
		for i, from := range l.replicas {
			after := slices.Clone(l.replicas)
			after[i] = to
			o := option{move: move{l.stream, from, to}, crowding: crowdingScore(after, zoneOf)}
			if from == l.leader {
				o.elections = 1
			}
			if o.crowding < before && allowed(o.move) {
				options = append(options, o)
			}
		}
	}
	if len(options) == 0 {
		return move{}, false
	}
	return slices.MinFunc(options, func(a, b option) int {
		return cmp.Or(cmp.Compare(a.crowding, b.crowding), cmp.Compare(a.elections, b.elections),
			cmp.Compare(load[a.to], load[b.to]), cmp.Compare(load[b.from], load[a.from]))
	}).move, true
}
