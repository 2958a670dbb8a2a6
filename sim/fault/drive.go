package fault

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"hawser/sim/event"
	"hawser/sim/scenario"
)

// Drive executes a schedule against w and reports each fault to sink. It must be called
// after all clients have connected. It blocks until the scenario's settle period ends. It
// returns an error if w fails to inject a fault or ctx is canceled. An error makes the run
// inconclusive.
func Drive(ctx context.Context, schedule *Schedule, w World, sink event.Sink) error {
	ctx, cancel := context.WithCancel(ctx)
	d := &driver{
		w: w, sink: sink, s: schedule.scenario, seed: schedule.seed,
		start: w.Now(), equal: map[string]int{}, wake: func() {},
	}
	if o, ok := w.(Overlapping); ok {
		d.overlaps = o.Overlaps()
	}
	defer d.slow.Wait()
	defer cancel()
	for _, m := range schedule.moments {
		d.schedule(m.at, nil, func(ctx context.Context) error { return d.runStep(ctx, m) })
	}
	s := schedule.scenario
	if err := d.runUntil(ctx, s.HealAt()); err != nil {
		return err
	}
	if err := d.endAllFaults(ctx); err != nil {
		return err
	}
	sink.Add(event.Event{Kind: event.HealedAll})
	d.waitForRecovery(ctx, max(s.Length, d.now()+s.Settle))
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	sink.Add(event.Event{Kind: event.Settled})
	return nil
}

// driver holds the state of one call to [Drive]. The fields after mu are guarded by mu. The
// other fields are owned by the goroutine that called Drive.
type driver struct {
	w        World
	sink     event.Sink
	s        *scenario.Scenario
	seed     uint64
	start    time.Duration // start of the schedule on the World's clock
	overlaps bool

	queue  []action   // sorted by time; FIFO for equal times
	active []*running // sorted by start time
	begun  int        // number of faults started so far; used to assign IDs
	joined int        // the number in the ID of the node that joined most recently
	equal  map[string]int

	slow sync.WaitGroup // tracks the goroutines of slow operations

	mu       sync.Mutex
	finished []func(context.Context) error // completion callbacks of slow operations
	working  int                           // number of slow operations in progress
	wake     func()                        // interrupts the current sleep
}

// action is a function scheduled for a given time.
type action struct {
	at    time.Duration
	owner *running // the action is dropped if this fault has ended; may be nil
	do    func(context.Context) error
}

// running is the state of a fault that has begun.
type running struct {
	fault  *Fault
	verb   *scenario.Verb
	parent *running // the composite fault that this fault is part of
	parts  int      // number of this composite fault's parts that have started
	works  bool     // a slow operation is in progress on a separate goroutine
	ended  bool
}

func (d *driver) now() time.Duration { return d.w.Now() - d.start }

// schedule queues an action behind any others that are due at the same time or earlier.
func (d *driver) schedule(at time.Duration, owner *running, do func(context.Context) error) {
	i := len(d.queue)
	for i > 0 && d.queue[i-1].at > at {
		i--
	}
	d.queue = slices.Insert(d.queue, i, action{at, owner, do})
}

// runUntil executes the actions that are due before the given end time. It does not return
// until that time.
func (d *driver) runUntil(ctx context.Context, end time.Duration) error {
	for {
		if err := d.runCompletions(ctx); err != nil {
			return err
		}
		next := end
		if len(d.queue) > 0 {
			next = min(next, d.queue[0].at)
		}
		if now := d.now(); now < next {
			d.sleep(ctx, next)
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			continue
		}
		if next >= end {
			return nil
		}
		due := d.queue[0]
		d.queue = d.queue[1:]
		if due.owner != nil && due.owner.ended {
			continue
		}
		if err := due.do(ctx); err != nil {
			return err
		}
	}
}

// endAllFaults ends all active faults in reverse order and waits for slow operations to
// finish.
func (d *driver) endAllFaults(ctx context.Context) error {
	d.queue = nil
	for _, r := range slices.Backward(slices.Clone(d.active)) {
		if r.ended || r.works {
			continue
		}
		if err := d.end(ctx, r); err != nil {
			return err
		}
	}
	for {
		if err := d.runCompletions(ctx); err != nil {
			return err
		}
		d.mu.Lock()
		working := d.working
		d.mu.Unlock()
		if working == 0 {
			return nil
		}
		d.sleep(ctx, d.now()+time.Minute)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
}

// sleep blocks until the given time is reached, a slow operation finishes, or ctx is
// canceled.
func (d *driver) sleep(ctx context.Context, at time.Duration) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	d.mu.Lock()
	d.wake = cancel
	done := len(d.finished) > 0
	d.mu.Unlock()
	if !done {
		d.w.SleepUntil(ctx, d.start+at)
	}
}

// waitForRecovery blocks until the given time is reached, a [Settling] world has recovered,
// or ctx is canceled.
func (d *driver) waitForRecovery(ctx context.Context, at time.Duration) {
	if w, ok := d.w.(Settling); ok && w.Settled() != nil {
		early, cancel := context.WithCancel(ctx)
		var group sync.WaitGroup
		defer group.Wait()
		defer cancel()
		group.Go(func() {
			defer cancel()
			select {
			case <-w.Settled():
			case <-early.Done():
			}
		})
		ctx = early
	}
	d.sleep(ctx, at)
}

// runCompletions runs the completion callbacks of finished operations.
func (d *driver) runCompletions(ctx context.Context) error {
	d.mu.Lock()
	finished := d.finished
	d.finished = nil
	d.mu.Unlock()
	var errs []error
	for _, do := range finished {
		errs = append(errs, do(ctx))
	}
	return errors.Join(errs...)
}

// emit logs an event about a fault.
func (d *driver) emit(kind event.Kind, f *Fault, text string) {
	e := event.Event{Kind: kind, ID: f.ID, Fault: f.Code, Text: text, N: int64(f.At)}
	if len(f.Nodes) == 1 {
		e.Node = f.Nodes[0]
	}
	if len(f.Clients) == 1 {
		e.Client = fmt.Sprint("c", f.Clients[0])
	}
	d.sink.Add(e)
}
