package report

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"hawser/proto/cause"
	"hawser/proto/latency"
	"hawser/sim/event"
	"hawser/sim/scenario"
)

// Collector counts, measures and hashes the events of one run. It is a sink for an
// [event.Log].
type Collector struct {
	// Immutable after NewCollector.
	scenario *scenario.Scenario
	tier     scenario.Tier
	seed     uint64
	lossy    bool // the scenario's links drop TCP segments even when no fault is active

	state  *event.State
	digest digest
	events uint64
	counts [256]uint64 // indexed by event kind

	reconnect  latency.Histogram // time from when the application is notified of a disconnect until the client reconnects
	offline    latency.Histogram // time from when a client's last socket closes until the client reconnects
	resumed    tally
	recovered  tally
	subscribed map[string]bool // subscriptions seen so far, keyed by client name and channel, separated by a space
	closes     map[Close]uint64
	faults     map[Injected]uint64
	skipped    map[string]uint64 // how often each scenario step was skipped, keyed by the step and the reason

	rounds    []round
	converged time.Duration // longest time that a ring version took to reach all nodes
	red       time.Duration
	online    float64 // connected time summed over all clients, in seconds

	outages  outages
	timeline timeline
	tail     tail
}

// tally counts successes and attempts.
type tally struct{ good, all uint64 }

func (t *tally) add(good bool) {
	t.all++
	if good {
		t.good++
	}
}

// successRatio returns the fraction of attempts that succeeded, or 1 if there were no
// attempts.
func (t tally) successRatio() float64 {
	if t.all == 0 {
		return 1
	}
	return float64(t.good) / float64(t.all)
}

// round tracks a ring version that has not reached all nodes yet.
type round struct {
	region  string
	version uint64
	began   time.Duration
}

// NewCollector returns a Collector for a run of s with the given tier and seed.
func NewCollector(s *scenario.Scenario, tier scenario.Tier, seed uint64) *Collector {
	return &Collector{scenario: s, tier: tier, seed: seed, state: event.NewState(), digest: newDigest(),
		outages:    newOutages(),
		lossy:      s.Lossy(),
		subscribed: make(map[string]bool), closes: make(map[Close]uint64), faults: make(map[Injected]uint64), skipped: make(map[string]uint64)}
}

// Around configures the Collector to retain the events surrounding the first invariant
// violation instead of the final events of the run. The "broken" callback reports whether a
// violation has occurred. The callback is called after each event, so the Collector must
// come after the checkers in the log's list of sinks.
func (c *Collector) Around(broken func() bool) { c.tail.broken = broken }

// Observe records an event.
func (c *Collector) Observe(e *event.Event) {
	c.advance(e.At - c.state.Now)
	c.events++
	c.counts[e.Kind]++
	c.digest.add(e)
	c.tail.observe(e)
	switch e.Kind {
	case event.FaultBegan:
		c.recordFault(e)
	case event.Connected:
		c.recordConnect(e)
	case event.Disconnected:
		c.closes[Close{Cause: causeName(e), Who: c.responsibleParty(e)}]++
	case event.Subscribed:
		c.recordSubscribe(e)
	case event.Note:
		if text, ok := strings.CutPrefix(e.Text, event.Skipped); ok {
			c.skipped[text]++
		}
	}
	c.state.Observe(e)
	c.outages.observe(e, c.state)
	c.measureConvergence(e)
	c.timeline.observe(e, c.state, c.scenario.RegionOf(e.Node))
}

// advance updates the time-weighted metrics, given that the current state has lasted for d.
func (c *Collector) advance(d time.Duration) {
	if d <= 0 {
		return
	}
	c.online += float64(c.state.Online) * d.Seconds()
	c.timeline.advance(c.state.Now, d, c.state.Online)
	for _, n := range c.state.Nodes {
		if n.Up && n.NotReady {
			c.red += d
		}
	}
}

// causeName returns the event's close cause. If the event does not include a cause,
// causeName derives it from the close code.
func causeName(e *event.Event) string {
	row := cause.Of(cause.Code(e.Code))
	switch {
	case e.Cause != "":
		return e.Cause
	case int(row.Code) != e.Code:
		return fmt.Sprint(e.Code)
	}
	return row.Name
}

func (c *Collector) recordFault(e *event.Event) {
	if strings.Contains(e.ID, ".") {
		return // skip the individual parts of a composite fault
	}
	c.faults[Injected{Code: e.Fault, Verb: faultVerb(e)}]++
}

// faultVerb returns the scenario verb, such as "crash", that caused a fault event.
func faultVerb(e *event.Event) string {
	first, _, _ := strings.Cut(e.Text, " ")
	return first
}

func (c *Collector) recordConnect(e *event.Event) {
	client := c.state.Client(e.Client)
	if !client.EverConnected || client.Online || client.Ended {
		return
	}
	c.reconnect.Add(e.At-client.Changed, 1)
	c.offline.Add(e.At-client.Cut.At, 1)
	c.resumed.add(e.OK)
}

// recordSubscribe records whether a client recovered its missed publications when it
// resubscribed. A first subscription is not counted, because there is nothing to recover.
func (c *Collector) recordSubscribe(e *event.Event) {
	key := e.Client + " " + e.Channel
	if c.subscribed[key] {
		c.recovered.add(e.OK)
	}
	c.subscribed[key] = true
}

// measureConvergence measures how long each ring version takes to reach all nodes.
func (c *Collector) measureConvergence(e *event.Event) {
	switch e.Kind {
	case event.RingSeen:
		seen := round{c.scenario.RegionOf(e.Node), e.Seq, e.At}
		if !slices.ContainsFunc(c.rounds, func(r round) bool { return r.region == seen.region && r.version >= e.Seq }) && !c.hasConverged(seen) {
			c.rounds = append(c.rounds, seen)
		}
	case event.NodeCrashed, event.NodeStopped, event.NodePaused:
	default:
		return
	}
	c.rounds = slices.DeleteFunc(c.rounds, func(r round) bool {
		done := c.hasConverged(r)
		if done {
			c.converged = max(c.converged, e.At-r.began)
		}
		return done
	})
}

func (c *Collector) hasConverged(r round) bool {
	return !slices.ContainsFunc(c.state.Behind(r.version), func(id string) bool { return c.scenario.RegionOf(id) == r.region })
}

// Result returns the summary of the run, including the given checks. The last two arguments
// are the simulated duration and the wall-clock duration. The caller must set the Version
// and Void fields of the result.
func (c *Collector) Result(checks []Check, virtual, real time.Duration) *Result {
	c.advance(virtual - c.state.Now)
	r := &Result{Schema: Schema, Scenario: c.scenario.Name, File: c.scenario.File, Tier: string(c.tier), Seed: c.seed, Replay: c.replayCommand(),
		Virtual: virtual, Real: real, Events: c.events, Digest: c.digest.String(), Checks: checks,
		Proves: c.scenario.Proves}
	for key, n := range c.closes {
		key.Count = n
		r.Closes = append(r.Closes, key)
	}
	slices.SortFunc(r.Closes, func(a, b Close) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Cause, b.Cause), cmp.Compare(a.Who, b.Who))
	})
	for key, n := range c.faults {
		key.Count = n
		r.Faults = append(r.Faults, key)
	}
	slices.SortFunc(r.Faults, func(a, b Injected) int {
		return cmp.Or(cmp.Compare(len(a.Code), len(b.Code)), cmp.Compare(a.Code, b.Code), cmp.Compare(a.Verb, b.Verb))
	})
	for _, text := range slices.Sorted(maps.Keys(c.skipped)) {
		r.Skipped = append(r.Skipped, Skipped{text, c.skipped[text]})
	}
	r.Figures = c.computeFigures(r)
	r.Budgets = append(evaluateBudgets(c.scenario.Budgets, r.Figures), missedProofs(c.scenario.Proves, checks)...)
	r.Timeline = c.timeline.result(virtual)
	r.Last = c.tail.lines()
	return r
}

// replayCommand returns the command that repeats the run.
func (c *Collector) replayCommand() string {
	line := "hawser sim run " + cmp.Or(c.scenario.File, c.scenario.Name)
	if len(c.scenario.Tiers) == 0 || c.scenario.Tiers[0] != c.tier {
		line += " --tier " + string(c.tier)
	}
	return fmt.Sprintf("%s --seed %d", line, c.seed)
}
