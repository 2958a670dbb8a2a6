//go:build slow

package clustered

import (
	"context"
	"slices"
	"time"

	"hawser/proto/support/ticks"
	"hawser/sim/stack/machine"
	"hawser/sim/testbed/ledger"
)

const (
	// syncSpacing separates the last syncs of the machines that lose power, so that their replicas differ.
	syncSpacing = 700 * time.Millisecond
	// lateReturn is how long the backend publishes after a blackout before the late clients return. The streams
	// have then reused the sequence numbers of those clients' positions.
	lateReturn = 6 * time.Second
)

// syncDisks fixes what the disks will contain when the step cuts their power.
func (r *run) syncDisks(ctx context.Context, s step) error {
	for _, f := range r.feeds {
		_, f.synced = f.Progress()
	}
	for _, i := range s.unpowered {
		if err := r.nodes[i].SyncStreams(); err != nil {
			return err
		}
		ticks.Sleep(ctx, syncSpacing)
	}
	return nil
}

// cutPower stops the step's machines at the same instant, and returns the function that starts them again.
func (r *run) cutPower(s step) (restore func() error, err error) {
	for _, i := range s.unpowered {
		m := r.nodes[i]
		m.process.Store(nil)
		if err := m.Crash(true, machine.StreamsLost); err != nil {
			return nil, err
		}
		for _, c := range r.clients {
			if c.node.Load() == m {
				c.Drop() // most kinds of test client have no ping timeout
			}
		}
	}
	return func() error {
		for _, i := range s.unpowered {
			if err := r.start(r.nodes[i]); err != nil {
				return err
			}
		}
		return nil
	}, nil
}

// performBlackout returns when the late clients may connect again. The others return as early as they can.
func (r *run) performBlackout(ctx context.Context, s step) error {
	r.refusesLate.Store(true)
	defer r.refusesLate.Store(false)
	restore, err := r.cutPower(s)
	if err != nil {
		return err
	}
	r.ledger.Except(ledger.Exception{Lead: justBefore, Loss: func(c ledger.Client, _ *ledger.Feed, node string) bool {
		return !c.Warned && (node == "" || slices.Contains(nodeIDs(s.unpowered), node)) // as in exceptCoreFailure
	}})()
	for _, f := range r.feeds {
		f.MayHaveLost(f.synced)
	}
	ticks.Sleep(ctx, s.length)
	if err := restore(); err != nil {
		return err
	}
	if err := r.awaitTraffic(ctx, r.nodes); err != nil {
		return err
	}
	ticks.Sleep(ctx, lateReturn)
	return nil
}

// exceptBlackout allows gaps during a blackout. No other step may cause one.
func (r *run) exceptBlackout(s step) (end func()) {
	return r.ledger.Except(ledger.Exception{Gap: func(*ledger.Feed) bool { return s.action == blackout }})
}
