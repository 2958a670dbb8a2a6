package bench

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"hawser/proto/support/ticks"
	"hawser/sim/testbed"
)

// readSampling is how often the counters are read during an upgrade, which resets them.
const readSampling = 5 * time.Second

// readCounters lists the results that describe the nodes' reads of the streams, with their metrics.
var readCounters = [...]struct{ result, metric string }{
	{"history_lookups_count", "hawser_fabric_history_checks_total"},
	{"failed_stream_reads_count", "hawser_fabric_stream_read_errors_total"},
}

// readCounts holds a value for each of readCounters.
type readCounts [len(readCounters)]float64

// incarnation identifies a node between two resets of its counters. An upgrade keeps the process ID.
type incarnation struct {
	pid      int
	upgrades float64
}

// readMeter adds up readCounters over all nodes, through restarts and upgrades. The zero value is ready to use.
type readMeter struct {
	mu     sync.Mutex
	latest map[incarnation]readCounts // guarded by mu
	growth readCounts                 // since the last call of take; guarded by mu
}

// sample reads the counters of the running nodes. It reports whether all of them have responded.
func (m *readMeter) sample(ctx context.Context, nodes []*testbed.Node) bool {
	var reading errgroup.Group
	for _, n := range nodes {
		if p := n.Process(); p.Running() {
			reading.Go(func() error {
				metrics, err := n.Metrics(ctx)
				if err == nil {
					m.record(p.Pid(), metrics)
				}
				return err
			})
		}
	}
	return reading.Wait() == nil
}

// sampleDuring calls work, and samples the counters until it returns.
func (m *readMeter) sampleDuring(ctx context.Context, nodes []*testbed.Node, work func() error) error {
	var sampling sync.WaitGroup
	defer sampling.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	sampling.Go(func() {
		for ticks.Sleep(ctx, readSampling) {
			m.sample(ctx, nodes)
		}
	})
	return work()
}

func (m *readMeter) record(pid int, metrics testbed.Metrics) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.latest == nil {
		m.latest = make(map[incarnation]readCounts)
	}
	key := incarnation{pid, metrics[`hawser_node_upgrades_total{outcome="done"}`]}
	counts := m.latest[key]
	for i, c := range readCounters {
		growth := max(0, metrics.Sum(c.metric)-counts[i])
		counts[i] += growth
		m.growth[i] += growth
	}
	m.latest[key] = counts
}

// take returns the growth of the counters since the previous call.
func (m *readMeter) take() (growth readCounts) {
	m.mu.Lock()
	defer m.mu.Unlock()
	growth, m.growth = m.growth, readCounts{}
	return growth
}

// takeReads returns the nodes' reads since the previous call, as results of the named step.
func (s *scaleRun) takeReads(ctx context.Context, step string) (values []Value) {
	if !s.reads.sample(ctx, s.cluster.Nodes()) {
		s.addNote(step + ": a node did not return its metrics, so its reads may count for a later step")
	}
	for i, growth := range s.reads.take() {
		values = append(values, Value{readCounters[i].result, growth})
	}
	return values
}
