package losses

import (
	"cmp"
	"fmt"
	"math"
	"math/bits"
	"net/netip"
	"slices"
	"strings"
	"time"

	"hawser/proto/cause"
)

const (
	// MaxLosses is how many Groups looks at: of more, the newest.
	MaxLosses = 20_000
	// leastLosses make a group, and also a hundredth of all: less is coincidence.
	leastLosses, leastShare = 10, 100
	// networkShare is which part of the losses of one kind a network must have to be
	// their reason. When a node dies, each large network has some of its clients.
	networkShare = 20
	// maxPoints bounds the comparisons: each point is compared with all others of its
	// kind and provider. Where there are more, first durations are told apart less
	// finely, then nodes not at all, and then networks less finely.
	maxPoints = 2000
	// finest is how many steps of duration a factor of two has at first. After coarsest
	// rounds one point is a whole provider.
	finest, coarsest = 8, 7
	// reach is the distance at which two losses are neighbours.
	reach = 0.3
)

// Group is what some losses have in common.
type Group struct {
	Count    int
	Code     cause.Code
	End      cause.End
	Network  netip.Prefix   // of all clients; invalid: of many networks
	Nodes    map[string]int // how many each node lost
	From, To time.Time      // of the first and the last loss
	Shortest time.Duration  // that a connection lasted: of all but a twentieth
	Longest  time.Duration  // the same; below 0: unknown

	// Spread is the time over which the connections ended, without the first and last twentieth.
	Spread time.Duration
	// Successive is true if many connections began after many others had ended, so that no single
	// event can have broken all of them.
	Successive bool
}

// kind is how a connection ended: losses of two kinds are never in one group.
type kind struct {
	code cause.Code
	end  cause.End
}

// point is all losses that are the same but for their time.
type point struct {
	kind
	network  Network
	node     string
	duration int // 2^(duration/steps) seconds
}

// Groups finds the losses that are alike, the most numerous ones first. It first looks
// for networks that stand out, and then for what the rest has in common whatever its
// networks: else a dead node would be as many groups as there are networks.
func Groups(all []Loss) []Group {
	if len(all) > MaxLosses {
		all = slices.Clone(all)
		slices.SortFunc(all, func(a, b Loss) int { return b.Time.Compare(a.Time) })
		all = all[:MaxLosses]
	}
	least := max(leastLosses, len(all)/leastShare)
	kinds := map[kind][]Loss{}
	for _, l := range all {
		k := kind{cause.Of(l.Code).Code, l.End}
		kinds[k] = append(kinds[k], l)
	}
	var groups []Group
	for k, of := range kinds {
		providers := map[Network][]Loss{}
		for _, l := range of {
			near, _ := l.Network.near()
			providers[l.Network&^(1<<(48-near)-1)] = append(providers[l.Network&^(1<<(48-near)-1)], l)
		}
		var rest []Loss
		for provider, its := range providers {
			if provider == 0 {
				rest = append(rest, its...)
				continue
			}
			found, left := cluster(k, its, max(least, len(of)/networkShare), true)
			groups, rest = append(groups, found...), append(rest, left...)
		}
		found, _ := cluster(k, rest, least, false)
		groups = append(groups, found...)
	}
	slices.SortFunc(groups, func(a, b Group) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), a.From.Compare(b.From), cmp.Compare(a.End, b.End))
	})
	return groups
}

// cluster is DBSCAN of losses of one kind. byNetwork: of one provider, and its networks
// count. left are the losses in no group.
func cluster(k kind, all []Loss, least int, byNetwork bool) (groups []Group, left []Loss) {
	if len(all) < least {
		return nil, all
	}
	points, steps := fold(k, all, byNetwork)
	order := make([]point, 0, len(points))
	for p := range points {
		order = append(order, p)
	}
	slices.SortFunc(order, func(a, b point) int {
		return cmp.Or(cmp.Compare(a.network, b.network), cmp.Compare(a.duration, b.duration), strings.Compare(a.node, b.node))
	})
	for _, members := range dbscan(len(order), least, func(i int) int { return len(points[order[i]]) },
		func(i, j int) bool { return distance(&order[i], &order[j], steps) <= reach }) {
		var of []Loss
		for _, i := range members {
			of = append(of, points[order[i]]...)
			delete(points, order[i])
		}
		groups = append(groups, describe(k, of, byNetwork))
	}
	for _, rest := range points {
		left = append(left, rest...)
	}
	return groups, left
}

// fold puts the losses together that are the same. steps is how many steps of duration a
// factor of two has.
func fold(k kind, all []Loss, byNetwork bool) (points map[point][]Loss, steps float64) {
	for coarse := 0; ; coarse++ {
		points, steps = make(map[point][]Loss), float64(max(1, finest>>coarse))
		for _, l := range all {
			p := point{kind: k, node: l.Node, duration: int(math.Round(steps * math.Log2(1+max(0, l.Lived.Seconds()))))}
			if steps == 1 {
				p.node = ""
			}
			if byNetwork {
				near, whole := l.Network.near()
				length := max(near, whole-4*max(0, coarse-3))
				p.network = l.Network &^ (1<<(48-length) - 1)
			}
			points[p] = append(points[p], l)
		}
		if len(points) <= maxPoints || coarse == coarsest {
			return points, steps
		}
	}
}

// distance is between two losses of one kind and provider, as Gower has it: each
// property adds its weight times how far apart they are. By itself, a factor of two in
// duration is just near enough, and so are the first and last network of a provider.
func distance(a, b *point, steps float64) float64 {
	d := 0.3 * math.Abs(float64(a.duration-b.duration)) / steps
	if a.node != b.node {
		d += 0.1
	}
	if a.network != b.network {
		near, whole := a.network.near()
		same := bits.LeadingZeros64(uint64(a.network^b.network)) - 16
		d += 0.3 * float64(whole-same) / float64(whole-near)
	}
	return d
}

// dbscan returns the groups of n points. weight is how many losses one is. A point with
// least of them around it belongs to a group, with all of those.
func dbscan(n, least int, weight func(int) int, near func(i, j int) bool) (groups [][]int) {
	around := func(i int) (list []int, total int) {
		for j := range n {
			if near(i, j) {
				list, total = append(list, j), total+weight(j)
			}
		}
		return list, total
	}
	taken, looked := make([]bool, n), make([]bool, n)
	for i := range n {
		if looked[i] || taken[i] {
			continue
		}
		looked[i] = true
		queue, total := around(i)
		if total < least {
			continue
		}
		var group []int
		for len(queue) > 0 {
			j := queue[len(queue)-1]
			queue = queue[:len(queue)-1]
			if taken[j] {
				continue
			}
			taken[j] = true
			group = append(group, j)
			if looked[j] && j != i { // it has too few around it
				continue
			}
			looked[j] = true
			if more, total := around(j); total >= least {
				queue = append(queue, more...)
			}
		}
		groups = append(groups, group)
	}
	return groups
}

// describe sums up the losses of a group, of which there is one at least.
func describe(k kind, of []Loss, byNetwork bool) Group {
	g := Group{Count: len(of), Code: k.code, End: k.end, Nodes: map[string]int{}, From: of[0].Time, To: of[0].Time}
	lived := make([]time.Duration, len(of))
	began, ended := make([]time.Duration, len(of)), make([]time.Duration, len(of)) // relative to the first loss
	differ := Network(0)
	for i, l := range of {
		g.Nodes[l.Node]++
		if l.Time.Before(g.From) {
			g.From = l.Time
		}
		if l.Time.After(g.To) {
			g.To = l.Time
		}
		lived[i], ended[i] = l.Lived, l.Time.Sub(of[0].Time)
		began[i] = ended[i] - l.Lived
		differ |= l.Network ^ of[0].Network
	}
	if byNetwork {
		g.Network = of[0].Network.prefix(bits.LeadingZeros64(uint64(differ)) - 16)
	}
	g.Shortest, g.Longest = trimmedRange(lived, 20)
	firstEnd, lastEnd := trimmedRange(ended, 20)
	earlyEnd, _ := trimmedRange(ended, 5)
	_, lateBegin := trimmedRange(began, 5)
	g.Spread, g.Successive = lastEnd-firstEnd, g.Shortest >= 0 && lateBegin > earlyEnd
	return g
}

// trimmedRange sorts all, and returns its range without the lowest and the highest 1/part.
func trimmedRange(all []time.Duration, part int) (low, high time.Duration) {
	slices.Sort(all)
	return all[len(all)/part], all[len(all)-1-len(all)/part]
}

// mostly is how many tenths of a group have to be alike to name the group after
// them.
const mostly = 9

// Node is the one that had nearly all of them, or "".
func (g Group) Node() string {
	for node, n := range g.Nodes {
		if n*10 >= g.Count*mostly {
			return node
		}
	}
	return ""
}

// instant is the Spread up to which connections count as lost at the same time.
const instant = 5 * time.Second

// isSimultaneous reports whether the connections ended at the same time.
func (g Group) isSimultaneous() bool { return g.Spread <= instant && !g.Successive }

// steady reports whether the connections had lasted equally long, as they do with a timeout. That is
// no evidence if they ended at the same time, or if the time is only when the loss of a node was noticed.
func (g Group) steady() bool {
	return g.Shortest >= time.Second && g.Longest < g.Shortest*3/2 && !g.isSimultaneous() && g.End != cause.EndNodeLost
}

// suggestsTimeout reports whether a timeout explains a steady group as well as a single event does.
// The node detects a dead path by its own timers, which run from the start of each connection, so
// only an end that came from the client's side counts.
func (g Group) suggestsTimeout() bool {
	return (g.End == cause.EndFIN || g.End == cause.EndReset) && g.Spread >= g.Longest-g.Shortest
}

// Telling reports whether the group says more than that connections end: its clients
// have a network in common, a duration, the time of their end, or a reason that is not their own.
func (g Group) Telling() bool {
	return g.Network.IsValid() || g.steady() || g.isSimultaneous() || g.End != cause.EndFIN && g.End != cause.EndReset && g.Node() != ""
}

// Key names the group as long as more of its kind are lost.
func (g Group) Key() string {
	key := g.Code.String() + " " + g.End.String()
	if g.Network.IsValid() {
		key += " " + g.Network.Masked().Addr().String()
	}
	if node := g.Node(); node != "" {
		key += " " + node
	}
	return key
}

// phrases say how a client was lost.
var phrases = map[cause.End]string{
	cause.EndFIN:         "by FIN without a close frame",
	cause.EndReset:       "by reset",
	cause.EndUnacked:     "by unacknowledged data",
	cause.EndKeepalive:   "by unanswered keepalive probes",
	cause.EndSilence:     "by silence of their programs",
	cause.EndUnreachable: "as they were unreachable",
	cause.EndDestroyed:   "by destroyed sockets",
	cause.EndRelay:       "by a broken connection between nodes",
}

// String is the group in a sentence without its end: "412 clients of 203.0.113.0/24
// lost by unacknowledged data since 2026-12-20 14:02:07 UTC, all through node-2".
func (g Group) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d clients", g.Count)
	if g.Network.IsValid() {
		fmt.Fprintf(&b, " of %s", g.Network)
	}
	if how := phrases[g.End]; how != "" {
		fmt.Fprintf(&b, " lost %s", how)
	} else if g.End == cause.EndNodeLost {
		b.WriteString(" presumed lost because their node stopped responding")
	} else {
		fmt.Fprintf(&b, " closed with %s", g.Code)
	}
	fmt.Fprintf(&b, " since %s UTC", g.From.UTC().Format(time.DateTime))
	switch node := g.Node(); {
	case node == "":
	case g.Nodes[node] == g.Count:
		fmt.Fprintf(&b, ", all through %s", node)
	default:
		fmt.Fprintf(&b, ", nearly all through %s", node)
	}
	switch typical := ((g.Shortest + g.Longest) / 2).Round(time.Second); {
	case g.End == cause.EndNodeLost:
	case g.isSimultaneous():
		fmt.Fprintf(&b, ", within about %s of each other", max(time.Second, g.Spread.Round(time.Second)))
	case g.steady() && g.Successive:
		fmt.Fprintf(&b, ", each after about %s", typical)
	case g.steady() && g.suggestsTimeout():
		fmt.Fprintf(&b, ", each after about %s (unsure whether a timeout or one event, because all were open at the same time)", typical)
	}
	return b.String()
}
