package bench

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// The clients whose latency the storm scenario measures. Their traffic alone is a light load.
const (
	stormListeners = 50
	stormInterval  = 10 * time.Millisecond
	stormChannel   = "bench.listen"
)

var storm = scenario{"storm", "Measure the delivery latency of connected clients while many others connect", runStorm}

func runStorm(ctx context.Context, t *target, o options) ([]Run, error) {
	listeners, err := newSwarm(t.swarmConfig(o))
	if err != nil {
		return nil, err
	}
	defer t.closeSwarm(listeners)
	arriving, err := newSwarm(t.swarmConfig(o))
	if err != nil {
		return nil, err
	}
	defer arriving.close()
	if _, err := listeners.join(ctx, stormListeners, sameChannel(stormChannel)); err != nil {
		return nil, err
	}
	publisher, err := t.publisher(ctx, o, stormChannel)
	if err != nil {
		return nil, err
	}
	defer publisher.close()
	listeners.setScript(func(l *loop) script { return counter{l} })
	f := &fanout{target: t, options: o, swarm: listeners, publisher: publisher, payload: newStampedPayload(o.payload)}
	calm, err := f.measureDuring(ctx, "before", func() error { return pause(ctx, o.duration) })
	if err != nil {
		return nil, err
	}
	var took time.Duration
	during, err := f.measureDuring(ctx, "during", func() error {
		defer func(begin time.Time) { took = time.Since(begin) }(time.Now())
		return arriving.connect(ctx, o.conns, o.rate, sameChannel("bench.connect"))
	})
	arrived := arriving.takeCounts()
	during.add("connections_per_second", float64(arrived.joined)/took.Seconds())
	during.add("failed_count", float64(arrived.failed))
	return []Run{calm, during}, err
}

// measureDuring publishes at a fixed rate until load returns. Each latency starts when the publication
// was due, so a stall counts for every publication that it has delayed.
func (f *fanout) measureDuring(ctx context.Context, name string, load func() error) (Run, error) {
	first, lostBefore := f.number, f.swarm.lostCount(f.number)
	loading, stop := context.WithCancel(ctx)
	var publishing sync.WaitGroup
	var publishErr error
	publishing.Go(func() {
		for due := f.swarm.now(); publishErr == nil; {
			putStamp(f.payload, f.number, due)
			f.number++
			publishErr = f.publishNow(ctx)
			if due += stormInterval; pause(loading, due-f.swarm.now()) != nil {
				return
			}
		}
	})
	loadErr := load()
	stop()
	publishing.Wait()
	_, err := f.swarm.awaitReceived(ctx, int(f.number-first)*stormListeners, f.options.tolerance)
	sum := f.swarm.takeCounts()
	r := Run{Target: f.target.name, Scenario: "storm", Case: name, Conns: f.options.conns}
	r.add("deliveries_count", float64(sum.deliveries.Total()))
	r.add("lost_count", float64(f.swarm.lostCount(f.number)-lostBefore))
	r.addLatency("delivery", &sum.deliveries)
	return r, errors.Join(loadErr, publishErr, err)
}

func (f *fanout) publishNow(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, socketTimeout)
	defer cancel()
	if err := errors.Join(f.publisher.publish(f.payload), f.publisher.flush(ctx)); err != nil {
		return fmt.Errorf("bench: publish: %w", err)
	}
	return nil
}
