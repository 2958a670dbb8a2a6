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

// This file watches how many goroutines a node has. Each costs memory, and one that never
// ends keeps all that it refers to.
//
// The node's parts say how many they need now; a constant covers what does not depend on
// clients. What is there beyond that is the excess. While it stays above a bound, the package
// names the functions that hold the most: in the log, in Troubles, which heartbeats take to all
// voters for `hawser doctor`, and a recording of some seconds shows what they do, and what
// makes more of them.
//
// # Cost
//
// Counting takes no time. Looking who holds goroutines, and recording, happen only while there
// are too many:
//
//	what                             limit                     beyond it
//	goroutines that are looked at    mostLooked                they are not named, nor recorded
//	looks at them                    one each lookAgain        the last one stands
//	recordings                       one each recordAgain      there is none
//	bytes of a recording             mostRecorded              it is not kept
//	recordings that are kept         recordingsKept            the oldest is removed
//
// # Goroutines
//
// Run is the only one.

const (
	countEvery = 10 * time.Second
	// patience is how often in a row the excess is above its bound when it is worth a look:
	// a burst of work has goroutines, too.
	patience = 6
	// lookAgain is how long a look at the goroutines stands.
	lookAgain = 10 * time.Minute

	// base is what a node has without clients: 90 alone, 140 in a cluster of three.
	base = 150
	// spare is the excess that is no trouble, beside a tenth of what is expected. The alarm
	// HawserGoroutines has the same.
	spare = 1000
)

// BudgetPart is a part of the node that has goroutines for its clients.
type BudgetPart struct {
	// Needs is how many it needs now.
	Needs func() int
	// Code begins the names of its functions, so that these goroutines are not taken for the
	// excess.
	Code []string
}

// Budget watches the goroutines of a node.
type Budget struct {
	// Immutable after NewBudget.
	parts []BudgetPart
	held  *conditions.Condition
	tape  recorder

	expected atomic.Int64
	trouble  atomic.Pointer[string] // nil: all is well

	// Owned by Run.
	above  int       // counts in a row
	looked time.Time // the last look
}

// process is what all nodes of this process expect: hawser dev has several.
var process atomic.Int64

// NewBudget returns a Budget that keeps recordings in dir.
func NewBudget(dir string, log *conditions.Log, parts ...BudgetPart) *Budget {
	return &Budget{parts: parts, tape: recorder{dir: dir, lasts: recordFor},
		held: log.New(conditions.Kind{Began: `goroutines pile up: see "Goroutines pile up" in the RUNBOOK`, Over: "goroutines no longer pile up"})}
}

// Run counts until ctx ends.
func (b *Budget) Run(ctx context.Context) {
	defer func() { process.Add(-b.expected.Swap(0)) }()
	b.count()
	for ticks.Sleep(ctx, countEvery) {
		b.look(ctx, time.Now())
	}
}

// needs is what the node needs now.
func (b *Budget) needs() int64 {
	n := int64(base)
	for _, p := range b.parts {
		n += int64(p.Needs())
	}
	return n
}

// count returns how many goroutines are expected in this process, and how many more there are.
func (b *Budget) count() (expected, excess int) {
	needs := b.needs()
	expected = int(process.Add(needs - b.expected.Swap(needs)))
	return expected, runtime.NumGoroutine() - expected
}

// look counts once.
func (b *Budget) look(ctx context.Context, now time.Time) {
	expected, over := b.count()
	if over <= spare+expected/10 {
		b.above = 0
		b.looked = time.Time{}
		b.trouble.Store(nil)
		b.held.Report(nil)
		return
	}
	if b.above++; b.above < patience || now.Sub(b.looked) < lookAgain {
		return
	}
	b.looked = now
	text := fmt.Sprintf("%d goroutines more than expected", over)
	if all, err := holders(); err != nil {
		text += ": " + err.Error()
	} else {
		text += ": " + b.name(all, over)
	}
	b.trouble.Store(&text)
	b.held.Report(errors.New(text), b.tape.record(ctx, now)...)
}

const (
	// mostNamed is how many functions are named.
	mostNamed = 3
	// leastPart is the part of the excess that is worth a name.
	leastPart = 10
)

// name returns the functions that hold the excess. What the parts need is left out.
func (b *Budget) name(all []holder, over int) string {
	for _, p := range b.parts {
		needs := p.Needs()
		for i := range all { // the largest first: a part has many of what it needs for each client
			if all[i].isOf(p) {
				n := min(all[i].count, needs)
				all[i].count -= n
				needs -= n
			}
		}
	}
	slices.SortStableFunc(all, moreFirst)
	var names []string
	for i, h := range all {
		if i == mostNamed || i > 0 && h.count < over/leastPart {
			break
		}
		names = append(names, h.String())
	}
	return strings.Join(names, ", ")
}

// Troubles returns that goroutines pile up, or nothing. b may be nil.
func (b *Budget) Troubles() []*clusterv1.Trouble {
	if b == nil {
		return nil
	}
	if text := b.trouble.Load(); text != nil {
		return []*clusterv1.Trouble{{What: "it has " + *text, Runbook: "goroutines-pile-up"}}
	}
	return nil
}

var (
	expectedDesc = prometheus.NewDesc("hawser_node_expected_goroutines", "Goroutines that this node needs for its connections and its own work.", nil, nil)
	excessDesc   = prometheus.NewDesc("hawser_node_excess_goroutines", "Goroutines beyond hawser_node_expected_goroutines; some hundred more or less are normal.", nil, nil)
)

// Describe implements prometheus.Collector.
func (b *Budget) Describe(ch chan<- *prometheus.Desc) { ch <- expectedDesc; ch <- excessDesc }

// Collect implements prometheus.Collector.
func (b *Budget) Collect(ch chan<- prometheus.Metric) {
	needs := b.needs()
	others := process.Load() - b.expected.Load() // in hawser dev
	ch <- prometheus.MustNewConstMetric(expectedDesc, prometheus.GaugeValue, float64(needs))
	ch <- prometheus.MustNewConstMetric(excessDesc, prometheus.GaugeValue, float64(int64(runtime.NumGoroutine())-needs-others))
}
