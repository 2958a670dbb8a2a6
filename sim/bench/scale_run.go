package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"hawser/proto/support/ticks"
)

const (
	// stallTimeout limits an operation on a cluster without faults.
	stallTimeout = 2 * time.Minute
	// scalePatience is how long the cluster may make no progress after a fault. It exceeds a shortage of CPU time of
	// two minutes, together with the time that the cluster then needs to catch up.
	scalePatience    = 5 * time.Minute
	statusInterval   = 500 * time.Millisecond
	progressInterval = 10 * time.Second
)

// scaleRun is the workload of `hawser bench scale`.
type scaleRun struct {
	// Immutable.
	*trial
	options scaleOptions
	filling *filling // nil without --fill

	reactions reactionMeter // the nodes' output updates it

	log     *os.File // nil without --log
	workers scaleWorkers
	reads   readMeter
	usage   phaseMeter
	relays  bool        // a node may relay its clients to another node
	epoch   string      // of historyStream, at the end of the previous step
	killed  string      // the client address of the node that is down, or ""
	empty   []nodeUsage // before any client connects
}

func (s *scaleRun) listPhases() []trialPhase {
	optional := func(name string, run func(context.Context, *Run) error) trialPhase {
		return trialPhase{name, slices.Contains(s.options.phases, name), run}
	}
	return []trialPhase{
		{"cluster", true, s.form},
		{"fill", s.filling != nil, s.fill},
		{"empty", true, s.measureEmpty},
		optional("costs", s.runCosts),
		{"connect", true, s.connect},
		{"steady", true, s.startTraffic},
		optional("kill-node", s.killNode),
		optional("kill-core", s.killCore),
		optional("upgrade", s.upgrade),
		optional("store", s.store),
	}
}

func (s *scaleRun) closeClients() {
	s.workers.close()
	if s.log != nil {
		_ = s.log.Close() // the log does not affect the results
	}
}

func (s *scaleRun) measureEmpty(ctx context.Context, _ *Run) (err error) {
	s.empty, err = s.measureNodes(ctx)
	return err
}

// connect starts one worker after another, waits until all clients have subscribed, and measures the nodes' memory.
func (s *scaleRun) connect(ctx context.Context, _ *Run) error {
	o := s.options
	if _, err := s.takeMeasurements(ctx, "costs"); err != nil { // the earlier work does not belong to this phase
		return err
	}
	s.progress("connecting %d clients", o.conns)
	began := time.Now()
	for _, plan := range s.workerPlans() {
		if err := s.startWorker(plan); err != nil {
			return err
		}
		if err := s.awaitClients(ctx, plan.First+plan.Clients); err != nil {
			return err
		}
	}
	took := time.Since(began)
	counts, err := s.workers.call(ctx, orderCheck)
	if err != nil {
		return err
	}
	measured, err := s.takeMeasurements(ctx, "connect")
	if err != nil {
		return err
	}
	var r Run
	r.add("connect_seconds", took.Seconds())
	r.add("connections_per_second", float64(o.conns)/took.Seconds())
	r.add("failed_attempts_count", float64(counts.Failed))
	r.add("centrifugo_clients_count", float64(o.countCentrifugoClients()))
	r.Values = append(r.Values, measured...)
	if counts.FirstError != "" {
		s.progress("first connection error: %s", counts.FirstError)
	}
	s.record("connect", r)
	if err := s.recordMemory(ctx); err != nil {
		return err
	}
	_, err = s.takeUsage() // the garbage collections do not belong to the steady traffic
	return err
}

func (o scaleOptions) countCentrifugoClients() (count int) {
	for number := range o.conns {
		if usesCentrifugo(number, o.centrifugoShare) {
			count++
		}
	}
	return count
}

// startWorker leaves a worker its normal priority, unlike a client node. A starved worker would answer pings late,
// and the nodes would rightly close its clients. The window limits the CPU time that the workers can take.
func (s *scaleRun) startWorker(plan populationPlan) error {
	if !s.options.isCrowded() {
		return s.workers.start(s.launch, plan)
	}
	return s.options.schedule(func() error { return s.workers.start(withEnvironment(s.launch, "GOMAXPROCS=1"), plan) })
}

// workerPlans divides the clients, the reconnects and the traffic among the workers.
func (s *scaleRun) workerPlans() (plans []populationPlan) {
	o := s.options
	count := (o.conns + o.workerConns - 1) / o.workerConns
	for i := range count {
		p := s.plan
		p.First = o.conns * i / count
		p.Clients = o.conns*(i+1)/count - p.First
		share := float64(p.Clients) / float64(o.conns)
		p.Window, p.ReconnectWindow = o.window, (o.window+count-1)/count
		p.ConnectRate, p.PublishRate, p.RoomRate = float64(o.rate), share*o.publishRate, share*o.roomRate
		p.LedgerTimeout = scalePatience
		p.InSeries = o.isCrowded()
		p.Channels, p.CentrifugoShare = o.channels, o.centrifugoShare
		plans = append(plans, p)
	}
	return plans
}

// awaitClients waits until the given number of clients is connected. It fails if the number stops growing.
func (s *scaleRun) awaitClients(ctx context.Context, want int) error {
	previous, grew, printed := 0, time.Now(), time.Now()
	for {
		counts, err := s.workers.call(ctx, orderStatus)
		if err != nil || counts.Up == want {
			return err
		}
		if counts.Up > previous {
			grew = time.Now()
		}
		previous = counts.Up
		if time.Since(grew) > scalePatience {
			counts, err = s.workers.call(ctx, orderCheck)
			stalled := fmt.Errorf("only %d of %d clients have connected; first error: %s",
				previous, s.options.conns, counts.FirstError)
			return errors.Join(stalled, err)
		}
		if time.Since(printed) > progressInterval {
			s.progress("%d of %d clients are connected", counts.Up, s.options.conns)
			printed = time.Now()
		}
		if err := pause(ctx, statusInterval); err != nil {
			return err
		}
	}
}

func (s *scaleRun) awaitRecovery(ctx context.Context) error {
	return s.awaitClients(ctx, s.options.conns)
}

// retryPatiently repeats a request to the cluster until it succeeds, for at most scalePatience.
func retryPatiently(ctx context.Context, request func(context.Context) error) (last error) {
	ctx, cancel := withTimeLimit(ctx, scalePatience)
	defer cancel()
	err := ticks.Await(ctx, statusInterval, func() bool {
		ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
		defer cancel()
		last = request(ctx)
		return last == nil
	})
	return errors.Join(err, last)
}
