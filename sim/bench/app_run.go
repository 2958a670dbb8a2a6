package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"hawser/proto/latency"
	"hawser/proto/support/ticks"
	"hawser/sim/testbed"
	"hawser/sim/testbed/ledger"
)

const (
	// calmTime separates a measurement from the work that the previous phase has left behind.
	calmTime = 3 * time.Second
	// maxEmptyTime limits the measurement of the empty cluster, which need not wait for the clients' pings.
	maxEmptyTime = 10 * time.Second
	// The phase "reconnect" closes appDrops sockets. It pauses for dropInterval after each client has returned.
	appDrops     = 500
	dropInterval = 10 * time.Millisecond
)

// appProduct is the name of a target of `hawser bench app`.
type appProduct string

const (
	appHawser            appProduct = "hawser"
	appBareStream        appProduct = "bare-stream"
	appCentrifugo        appProduct = "centrifugo"
	appDurableCentrifugo appProduct = "centrifugo-durable"
)

// appRun is the workload of `hawser bench app`.
type appRun struct {
	// Immutable.
	*trial
	options appOptions
	product appProduct

	// Set by the function that starts the servers.
	victim         func() (*testbed.Node, error) // chooses the node to kill
	measureHistory func() (bytes float64, err error)
	idLifetime     time.Duration // how long the servers remember the ID of a publication that has no idempotency key

	filling    *filling // nil without --fill
	population *population
	empty      appUsage // just before the first client connects
	totals     appTotals
}

func newAppRun(t *trial, o appOptions, product appProduct) *appRun {
	a := &appRun{trial: t, options: o, product: product}
	a.plan = populationPlan{
		Engine:      o.engine,
		Clients:     o.conns,
		RoomSize:    o.roomSize,
		Window:      o.window, // without a limit, the handshakes after a crash can delay each other until all time out
		ConnectRate: float64(o.rate),
		PublishRate: o.publishRate,
		RoomRate:    o.roomRate,
		App:         &appPlan{PayloadBytes: o.payload},
	}
	if o.fill.size > 0 {
		a.filling = newFilling(o.fill.size, o.payload, a.plan.historyChannels())
	}
	return a
}

// listPhases puts the crash last, because the killed node stays down.
func (a *appRun) listPhases() []trialPhase {
	o, start := a.options, a.startCentrifugo
	switch a.product {
	case appBareStream:
		return a.listStreamPhases()
	case appHawser:
		start = a.startHawser
	}
	return []trialPhase{
		{"start", true, start},
		{"empty", true, a.measureEmpty},
		{"store", o.stored > 0, a.store},
		{"fill", o.fill.size > 0, a.fill}, // later, so that it decides where each channel's last message lies
		{"connect", true, a.connect},
		{"idle", o.idle > 0, a.idle},
		{"steady", true, a.steady},
		{"reconnect", true, a.reconnect},
		{"sweep", len(o.sweep) > 0, a.sweep},
		{"saturation", o.saturate, a.saturate},
		{"crash", true, a.measureCrash},
		{"total", true, a.addTotals},
	}
}

func (a *appRun) closeClients() {
	if a.population != nil {
		a.population.close()
	}
}

// fill stores the history of --fill.
func (a *appRun) fill(ctx context.Context, r *Run) error {
	a.addNote("with --fill, the memory per connection is unreliable, " +
		"because the servers also cache and release stored history")
	err := a.filling.run(ctx, a.plan, r, a.measureHistory)
	if err == nil {
		a.empty, err = a.readUsage(ctx)
	}
	return err
}

// measureEmpty measures the servers without clients or history.
func (a *appRun) measureEmpty(ctx context.Context, r *Run) (err error) {
	d := min(a.options.idle, maxEmptyTime)
	if err := pause(ctx, min(d, calmTime)); err != nil {
		return err
	}
	if d > 0 {
		load, err := a.observe(ctx, d)
		if err != nil {
			return err
		}
		r.add("server_cpu_percent", load.cpuPercent)
		r.add("memory_megabytes", load.memory/1e6)
	}
	a.empty, err = a.readUsage(ctx)
	return err
}

// connect measures the CPU time until every client has subscribed and has the member list of its room.
func (a *appRun) connect(ctx context.Context, r *Run) error {
	use, err := measureCPU(ctx, a.meters(), func() (err error) {
		if a.population, err = newPopulation(a.plan); err != nil {
			return err
		}
		duration := time.Duration(a.options.conns) * intervalOf(a.plan.ConnectRate)
		return a.profile(ctx, "connect", duration, func() error { return a.awaitClients(ctx, 0) })
	})
	if err != nil {
		return err
	}
	counts := a.check(ctx)
	a.totals.add(counts)
	r.addCost("server_cpu_us_per_connection", use, time.Microsecond, a.options.conns)
	r.add("failed_attempts_count", float64(counts.Failed))
	r.add("presence_events_count", float64(counts.PresenceEvents))
	return nil
}

// idle measures the connected clients without publications.
func (a *appRun) idle(ctx context.Context, r *Run) error {
	load, err := a.observe(ctx, a.options.idle)
	if err != nil {
		return err
	}
	counts := a.check(ctx)
	a.totals.add(counts)
	a.addLoad(r, load)
	r.add("disconnected_count", float64(counts.Failed))
	return nil
}

// steady measures the traffic without a fault. It forces no garbage collection, so the memory is what an
// operator would see.
func (a *appRun) steady(ctx context.Context, r *Run) error {
	o, traffic := a.options, a.population.traffic
	traffic.start(ctx, a.plan)
	var load appLoad
	err := a.profile(ctx, "steady", o.duration, func() (err error) {
		load, err = a.observe(ctx, o.duration)
		return err
	})
	if err != nil {
		return err
	}
	traffic.finish()
	counts := a.check(ctx)
	a.totals.add(counts)
	r.add("empty_rss_megabytes", float64(a.empty.RSS)/1e6)
	r.add("rss_megabytes", load.rss/1e6)
	r.add("rss_bytes_per_connection", (load.rss-float64(a.empty.RSS))/float64(o.conns))
	a.addLoad(r, load)
	r.addTraffic(counts)
	r.add("disconnected_count", float64(counts.Failed))
	r.add("failed_count", float64(counts.FailedCalls))
	r.add("lost_count", float64(counts.Deliveries.Lost+counts.Deliveries.Missed))
	r.add("duplicated_count", float64(counts.Deliveries.Repeated))
	return nil
}

// reconnect closes one socket at a time under the steady traffic, and measures how long its client takes to
// restore both subscriptions.
func (a *appRun) reconnect(ctx context.Context, r *Run) error {
	p := a.population
	p.traffic.start(ctx, a.plan)
	for _, client := range p.clients.all[:min(appDrops, len(p.clients.all))] {
		client.drop()
		if err := errors.Join(p.clients.awaitConnected(ctx, 0), pause(ctx, dropInterval)); err != nil {
			return err
		}
	}
	if err := a.awaitClients(ctx, 0); err != nil {
		return err
	}
	p.traffic.finish()
	clients := p.clients.takeCounts()
	a.totals.add(a.check(ctx))
	r.add("dropped_count", float64(clients.back.Total()))
	r.addBack(&clients.back)
	return nil
}

// measureCrash kills a node under traffic. The node stays down.
func (a *appRun) measureCrash(ctx context.Context, r *Run) error {
	p := a.population
	if err := a.awaitClients(ctx, 0); err != nil { // an overload may have disconnected some
		return err
	}
	p.traffic.start(ctx, a.plan)
	if err := pause(ctx, calmTime); err != nil {
		return err
	}
	a.totals.add(a.check(ctx))
	victim, err := a.victim()
	if err != nil {
		return err
	}
	// Neither product stores the rooms' publications, so the ledger must count their losses instead of
	// waiting for them.
	defer p.ledger.Except(ledger.Exception{
		Loss: func(ledger.Client, *ledger.Feed, string) bool { return true },
		Lead: time.Second,
	})()
	if err := a.crash(ctx, a.options.afterCrash, victim); err != nil {
		return err
	}
	p.traffic.finish()
	clients := p.clients.takeCounts()
	counts := a.check(ctx)
	a.totals.add(counts)
	if err := context.Cause(ctx); err != nil { // an interrupted check counts the pending publications as lost
		return err
	}
	faults := a.countFaults()
	a.addOutage(r, clients)
	r.add("member_list_max_ms", float64(counts.LongestMemberList.Microseconds())/1000)
	r.addTraffic(counts)
	r.add("failed_calls_count", float64(counts.FailedCalls))
	r.addFaults(faults)
	r.add("presence_events_count", float64(counts.PresenceEvents))
	return nil
}

// awaitClients waits until all clients have their subscriptions and member lists, and none has changed for
// the given period.
func (a *appRun) awaitClients(ctx context.Context, calm time.Duration) error {
	if err := a.population.clients.awaitConnected(ctx, calm); err != nil {
		return err
	}
	ctx, cancel := withTimeLimit(ctx, clusterWait)
	defer cancel()
	if err := ticks.Await(ctx, 20*time.Millisecond, a.population.hasMemberLists); err != nil {
		return fmt.Errorf("wait for the member lists: %w", err)
	}
	return nil
}

func (a *appRun) awaitRecovery(ctx context.Context) error { return a.awaitClients(ctx, quietPeriod) }

// check returns the events since the previous check, and prints the first error of each kind.
func (a *appRun) check(ctx context.Context) scaleCounts {
	counts := a.population.check(ctx)
	for _, text := range append([]string{counts.FirstError, counts.FirstCallError}, counts.Examples...) {
		if text != "" {
			a.progress("%s", text)
		}
	}
	return counts
}

// addTraffic adds the amount of traffic and its latencies.
func (r *Run) addTraffic(c scaleCounts) {
	r.add("publications_count", float64(c.Confirmed))
	r.add("deliveries_count", float64(c.Deliveries.Received))
	r.add("room_missed_count", float64(c.Deliveries.Excused))
	r.addLatency("personal", histogramOf(c.Delays))
	r.addLatency("room", histogramOf(c.RoomDelays))
}

func histogramOf(durations []time.Duration) *latency.Histogram {
	h := new(latency.Histogram)
	for _, d := range durations {
		h.Add(d, 1)
	}
	return h
}

// profile calls run. With --cpu-profiles, it also profiles every hawser node for the given duration.
func (a *appRun) profile(ctx context.Context, phase string, d time.Duration, run func() error) error {
	if a.options.profiles == "" || a.product != appHawser {
		return run()
	}
	var profiling errgroup.Group
	for _, n := range a.cluster.Nodes() {
		profiling.Go(func() error {
			profile, err := n.CPUProfile(ctx, d)
			if err != nil {
				return fmt.Errorf("profile %s: %w", n.ID, err)
			}
			return os.WriteFile(filepath.Join(a.options.profiles, phase+"-"+n.ID+".pprof"), profile, 0o644)
		})
	}
	return errors.Join(run(), profiling.Wait())
}
