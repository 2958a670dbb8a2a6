package health

import (
	"time"

	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/backoff"
)

// If a suspected node responds to the voters' probes, it cannot become suspect again until
// a backoff period has passed. The period doubles each time a suspicion turns out to be
// wrong, and a heartbeat resets it. This is similar to the local health multiplier in
// Lifeguard (arXiv:1707.00788).
var suspectBackoff = backoff.Policy{First: 2 * time.Second, Max: 10 * time.Second}

const (
	sightingLife      = 3 * time.Second // how long a probe result remains valid
	confirmRetryDelay = time.Second     // delay before an inconclusive vote is retried
	// duplicateBeats is for how many heartbeat intervals outdated heartbeats must keep arriving to indicate a
	// second process. Heartbeats that have waited in a frozen core node arrive in one burst instead.
	duplicateBeats    = 10
	duplicateInterval = time.Minute // minimum interval between notices that two processes use the same node ID
)

// member holds the detector's state for a node that is joining, active or draining.
type member struct {
	record    *clusterv1.Node
	suspicion Suspicion
	score     Score
	steps     Steps
	jitter    *Jitter
	seen      map[string]sighting // latest probe result from each node that probes this member
	beat      *clusterv1.Heartbeat
	pause     pause

	suspect       string // why the node is suspected of having failed; empty if it is not
	suspectAt     time.Time
	isUnreachable bool      // the latest probe by this voter has failed, and no heartbeat has arrived since
	confirming    bool      // a vote on whether the node has failed is in progress
	nextConfirm   time.Time // earliest time of the next vote on the node
	refutations   int       // number of times the node was wrongly suspected since its last heartbeat
	backoffUntil  time.Time // end of the backoff period; the node cannot become suspect until then
	evictingUntil time.Time // until then, an eviction that MayEvict has permitted may still be committed
	probing       bool      // a ProbeRequest is in progress

	outdatedSince, outdatedAt time.Time // arrival of the first and the last of a series of outdated heartbeats
	duplicate                 time.Time // time of the last notice that two processes use this node ID

	health    uint32 // the node's health value in the ring at the last Tick
	starting  bool   // the node registered recently and is not ready yet
	cause     string // reason for the node's most recent low health score
	unhealthy bool   // the cause of the low score was present within the last relapseTime

	unhealthyAt time.Time // when that cause was last present
}

// sighting is the result of one node's most recent probe of another node.
type sighting struct {
	at        time.Time
	reachable bool
}

func newMember(now time.Time, record *clusterv1.Node) *member {
	return &member{
		record:    record,
		suspicion: NewSuspicion(now),
		score:     NewScore(now, 1),
		steps:     NewSteps(now, record.GetHealthPermille()),
		jitter:    NewJitter(now),
		seen:      make(map[string]sighting),
		health:    record.GetHealthPermille(),
		starting: record.GetHealthPermille() == Full &&
			now.Sub(time.UnixMilli(record.GetStateSinceMs())) < startWindow,
	}
}

// resetObservations clears the node's silence timer, suspicion and probe results. It is
// called after this voter was paused or disconnected from NATS, and while the node is paused.
func (m *member) resetObservations(now time.Time) {
	m.suspicion.ResetSilence(now)
	m.score = NewScore(now, m.score.Value())
	m.suspect = ""
	m.backoffUntil = time.Time{}
	clear(m.seen)
}

// observationAt returns the inputs to the node's unsmoothed health score at the given time.
func (m *member) observationAt(now time.Time, p Policy) Observation {
	o := Observation{Ready: true, Fresh: m.suspicion.Missed(now, p.Heartbeat) < 2}
	if b := m.beat; b != nil {
		o.Ready = b.GetReady()
		o.Errors = float64(b.GetErrorsPermille()) / Full
		o.LoopLag = time.Duration(b.GetLoopLagUs()) * time.Microsecond
	}
	o.Observers, o.Reached = m.countSightings(now)
	return o
}

// countSightings returns how many nodes recently probed m and how many of those probes
// succeeded. Expired probe results are discarded.
func (m *member) countSightings(now time.Time) (observers, reached int) {
	for by, s := range m.seen {
		switch {
		case now.Sub(s.at) > sightingLife:
			delete(m.seen, by)
			continue
		case s.reachable:
			reached++
		}
		observers++
	}
	return observers, reached
}

// markSuspect marks the node as suspect. It returns false if the node is already suspect or
// is in the backoff period that follows a mistaken suspicion.
func (m *member) markSuspect(now time.Time, why string) bool {
	if m.suspect != "" || now.Before(m.backoffUntil) {
		return false
	}
	m.suspect, m.suspectAt, m.nextConfirm = why, now, now
	return true
}

// countsAsSuspect reports whether the node counts toward a freeze of the ring. When a core node fails, the
// heartbeats of all its client nodes stop too, so such a node counts only if it has also failed a probe.
func (m *member) countsAsSuspect() bool {
	return m.suspect != "" && (m.isUnreachable || !m.record.GetNatsClient())
}

// clearSuspicion ends the suspicion and starts a backoff period. It is called when the node
// responds to the voters' probes even though its heartbeats are missing.
func (m *member) clearSuspicion(now time.Time) {
	m.suspect = ""
	m.backoffUntil = now.Add(suspectBackoff.Delay(m.refutations))
	m.refutations++
}

func (m *member) status(now time.Time) Status {
	observers, reached := m.countSightings(now)
	return Status{
		Node:        m.record.GetId(),
		Incarnation: m.record.GetIncarnation(),
		Silence:     m.suspicion.Silence(now),
		Phi:         m.suspicion.Phi(now),
		Score:       m.score.Value(),
		Level:       m.steps.Level(),
		JitterCap:   m.jitter.Cap(),
		Jitter:      m.jitter.Reading(),
		Observers:   observers,
		Reached:     reached,
		Suspect:     m.suspect,
		Heartbeat:   m.beat,
	}
}
