package bench

import (
	"context"
	"strconv"
)

const (
	// saturationCallers is the number of API calls that are in progress at all times during a saturation.
	saturationCallers = 64
	// sweepCallers limits the API calls during a sweep, as a backend's connection pool would. Without a limit,
	// an overload would mostly measure thousands of new HTTP connections.
	sweepCallers = 256
	// sustainedShare is the part of a sweep's rate below which the servers count as overloaded.
	sustainedShare = 0.9
)

// appThroughput is the result of publishing for --step.
type appThroughput struct {
	rate       float64 // confirmed personal publications per second
	cpuPercent float64
}

// measureThroughput starts the traffic, and finishes it after --step. The period includes the wait for the last
// confirmation, so a backlog lowers the rate.
func (a *appRun) measureThroughput(ctx context.Context, t *scaleTraffic, start func()) (appThroughput, error) {
	_, first := t.countPersonal()
	use, err := measureCPU(ctx, a.meters(), func() error {
		start()
		if err := pause(ctx, a.options.step); err != nil {
			return err
		}
		t.finish()
		return nil
	})
	if err != nil {
		return appThroughput{}, err
	}
	_, last := t.countPersonal()
	return appThroughput{rate: float64(last-first) / use.period.Seconds(), cpuPercent: 100 * use.cpus()}, nil
}

// sweep measures each rate of --sweep as a case of its own, and ends after the first overload.
func (a *appRun) sweep(ctx context.Context, _ *Run) error {
	plan, traffic := a.plan, a.population.traffic
	plan.MaxPublishing = sweepCallers
	for _, rate := range a.options.sweep {
		plan.PublishRate = float64(rate)
		earlier := a.countFaults()
		got, err := a.measureThroughput(ctx, traffic, func() { traffic.start(ctx, plan) })
		if err != nil {
			return err
		}
		r := Run{Case: strconv.Itoa(rate)}
		r.addThroughput(got)
		isOverloaded := got.rate < sustainedShare*plan.PublishRate
		a.checkStep(ctx, &r, earlier, isOverloaded)
		if isOverloaded {
			r.add("overloaded_count", 1)
			a.record("sweep", r)
			break
		}
		r.add("overloaded_count", 0)
		a.record("sweep", r)
	}
	return nil
}

// saturate measures how many personal publications per second the servers can confirm and deliver.
func (a *appRun) saturate(ctx context.Context, r *Run) error {
	earlier := a.countFaults()
	if err := a.measureSaturation(ctx, r, a.population.traffic); err != nil {
		return err
	}
	a.checkStep(ctx, r, earlier, true)
	return nil
}

func (a *appRun) measureSaturation(ctx context.Context, r *Run, t *scaleTraffic) error {
	got, err := a.measureThroughput(ctx, t, func() { t.startCallers(ctx) })
	if err != nil {
		return err
	}
	r.addThroughput(got)
	if got.rate > 0 {
		r.add("server_cpu_us_per_publication", got.cpuPercent/100/got.rate*1e6)
	}
	return nil
}

// checkStep waits for the deliveries of finished traffic, and adds their latencies and faults. Unless the
// servers were overloaded, these also count for the whole run.
func (a *appRun) checkStep(ctx context.Context, r *Run, earlier appFaults, isOverloaded bool) {
	counts := a.check(ctx)
	faults := a.countFaults().minus(earlier)
	r.addLatency("personal", histogramOf(counts.Delays))
	r.addFaults(faults)
	r.add("failed_calls_count", float64(counts.FailedCalls))
	r.add("disconnected_count", float64(counts.Failed))
	if isOverloaded {
		a.totals.exclude(faults)
	} else {
		a.totals.add(counts)
	}
}

func (r *Run) addThroughput(t appThroughput) {
	r.add("publications_per_second", t.rate)
	r.add("server_cpu_percent", t.cpuPercent)
}

// startCallers is like start, but publishes only to the personal channels, and as fast as the servers confirm.
// Each caller has its own share of the channels.
func (t *scaleTraffic) startCallers(ctx context.Context) {
	ctx, t.stop = context.WithCancel(ctx)
	loops, stopLoops := context.WithCancel(ctx)
	t.stopLoops = stopLoops
	callers := min(saturationCallers, len(t.personal))
	for i := range callers {
		own := t.personal[i*len(t.personal)/callers : (i+1)*len(t.personal)/callers]
		t.running.Go(func() {
			for n := 0; loops.Err() == nil; n++ {
				t.publish(ctx, own[n%len(own)])
			}
		})
	}
}
