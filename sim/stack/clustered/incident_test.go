//go:build slow

package clustered

import (
	"context"
	"fmt"

	"hawser/proto/support/ticks"
	"hawser/sim/stack/machine"
)

// performIncident returns when all outages have ended.
func (r *storageRun) performIncident(ctx context.Context, in incident) error {
	r.record.parkCursors()
	if in.isRolling {
		for _, o := range in.outages {
			if err := r.restart(ctx, o); err != nil {
				return err
			}
		}
		return nil
	}
	r.record.suspendDurability(in.mayEndEpoch)
	defer r.record.suspendDurability(false)
	if in.restore != nil {
		if err := r.saveStores(ctx, in); err != nil {
			return fmt.Errorf("copying the stores: %w", err)
		}
	}
	r.record.permitLoss(in.mayEndEpoch)
	r.holdsClients.Store(in.isLate)
	mend, err := r.beginOutages(ctx, in.outages)
	if err != nil {
		return err
	}
	for _, o := range in.outages {
		if err := r.changeDisk(o, in.restore); err != nil {
			return err
		}
	}
	defer r.startBurst(ctx, in.burst)()
	ticks.Sleep(ctx, in.length)
	for _, i := range in.ends {
		ticks.Sleep(ctx, in.outages[i].lag)
		r.log.Info("an outage ends", "outage", in.outages[i])
		if err := mend[i](); err != nil {
			return err
		}
	}
	return nil
}

// restart performs an outage that ends its process, and waits until the cluster can spare the next node.
func (r *storageRun) restart(ctx context.Context, o outage) error {
	mend, err := r.beginOutages(ctx, []outage{o})
	if err != nil {
		return err
	}
	if err := mend[0](); err != nil {
		return err
	}
	if err := r.awaitRecovery(ctx); err != nil {
		return err
	}
	return eventually(ctx, r.checkReplicas)
}

// saveStores copies the stores of an incident's nodes, and lets the copies age.
func (r *storageRun) saveStores(ctx context.Context, in incident) error {
	var stops []outage
	if in.restore.isStopped {
		for _, o := range in.outages {
			stops = append(stops, outage{action: shutDown, node: o.node})
		}
	}
	mend, err := r.beginOutages(ctx, stops)
	if err != nil {
		return err
	}
	for _, o := range in.outages {
		if err := r.nodes[o.node].SaveStores(); err != nil {
			return err
		}
	}
	for _, start := range mend {
		if err := start(); err != nil {
			return err
		}
	}
	if err := r.awaitRecovery(ctx); err != nil {
		return err
	}
	ticks.Sleep(ctx, in.restore.age)
	return nil
}

// beginOutages returns the function that ends each outage. The processes that the outages end have then exited.
func (r *storageRun) beginOutages(ctx context.Context, outages []outage) (mend []func() error, err error) {
	for _, o := range outages {
		ticks.Sleep(ctx, o.delay)
		end, err := r.beginOutage(ctx, o)
		if err != nil {
			return nil, err
		}
		r.log.Info("an outage has begun", "outage", o)
		mend = append(mend, end)
	}
	for _, o := range outages {
		if !o.endsProcess() {
			continue
		}
		if err := r.nodes[o.node].AwaitExit(); err != nil {
			return nil, err
		}
		r.nodes[o.node].process.Store(nil)
	}
	return mend, nil
}

func (r *storageRun) beginOutage(ctx context.Context, o outage) (mend func() error, err error) {
	m := r.nodes[o.node]
	start := func() error { return r.start(m) }
	switch o.action {
	case shutDown:
		m.process.Load().Terminate()
		return start, nil
	case powerOff:
		if err := m.SyncStreams(); err != nil {
			return nil, err
		}
		ticks.Sleep(ctx, syncSpacing)
		m.process.Store(nil)
		return start, m.Crash(true, machine.StreamsLost)
	case failWrites:
		m.disk.errno.Store(uintptr(o.errno))
		return m.disk.mend, nil
	case runLate:
		return m.slowDown(ctx, o.entryTime), nil
	case keepUp:
		return func() error { return nil }, nil
	}
	return r.interrupt(m, o.action)
}

// changeDisk applies the faults that follow the beginning of all outages.
func (r *storageRun) changeDisk(o outage, restore *restoration) error {
	m := r.nodes[o.node]
	if restore != nil {
		return m.RestoreStores(restore.method)
	}
	if o.damage == nil {
		return nil
	}
	place, err := m.DamageBlock(*o.damage)
	r.log.Info("a block is damaged", "place", place)
	return err
}
