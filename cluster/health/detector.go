package health

import (
	"maps"
	"slices"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
)

// AutoReason is the prefix of the reason for an automatic freeze. The leader only lifts
// freezes that have this prefix, so it never undoes an operator's freeze. The prefix is
// stored in the cluster state and must not change.
const AutoReason = "automatic: "

const (
	healthInterval   = 2 * time.Second // minimum interval between SetHealth effects
	freezeInterval   = 2 * time.Second // minimum interval between SetFrozen effects
	maxConfirmations = 16              // maximum number of suspected nodes that are voted on at the same time
)

// TickInput contains the inputs to Detector.Tick.
type TickInput struct {
	VoterStatus
	IsLate bool              // this voter is too slow to trust its timeouts; see package lateness
	Record []*clusterv1.Node // records of all cluster members
	Policy Policy
	Frozen string // reason for the freeze; empty if the ring is not frozen
}

// Detector tracks the health of all nodes from one voter's point of view. Every voter runs
// a Detector so that a new leader can act immediately. However, Tick returns effects only
// on the leader. The times passed to a Detector's methods must never decrease.
type Detector struct {
	members  map[string]*member
	releases *Releases
	gate     Gate
	budget   Budget
	policy   Policy
	verdict  Verdict
	notices  []Effect // notices collected since the last Tick
	healthAt time.Time
	freezeAt time.Time
	thaw     thaw
	isFrozen bool // whether the ring was frozen at the last Tick
	isLate   bool // whether this voter was late at the last Tick
	isShared bool // see IsOverloadShared
	leading  bool // whether this voter was the leader at the last Tick
}

// NewDetector returns a Detector that is not monitoring any nodes yet. It does not request
// evictions until SettleTime has elapsed.
func NewDetector(now time.Time) *Detector {
	return &Detector{
		members:  make(map[string]*member),
		releases: NewReleases(now),
		gate:     NewGate(now),
		policy:   DefaultPolicy(),
	}
}

// RecordHeartbeat records a heartbeat. The caller must not modify b afterward.
// RecordHeartbeat ignores the heartbeat and returns false if it came from an unmonitored
// node, an earlier incarnation or a second process with the same node ID.
func (d *Detector) RecordHeartbeat(now time.Time, b *clusterv1.Heartbeat) bool {
	for _, p := range b.GetPeers() {
		// The other end of a broken link keeps serving, so it must not be penalized too.
		d.recordSighting(now, b.GetNode(), p.GetNode(), p.GetReachable() || b.GetStandsAside())
	}
	m := d.members[b.GetNode()]
	if m == nil {
		return false
	}
	if b.GetIncarnation() < m.record.GetIncarnation() || m.isRepeated(b) {
		d.recordOutdated(now, m, b)
		return false
	}
	if b.GetCoreNode() != m.beat.GetCoreNode() {
		m.jitter.changePath()
	}
	m.beat = b
	m.refutations, m.isUnreachable = 0, false
	if b.GetReady() {
		m.endStartup(now)
	}
	if !m.pause.isExempt(now) { // the silence timer is being reset, so the interval would be wrong
		m.suspicion.RecordHeartbeat(now)
	}
	m.jitter.Add(now, b.GetRttUs())
	d.releases.Add(now, m.record, b)
	if m.suspect != "" {
		m.suspect = ""
		d.addNotice(Refuted, m, "heartbeats have resumed")
	}
	return true
}

// isRepeated reports whether the sequence number of b has been seen or passed. Such a heartbeat is either
// late, or comes from a second process with the same ID and incarnation.
func (m *member) isRepeated(b *clusterv1.Heartbeat) bool {
	return m.beat != nil && b.GetIncarnation() == m.beat.GetIncarnation() && b.GetSeq() <= m.beat.GetSeq()
}

// recordOutdated reports a second process if outdated heartbeats keep arriving at the usual pace.
func (d *Detector) recordOutdated(now time.Time, m *member, b *clusterv1.Heartbeat) {
	if now.Sub(m.outdatedAt) > 2*d.policy.Heartbeat {
		m.outdatedSince = now
	}
	m.outdatedAt = now
	if now.Sub(m.outdatedSince) < duplicateBeats*d.policy.Heartbeat || now.Sub(m.duplicate) < duplicateInterval {
		return
	}
	m.duplicate = now
	why := "two processes use the same node ID and incarnation, so one machine is probably a copy of the other; " +
		"give the copy a new node ID and an empty data directory"
	if b.GetIncarnation() < m.record.GetIncarnation() {
		why = "an earlier instance of this node is still running; stop the old process"
	}
	d.addNotice(Duplicate, m, why)
}

// recordSighting records the result of one node's probe of another node.
func (d *Detector) recordSighting(now time.Time, by, node string, reachable bool) {
	if m := d.members[node]; m != nil && by != node {
		m.seen[by] = sighting{now, reachable}
	}
}

// Probe is the result of a probe sent by this voter.
type Probe struct {
	By, Node    string
	Incarnation uint64 // incarnation number of the node that was probed
	Reachable   bool
	// Refused is true if the connection was refused, which indicates that the process has
	// exited. If a heartbeat is also late, the node becomes suspect immediately.
	Refused bool
	// Requested is true if the probe was sent in response to a ProbeRequest.
	Requested bool
}

// RecordProbe records the result of a probe.
func (d *Detector) RecordProbe(now time.Time, p Probe) {
	d.recordSighting(now, p.By, p.Node, p.Reachable)
	m := d.members[p.Node]
	if m == nil || m.record.GetIncarnation() != p.Incarnation {
		return
	}
	if p.Requested {
		m.probing = false
	}
	m.isUnreachable = !p.Reachable
	if p.Refused && m.suspicion.Missed(now, d.policy.Heartbeat) > 0 {
		d.markSuspect(now, m,
			"the node's cluster port (cluster.listen) refuses connections, so its process has probably stopped")
	}
}

// MayEvict reports whether a node may still be evicted after a majority of voters has
// confirmed its failure. The result is false if the node has recovered in the meantime. It
// is also false if so many nodes are suspected of failure that the ring should be frozen
// instead.
//
// When MayEvict counts the suspected nodes, it includes four kinds of nodes that do not
// trigger a freeze:
//
//   - Nodes whose heartbeats have only just stopped. Nodes that fail together become
//     suspect up to one heartbeat interval apart. The first of them must not be treated as
//     an isolated failure.
//   - Suspected client nodes that have not failed a probe yet.
//   - Nodes that have recovered while their eviction may be on its way into the ring.
//   - Nodes that may have been evicted just before this voter started monitoring.
func (d *Detector) MayEvict(now time.Time, node string, incarnation uint64) bool {
	m := d.members[node]
	if m == nil || m.record.GetIncarnation() != incarnation || m.suspect == "" || !d.verdict.Evict {
		return false
	}
	m.isUnreachable = true // the voters have confirmed it
	var maybe []string
	for id, m := range d.members {
		missed := m.suspicion.Missed(now, d.policy.Heartbeat)
		late := missed > 0 && missed < 2*d.policy.SuspectAfter
		if m.countsAsSuspect() {
			continue
		}
		if late || m.suspect != "" || now.Before(m.evictingUntil) || d.mayHaveBeenEvicted(now, m.record) {
			maybe = append(maybe, id)
		}
	}
	if _, many := d.tooManySuspects(maybe, d.isAcknowledged); many && !d.isAcknowledged(m) {
		return false
	}
	m.evictingUntil = now.Add(SettleTime)
	return true
}

// mayHaveBeenEvicted reports whether a node may have been evicted without this voter
// noticing. A node record does not show why the node registered again, so only the time of
// that registration is checked. It must be within the last FreezeWindow, and before this
// voter had been monitoring for SettleTime.
func (d *Detector) mayHaveBeenEvicted(now time.Time, r *clusterv1.Node) bool {
	since := time.UnixMilli(r.GetStateSinceMs())
	return r.GetIncarnation() > 1 && now.Sub(since) < FreezeWindow && since.Before(d.gate.lastDisturbed.Add(SettleTime))
}

// RecordOutcome records the result of the vote that a Confirm effect requested.
func (d *Detector) RecordOutcome(now time.Time, node string, incarnation uint64, o Outcome) {
	m := d.members[node]
	if m == nil || m.record.GetIncarnation() != incarnation {
		return
	}
	m.confirming = false
	m.nextConfirm = now.Add(confirmRetryDelay)
	if o == Alive && m.suspect != "" {
		m.clearSuspicion(now)
		d.addNotice(Refuted, m,
			"the node responds to the voters' probes, but its heartbeats are not arriving; check its NATS connection")
	}
}

// Tick advances the detector and returns the effects that the caller must execute. It must
// be called several times per second. It returns effects only if this voter is the leader.
func (d *Detector) Tick(now time.Time, s TickInput) []Effect {
	d.policy = s.Policy
	d.syncMembers(now, s.Record)
	s.Nodes = len(d.members)
	d.verdict = d.gate.Step(now, s.VoterStatus)
	if d.verdict.Disturbed {
		for _, m := range d.members {
			m.resetObservations(now)
		}
	}
	if s.Leading && !d.leading {
		for _, m := range d.members {
			m.discardUnappliedPenalty(now)
		}
	}
	d.leading, d.isLate = s.Leading, s.IsLate
	d.isShared = d.findSharedOverload(now)
	d.evaluateMembers(now)
	d.isFrozen = s.Frozen != ""
	d.trackFreeze(now)
	notices := d.notices
	d.notices = nil
	if !s.Leading {
		return nil
	}
	return append(notices, d.leaderEffects(now, s)...)
}

// syncMembers updates the set of monitored nodes to match the ring. All history of a node
// is discarded when its incarnation changes.
func (d *Detector) syncMembers(now time.Time, records []*clusterv1.Node) {
	there := make(map[string]bool, len(records))
	for _, r := range records {
		if r.GetState() == clusterv1.NodeState_NODE_STATE_DOWN {
			// Use the eviction time from the ring. This voter may never have suspected the
			// node, or may have suspected it many seconds before the eviction.
			d.gate.RecordEviction(time.UnixMilli(r.GetStateSinceMs()), r.GetId())
		}
		if !isWatched(r) {
			continue
		}
		there[r.GetId()] = true
		m := d.members[r.GetId()]
		if m == nil || m.record.GetIncarnation() != r.GetIncarnation() || !isWatched(m.record) {
			d.members[r.GetId()] = newMember(now, r)
			continue
		}
		m.updateRecord(now, r)
	}
	maps.DeleteFunc(d.members, func(id string, _ *member) bool { return !there[id] })
}

// isWatched reports whether a node should be monitored. A node that is down or has left is
// not monitored until it registers again.
func isWatched(r *clusterv1.Node) bool {
	switch r.GetState() {
	case clusterv1.NodeState_NODE_STATE_JOINING, clusterv1.NodeState_NODE_STATE_ACTIVE,
		clusterv1.NodeState_NODE_STATE_DRAINING:
		return true
	}
	return false
}

// evaluateMembers updates each monitored node's score and health level, and checks whether
// the node may have failed.
func (d *Detector) evaluateMembers(now time.Time) {
	d.excuseClients()
	for _, m := range d.sortedMembers() {
		if d.trackPause(now, m) {
			continue
		}
		isExcused := d.isShared || d.isDelayedByCore(now, m)
		m.updateScore(now, d.policy, isExcused)
		m.jitter.isExcused = m.jitter.isExcused || isExcused
		m.jitter.Step(now)
		if why, yes := m.suspicion.Suspect(now, d.policy); yes && !d.mayBeDelayed(now, m) {
			d.markSuspect(now, m, why)
		}
	}
	for _, news := range d.releases.Step(now) {
		d.notices = append(d.notices, news)
	}
}

func (d *Detector) markSuspect(now time.Time, m *member, why string) {
	if m.markSuspect(now, why) {
		d.addNotice(Suspected, m, why)
	}
}

// leaderEffects returns the actions that Tick requests when this voter is the leader.
func (d *Detector) leaderEffects(now time.Time, s TickInput) []Effect {
	if s.Frozen != "" {
		// The probes decide whether a suspected client node counts.
		return append(d.requestProbes(now), d.requestThaw(now, s)...)
	}
	if why, yes := d.tooManySuspects(nil, d.isAcknowledged); yes && d.verdict.Evict {
		return d.requestFreeze(now, SetFrozen{
			true,
			AutoReason + why + "; check whether they are running, then unfreeze the ring or mark them as down",
		})
	}
	effects := d.requestProbes(now)
	if d.verdict.Evict {
		effects = append(effects, d.requestConfirmations(now)...)
		effects = append(effects, d.planHealthChanges(now)...)
	}
	return effects
}

// tooManySuspects reports whether the number of suspected nodes exceeds the eviction limit.
// The nodes listed in "maybe" are counted as suspected. The nodes that isExempt selects are not
// counted. This one rule begins a freeze, ends it and permits each eviction.
func (d *Detector) tooManySuspects(maybe []string, isExempt func(*member) bool) (why string, yes bool) {
	suspects := maybe
	for id, m := range d.members {
		if m.countsAsSuspect() && !isExempt(m) {
			suspects = append(suspects, id)
		}
	}
	if len(suspects) == len(maybe) {
		return "", false
	}
	return d.gate.TooMany(d.policy.FreezeShare, suspects, len(d.members), func(node string) bool {
		return d.members[node] != nil
	})
}

func (d *Detector) requestFreeze(now time.Time, f SetFrozen) []Effect {
	if now.Sub(d.freezeAt) < freezeInterval {
		return nil
	}
	d.freezeAt = now
	return []Effect{f}
}

// requestProbes returns a ProbeRequest for each node whose heartbeat is late.
func (d *Detector) requestProbes(now time.Time) (effects []Effect) {
	for _, m := range d.sortedMembers() {
		if m.probing || m.countsAsSuspect() || m.suspicion.Missed(now, d.policy.Heartbeat) < 1 {
			continue
		}
		m.probing = true
		r := m.record
		effects = append(effects, ProbeRequest{Node: r.GetId(), Addr: r.GetPeerAddr(), Incarnation: r.GetIncarnation()})
	}
	return effects
}

// requestConfirmations returns a Confirm for each suspected node that is due for a vote.
func (d *Detector) requestConfirmations(now time.Time) (effects []Effect) {
	asking := 0
	for _, m := range d.members {
		if m.confirming {
			asking++
		}
	}
	for _, m := range d.sortedMembers() {
		if m.suspect == "" || m.confirming || now.Before(m.nextConfirm) || asking >= maxConfirmations {
			continue
		}
		m.confirming = true
		asking++
		r := m.record
		effects = append(effects, Confirm{
			Node:        r.GetId(),
			Addr:        r.GetPeerAddr(),
			Incarnation: r.GetIncarnation(),
			Why:         m.suspect,
		})
	}
	return effects
}

// planHealthChanges returns a SetHealth effect that moves nodes toward their target health,
// as far as the budget allows.
func (d *Detector) planHealthChanges(now time.Time) []Effect {
	if now.Sub(d.healthAt) < healthInterval {
		return nil
	}
	d.healthAt = now
	var candidates []Candidate
	for _, m := range d.sortedMembers() {
		if m.record.GetState() != clusterv1.NodeState_NODE_STATE_ACTIVE {
			continue
		}
		want, reason := d.targetHealth(m)
		if d.isShared && !m.beat.GetStandsAside() {
			want = max(want, m.record.GetHealthPermille())
		}
		candidates = append(candidates, Candidate{
			Node: m.record.GetId(), Incarnation: m.record.GetIncarnation(),
			Weight: m.record.GetWeight(), Current: m.record.GetHealthPermille(),
			Target: want, Score: m.score.Value(), Reason: reason, Idle: m.beat.GetStandsAside(),
		})
	}
	changes := d.budget.Plan(now, candidates)
	if len(changes) == 0 {
		return nil
	}
	set := SetHealth{At: now}
	for _, c := range changes {
		set.Nodes = append(set.Nodes, &clusterv1.NodeHealth{
			Id: c.Node, Incarnation: c.Incarnation, HealthPermille: c.Health, Reason: c.Reason,
		})
	}
	return []Effect{set}
}

// Refund stops counting e against the limit on weight reductions. Call Refund if e could
// not be applied.
func (d *Detector) Refund(e SetHealth) { d.budget.Refund(e.At) }

// HasFreshHeartbeat reports whether a node has sent a heartbeat and has not missed any
// heartbeats since. Heartbeats from incarnations earlier than the given incarnation are
// ignored.
func (d *Detector) HasFreshHeartbeat(now time.Time, node string, incarnation uint64) bool {
	m := d.members[node]
	return m != nil && m.beat != nil && m.beat.GetIncarnation() >= incarnation &&
		m.suspicion.Missed(now, d.policy.Heartbeat) < 1
}

// BlockedReason returns the reason why evictions are currently blocked, or "" if they are
// allowed.
func (d *Detector) BlockedReason() string {
	if !d.verdict.Evict && d.verdict.Why == "" {
		return "this voter has not evaluated the nodes yet"
	}
	return d.verdict.Why
}

// Fleet returns the status of every monitored node, sorted by node ID.
func (d *Detector) Fleet(now time.Time) []Status {
	all := make([]Status, 0, len(d.members))
	for _, m := range d.sortedMembers() {
		s := m.status(now)
		s.Release, s.ReleaseJitter = d.releases.Describe(s.Node)
		s.Penalty, s.IsRecovering = d.explainPenalty(m), d.isRecovering(m)
		all = append(all, s)
	}
	return all
}

// sortedMembers returns the members sorted by ID, which keeps the order of effects
// deterministic.
func (d *Detector) sortedMembers() []*member {
	all := make([]*member, 0, len(d.members))
	for _, id := range slices.Sorted(maps.Keys(d.members)) {
		all = append(all, d.members[id])
	}
	return all
}

func (d *Detector) addNotice(kind NoticeKind, m *member, why string) {
	d.notices = append(d.notices, Notice{kind, m.record.GetId(), why})
}
