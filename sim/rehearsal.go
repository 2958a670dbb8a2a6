package sim

import (
	"context"
	"strconv"
	"time"

	"hawser/edge/node"
	"hawser/edge/node/config"
	"hawser/sim/check"
	"hawser/sim/event"
	"hawser/sim/fault"
	"hawser/sim/report"
	"hawser/sim/scenario"
)

// Runner plays a scenario with a seed and adds what was seen to log. cfg is the
// nodes' configuration, before what the scenario sets. An error says that the
// run is void: it is no verdict on the cluster. Each tier has one.
type Runner func(ctx context.Context, s *scenario.Scenario, seed uint64, cfg config.Config, log *event.Log) error

// Rehearsal is one run.
type Rehearsal struct {
	Run      Runner
	Scenario *scenario.Scenario // its first tier is that of Run
	Seed     uint64
	Config   config.Config
	Trace    *report.Trace // gets all events; nil: none
	Hasty    bool          // end as soon as an invariant is broken, as nothing can mend it
}

// Outcome is what came of a run.
type Outcome struct {
	Result *report.Result
	// Frozen is the scenario with all decided that was left open; see package fault.
	Frozen *scenario.Scenario
}

// Do plays the scenario and judges it by its events. It blocks for as long as
// the tier takes, or until ctx ends, which makes the run void. Result.Real is
// the caller's to set.
func (r *Rehearsal) Do(ctx context.Context) Outcome {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s := voting(r.Scenario, r.Config)
	var last time.Duration // guarded by the log, as all that sinks use
	var began []event.Event
	judges := check.Of(s, timesOf(r.Config))
	collector := report.NewCollector(s, s.Tiers[0], r.Seed)
	collector.Around(judges.Broken)
	log := event.NewLog(func() time.Duration { return last }, judges.Take, collector.Take, func(e *event.Event) {
		last = max(last, e.At)
		if e.Kind == event.FaultBegan {
			began = append(began, *e)
		}
		if r.Trace != nil {
			r.Trace.Take(e)
		}
		if r.Hasty && judges.Broken() {
			cancel()
		}
	})
	err := r.Run(ctx, s, r.Seed, r.Config, log)

	result := collector.Result(judges.Finish(last), last, 0)
	result.Version = node.Version()
	frozen, freezing := fault.Freeze(s, began)
	broken, _ := result.Verdict()
	switch {
	case err != nil && !(r.Hasty && broken):
		result.Void = err.Error()
	case freezing != nil:
		result.Void = freezing.Error()
	}
	if freezing != nil {
		frozen = s
	}
	return Outcome{result, frozen}
}

// voting returns s with as many voters as the nodes' configuration has, where s leaves
// that open. All parts must know the number: faults spare the majority of the voters.
func voting(s *scenario.Scenario, c config.Config) *scenario.Scenario {
	odd := func(n int) int { return n - (n+1)%2 } // as clusters have it
	want := c.Cluster.Voters
	if n, err := strconv.Atoi(s.Set["cluster.voters"]); err == nil {
		want = n
	}
	want = odd(min(want, s.Nodes))
	if s.Voters > 0 || want < 1 || want == odd(s.VoterCount()) {
		return s
	}
	with := *s
	with.Voters = want
	return &with
}

// timesOf is what judges must know of the nodes' configuration.
func timesOf(c config.Config) check.Times {
	return check.Times{Ping: c.Edge.PingInterval, Pong: c.Edge.PongTimeout, Close: c.Edge.CloseTimeout, Drain: c.Node.DrainTimeout,
		Leader: c.Cluster.LeaderTimeout, MoveWithin: c.Cluster.MoveWithin}
}
