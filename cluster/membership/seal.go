package membership

import (
	"context"
	"errors"
	"fmt"
	"time"

	"hawser/cluster/fabric/journal"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
)

// Intervals and timeouts of SealJournal.
const (
	sealPollInterval = time.Second
	// sealEvery is how often the leader checks for unsealed journal segments while the ring
	// is unchanged.
	sealEvery = 30 * time.Second
	// sealUnknown is how long the leader waits for an unknown incarnation to register
	// before it considers that incarnation lost.
	sealUnknown = 10 * time.Minute
	sealTimeout = time.Minute
)

// SealJournal seals the session journal segments of lost nodes. Sealing a segment records
// the node's open connections as closed. SealJournal acts only while this node is the
// leader. It returns when ctx is done.
func (m *Member) SealJournal(ctx context.Context, j *journal.Journal) {
	s := &sealer{journal: j, view: m.View}
	unsealed := m.log.New(conditions.Kind{Began: "cannot seal the session journal for lost nodes; retrying", Over: "sealed the session journal for lost nodes",
		Grace: 3 * conditions.DefaultGrace}, "node", m.Self)
	ticker := ticks.New(sealPollInterval)
	defer ticker.Stop()
	changed := m.Changed()
	for {
		select {
		case <-ctx.Done():
			return
		case <-changed:
			changed = m.Changed()
			s.lastChecked = time.Time{}
		case <-ticker.C:
		}
		if !m.leader.IsLocal() {
			s.lastChecked = time.Time{}
			unsealed.Report(nil) // the new leader is now responsible for sealing the journal
			continue
		}
		if err := s.sealDue(ctx, time.Now()); ctx.Err() == nil {
			unsealed.Report(err)
		}
	}
}

// sealer seals the journal segments of lost nodes.
type sealer struct {
	journal interface {
		Unsealed(ctx context.Context) ([]journal.Segment, error)
		Seal(ctx context.Context, c journal.Segment) (int, error)
	}
	view        func() *ring.View
	lostSince   map[journal.Segment]time.Time // for each journal segment, when its node was first found to be lost
	lastChecked time.Time                     // time of the last check that left no work to do; the zero value forces a check
}

// sealDue seals the journal segments whose grace period has ended. If no work remained
// after the previous call, sealDue does nothing until sealEvery has elapsed.
func (s *sealer) sealDue(ctx context.Context, now time.Time) error {
	if now.Sub(s.lastChecked) < sealEvery {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, sealTimeout)
	defer cancel()
	segments, err := s.journal.Unsealed(ctx)
	if err != nil {
		return err
	}
	due, waiting := s.dueSegments(segments, now)
	var all []error
	for _, c := range due {
		if _, err := s.journal.Seal(ctx, c); err != nil {
			all = append(all, fmt.Errorf("%s/%d: %w", c.Node, c.Incarnation, err))
		}
	}
	if waiting == 0 && len(all) == 0 {
		s.lastChecked = now
	}
	return errors.Join(all...)
}

// dueSegments returns the journal segments that can be sealed now, with recent incarnations
// first. It also returns the number of segments whose grace period has not ended.
func (s *sealer) dueSegments(segments []journal.Segment, now time.Time) (due []journal.Segment, waiting int) {
	view, first := s.view(), make(map[journal.Segment]time.Time)
	var old []journal.Segment
	for _, c := range segments {
		node := view.Node(c.Node)
		wait, lost := IsLost(node, c.Incarnation)
		if !lost {
			continue
		}
		first[c] = now
		if before, known := s.lostSince[c]; known {
			first[c] = before
		}
		switch {
		case now.Sub(first[c]) < wait:
			waiting++
		case node.GetIncarnation() <= c.Incarnation+1:
			due = append(due, c)
		default:
			old = append(old, c)
		}
	}
	s.lostSince = first
	return append(due, old...), waiting
}

// IsLost reports whether the given incarnation is lost and how long to wait before sealing
// its journal segment. The node parameter is the node's record in the ring, or nil.
func IsLost(node *clusterv1.Node, incarnation uint64) (wait time.Duration, lost bool) {
	switch {
	case node == nil, node.GetIncarnation() < incarnation:
		return sealUnknown, true
	case node.GetIncarnation() > incarnation, node.GetState() == clusterv1.NodeState_NODE_STATE_DOWN:
		return 0, true
	case node.GetState() == clusterv1.NodeState_NODE_STATE_LEFT:
		return CloseTimeout, true
	}
	return 0, false
}
