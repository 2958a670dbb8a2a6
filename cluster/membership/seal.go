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

// Times of SealJournal.
const (
	sealLook = time.Second
	// sealEvery is how often a node that leads looks for what is not sealed,
	// though the ring says nothing new.
	sealEvery = 30 * time.Second
	// sealUnknown is how long an incarnation that the ring has not heard of may
	// take to register, before it counts as lost.
	sealUnknown = 10 * time.Minute
	sealTimeout = time.Minute
)

// SealJournal closes, while this node leads, the accounts of nodes that are lost,
// until ctx ends.
func (m *Member) SealJournal(ctx context.Context, j *journal.Journal) {
	s := &sealer{journal: j, view: m.View}
	unsealed := m.log.New(conditions.Kind{Began: "accounts of lost nodes could not be closed, trying on", Over: "accounts of lost nodes are closed",
		Grace: 3 * conditions.DefaultGrace}, "node", m.Self)
	ticker := ticks.New(sealLook)
	defer ticker.Stop()
	changed := m.Changed()
	for {
		select {
		case <-ctx.Done():
			return
		case <-changed:
			changed = m.Changed()
			s.looked = time.Time{}
		case <-ticker.C:
		}
		if !m.leader.IsHere() {
			s.looked = time.Time{}
			unsealed.Report(nil) // it is for another node to do
			continue
		}
		if err := s.round(ctx, time.Now()); ctx.Err() == nil {
			unsealed.Report(err)
		}
	}
}

// sealer closes the accounts of lost nodes.
type sealer struct {
	journal interface {
		Unsealed(ctx context.Context) ([]journal.Chapter, error)
		Seal(ctx context.Context, c journal.Chapter) (int, error)
	}
	view   func() *ring.View
	first  map[journal.Chapter]time.Time // when each was first seen without life
	looked time.Time                     // when nothing was left to do; zero: look
}

// round seals what is due, as long as something is. It does nothing between
// two looks when the last one left nothing.
func (s *sealer) round(ctx context.Context, now time.Time) error {
	if now.Sub(s.looked) < sealEvery {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, sealTimeout)
	defer cancel()
	chapters, err := s.journal.Unsealed(ctx)
	if err != nil {
		return err
	}
	due, waiting := s.due(chapters, now)
	var all []error
	for _, c := range due {
		if _, err := s.journal.Seal(ctx, c); err != nil {
			all = append(all, fmt.Errorf("%s/%d: %w", c.Node, c.Incarnation, err))
		}
	}
	if waiting == 0 && len(all) == 0 {
		s.looked = now
	}
	return errors.Join(all...)
}

// due are the chapters of lost nodes, those first that were lost last, and how many
// of others must be waited for.
func (s *sealer) due(chapters []journal.Chapter, now time.Time) (due []journal.Chapter, waiting int) {
	view, first := s.view(), make(map[journal.Chapter]time.Time)
	var old []journal.Chapter
	for _, c := range chapters {
		node := view.Node(c.Node)
		wait, lost := IsLost(node, c.Incarnation)
		if !lost {
			continue
		}
		first[c] = now
		if before, known := s.first[c]; known {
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
	s.first = first
	return append(due, old...), waiting
}

// IsLost reports whether an incarnation counts as lost after another wait. node is
// its record in the ring, or nil.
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
