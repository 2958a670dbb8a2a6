package health

import (
	"cmp"
	"fmt"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
)

// startWindow is how long after its registration a node is considered to be starting.
const startWindow = 30 * time.Second

// relapseTime is how long a fault must be absent before it is reported as ended. A node that stalls or loses packets
// passes many single checks.
const relapseTime = 5 * time.Second

// updateRecord stores the node's current record and adopts any health increase in that
// record. A voter that starts while a node is penalized begins with the node's reduced
// level. If that voter ignored later increases by the leader, it would penalize the healthy
// node again when it became the leader itself.
func (m *member) updateRecord(now time.Time, record *clusterv1.Node) {
	if health := record.GetHealthPermille(); health > m.health {
		m.steps = m.steps.raiseTo(now, health)
	}
	m.record, m.health = record, record.GetHealthPermille()
}

// discardUnappliedPenalty is called when this voter becomes the leader. It raises the
// node's level and score to match the health in the ring. Because the previous leader did
// not apply the lower level, the low score may have been caused by this voter's own network
// link. If the fault is real, the level falls again within seconds. For the same reason, it
// resets the node's dwell time.
func (m *member) discardUnappliedPenalty(now time.Time) {
	if m.steps.Level() < m.health {
		m.steps = m.steps.raiseTo(now, m.health)
		m.score = NewScore(now, max(m.score.Value(), float64(m.health)/Full))
	}
	m.steps.rose, m.steps.damped = time.Time{}, 0
}

// endStartup resets the score when a starting node first reports that it is ready. A slow
// start should not count against a node's health.
func (m *member) endStartup(now time.Time) {
	if m.starting {
		m.starting = false
		m.score, m.steps = NewScore(now, 1), NewSteps(now, Full)
	}
}

// updateScore updates the node's health score and level, and records the cause if the score
// is low. The score of a node that is excused does not fall.
func (m *member) updateScore(now time.Time, p Policy, isExcused bool) {
	o := m.observationAt(now, p)
	if isExcused && o.Raw() < m.score.Value() {
		m.score = NewScore(now, m.score.Value())
		return
	}
	m.score = m.score.Step(now, o.Raw())
	m.steps = m.steps.Step(now, m.score.Value(), p)
	// Update the cause only for significant problems, so that a minor problem does not hide
	// the original cause.
	if o.Raw() < 1-float64(stepSize)/2/Full+p.Deadband {
		m.cause, m.unhealthyAt = cmp.Or(o.Cause(), m.cause), now
	}
	m.unhealthy = now.Sub(m.unhealthyAt) < relapseTime
}

// excuseClients decides whose jitter counts. The round trips of a client node pass through its core node, so its jitter
// is its own fault only if most of the other client nodes of that core node have none.
func (d *Detector) excuseClients() {
	type tally struct{ all, calm int }
	byCore := map[string]tally{}
	for _, m := range d.members {
		t := byCore[m.beat.GetCoreNode()]
		if t.all++; m.jitter.isCalm {
			t.calm++
		}
		byCore[m.beat.GetCoreNode()] = t
	}
	for _, m := range d.members {
		core := m.beat.GetCoreNode()
		others := byCore[core]
		if others.all--; m.jitter.isCalm {
			others.calm--
		}
		m.jitter.isExcused = core != "" && 2*others.calm <= others.all
	}
}

// targetHealth returns the health that a node should have in the ring. It also returns the
// cause of any reduction, as a noun phrase.
func (d *Detector) targetHealth(m *member) (health uint32, cause string) {
	health, cause = m.steps.Level(), cmp.Or(m.cause, "an earlier penalty")
	if limit := m.jitter.Cap(); d.policy.Jitter && limit < health {
		health, cause = limit, "jitter in its round-trip times through NATS"
	}
	if limit := d.releases.Cap(m.record.GetId()); d.policy.Jitter && limit < health {
		health, cause = limit, "jitter in client round trips, caused by the hawser release that it runs"
	}
	if m.beat.GetStandsAside() { // presence lists follow the ring, and the node cannot keep them correct
		health, cause = 0, "a broken link to another node"
	}
	if health == Full {
		cause = "recovery"
	}
	return health, cause
}

// isRecovering reports whether only time is needed for a node to regain its full weight.
func (d *Detector) isRecovering(m *member) bool {
	want, _ := d.targetHealth(m)
	return m.record.GetHealthPermille() < Full && want == m.steps.Level() && !m.unhealthy
}

// explainPenalty returns the reason why a node's weight is reduced, or "" if the node has
// its full weight. The text does not include running counters, so it rarely changes and
// callers can print every change.
func (d *Detector) explainPenalty(m *member) string {
	have := m.record.GetHealthPermille()
	want, cause := d.targetHealth(m)
	switch {
	case have >= Full:
		return ""
	case want > have && m.record.GetState() != clusterv1.NodeState_NODE_STATE_ACTIVE:
		return "it has recovered, but weight is restored only while a node is active"
	case want > have && d.isFrozen:
		return "it has recovered, but the ring is frozen"
	case want > have && d.BlockedReason() != "":
		return "it has recovered, but the leader cannot change weights yet"
	case want > have:
		return "it has recovered, and its weight is about to be restored"
	case want == m.steps.Level() && !m.unhealthy:
		return fmt.Sprintf("it is recovering from %s and regains a quarter of its weight every %v",
			cause, m.steps.Dwell(d.policy))
	}
	return "it is penalized for " + cause
}
