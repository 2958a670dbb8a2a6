//go:build slow

package clustered

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hawser/proto/support/ticks"
	"hawser/sim/testbed/ledger"
)

// These durations are in virtual time.
const (
	// recoveryTimeout is how long the cluster may take to reach a condition that it must eventually reach.
	recoveryTimeout = 2 * time.Minute
	requestTimeout  = 5 * time.Second
	pollInterval    = 500 * time.Millisecond
)

var errViolation = errors.New("a guarantee was violated")

// run is the state of one schedule.
type run struct {
	*cluster
	t        *testing.T
	schedule schedule
	ledger   ledger.Ledger

	step        atomic.Pointer[step] // the latest step that has begun
	refusesLate atomic.Bool          // every second client cannot connect

	// Immutable after startTraffic.
	feeds   []*feed
	clients []*client
	traffic sync.WaitGroup
}

// play implements part.
func (s schedule) play(t *testing.T, dir string) {
	c, err := newCluster(s.layout(), dir)
	if err != nil {
		t.Fatal(err)
	}
	r := &run{cluster: c, t: t, schedule: s}
	r.step.Store(&step{cores: []int{0, 1, 2}})
	began := time.Now()
	ctx, stop := context.WithCancel(t.Context())
	if err := r.followSchedule(ctx); err != nil && !errors.Is(err, errViolation) {
		r.ledger.Report(ledger.Availability, "%v", err)
	}
	r.printResults(time.Since(began))
	r.log.Info("the run ends")
	stop()
	r.traffic.Wait()
	if err := r.close(); err != nil {
		t.Error(err)
	}
}

func (r *run) followSchedule(ctx context.Context) error {
	if err := r.form(ctx); err != nil {
		return fmt.Errorf("the cluster did not form: %w", err)
	}
	r.startTraffic(ctx)
	if err := r.checkService(ctx); err != nil {
		return fmt.Errorf("before the first step: %w", err)
	}
	for i, s := range r.schedule.steps {
		if err := r.returnClients(ctx); err != nil {
			return fmt.Errorf("before step %d: %w", i+1, err)
		}
		ticks.Sleep(ctx, s.delay)
		if err := r.syncDisks(ctx, s); err != nil {
			return err
		}
		r.log.Info("a step begins", "step", s)
		fmt.Printf("%s step %d begins\n", time.Now().Format(time.TimeOnly+".000"), i+1)
		if err := r.performAndCheck(ctx, s); err != nil {
			return fmt.Errorf("step %d: %w", i+1, err)
		}
	}
	return nil
}

// performAndCheck performs a step and waits for the recovery. Checking the deliveries before the next step keeps
// that step's notices from hiding a silent loss.
func (r *run) performAndCheck(ctx context.Context, s step) error {
	r.step.Store(&s)
	defer r.watchBystanders(ctx, s)()
	defer r.exceptRewind(s)()
	defer r.exceptBlackout(s)()
	if err := r.perform(ctx, s); err != nil {
		return err
	}
	err := eventually(ctx, func(ctx context.Context) error { return r.checkHealth(ctx, r.nodes, s.cores) })
	if err != nil {
		return err
	}
	if err := r.checkService(ctx); err != nil {
		return err
	}
	return eventually(ctx, r.checkNoFinding)
}

// returnClients reconnects the clients that a step has displaced, so that every node has clients during the next step.
func (r *run) returnClients(ctx context.Context) error {
	dropped := false
	for _, c := range r.clients {
		isHome := c.node.Load() == c.home && c.subscribedAt.Load() == c.home
		if !isHome && c.Drop() {
			dropped = true
		}
	}
	if !dropped {
		return nil
	}
	return r.checkService(ctx)
}

// checkService checks that all clients come online, and that every node confirms and delivers publications
// on every feed.
func (r *run) checkService(ctx context.Context) error {
	err := eventually(ctx, func(context.Context) error {
		if i := slices.IndexFunc(r.clients, func(c *client) bool { return !c.IsStable() }); i >= 0 {
			return fmt.Errorf("%v is offline", r.clients[i].Account)
		}
		return nil
	})
	if err != nil {
		return err
	}
	if err := r.awaitTraffic(ctx, r.nodes); err != nil {
		return err
	}
	return r.checkDeliveries(ctx, recoveryTimeout, func(*ledger.Account) bool { return true })
}

// checkDuringFault checks that the nodes which a long fault does not involve confirm publications, and that no
// client of a failed node waits for its notice until the fault has ended. The clients of a serving node may wait for
// the publications of a node that is out of reach.
func (r *run) checkDuringFault(ctx context.Context, s step) error {
	working := r.others(r.nodes[s.node])
	if s.action == cutLink {
		working = slices.DeleteFunc(working, func(m *member) bool { return m == r.nodes[s.other] })
	}
	if err := r.awaitTraffic(ctx, working); err != nil {
		return fmt.Errorf("during the fault: %w", err)
	}
	if s.action == freeze || s.action == slowLinks {
		return nil // the clients of that node cannot be notified, or need no notice
	}
	isDue := map[*ledger.Account]bool{}
	for _, c := range r.clients {
		hasMoved := c.subscribedAt.Load() != c.home
		isDue[c.Account] = c.Account.Feed().Class == ledger.Fire && (s.isNodeFailure() || hasMoved)
	}
	return r.checkDeliveries(ctx, noticeWithin, func(a *ledger.Account) bool { return isDue[a] })
}

// awaitTraffic waits until each of the given nodes has confirmed a new publication on each feed.
func (r *run) awaitTraffic(ctx context.Context, nodes []*member) error {
	started := map[*feed]uint64{}
	for _, f := range r.feeds {
		started[f], _ = f.Progress()
	}
	return eventually(ctx, func(context.Context) error {
		for _, f := range r.feeds {
			for i, m := range r.nodes {
				if slices.Contains(nodes, m) && f.confirmedBy[i].Load() <= started[f] {
					return fmt.Errorf("%s confirms no publication on %s", m.id, f.Name)
				}
			}
		}
		return nil
	})
}

// checkDeliveries waits until the clients have received the publications that are confirmed now, or have been
// told of their loss.
func (r *run) checkDeliveries(ctx context.Context, timeout time.Duration, selects func(*ledger.Account) bool) error {
	c := r.ledger.CheckpointOf(selects)
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	// Close reports the outstanding clients.
	_ = ticks.Await(ctx, pollInterval/5, func() bool { return c.Outstanding() == 0 })
	c.Close()
	if _, total := r.ledger.Violations(); total > 0 {
		return errViolation
	}
	return nil
}

func (r *run) printResults(elapsed time.Duration) {
	var sum ledger.Deliveries
	for _, c := range r.clients {
		sum.Add(c.Account.Deliveries())
	}
	fmt.Printf("%d clients in %v: %+v\n", len(r.clients), elapsed.Round(time.Second), sum)
	printViolations(r.t, &r.ledger)
}

// printViolations fails the test if the ledger has a violation.
func printViolations(t *testing.T, l *ledger.Ledger) {
	first, total := l.Violations()
	for _, v := range first {
		fmt.Println(v)
	}
	if total > 0 {
		t.Errorf("found %d violations", total)
	}
}

// eventually calls check until it returns nil. After recoveryTimeout, it returns the last error.
func eventually(ctx context.Context, check func(context.Context) error) error {
	for deadline := time.Now().Add(recoveryTimeout); ; ticks.Sleep(ctx, pollInterval) {
		attempt, cancel := context.WithTimeout(ctx, requestTimeout)
		err := check(attempt)
		cancel()
		if err == nil {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("after %v: %w", recoveryTimeout, err)
		}
	}
}
