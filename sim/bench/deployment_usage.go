package bench

import (
	"context"
	"fmt"
	"time"

	"hawser/sim/bench/server"
	"hawser/sim/testbed"
)

// processes returns the nodes, followed by the Redis servers.
func (d *deployment) processes() []*testbed.Node {
	return append(d.cluster.Nodes(), d.redis.servers...)
}

// procMeters reads /proc, so measuring costs the servers nothing.
func procMeters(nodes []*testbed.Node) (all server.Meters) {
	for _, n := range nodes {
		all = append(all, server.NewMeter("", n.Process().Pid()))
	}
	return all
}

// adminMeters reads the servers' metrics, which include the Go heap and do not require Linux. If NATS runs in a
// separate process, that process is included to keep comparisons fair.
func (d *deployment) adminMeters() (all server.Meters) {
	for _, n := range d.cluster.Nodes() {
		all = append(all, meterOf(n))
	}
	if d.broker != nil {
		all = append(all, server.NewMeter("http://"+d.broker.Addrs.Admin, 0))
	}
	return all
}

func meterOf(n *testbed.Node) server.Meter { return server.NewMeter("http://"+n.Admin, 0) }

// sumMetric returns the total of a metric across all nodes.
func (d *deployment) sumMetric(ctx context.Context, name string) (sum float64, err error) {
	for _, n := range d.cluster.Nodes() {
		m, err := n.Metrics(ctx)
		if err != nil {
			return 0, fmt.Errorf("measure %s: %w", n.ID, err)
		}
		sum += m[name]
	}
	return sum, nil
}

// cpuUse is the CPU time that some servers have spent during a period.
type cpuUse struct{ spent, period time.Duration }

// measureCPU returns the CPU use during the work.
func measureCPU(ctx context.Context, meter server.Meter, work func() error) (cpuUse, error) {
	before, err := meter.Read(ctx)
	if err != nil {
		return cpuUse{}, err
	}
	began := time.Now()
	if err := work(); err != nil {
		return cpuUse{}, err
	}
	period := time.Since(began)
	after, err := meter.Read(ctx)
	return cpuUse{after.CPU - before.CPU, period}, err
}

// cpus returns the mean number of busy CPUs.
func (u cpuUse) cpus() float64 { return u.spent.Seconds() / u.period.Seconds() }

// addCost adds the CPU time for each of n operations in the given unit, unless n is 0.
func (r *Run) addCost(name string, u cpuUse, unit time.Duration, n int) {
	r.addCPU(server.Usage{}, server.Usage{CPU: u.spent}, true, unit, name, n)
}
