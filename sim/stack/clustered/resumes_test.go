//go:build slow

package clustered

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"hawser/proto/support/ticks"
	"hawser/sim/testbed/ledger"
)

// This file has the clients of the storage part. A resident stays connected whenever it can. A visitor resumes
// saved positions, and leaves when it is up to date.

// A lagError describes a client that is not up to date. It is a violation if it lasts for recoveryTimeout.
type lagError struct {
	guarantee string
	error
}

// reportLag records a lasting error as a violation.
func (r *record) reportLag(err error) {
	guarantee := ledger.Availability
	if lag, ok := errors.AsType[*lagError](err); ok {
		guarantee = lag.guarantee
	}
	r.ledger.Report(guarantee, "%v", err)
}

// checkCursors returns an error unless the cursors are subscribed, and have the publications that preceded their
// subscriptions. If isStrict is true, they must have all publications.
func (r *record) checkCursors(cursors []*cursor, isStrict bool) error {
	defer r.lock()()
	for _, c := range cursors {
		if !c.isSubscribed {
			return fmt.Errorf("%v is not subscribed", c)
		}
		if c.channel.kind != historyKind {
			continue
		}
		due := c.due
		if isStrict {
			due = len(c.channel.writes)
		}
		if missing := c.firstMissing(due); missing != nil {
			return &lagError{"P1", fmt.Errorf("%v lacks %v, without the notice of a gap", c, missing)}
		}
	}
	return nil
}

// drawVisit returns the task of one visitor. A visitor with parked positions comes only during a rush.
func (r *storageRun) drawVisit(rng *rand.Rand, isParked bool) func(context.Context) {
	if isParked && !r.isRush.Load() {
		return func(context.Context) {}
	}
	m := r.pickNode(rng)
	channels := slices.Concat(pickChannels(rng, r.record.quiet, 8, 2), pickChannels(rng, r.record.boards, rng.IntN(2), 1))
	cursors := r.record.loadCursors(rng, channels, isParked)
	return func(ctx context.Context) {
		if !r.holdsClients.Load() && m.isServing() {
			_ = r.visit(ctx, m, cursors, func() error { return nil }) // a fault may end the connection
		}
	}
}

// visit resumes the cursors until they are up to date and the given check passes, or else reports a violation. It
// returns an error if the connection has ended before that.
func (r *storageRun) visit(ctx context.Context, m *member, cursors []*cursor, check func() error) error {
	defer r.record.saveCursors(cursors)
	deadline := time.Now().Add(recoveryTimeout)
	return r.follow(ctx, m, cursors, func(c *connection) bool {
		err := r.record.checkCursors(cursors, false)
		if err == nil {
			err = check()
		}
		if err == nil || time.Now().Before(deadline) {
			return err == nil
		}
		defer r.record.lock()()
		r.record.reportLag(fmt.Errorf("after %v: %w (last refusal: %v)", recoveryTimeout, err, c.refusal))
		return true
	})
}

// A resident is a client that stays on one node.
type resident struct {
	home    *member
	cursors []*cursor
}

// startResidents gives each node a resident, which runs until ctx is done.
func (r *storageRun) startResidents(ctx context.Context, rng *rand.Rand) {
	for i, home := range r.nodes {
		channels := slices.Concat(pickChannels(rng, r.record.quiet, 60, 1), pickChannels(rng, r.record.boards, 4, 1))
		if i == r.plan.wideNode {
			channels = slices.Concat(r.record.quiet[quietChannels/10:], r.record.boards)
		}
		channels = append(channels, r.record.purged...) // the node then has them in its caches
		c := &resident{home: home, cursors: r.record.loadCursors(rng, channels, false)}
		r.residents = append(r.residents, c)
		r.staying.Go(func() { r.awaitPurges(ctx, home) })
		r.staying.Go(func() {
			for ticks.Sleep(ctx, rand.N(2*pollInterval)) {
				if !r.holdsClients.Load() && home.isServing() {
					err := r.follow(ctx, home, c.cursors, func(*connection) bool { return false })
					r.log.Info("a resident is disconnected", "node", home.id, "err", err)
				}
			}
		})
	}
}

// checkResident waits until a resident has every confirmed write. No publisher may be running.
func (r *storageRun) checkResident(ctx context.Context, c *resident) error {
	err := eventually(ctx, func(ctx context.Context) error {
		if err := r.record.checkCursors(c.cursors, true); err != nil {
			return err
		}
		return r.checkStates(ctx, c.cursors)
	})
	if err != nil {
		r.record.reportLag(fmt.Errorf("the resident of %s: %w", c.home.id, err))
		return errViolation
	}
	return nil
}
