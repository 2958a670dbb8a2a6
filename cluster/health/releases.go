package health

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/latency"
)

// Parameters for comparing releases. The comparison shares its windows and factors with the
// jitter detector.
const (
	// commonShare determines which client groups are compared. Within a group, the release
	// under test may have many more samples than the other releases. If the ratio exceeds
	// commonShare, the group is excluded, because the few samples from the other releases
	// would carry too much weight.
	commonShare = 10
	// slowLeast is the minimum number of slow samples that is needed to penalize a release.
	// The minimum exists because a few slow clients can end up on the same node by chance.
	slowLeast = 10
	// nodeSamples is the minimum number of samples in a window for a node to be evaluated.
	nodeSamples = jitterNewest
	// A connection burst occurs if a node opens more than burstLeast connections within one
	// step. The new connections must also make up more than 1/burstShare of the node's
	// total.
	burstShare, burstLeast = 20, 10
	// runnerLife is how long a node is still considered to be running after its last
	// report.
	runnerLife = time.Minute
	// maxReports limits the number of reports per node, and maxCompared limits the number
	// of client groups. Both limits exist to bound memory use. The oldest reports are
	// dropped first. Client groups beyond the limit are not compared.
	maxReports, maxCompared = 64, 1024
	// maxNamed is the maximum number of node IDs listed in a message.
	maxNamed = 5
)

// quantiles lists the quantiles that are compared. The p99 normally reveals jitter. For
// mobile clients, however, the p99 is several seconds regardless of the server, so the
// median is compared too.
var quantiles = [...]float64{0.99, median}

const median = 0.5

// sample contains the round-trip times from the last window and from that window's newest
// step.
type sample struct{ all, newest latency.Sum }

// add adds the histogram counts from a report of the given age.
func (s *sample) add(age time.Duration, counts []uint32) {
	s.all.AddPairs(counts)
	if age < jitterStep {
		s.newest.AddPairs(counts)
	}
}

// quantile returns a quantile of the window. The median is computed from the newest step
// alone, because it requires only a few samples. A median over the whole window would take
// half a window to reflect a change.
func (s *sample) quantile(share float64) time.Duration {
	if share == median {
		return s.newest.Quantile(share)
	}
	return s.all.Quantile(share)
}

// Releases detects a release whose clients respond to pings more slowly than comparable
// clients of other releases. Clients are comparable if they have the same tenant and
// network.
type Releases struct {
	since     time.Time                  // start of the current step
	nodes     map[string]*releaseNode    // by node ID
	penalties map[string]*releasePenalty // by release
}

// releaseNode stores the client latency data of one node. Its baselines are retained when
// the node restarts, because mostly the same clients reconnect to the node.
type releaseNode struct {
	release       string
	stateSince    int64 // when the node entered its current ring state, in Unix milliseconds
	reports       []report
	baselines     [len(quantiles)]baseline
	abnormalSteps [len(quantiles)]int // number of consecutive 5-second steps with latency far above the node's baseline
	sample        sample
}

// report holds the client measurements from one heartbeat.
type report struct {
	at     time.Time
	opened uint32
	busy   bool // the node was accepting a burst of connections, so this report is ignored
	trips  []*clusterv1.RoundTrips
}

// releasePenalty holds the weight penalty for a slow hawser release and the evidence for
// that penalty.
type releasePenalty struct {
	penalty      jitterPenalty
	lastAbnormal time.Time // when the release's latency was last found to be abnormal
	why          string
}

// NewReleases returns a Releases that does not track any nodes yet.
func NewReleases(now time.Time) *Releases {
	return &Releases{since: now, nodes: map[string]*releaseNode{}, penalties: map[string]*releasePenalty{}}
}

// Add records the client round-trip times from a node's heartbeat. The caller must not
// modify b afterward.
func (r *Releases) Add(now time.Time, record *clusterv1.Node, b *clusterv1.Heartbeat) {
	release := b.GetRelease()
	if release == "" {
		release = record.GetProgram()
	}
	n := r.nodes[b.GetNode()]
	if n == nil {
		n = &releaseNode{}
		for i := range n.baselines {
			n.baselines[i] = newBaseline()
		}
		r.nodes[b.GetNode()] = n
	}
	if n.release != release {
		n.release, n.reports = release, nil
	}
	n.stateSince = record.GetStateSinceMs()
	n.reports = append(n.reports[max(0, len(n.reports)+1-maxReports):], report{at: now, opened: b.GetOpened(), trips: b.GetRoundTrips()})
	n.markBurst(now, b.GetConnections())
}

// markBurst excludes the reports from the last step if many clients connected during that
// step. The clients' handshakes keep the CPUs busy on any release.
func (n *releaseNode) markBurst(now time.Time, connections uint32) {
	from, opened := len(n.reports), uint32(0)
	for from > 0 && now.Sub(n.reports[from-1].at) < jitterStep {
		from--
		opened += n.reports[from].opened
	}
	if opened <= burstLeast || opened <= connections/burstShare {
		return
	}
	for i := range n.reports[from:] {
		n.reports[from+i].busy = true
	}
}

// Cap returns the highest health that a node may have, given the release that it runs:
// 1000, 500 or 0.
func (r *Releases) Cap(node string) uint32 {
	if n := r.nodes[node]; n != nil && r.penalties[n.release] != nil {
		return r.penalties[n.release].penalty.cap
	}
	return Full
}

// Describe returns a node's release and a description of the jitter that the release
// causes. The description is empty if the release is not penalized.
func (r *Releases) Describe(node string) (release, jitter string) {
	n := r.nodes[node]
	if n == nil {
		return "", ""
	}
	if t := r.penalties[n.release]; t != nil && t.penalty.cap < Full {
		jitter = t.why
	}
	return n.release, jitter
}

// Step compares the client latency of the running releases once every jitterStep. It
// returns a notice for each penalty that started or ended.
func (r *Releases) Step(now time.Time) (news []Notice) {
	if now.Sub(r.since) < jitterStep {
		return nil
	}
	r.since = now
	running := r.runningReleases(now)
	all := r.aggregate(now, len(running) > 0)
	youngest := r.newestRelease(running)
	for _, name := range running {
		t := r.penalties[name]
		if t == nil {
			t = &releasePenalty{penalty: newJitterPenalty()}
			r.penalties[name] = t
		}
		before := t.penalty.cap
		t.penalty.step()
		why, known := r.describeSlowdown(name, running, all, name == youngest)
		switch {
		case !known:
		case why != "":
			t.lastAbnormal = now
			if t.penalty.recordAbnormal() {
				t.why = why
			}
		default:
			t.penalty.recordNormal()
		}
		switch {
		case before == Full && t.penalty.cap < Full:
			news = append(news, Notice{Jitters, "", t.why})
		case before < Full && t.penalty.cap == Full && !known:
			news = append(news, Notice{Steady, "", fmt.Sprintf("release %s has too few clients to be compared with other releases; its nodes are restored to full weight so that they can be measured again", name)})
		case before < Full && t.penalty.cap == Full:
			news = append(news, Notice{Steady, "", fmt.Sprintf("release %s has recovered: its client round-trip times match those of other releases again", name)})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(r.penalties)) {
		if slices.Contains(running, name) {
			continue
		}
		if r.penalties[name].penalty.cap < Full {
			news = append(news, Notice{Steady, "", fmt.Sprintf("release %s now runs either on all nodes or on none of them, so it is no longer compared with other releases", name)})
		}
		delete(r.penalties, name)
	}
	r.updateBaselines(now)
	return news
}

// runningReleases returns the sorted releases of the nodes that reported recently, or nil
// if there are fewer than two releases. It also discards old reports and nodes that have
// stopped reporting.
func (r *Releases) runningReleases(now time.Time) (all []string) {
	for id, n := range r.nodes {
		silent := now.Sub(n.reports[len(n.reports)-1].at)
		if silent > jitterForget {
			delete(r.nodes, id)
			continue
		}
		for len(n.reports) > 1 && now.Sub(n.reports[0].at) >= jitterSteps*jitterStep {
			n.reports = n.reports[1:]
		}
		if silent < runnerLife && !slices.Contains(all, n.release) {
			all = append(all, n.release)
		}
	}
	if len(all) < 2 {
		return nil
	}
	slices.Sort(all)
	return all
}

// newestRelease returns the release that appeared in the ring most recently.
func (r *Releases) newestRelease(running []string) (name string) {
	latest := int64(-1)
	for _, release := range running {
		first := int64(-1)
		for _, n := range r.nodes {
			if n.release == release && (first < 0 || n.stateSince < first) {
				first = n.stateSince
			}
		}
		if first > latest {
			name, latest = release, first
		}
	}
	return name
}

// groupKey identifies a group of clients that share a tenant, a network and a hawser
// release.
type groupKey struct{ release, tenant, network string }

// groups stores the samples of all client groups. It preserves insertion order, because the
// result of a floating-point sum depends on the order of the terms.
type groups struct {
	of    map[groupKey]*sample
	order []groupKey
}

// sample returns the sample of a client group, creating it if necessary. It returns nil if
// there are too many groups.
func (g *groups) sample(key groupKey) *sample {
	s := g.of[key]
	if s == nil && len(g.order) < maxCompared {
		s = new(sample)
		g.of[key], g.order = s, append(g.order, key)
	}
	return s
}

// aggregate sums each node's round-trip samples from the last window. If byGroup is true,
// it also sums the samples by release, tenant and network.
func (r *Releases) aggregate(now time.Time, byGroup bool) *groups {
	all := &groups{of: map[groupKey]*sample{}}
	for _, id := range slices.Sorted(maps.Keys(r.nodes)) {
		n := r.nodes[id]
		n.sample = sample{}
		for _, report := range n.reports {
			age := now.Sub(report.at)
			if report.busy || age >= jitterSteps*jitterStep {
				continue
			}
			for _, t := range report.trips {
				n.sample.add(age, t.GetCounts())
				if !byGroup {
					continue
				}
				if s := all.sample(groupKey{n.release, t.GetTenant(), t.GetNetwork()}); s != nil {
					s.add(age, t.GetCounts())
				}
			}
		}
	}
	return all
}

// describeSlowdown returns a description of how the given release slows down clients, or ""
// if it does not slow them down. The "known" result is false if there are too few samples
// to decide.
func (r *Releases) describeSlowdown(name string, running []string, all *groups, youngest bool) (why string, known bool) {
	its, others, samples := new(sample), new(latency.Sum), 0.0
	for _, key := range all.order {
		if key.release != name {
			continue
		}
		mine, theirs := all.of[key], new(latency.Sum)
		for _, release := range running {
			if s := all.of[groupKey{release, key.tenant, key.network}]; s != nil && release != name {
				theirs.Merge(&s.all, 1)
			}
		}
		if theirs.Total() == 0 || theirs.Total()*commonShare < mine.all.Total() {
			continue
		}
		// Scale the samples of the other releases to match this release's sample count in
		// the group. That way, a release does not appear slower just because it has more
		// clients on a distant network.
		others.Merge(theirs, mine.all.Total()/theirs.Total())
		its.all.Merge(&mine.all, 1)
		its.newest.Merge(&mine.newest, 1)
		samples += theirs.Total()
	}
	if its.all.Total() < jitterSamples || samples < jitterSamples || its.newest.Total() < jitterNewest {
		return "", false
	}
	for i, share := range quantiles {
		usual := others.Quantile(share)
		limit := time.Duration(jitterTrip * float64(usual+jitterFloor))
		is := its.quantile(share)
		if is < limit || its.newest.Quantile(share) < limit || its.all.AtLeast(limit) < slowLeast {
			continue
		}
		if nodes := r.slowNodes(name, i, limit, youngest); nodes != "" {
			return fmt.Sprintf("release %s causes jitter in client round trips on %s: %.3g%% of round trips take %v or longer, compared with %v on other releases",
				name, nodes, 100*(1-share), is.Round(time.Millisecond), usual.Round(time.Millisecond)), true
		}
	}
	return "", true
}

// slowNodes lists the nodes of a release whose round-trip times exceed both the given limit
// and the node's own baseline. It returns "" unless most of the release's nodes are slow,
// because otherwise the release is not the cause. A node without a baseline is considered
// slow only if it runs the newest release.
func (r *Releases) slowNodes(name string, share int, limit time.Duration, youngest bool) string {
	var slow []string
	judged := 0
	for _, id := range slices.Sorted(maps.Keys(r.nodes)) {
		n := r.nodes[id]
		if n.release != name || n.sample.all.Total() < nodeSamples {
			continue
		}
		judged++
		usual, bad := &n.baselines[share], youngest
		is := n.sample.quantile(quantiles[share])
		if usual.isEstablished() {
			bad = is >= time.Duration(jitterTrip*float64(usual.threshold()))
		}
		if bad && is >= limit {
			slow = append(slow, id)
		}
	}
	if 2*len(slow) <= judged {
		return ""
	}
	if more := len(slow) - maxNamed; more > 0 {
		return fmt.Sprintf("%s and %d more nodes", strings.Join(slow[:maxNamed], ", "), more)
	}
	return strings.Join(slow, ", ")
}

// updateBaselines updates each node's baselines, skipping windows that are abnormal or have
// too few samples. A baseline is relearned if latency stays abnormal for jitterForget.
func (r *Releases) updateBaselines(now time.Time) {
	for _, n := range r.nodes {
		t := r.penalties[n.release]
		for i := range n.baselines {
			u, is := &n.baselines[i], n.sample.quantile(quantiles[i])
			u.step()
			if n.sample.all.Total() < nodeSamples || is == 0 || t != nil && now.Sub(t.lastAbnormal) <= jitterSteps*jitterStep {
				continue
			}
			if u.isEstablished() && is >= time.Duration(jitterTrip*float64(u.threshold())) {
				if n.abnormalSteps[i]++; time.Duration(n.abnormalSteps[i])*jitterStep > jitterForget {
					*u, n.abnormalSteps[i] = newBaseline(), 0
				}
				continue
			}
			n.abnormalSteps[i] = 0
			u.addWindow(is)
		}
	}
}
