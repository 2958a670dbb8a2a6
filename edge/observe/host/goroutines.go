package host

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
)

const (
	goroutineCheckInterval = 10 * time.Second
	// excessChecks is the number of consecutive checks in which the goroutine count must
	// exceed the leak threshold before a leak is reported. One check is not enough, because
	// a burst of work also creates goroutines for a short time.
	excessChecks = 6
	// profileInterval is the minimum time between goroutine profiles.
	profileInterval = 10 * time.Minute

	// baseGoroutines is the number of goroutines that a node without clients is allowed. A
	// standalone node uses about 90 goroutines, and a node in a three-node cluster uses
	// about 140.
	baseGoroutines = 150
	// toleratedExcess is the fixed part of the goroutine leak threshold. A leak is
	// suspected if the number of unexpected goroutines exceeds this value plus 10% of the
	// expected number. The HawserGoroutines alert uses the same threshold.
	toleratedExcess = 1000
)

// GoroutineOwner is a component whose number of goroutines depends on its clients.
type GoroutineOwner struct {
	// Needs returns the number of goroutines that the component currently needs.
	Needs func() int
	// Code lists the prefixes of the component's function names. They are used to exclude
	// the component's expected goroutines from a leak report.
	Code []string
}

// GoroutineBudget detects goroutine leaks. A leaked goroutine wastes its stack and keeps
// everything that it references alive.
//
// The expected number of goroutines is a constant plus the current needs of each
// GoroutineOwner. If the excess stays above a threshold, the budget takes a goroutine
// profile. The functions with the most goroutines are then reported in the log and by
// Troubles. The budget also records a short execution trace.
//
// Counting is cheap. Profiles and traces are taken only during a suspected leak, with these
// limits:
//
//   - Neither is taken if there are more than maxProfiledGoroutines goroutines.
//   - At most one profile is taken every profileInterval, and one trace every
//     traceInterval.
//   - A trace larger than maxTraceBytes is discarded.
//   - Only the newest maxTraceFiles traces are kept.
type GoroutineBudget struct {
	// Immutable after NewGoroutineBudget.
	owners   []GoroutineOwner
	leak     *conditions.Condition
	recorder recorder

	expected atomic.Int64 // at the last count, like excess
	excess   atomic.Int64
	trouble  atomic.Pointer[string] // description of the suspected goroutine leak, or nil if there is none

	// Owned by Run.
	checksAbove int       // number of consecutive checks in which the goroutine count exceeded the leak threshold
	profiledAt  time.Time // time of the last profile
}

// processExpected is the total number of goroutines expected for all nodes in this process.
// The command "hawser dev" runs several nodes in one process.
var processExpected atomic.Int64

// NewGoroutineBudget returns a GoroutineBudget that writes execution traces to dir.
func NewGoroutineBudget(dir string, log *conditions.Log, parts ...GoroutineOwner) *GoroutineBudget {
	return &GoroutineBudget{owners: parts, recorder: recorder{dir: dir, duration: traceDuration},
		leak: log.New(conditions.Kind{Began: "possible goroutine leak; see RUNBOOK.md#goroutine-leak", Over: "the number of goroutines is back to normal"})}
}

// Run checks the number of goroutines periodically until ctx is done.
func (b *GoroutineBudget) Run(ctx context.Context) {
	defer func() { processExpected.Add(-b.expected.Swap(0)) }()
	b.count()
	for ticks.Sleep(ctx, goroutineCheckInterval) {
		b.check(ctx, time.Now())
	}
}

// expectedCount returns the number of goroutines that this node currently needs.
func (b *GoroutineBudget) expectedCount() int64 {
	n := int64(baseGoroutines)
	for _, p := range b.owners {
		n += int64(p.Needs())
	}
	return n
}

// count returns the expected number of goroutines in this process. It also returns the
// excess, which is the actual number minus the expected number.
func (b *GoroutineBudget) count() (expected, excess int) {
	needs := b.expectedCount()
	expected = int(processExpected.Add(needs - b.expected.Swap(needs)))
	excess = runtime.NumGoroutine() - expected
	b.excess.Store(int64(excess))
	return expected, excess
}

// check counts the goroutines and reports a leak if the count has stayed too high for
// several consecutive checks.
func (b *GoroutineBudget) check(ctx context.Context, now time.Time) {
	expected, over := b.count()
	if over <= toleratedExcess+expected/10 {
		b.checksAbove = 0
		b.profiledAt = time.Time{}
		b.trouble.Store(nil)
		b.leak.Report(nil)
		return
	}
	if b.checksAbove++; b.checksAbove < excessChecks || now.Sub(b.profiledAt) < profileInterval {
		return
	}
	b.profiledAt = now
	text := fmt.Sprintf("%d more goroutines than expected", over)
	if all, err := profileGoroutines(); err != nil {
		text += ": " + err.Error()
	} else {
		text += ": " + b.describeExcess(all, over)
	}
	b.trouble.Store(&text)
	b.leak.Report(errors.New(text), b.recorder.record(ctx, now)...)
}

const (
	// maxReportedFunctions is the maximum number of functions in a leak report.
	maxReportedFunctions = 3
	// A leak report always lists the function with the most goroutines. It lists any other
	// function only if that function accounts for at least 1/minShareDivisor of the excess
	// goroutines.
	minShareDivisor = 10
)

// describeExcess lists the functions that account for the excess goroutines, after
// subtracting the goroutines that each GoroutineOwner is expected to use.
func (b *GoroutineBudget) describeExcess(all []goroutineGroup, over int) string {
	for _, p := range b.owners {
		needs := p.Needs()
		for i := range all { // largest groups first, because per-client goroutines are the most numerous
			if all[i].belongsTo(p) {
				n := min(all[i].count, needs)
				all[i].count -= n
				needs -= n
			}
		}
	}
	slices.SortStableFunc(all, largestFirst)
	var names []string
	for i, h := range all {
		if i == maxReportedFunctions || i > 0 && h.count < over/minShareDivisor {
			break
		}
		names = append(names, h.String())
	}
	return strings.Join(names, ", ")
}

// Troubles returns a problem report if a goroutine leak is suspected. The receiver may be
// nil.
func (b *GoroutineBudget) Troubles() []*clusterv1.Trouble {
	if b == nil {
		return nil
	}
	if text := b.trouble.Load(); text != nil {
		return []*clusterv1.Trouble{{What: "the node has " + *text, Runbook: "goroutine-leak"}}
	}
	return nil
}

var (
	expectedDesc = prometheus.NewDesc("hawser_node_expected_goroutines", "Number of goroutines that this node is expected to need for its connections and background work.", nil, nil)
	excessDesc   = prometheus.NewDesc("hawser_node_excess_goroutines", "Number of goroutines in excess of hawser_node_expected_goroutines. Values within a few hundred of zero are normal.", nil, nil)
)

// Describe implements prometheus.Collector.
func (b *GoroutineBudget) Describe(ch chan<- *prometheus.Desc) { ch <- expectedDesc; ch <- excessDesc }

// Collect implements prometheus.Collector. It reports the last count, because the NATS server does not answer while
// its disk is stalled, and the scrape must then report the disk.
func (b *GoroutineBudget) Collect(ch chan<- prometheus.Metric) {
	ch <- prometheus.MustNewConstMetric(expectedDesc, prometheus.GaugeValue, float64(b.expected.Load()))
	ch <- prometheus.MustNewConstMetric(excessDesc, prometheus.GaugeValue, float64(b.excess.Load()))
}
