//go:build slow

package clustered

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hawser/proto/support/ticks"
	"hawser/sim/testbed/ledger"
)

const (
	// warmUp is how long the backend publishes before an incident.
	warmUp = 2 * time.Second
	// rushLength is how long the clients that left when an incident began take to return. A follower's copy of a stream
	// can begin 7 seconds after the follower's return.
	rushLength = 10 * time.Second
)

// storageRun is the state of the storage part of one schedule.
type storageRun struct {
	*cluster
	plan   storagePlan
	record *record

	holdsClients atomic.Bool // no client may connect
	isRush       atomic.Bool // the clients that left when the incident began are returning

	raised int // how much history_messages has been raised; owned by the goroutine that performs the incidents

	residents []*resident // immutable after startResidents
	staying   sync.WaitGroup
}

// play implements part.
func (p storagePlan) play(t *testing.T, dir string) {
	c, err := newCluster(p.layout(), dir)
	if err != nil {
		t.Fatal(err)
	}
	r := &storageRun{cluster: c, plan: p, record: newRecord(p, c.log)}
	began := time.Now()
	ctx, stop := context.WithCancel(t.Context())
	if err := r.followPlan(ctx); err != nil && !errors.Is(err, errViolation) {
		r.record.ledger.Report(ledger.Availability, "%v", err)
	}
	r.log.Info("the run ends")
	stop()
	r.staying.Wait()
	fmt.Printf("in %v: %+v\n", time.Since(began).Round(time.Second), r.record.counts)
	printViolations(t, &r.record.ledger)
	if err := r.close(); err != nil {
		t.Error(err)
	}
}

func (r *storageRun) followPlan(ctx context.Context) error {
	if err := r.form(ctx); err != nil {
		return fmt.Errorf("the cluster did not form: %w", err)
	}
	rng := rand.New(rand.NewPCG(r.plan.seed, 1<<32+1))
	if err := r.fillChannels(ctx); err != nil {
		return fmt.Errorf("before the first incident: %w", err)
	}
	r.startResidents(ctx, rng)
	if err := r.checkClients(ctx, rng); err != nil {
		return fmt.Errorf("before the first incident: %w", err)
	}
	for i, in := range r.plan.incidents {
		r.log.Info("an incident begins", "incident", in)
		fmt.Printf("%s incident %d begins\n", time.Now().Format(timeFormat), i+1)
		if err := r.performAndCheck(ctx, i, rng); err != nil {
			return fmt.Errorf("incident %d: %w", i+1, err)
		}
	}
	return nil
}

// performAndCheck checks all clients before the next incident, whose gaps would hide a silent loss.
func (r *storageRun) performAndCheck(ctx context.Context, index int, rng *rand.Rand) error {
	in, before := r.plan.incidents[index], r.record.currentEpochs()
	if err := r.purgeDormant(ctx, index, rng); err != nil {
		return err
	}
	if in.isAfterRaise {
		if err := r.raiseLimit(ctx); err != nil {
			return fmt.Errorf("raising history_messages: %w", err)
		}
	}
	if err := r.performWithTraffic(ctx, in, rng); err != nil {
		return err
	}
	if err := errors.Join(r.checkPurges(ctx, rng), r.checkRetention(ctx)); err != nil {
		return err
	}
	if err := r.checkClients(ctx, rng); err != nil {
		return err
	}
	for kind, epoch := range r.record.currentEpochs() {
		if in.mustEndEpoch && epoch == before[kind] {
			r.record.ledger.Report("P1", "the %s stream keeps its epoch, although all replicas have lost data", kind)
			return errViolation
		}
	}
	if err := eventually(ctx, r.checkNoFinding); err != nil {
		return err
	}
	if err := eventually(ctx, r.checkReplicas); err != nil {
		return err
	}
	r.record.permitLoss(false)
	return r.record.verdict()
}

// performWithTraffic returns when the cluster has recovered, and all calls and visits have ended.
func (r *storageRun) performWithTraffic(ctx context.Context, in incident, rng *rand.Rand) error {
	var traffic sync.WaitGroup
	defer traffic.Wait()
	defer r.holdsClients.Store(false)
	starting, stop := context.WithCancel(ctx)
	defer stop()
	for _, source := range r.sources() {
		own := rand.New(rand.NewPCG(rng.Uint64(), 0))
		traffic.Go(func() {
			for ticks.Sleep(starting, time.Duration(own.Int64N(int64(2*source.interval)))) {
				task := source.draw(own)
				traffic.Go(func() { task(ctx) })
			}
		})
	}
	ticks.Sleep(ctx, warmUp)
	if err := r.performIncident(ctx, in); err != nil {
		return err
	}
	rush := func() {
		r.isRush.Store(true)
		ticks.Sleep(ctx, rushLength)
		r.isRush.Store(false)
	}
	if !in.isLate {
		rush()
	}
	if err := r.awaitRecovery(ctx); err != nil {
		return err
	}
	if in.isLate {
		ticks.Sleep(ctx, lateReturn)
		r.holdsClients.Store(false)
		rush()
	}
	return nil
}

// awaitRecovery waits until the cluster is healthy, and each node has confirmed a publication and an update.
func (r *storageRun) awaitRecovery(ctx context.Context) error {
	for _, m := range r.nodes {
		for _, probe := range r.record.probes {
			err := eventually(ctx, func(ctx context.Context) error {
				if err := m.checkReady(); err != nil {
					return err
				}
				return r.write(ctx, m, 0, probe)
			})
			if err != nil {
				return fmt.Errorf("%s confirms nothing on %s: %w", m.id, probe.name, err)
			}
		}
	}
	return eventually(ctx, func(ctx context.Context) error { return r.checkHealth(ctx, r.nodes, []int{0, 1, 2}) })
}

// checkClients resumes a saved position of every channel, and waits until all clients are up to date. No
// publisher may be running.
func (r *storageRun) checkClients(ctx context.Context, rng *rand.Rand) error {
	cursors := r.record.loadCursors(rng, r.record.subscribable(), false)
	err := eventually(ctx, func(context.Context) error {
		return r.visit(ctx, pick(rng, r.nodes), cursors, func() error { return r.checkStates(ctx, cursors) })
	})
	if err != nil {
		return fmt.Errorf("resuming all channels: %w", err)
	}
	for _, resident := range r.residents {
		if err := r.checkResident(ctx, resident); err != nil {
			return err
		}
	}
	return r.record.verdict()
}
