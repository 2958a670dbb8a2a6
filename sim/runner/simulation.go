package runner

import (
	"context"
	"slices"
	"strconv"
	"time"

	"hawser/edge/node"
	"hawser/edge/node/config"
	"hawser/sim/check"
	"hawser/sim/clients"
	"hawser/sim/event"
	"hawser/sim/fault"
	"hawser/sim/report"
	"hawser/sim/scenario"
)

// A Runner runs a scenario on one simulator tier and adds the observed events to log. The
// scenario's "set" statements override cfg, which has only settings that the tier uses. An error indicates
// that the run is inconclusive, not that the cluster misbehaved.
type Runner func(ctx context.Context, s *scenario.Scenario, seed uint64, cfg config.Config, log *event.Log) error

// Simulation describes one run of a scenario.
type Simulation struct {
	Run      Runner
	Scenario *scenario.Scenario // the first tier that it lists must be the tier that Simulation.Run implements
	Seed     uint64
	Config   config.Config
	// IsConfigured states that Config describes the user's cluster. The run then has that cluster's
	// NATS and channel rules, and is inconclusive if its tier cannot model them.
	IsConfigured bool

	Trace    *report.Trace // receives every event; may be nil
	FailFast bool          // stop at the first invariant violation
}

// Outcome is the result of a run.
type Outcome struct {
	Result *report.Result
	// Frozen is the scenario with every random choice replaced by the value used in this
	// run. See [fault.Freeze].
	Frozen *scenario.Scenario
}

// Do runs the scenario and checks its events against the invariants. It blocks until the
// run finishes or ctx is canceled. A canceled run is inconclusive. The caller is
// responsible for recording the wall-clock duration in Result.Real.
func (r *Simulation) Do(ctx context.Context) Outcome {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	p, err := newPlan(r.Scenario, r.Config, r.IsConfigured)
	s := p.scenario
	var last time.Duration // guarded by the log's mutex, like the state of every event sink
	var began []event.Event
	judges := check.Of(s, timesOf(p.config))
	collector := report.NewCollector(withSupportedProofs(s), s.Tiers[0], r.Seed)
	collector.Around(judges.Broken)
	log := event.NewLog(func() time.Duration { return last }, judges.Observe, collector.Observe, func(e *event.Event) {
		last = max(last, e.At)
		if e.Kind == event.FaultBegan {
			began = append(began, *e)
		}
		if r.Trace != nil {
			r.Trace.Observe(e)
		}
		if r.FailFast && judges.Broken() {
			cancel()
		}
	})
	if err == nil {
		err = r.Run(ctx, s, r.Seed, p.config, log)
	}

	result := collector.Result(judges.Finish(last), last, 0)
	result.Version, result.Cluster, result.Replaced = node.Version(), p.describeCluster(), p.replaced
	frozen, freezing := fault.Freeze(s, began)
	broken, _ := result.Verdict()
	switch {
	case err != nil && !(r.FailFast && broken):
		result.Void = err.Error()
	case freezing != nil:
		result.Void = freezing.Error()
	}
	if freezing != nil {
		frozen = s
	}
	return Outcome{result, frozen}
}

// withConfiguredVoters returns s with the number of Raft voters taken from the node
// configuration, unless s already specifies that number. The fault scheduler needs the
// number to avoid disabling a majority of the voters.
func withConfiguredVoters(s *scenario.Scenario, c config.Config) *scenario.Scenario {
	odd := func(n int) int { return n - (n+1)%2 } // a cluster has an odd number of voters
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

// withSupportedProofs returns s without the required invariants that its tier cannot
// evaluate. Tier S0 has no state channels, and does not confirm publications without history.
func withSupportedProofs(s *scenario.Scenario) *scenario.Scenario {
	if s.Tiers[0] != scenario.S0 {
		return s
	}
	with := *s
	with.Proves = slices.DeleteFunc(slices.Clone(s.Proves), func(id string) bool {
		return slices.ContainsFunc(check.Invariants, func(i check.Invariant) bool { return i.ID == id && (i.Promise == "P14" || i.Promise == "P15") })
	})
	return &with
}

// timesOf extracts the timeouts that the checkers need from the node configuration.
func timesOf(c config.Config) check.Times {
	return check.Times{Ping: c.Edge.PingInterval, Pong: c.Edge.PongTimeout, Close: c.Edge.CloseTimeout, Drain: c.Node.DrainTimeout,
		Leader: c.Cluster.LeaderTimeout, MoveWithin: c.Cluster.MoveWithin, Lease: clients.StateLease(c.Channels)}
}
