//go:build slow

package regions

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

const (
	retention    = 10              // publications in the history of the channels "east" and "west"
	recoveryTime = 2 * time.Minute // only a very busy machine needs more than a few seconds
)

// Each region is the home of the channel that is named after it, so every outage affects readers both
// inside and outside a channel's home region. No outage exceeds the retention of "archive" or "local".
var outageConfig = fmt.Sprintf(`
auth: {allow_anonymous: true, resume_secret: %q}
edge: {accept_rate: 0}
channels:
  - {pattern: east, subscribe: allow, publish: allow, publish_to: channel, class: history, history_messages: %d, home: east}
  - {pattern: west, subscribe: allow, publish: allow, publish_to: channel, class: history, history_messages: %[2]d, home: west}
  - {pattern: archive, subscribe: allow, publish: allow, publish_to: channel, class: history, history_messages: 10000, history_age: 1h, home: west}
  - {pattern: local, subscribe: allow, publish: allow, publish_to: channel, class: history, history_messages: 10000, history_age: 1h}
`, harness.Secret, retention)

// audience is the readers and writers of one channel.
type audience struct {
	atHome, away []*reader // the readers that prefer the home region, and those that prefer the other region
	writers      []*writer // the first writer publishes in the home region
}

// startAudience starts a reader on each node and a writer in each region. If away is nil, the
// channel is local.
func startAudience(t *testing.T, home, away *region, channel string) *audience {
	a := new(audience)
	for node := range home.Nodes {
		a.atHome = append(a.atHome, startReader(t, home, away, node, channel))
		if away != nil {
			a.away = append(a.away, startReader(t, away, home, node, channel))
		}
	}
	a.writers = append(a.writers, startWriter(t, home, channel))
	if away != nil {
		a.writers = append(a.writers, startWriter(t, away, channel))
	}
	return a
}

func (a *audience) readers() []*reader { return slices.Concat(a.atHome, a.away) }

// check fails the test if any reader has had a duplicate or a silent gap so far.
func (a *audience) check(t *testing.T) {
	t.Helper()
	receipts := map[string][]receipt{}
	for _, r := range a.readers() {
		receipts[r.name] = r.received()
	}
	var acked [][]string
	for _, w := range a.writers {
		acked = append(acked, w.acknowledgedAfter(0))
	}
	for _, violation := range findViolations(receipts, acked) {
		t.Error(violation)
	}
}

func awaitAll(t *testing.T, readers []*reader, what string, holds func(*reader) bool) {
	t.Helper()
	for _, r := range readers {
		testkit.Within(t, recoveryTime, r.name+" "+what, func() bool { return holds(r) })
	}
}

// awaitDelivery waits until each reader receives a new publication from each writer.
func awaitDelivery(t *testing.T, readers []*reader, writers ...*writer) {
	t.Helper()
	for _, w := range writers {
		old := w.begun.Load()
		awaitAll(t, readers, "receives a new publication from "+w.region, func(r *reader) bool {
			acked := w.acknowledgedAfter(old)
			return slices.ContainsFunc(r.received(), func(got receipt) bool { return slices.Contains(acked, got.id) })
		})
	}
}

// awaitReady waits until all nodes are ready, because a busy machine can make a node briefly
// unready. The simulator's invariant I22 checks that the nodes stay ready throughout.
func awaitReady(t *testing.T, regions ...*region) {
	t.Helper()
	for _, r := range regions {
		for _, n := range r.Nodes {
			testkit.Within(t, recoveryTime, r.Name+"/"+n.ID+" is ready", n.Ready)
		}
	}
}

func isDegraded(r *reader) bool {
	degraded, _ := r.status()
	return degraded
}

// outages is the state of TestPartitionAndRegionLoss.
type outages struct {
	*pair
	east, west, archive  *audience
	eastLocal, westLocal *audience
}

// TestPartitionAndRegionLoss runs two regions of three nodes, 80 ms apart, through a partition that
// is longer than the retention, and then through the loss of a region.
func TestPartitionAndRegionLoss(t *testing.T) {
	t.Parallel()
	if testkit.Sampled() && testkit.RaceEnabled {
		t.Skip("six nodes under traffic cost minutes of CPU time with the race detector")
	}
	p := startPair(t, setup{Nodes: 3, RoundTrip: 80 * time.Millisecond, Config: outageConfig,
		Errors: slices.Concat(harness.EvictionErrors, []string{"nats server", "nats error"})})
	o := &outages{
		pair:      p,
		east:      startAudience(t, p.East, p.West, "east"),
		west:      startAudience(t, p.West, p.East, "west"),
		archive:   startAudience(t, p.West, p.East, "archive"),
		eastLocal: startAudience(t, p.East, nil, "local"),
		westLocal: startAudience(t, p.West, nil, "local"),
	}
	o.awaitRecovery(t, "the start")
	o.partition(t)
	o.loseEast(t)
}

// awaitRecovery waits until all channels work everywhere, and checks everything received so far.
func (o *outages) awaitRecovery(t *testing.T, after string) {
	t.Helper()
	for _, a := range []*audience{o.east, o.west, o.archive, o.eastLocal, o.westLocal} {
		awaitDelivery(t, a.readers(), a.writers...)
		awaitAll(t, a.readers(), "is no longer degraded", func(r *reader) bool { return !isDegraded(r) })
		a.check(t)
	}
	for _, r := range slices.Concat(o.archive.readers(), o.westLocal.atHome) {
		if r.hasGap() {
			t.Errorf("%s was notified of a gap, although the history has all publications", r.name)
		}
	}
	for _, r := range slices.Concat(o.eastLocal.atHome, o.westLocal.atHome) {
		if _, notices := r.status(); notices > 0 {
			t.Errorf("%s uses only a local channel, but got %d notices about another region", r.name, notices)
		}
	}
	if t.Failed() {
		t.Fatalf("the checks failed after %s", after)
	}
	t.Logf("%s: the checks passed after %s", time.Now().Format(time.TimeOnly), after)
}

func (o *outages) partition(t *testing.T) {
	shared := []*audience{o.east, o.west, o.archive}
	o.cut()
	begun := map[*writer]int64{}
	for _, a := range shared {
		awaitAll(t, a.away, "is notified of the partition", isDegraded)
		for _, w := range a.writers {
			begun[w] = w.begun.Load()
		}
	}
	for _, a := range shared {
		home := a.writers[0]
		testkit.Within(t, recoveryTime, "the partition outlasts the retention", func() bool {
			return len(home.acknowledgedAfter(begun[home])) >= 3*retention
		})
	}
	for _, a := range append(shared, o.eastLocal, o.westLocal) {
		awaitDelivery(t, a.atHome, a.writers[0])
	}
	awaitReady(t, o.East, o.West)
	for _, a := range shared {
		if w := a.writers[1]; len(w.acknowledgedAfter(begun[w])) > 0 {
			t.Errorf("%s acknowledged publications to %s while it was cut off from the home", w.region, w.channel)
		}
	}

	o.heal()
	o.awaitRecovery(t, "the partition")
	for _, a := range []*audience{o.east, o.west} {
		if !slices.ContainsFunc(a.away, (*reader).hasGap) {
			t.Errorf("no reader of %s had a gap, so the partition was not longer than the retention",
				a.writers[0].channel)
		}
	}
}

func (o *outages) loseEast(t *testing.T) {
	fromEast := slices.Concat(o.east.atHome, o.west.away, o.archive.away)
	o.East.Crash(o.East.Nodes...)
	awaitAll(t, fromEast, "fails over", func(r *reader) bool { return r.sdk.Group() == 1 })
	awaitAll(t, o.east.away, "is notified that the home is lost", isDegraded)
	for _, a := range []*audience{o.west, o.archive, o.westLocal} {
		awaitDelivery(t, a.readers(), a.writers[0])
		a.check(t)
	}
	awaitAll(t, o.east.atHome, "is notified that the home is lost", isDegraded)
	awaitReady(t, o.West)

	o.East.Start(o.East.Nodes...)
	awaitAll(t, fromEast, "returns to its own region", func(r *reader) bool { return r.sdk.Group() == 0 })
	o.awaitRecovery(t, "the loss of a region")
}
