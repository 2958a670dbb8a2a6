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
	// MaxLosses is the maximum number of lost connections that Groups analyzes. If there
	// are more, Groups uses only the newest.
	MaxLosses = 20_000
	// leastLosses is the minimum number of lost connections in a group. A group must also
	// contain at least 1/leastShare of all lost connections. Smaller groups are treated as
	// coincidences.
	leastLosses, leastShare = 10, 100
	// A client network is blamed for one kind of connection failure only if it accounts for
	// at least 1/networkShare of those failures. The threshold is needed because a node
	// failure disconnects some clients in every large network.
	networkShare = 20
	// maxPoints limits the cost of clustering, which compares every pair of points with the
	// same kind of failure and the same network provider. If there are more points, they
	// are merged in stages: durations are rounded, then nodes are ignored, and finally
	// networks are widened.
	maxPoints = 2000
	// The constant "finest" is the initial number of buckets for each doubling of the
	// connection lifetime. After "coarsest" rounds of merging, each point covers a
	// provider's entire address range.
	finest, coarsest = 8, 7
	// Two lost connections are neighbors for clustering if their distance is at most
	// maxDistance.
	maxDistance = 0.3
)

// Group describes a set of connections that were lost in similar ways.
type Group struct {
	Count    int
	Code     cause.Code
	End      cause.End
	Network  netip.Prefix   // network that the clients have in common; an invalid Prefix if there is none
	Protocol string         // protocol of another product that all of the clients speak; empty if there is none
	Nodes    map[string]int // number of lost connections per node
	From, To time.Time      // times of the first and last disconnect
	Shortest time.Duration  // 5th percentile of the connection lifetimes
	Longest  time.Duration  // 95th percentile of the connection lifetimes; negative if unknown

	// Spread is the time between the first and the last disconnect, ignoring the earliest
	// 5% and the latest 5%.
	Spread time.Duration
	// Successive is true if many of the connections started after many others had ended. In
	// that case, a single event cannot explain all of the disconnects.
	Successive bool
	// Wave is the largest number of the connections that were open at the same time and ended within the next
	// waveLength.
	Wave int
}

// kind describes how a connection ended. All connections in a group have the same kind.
type kind struct {
	code cause.Code
	end  cause.End
}

// A point represents a set of lost connections that differ only in when they ended.
type point struct {
	kind
	network  Network
	node     string
	duration int // bucket number for a lifetime of about 2^(duration/steps) seconds
}

// Groups clusters similar lost connections and returns the groups, largest first. It first
// looks for client networks with unusually many disconnects. It then clusters the remaining
// connections without regard to network, because a failed node would otherwise produce one
// group per network.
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
			near, _ := l.Network.prefixLengths()
			providers[l.Network&^(1<<(48-near)-1)] = append(providers[l.Network&^(1<<(48-near)-1)], l)
		}
		var rest []Loss
		for provider, its := range providers {
			if provider == 0 {
				rest = append(rest, its...)
				continue
			}
			found, left := clusterLosses(k, its, max(least, len(of)/networkShare), true)
			groups, rest = append(groups, found...), append(rest, left...)
		}
		found, _ := clusterLosses(k, rest, least, false)
		groups = append(groups, found...)
	}
	slices.SortFunc(groups, func(a, b Group) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), a.From.Compare(b.From), cmp.Compare(a.End, b.End))
	})
	return groups
}

// clusterLosses runs DBSCAN on lost connections that ended in the same way. It returns the
// groups and the ungrouped connections. If byNetwork is true, all clients must belong to
// one network provider, and their networks affect the distance.
func clusterLosses(k kind, all []Loss, least int, byNetwork bool) (groups []Group, left []Loss) {
	if len(all) < least {
		return nil, all
	}
	points, steps := mergePoints(k, all, byNetwork)
	order := make([]point, 0, len(points))
	for p := range points {
		order = append(order, p)
	}
	slices.SortFunc(order, func(a, b point) int {
		return cmp.Or(cmp.Compare(a.network, b.network), cmp.Compare(a.duration, b.duration), strings.Compare(a.node, b.node))
	})
	for _, members := range dbscan(len(order), least, func(i int) int { return len(points[order[i]]) },
		func(i, j int) bool { return gowerDistance(&order[i], &order[j], steps) <= maxDistance }) {
		var of []Loss
		for _, i := range members {
			of = append(of, points[order[i]]...)
			delete(points, order[i])
		}
		groups = append(groups, summarizeGroup(k, of, byNetwork))
	}
	for _, rest := range points {
		left = append(left, rest...)
	}
	return groups, left
}

// mergePoints merges equivalent lost connections into points for clustering. It also
// returns the resulting number of buckets for each doubling of the connection lifetime.
func mergePoints(k kind, all []Loss, byNetwork bool) (points map[point][]Loss, steps float64) {
	for coarse := 0; ; coarse++ {
		points, steps = make(map[point][]Loss), float64(max(1, finest>>coarse))
		for _, l := range all {
			p := point{kind: k, node: l.Node, duration: int(math.Round(steps * math.Log2(1+max(0, l.Lifetime.Seconds()))))}
			if steps == 1 {
				p.node = ""
			}
			if byNetwork {
				near, whole := l.Network.prefixLengths()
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

// gowerDistance returns the Gower distance (a weighted sum of differences) between two points of
// the same kind and provider. Two points are just within maxDistance if their only
// difference is a factor of two in duration. The same is true if their only difference is
// that they lie at opposite ends of the provider's address range.
func gowerDistance(a, b *point, steps float64) float64 {
	d := 0.3 * math.Abs(float64(a.duration-b.duration)) / steps
	if a.node != b.node {
		d += 0.1
	}
	if a.network != b.network {
		near, whole := a.network.prefixLengths()
		same := bits.LeadingZeros64(uint64(a.network^b.network)) - 16
		d += 0.3 * float64(whole-same) / float64(whole-near)
	}
	return d
}

// dbscan clusters n points and returns the indexes in each cluster. The weight function
// returns the number of lost connections that a point represents. A point forms a cluster
// with its neighbors if their total weight reaches the given minimum.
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
			if looked[j] && j != i { // border point with too few neighbors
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

// summarizeGroup builds a Group from a list of lost connections. The list must not be
// empty.
func summarizeGroup(k kind, of []Loss, byNetwork bool) Group {
	g := Group{Count: len(of), Code: k.code, End: k.end, Protocol: of[0].Protocol, Nodes: map[string]int{}, From: of[0].Time, To: of[0].Time}
	lived := make([]time.Duration, len(of))
	began, ended := make([]time.Duration, len(of)), make([]time.Duration, len(of)) // relative to the first disconnect
	differ := Network(0)
	for i, l := range of {
		g.Nodes[l.Node]++
		if l.Protocol != g.Protocol {
			g.Protocol = ""
		}
		if l.Time.Before(g.From) {
			g.From = l.Time
		}
		if l.Time.After(g.To) {
			g.To = l.Time
		}
		lived[i], ended[i] = l.Lifetime, l.Time.Sub(of[0].Time)
		began[i] = ended[i] - l.Lifetime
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
	g.Wave = largestWave(of)
	return g
}

// waveLength exceeds the time in which pings find all clients of a failed network, with the default settings.
const waveLength = time.Minute

// largestWave returns the value of Group.Wave.
func largestWave(of []Loss) (largest int) {
	starts, ends := make([]time.Duration, len(of)), make([]time.Duration, len(of))
	for i, l := range of {
		ends[i] = l.Time.Sub(of[0].Time)
		starts[i] = ends[i] - waveLength
		if l.Lifetime >= 0 {
			starts[i] = ends[i] - min(l.Lifetime, waveLength)
		}
	}
	slices.Sort(starts)
	slices.Sort(ends)
	ended := 0
	for i, start := range starts {
		for ends[ended] < start {
			ended++
		}
		largest = max(largest, i+1-ended)
	}
	return largest
}

// trimmedRange sorts the given values and returns their range, excluding the lowest 1/part
// and the highest 1/part of them.
func trimmedRange(all []time.Duration, part int) (low, high time.Duration) {
	slices.Sort(all)
	return all[len(all)/part], all[len(all)-1-len(all)/part]
}

// dominantTenths is the threshold for attributing a group to one node. At least this many
// tenths of the group's connections must have been on that node.
const dominantTenths = 9

// Node returns the node that handled at least 90% of the group's connections, or "" if
// there is no such node.
func (g Group) Node() string {
	for node, n := range g.Nodes {
		if n*10 >= g.Count*dominantTenths {
			return node
		}
	}
	return ""
}

// The connections in a group are considered to have ended simultaneously if Group.Spread
// does not exceed this duration.
const instant = 5 * time.Second

// isSimultaneous reports whether the connections ended at the same time.
func (g Group) isSimultaneous() bool { return g.Spread <= instant && !g.Successive }

// hasUniformLifetime reports whether the connections all had about the same lifetime, which
// suggests a timeout. It returns false if they ended simultaneously. It also returns false
// after a node failure, because the journal then records when the failure was detected, not
// when each connection ended.
func (g Group) hasUniformLifetime() bool {
	return g.Shortest >= time.Second && g.Longest < g.Shortest*3/2 && !g.isSimultaneous() && g.End != cause.EndNodeLost
}

// suggestsTimeout reports whether a timeout is a plausible reason why the connections all
// lasted about the same time. A timeout must explain this at least as well as a single
// event would. The test applies only to connections that were closed from the client's
// side. The node detects dead connections with timers that run from the start of each
// connection. Connections closed by the node therefore have similar lifetimes whatever the
// cause.
func (g Group) suggestsTimeout() bool {
	return (g.End == cause.EndFIN || g.End == cause.EndReset) && g.Spread >= g.Longest-g.Shortest
}

const (
	// A wave stands out if it contains 1/waveShare of its group. In ten minutes of steady losses, it contains a tenth.
	waveShare = 3
	// Connections that always end sooner than shortestTimeout are probes rather than victims of a timeout.
	shortestTimeout = 10 * time.Second
)

// IsSignificant reports whether the group indicates a fault that has affected at least the given number of
// connections. Clients vanish and tokens expire all the time, also within one large network or on a single node.
// A group must therefore be a wave, unless a timeout on the clients' side keeps closing its connections.
func (g Group) IsSignificant(least int) bool {
	if g.Code == cause.BadToken || !IsLoss(g.Code) {
		return false
	}
	if g.hasUniformLifetime() && g.suggestsTimeout() && g.Shortest >= shortestTimeout {
		return g.Count >= least
	}
	isClosedByClient := g.End == cause.EndFIN || g.End == cause.EndReset
	blamesNode := !isClosedByClient && g.Node() != ""
	hasPattern := g.Network.IsValid() || g.hasUniformLifetime() || g.isSimultaneous() || blamesNode
	return hasPattern && g.Wave >= least && g.Wave*waveShare >= g.Count
}

// Key returns an identifier for the group. The identifier stays the same as long as
// connections keep failing in the same way.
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

// phrases maps each kind of connection loss to its description.
var phrases = map[cause.End]string{
	cause.EndFIN:         "after a TCP FIN without a WebSocket close frame",
	cause.EndReset:       "after a TCP reset",
	cause.EndUnacked:     "after data went unacknowledged",
	cause.EndKeepalive:   "after TCP keepalive probes went unanswered",
	cause.EndSilence:     "after they stopped responding",
	cause.EndUnreachable: "after they became unreachable",
	cause.EndDestroyed:   "after their sockets were destroyed",
	cause.EndRelay:       "after a connection between nodes failed",
}

// String describes the group, for example "412 clients in 203.0.113.0/24 were disconnected
// after a TCP reset, starting at 2026-12-20 14:02:07 UTC, all on node-2".
func (g Group) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d clients", g.Count)
	if g.Protocol != "" {
		fmt.Fprintf(&b, " of the %s protocol", g.Protocol)
	}
	if g.Network.IsValid() {
		fmt.Fprintf(&b, " in %s", g.Network)
	}
	if how := phrases[g.End]; how != "" {
		fmt.Fprintf(&b, " were disconnected %s", how)
	} else if g.End == cause.EndNodeLost {
		b.WriteString(" were presumed lost because their node stopped responding")
	} else {
		fmt.Fprintf(&b, " were disconnected with the cause %s", g.Code)
	}
	fmt.Fprintf(&b, ", starting at %s UTC", g.From.UTC().Format(time.DateTime))
	if g.End == cause.EndNodeLost && g.To.Sub(g.From) > time.Minute { // several failures
		fmt.Fprintf(&b, " and ending at %s UTC", g.To.UTC().Format(time.DateTime))
	}
	switch node := g.Node(); {
	case node == "":
	case g.Nodes[node] == g.Count:
		fmt.Fprintf(&b, ", all on %s", node)
	default:
		fmt.Fprintf(&b, ", nearly all on %s", node)
	}
	switch typical := ((g.Shortest + g.Longest) / 2).Round(time.Second); {
	case g.End == cause.EndNodeLost:
	case g.isSimultaneous():
		fmt.Fprintf(&b, ", within about %s of each other", max(time.Second, g.Spread.Round(time.Second)))
	case g.hasUniformLifetime() && g.Successive:
		fmt.Fprintf(&b, ", each after about %s", typical)
	case g.hasUniformLifetime() && g.suggestsTimeout():
		fmt.Fprintf(&b, ", each after about %s (all were connected at the same time, so the cause is either a timeout or a single event)", typical)
	}
	return b.String()
}
