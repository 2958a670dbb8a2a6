package soak

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http/httptest"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"hawser/proto/support/ticks"
	"hawser/sim/testbed"
	"hawser/sim/testbed/ledger"
	"hawser/sim/testbed/postgres"
	"hawser/sim/testbed/proxy"
	"hawser/sim/testbed/subscriber"
)

const (
	// connectInterval is the time between the first connections of two clients.
	connectInterval = 2 * time.Millisecond
	// settleTimeout limits the wait for all clients to be online and up to date.
	settleTimeout = time.Minute
	// scrapeInterval is the time between two readings of the cluster's own metric.
	scrapeInterval = 10 * time.Second
	pollInterval   = 100 * time.Millisecond
)

// run holds the state of one call to Run.
type run struct {
	// Immutable once the clients have started.
	config        Config
	dir           string
	certificate   testbed.Certificate
	tls           *tls.Config // for clients; nil without TLS
	regions       []*region
	database      *postgres.Server // nil without an outbox
	network       *proxy.Network
	loginProxy    *httptest.Server // nil without the feature CentrifugoLogin
	rawBackend    *httptest.Server // nil without the feature RawPaths
	ledger        ledger.Ledger
	disconnects   *disconnects
	busy, private *feed // feeds with history, in a run with a Combination
	// A feed with history of a tenant that uses the shared keys, in a run with a Combination.
	sharedKeyed                *feed
	balancer, clients, traffic *group
	fail                       context.CancelCauseFunc

	// Owned by the goroutine that calls Run.
	began          time.Time
	feeds          []*feed
	performed      map[Cause]int
	undelivered    map[Cause]uint64
	relayed        int // see Result.Relayed
	longestPause   time.Duration
	classChanges   int
	closedChannels int
	addedRules     []addedRule
	invalid        []invalidKeys
	probing        *group // stops after each step of a Combination
	names          int    // the number of channels and users that actions have created

	acting       atomic.Bool           // an action is in progress
	surge        atomic.Pointer[surge] // nil outside of a surge
	drops        atomic.Int64
	reportedPeak atomic.Int64

	mu      sync.Mutex
	members []*member       // guarded by mu
	links   map[route]*link // guarded by mu
	logMu   sync.Mutex
}

// group is a set of goroutines that stop together.
type group struct {
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
}

func newGroup(ctx context.Context) *group {
	g := new(group)
	g.ctx, g.cancel = context.WithCancel(ctx)
	return g
}

func (g *group) start(f func(context.Context)) { g.running.Go(func() { f(g.ctx) }) }

func (g *group) stop() {
	g.cancel()
	g.running.Wait()
}

// Run performs a soak test. If ctx ends during the test, Run returns the result so far. It returns an
// error if the cluster or the clients cannot start, or if an action of a Schedule fails.
func Run(ctx context.Context, cfg Config) (*Result, error) {
	if err := cfg.Validate(); err != nil {
		return nil, fmt.Errorf("soak: %w", err)
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	r := &run{
		config:      cfg,
		network:     proxy.NewNetwork(0),
		links:       map[route]*link{},
		disconnects: newDisconnects(),
		balancer:    newGroup(ctx),
		clients:     newGroup(ctx),
		traffic:     newGroup(ctx),
		fail:        fail,
		began:       time.Now(),
		undelivered: map[Cause]uint64{},
		performed:   map[Cause]int{},
	}
	if cfg.has(CentrifugoLogin) {
		r.loginProxy = startLoginProxy()
		defer r.loginProxy.Close()
	}
	if cfg.has(RawPaths) {
		r.rawBackend = startRawBackend()
		defer r.rawBackend.Close()
	}
	defer r.close()
	defer r.balancer.stop()
	defer r.clients.stop()
	defer r.traffic.stop()
	if err := r.open(ctx); err != nil {
		return nil, fmt.Errorf("soak: %w", err)
	}
	if err := r.connect(ctx); err != nil {
		return nil, fmt.Errorf("soak: %w", err)
	}
	result, err := r.measure(ctx)
	if err != nil {
		return nil, fmt.Errorf("soak: %w", err)
	}
	return result, nil
}

// progress reports a step of the run.
func (r *run) progress(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	fmt.Fprintf(r.config.Progress, "%v: %s\n", time.Since(r.began).Round(time.Second), text)
	r.log("soak %s %s", time.Now().Format(time.RFC3339Nano), text)
}

func (r *run) log(format string, args ...any) {
	if r.config.Log != nil {
		r.logMu.Lock()
		defer r.logMu.Unlock()
		fmt.Fprintf(r.config.Log, format+"\n", args...)
	}
}

// retry calls try until it succeeds or settleTimeout has passed, and returns the last error.
func retry(ctx context.Context, try func() error) error {
	for deadline := time.Now().Add(settleTimeout); ; {
		err := try()
		if err == nil || time.Now().After(deadline) {
			return err
		}
		if !ticks.Sleep(ctx, pollInterval) {
			return err
		}
	}
}

// balance puts a node behind its region's load balancer.
func (r *run) balance(g *region, n *testbed.Node) {
	g.Front.Route(n.ID, n.Edge)
	r.balancer.start(func(ctx context.Context) { g.Balance(ctx, n) })
}

// connect starts the load balancers and the clients, and waits until all clients have subscribed.
func (r *run) connect(ctx context.Context) error {
	warmUp, cancel := context.WithTimeout(ctx, testbed.StepTimeout)
	defer cancel()
	for _, g := range r.regions {
		for _, n := range g.Nodes() {
			r.balance(g, n)
		}
		// In a Combination, this publication would stay at the start of the stream and simplify every recovery.
		if r.config.Combination == nil &&
			!r.publishNext(warmUp, r.newFeed(g, mainTenant, "feed.ready", ledger.Feed{})) {
			return fmt.Errorf("the cluster does not accept publications: %w", context.Cause(warmUp))
		}
	}
	if r.config.Combination == nil {
		r.populateEvenly(ctx)
	} else {
		r.populateCombination()
	}
	if err := awaitOnline(ctx, r.permitted()); err != nil || ctx.Err() != nil {
		return errors.Join(fmt.Errorf("%w; check the limit on open files", err), context.Cause(ctx))
	}
	return nil
}

// awaitOnline waits until each of the given clients has been seen online.
func awaitOnline(ctx context.Context, all []*member) error {
	offline := slices.Clone(all)
	return retry(ctx, func() error {
		offline = slices.DeleteFunc(offline, (*member).IsOnline)
		if len(offline) == 0 {
			return nil
		}
		return fmt.Errorf("%d clients are not subscribed, including %s", len(offline), offline[0].Account)
	})
}

// measure publishes and performs the actions.
func (r *run) measure(ctx context.Context) (*Result, error) {
	var before reading
	if r.config.Combination == nil {
		before = r.readReported(ctx)
	}
	r.began = time.Now()
	r.disconnects.start()
	for _, f := range r.feeds {
		r.traffic.start(func(ctx context.Context) { r.publishLoop(ctx, f) })
	}
	r.traffic.start(r.dropLoop)
	result := &Result{Config: r.config}
	if r.config.Combination != nil {
		if err := r.followSteps(ctx); err != nil && ctx.Err() == nil && !errors.Is(err, errViolation) {
			r.ledger.Report(ledger.Availability, "%v", err)
		}
	} else {
		r.traffic.start(r.scrapeLoop)
		if err := r.followSchedule(ctx); err != nil && ctx.Err() == nil {
			return nil, err
		}
		r.traffic.stop()
		if ctx.Err() == nil {
			result.Stalled = r.checkLastPublication(ctx)
			result.Reported = r.readReported(ctx).since(before)
		}
	}
	deliveries := map[subscriber.Kind]ledger.Deliveries{}
	for _, m := range r.permitted() {
		sum := deliveries[m.Kind]
		sum.Add(m.Account.Deliveries())
		deliveries[m.Kind] = sum
	}
	r.performed[Dropped] = int(r.drops.Load())
	r.disconnects.fill(result, r.performed, deliveries)
	for i, c := range result.Causes {
		result.Causes[i].Undelivered = r.undelivered[c.Cause]
	}
	result.Relayed = r.relayed
	result.Violations, _ = r.ledger.Violations()
	result.LongestPause = r.longestPause
	result.ReportedPeak = int(r.reportedPeak.Load())
	result.Elapsed = time.Since(r.began)
	return result, nil
}

// followSchedule performs the actions that are due before the end of the run, one at a time.
func (r *run) followSchedule(ctx context.Context) error {
	for turn := 0; ; turn++ {
		action, at := r.config.Schedule.next(r.performed)
		if action == "" || at >= r.config.Length || time.Since(r.began) >= r.config.Length {
			ticks.Sleep(ctx, time.Until(r.began.Add(r.config.Length)))
			return nil
		}
		if !ticks.Sleep(ctx, time.Until(r.began.Add(at))) {
			return nil
		}
		step := Step{Action: action, Node: turn}
		if action == Pause {
			step.Length = r.config.Schedule.PauseLength
		}
		if err := r.measureStep(ctx, step); err != nil {
			return err
		}
	}
}

// measureStep performs a step, and counts the confirmed messages that it keeps from the clients.
func (r *run) measureStep(ctx context.Context, s Step) error {
	r.acting.Store(true)
	defer r.acting.Store(false)
	_ = awaitOnline(ctx, r.permitted()) // a dropped client may still be away
	before := r.countUndelivered(ctx)
	if err := r.performStep(ctx, s); err != nil {
		return err
	}
	r.undelivered[s.Action] += r.countUndelivered(ctx) - before
	return nil
}

// countUndelivered returns how many confirmed messages the clients lack so far, with or without a notice.
func (r *run) countUndelivered(ctx context.Context) (sum uint64) {
	_ = r.check(ctx, everyFeed, settleTimeout) // the result lists the violations
	for _, m := range r.permitted() {
		d := m.Account.Deliveries()
		sum += d.Missed + d.Lost + d.Excused
	}
	return sum
}

// performStep performs a step, and waits until the cluster is healthy and the clients have returned.
func (r *run) performStep(ctx context.Context, s Step) error {
	r.progress("%v", s)
	defer r.acting.Store(r.acting.Swap(true))
	r.disconnects.attribute(s.Action)
	defer r.disconnects.attribute(Unexplained)
	r.performed[s.Action]++
	if err := r.perform(ctx, s); err != nil {
		return fmt.Errorf("%v: %w", s, err)
	}
	_ = awaitOnline(ctx, r.permitted()) // the next check reports the clients that never return
	return nil
}

// checkLastPublication publishes once more on each channel, and returns the number of clients that
// do not receive that publication.
func (r *run) checkLastPublication(ctx context.Context) (stalled int) {
	_ = awaitOnline(ctx, r.permitted()) // a client that is offline does not receive the publication
	publishing, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	for _, f := range r.feeds {
		if !f.FromClient && !r.publishNext(publishing, f) {
			return r.config.Clients
		}
	}
	return awaitCheckpoint(ctx, r.ledger.Checkpoint(everyFeed), settleTimeout)
}

// dropLoop cuts the connection of one client after another while no action is in progress. A measurement
// cuts only SDK clients, because the reconnect times of the others describe no published client.
func (r *run) dropLoop(ctx context.Context) {
	next := 0
	for r.config.DropEvery > 0 && ticks.Sleep(ctx, r.config.DropEvery) {
		all := r.permitted()
		for tried := 0; tried < len(all) && !r.acting.Load(); tried++ {
			next = (next + 1) % len(all)
			mayDrop := all[next].Kind.IsSDK() || r.config.Combination != nil
			if !mayDrop {
				continue
			}
			if all[next].Drop() {
				r.drops.Add(1)
				break
			}
		}
	}
}

// scrapeLoop records the highest value of the cluster's own count of the disconnects in the last five minutes.
func (r *run) scrapeLoop(ctx context.Context) {
	for ticks.Sleep(ctx, scrapeInterval) {
		for _, n := range r.regions[0].Nodes() {
			metrics, _ := n.Metrics(ctx) // a node that is down reports nothing
			r.reportedPeak.Store(max(r.reportedPeak.Load(), int64(metrics.Sum("hawser_journal_disconnects"))))
		}
	}
}
