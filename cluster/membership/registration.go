package membership

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
)

// A node ID and an incarnation number are not enough to identify a process. A node with an
// empty disk starts again at incarnation 1, and a node with a copied disk repeats an
// incarnation number. A process therefore skips every incarnation number that an earlier
// process has used. Because the ID and the incarnation number are not unique, an
// idempotency key is never derived from them alone.

// errIncarnationTaken is returned if this process tries to register an incarnation number
// that is already in the ring.
var errIncarnationTaken = errors.New("node: an earlier run of this node has already used this incarnation number")

var errSuspended = errors.New("node: this node stays out of the cluster until its disk works again")

// Reregister registers this process as a new incarnation, after the cluster has declared
// the previous incarnation dead.
func (m *Member) Reregister(ctx context.Context) error { return m.ReregisterAfter(ctx, 0) }

// ReregisterAfter is like Reregister, but ensures that the new incarnation number is
// greater than the "last" argument. If the registration fails, Enter retries it.
func (m *Member) ReregisterAfter(ctx context.Context, last uint64) error {
	if m.fabric.IsSuspended() {
		return errSuspended
	}
	if err := m.beginIncarnation(last); err != nil {
		return err
	}
	return m.register(ctx)
}

// register adds this node's current incarnation to the ring.
func (m *Member) register(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*requestTimeout)
	defer cancel()
	if !m.registered.Load() {
		if err := m.skipEarlierStart(startOf(m.View().Node(m.Self))); err != nil {
			return err
		}
	}
	err := m.proposeRegistration(ctx)
	if !errors.Is(err, errIncarnationTaken) {
		return err
	}
	if err := m.beginIncarnation(0); err != nil {
		return err
	}
	return m.proposeRegistration(ctx)
}

// proposeRegistration sends one registration to the leader.
func (m *Member) proposeRegistration(ctx context.Context) error {
	record := m.Record()
	command := Registration(m.View().State.GetClusterId(), record, m.currentAttempt())
	m.proposed.Store(record.GetIncarnation())
	result, err := m.Propose(ctx, command)
	if err == nil || errors.Is(err, ErrRemoved) { // other errors do not show whether the node was removed
		m.rejectedAsRemoved.Store(err != nil)
	}
	if err != nil {
		return err
	}
	m.endAttempt()
	if m.View().State.GetModifyIndex() < result.GetModifyIndex() {
		m.requestRingFetch()
	}
	switch {
	case !ring.IsDone(result):
		return fmt.Errorf("node: the cluster refused to register this node: %s", result.GetMessage())
	case result.GetCode() == clusterv1.Code_CODE_UNCHANGED && m.accepted.Load() != record.GetIncarnation():
		// If this process had registered the number, the ring would have returned the cached result instead.
		return errIncarnationTaken
	}
	m.accepted.Store(record.GetIncarnation())
	m.registeredAt.Store(result.GetModifyIndex())
	m.registered.Store(true)
	m.wasGone.Store(false)
	if err := m.markTokenUsed(); err != nil {
		m.log.Warn("cannot record that the join token was used", "node", m.Self, "err", err)
	}
	m.log.Debug("registered in the ring",
		"node", m.Self, "incarnation", record.GetIncarnation(), "ring_version", result.GetVersion())
	return nil
}

// currentAttempt returns the random ID of the pending registration attempt, creating the ID
// if necessary.
func (m *Member) currentAttempt() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.attempt == "" {
		m.attempt = rand.Text()
	}
	return m.attempt
}

// endAttempt ensures that the next registration uses a new idempotency key. If the key were
// reused, the ring would return the cached result of the first attempt, even if that
// attempt was rejected.
func (m *Member) endAttempt() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.attempt = ""
}

// skipEarlierStart switches to a higher incarnation number if s describes an earlier
// process that used the current number or a higher one. s may be nil.
func (m *Member) skipEarlierStart(s *earlierStart) error {
	own := m.Record()
	if !mustSkip(s, own, m.proposed.Load() == own.GetIncarnation()) {
		return nil
	}
	m.log.Info("the incarnation number in the data directory has already been used in this cluster; switching to a higher number",
		"node", m.Self, "incarnation", s.Incarnation)
	return m.beginIncarnation(s.Incarnation)
}

// keepRegistered registers the node again whenever its incarnation is missing from the
// ring. An incarnation can be missing if Reregister fails or the ring is rolled back, for
// example by "hawser raft recover". keepRegistered returns when ctx is done.
func (m *Member) keepRegistered(ctx context.Context) {
	// A registration takes some time to reach this node's copy of the ring, so it is normal
	// for the node to be missing from that copy briefly.
	const patience = 2 * RetryEvery
	// A leader of an earlier release admits outdated nodes. The grace period allows for the eviction of
	// records that are left over from before an upgrade of the whole cluster.
	outdated := m.log.New(conditions.Kind{
		Began: "the cluster contains a node whose release is not supported; stop that node",
		Grace: time.Minute,
	},
		"node", m.Self)
	var since time.Time
	for now := range ticks.Each(ctx, RetryEvery) {
		outdated.Report(ring.CheckReleases(m.View().State))
		record := m.View().Node(m.Self)
		if isRecordOf(record, m.Record()) && m.registered.Load() {
			m.joinedMs.Store(record.GetJoinedMs())
		}
		missing := m.needsRegistration(record)
		switch {
		case !missing || m.left.Load() || m.IsRemoved():
			since = time.Time{}
		case since.IsZero():
			since = now
		case now.Sub(since) >= patience:
			m.enterRing(ctx)
			since = time.Time{}
		}
	}
}

// needsRegistration reports whether this process has not registered yet, or its record in the
// ring is outdated. The record may be nil.
func (m *Member) needsRegistration(record *clusterv1.Node) bool {
	if !m.registered.Load() {
		return true
	}
	if record != nil && record.GetIncarnation() < m.Incarnation() {
		return true
	}
	isCurrent := ring.IsUp(record) && isRecordOf(record, m.Record())
	return isCurrent && record.GetPausedAtMs() != 0 && m.pausedAtMs.Load() == 0 // CancelPause has failed
}
