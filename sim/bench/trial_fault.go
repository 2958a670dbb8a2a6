package bench

import (
	"context"
	"time"

	"hawser/proto/latency"
	"hawser/sim/testbed"
)

// quietPeriod is how long all clients must stay connected before the cluster is considered
// to have recovered from a fault. Relayed clients detect a failed node later than directly
// connected clients do.
const quietPeriod = 2 * time.Second

// disturb causes a fault, lets the traffic continue for the given time, and waits until all clients are back.
func (t *trial) disturb(ctx context.Context, hold time.Duration, fault func() error) error {
	if err := fault(); err != nil {
		return err
	}
	if err := pause(ctx, hold); err != nil {
		return err
	}
	return t.workload.awaitRecovery(ctx)
}

// crash is like disturb, and its fault is to kill a node. The node stays down.
func (t *trial) crash(ctx context.Context, hold time.Duration, victim *testbed.Node) error {
	return t.disturb(ctx, hold, func() error {
		victim.Kill()
		return nil
	})
}

// addOutage adds how many clients were disconnected, and for how long.
func (t *trial) addOutage(r *Run, count clientStats) {
	r.add("cut_percent", 100*float64(count.cuts)/float64(t.preset.conns))
	if count.cuts > 0 {
		r.addBack(&count.back)
		t.progress("%d connections lost; first error: %v", count.cuts, count.first)
	}
}

// addBack records the quantiles of the time that clients took to reconnect.
func (r *Run) addBack(h *latency.Histogram) {
	for _, q := range []struct {
		name string
		q    float64
	}{{"p50", 0.5}, {"p99", 0.99}, {"last", 1}} {
		r.add("back_"+q.name+"_ms", float64(h.Quantile(q.q).Microseconds())/1000)
	}
}
