package model

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"hawser/edge/node/config"
	"hawser/sim/event"
	"hawser/sim/report"
	"hawser/sim/runner"
	"hawser/sim/scenario"
	"hawser/tests/testkit"
)

// parse parses a scenario for tier S0.
func parse(t *testing.T, text string) *scenario.Scenario {
	t.Helper()
	s, err := runner.Rules(nil).Parse(t.Name(), []byte("scenario test\ntier S0\n"+text))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// rehearse runs a scenario and checks its invariants. It fails the test if the run is
// inconclusive.
func rehearse(t *testing.T, s *scenario.Scenario, seed uint64, m mutant) *report.Result {
	t.Helper()
	run := func(ctx context.Context, s *scenario.Scenario, seed uint64, cfg config.Config, log *event.Log) error {
		return runScenario(ctx, s, seed, cfg, log, m)
	}
	r := runner.Simulation{Run: run, Scenario: s, Seed: seed, Config: config.Default()}
	result := r.Do(t.Context()).Result
	if result.Void != "" {
		t.Fatalf("seed %d: void: %s", seed, result.Void)
	}
	return result
}

// clean reports a test error for each violated invariant.
func clean(t *testing.T, r *report.Result) {
	t.Helper()
	for _, c := range r.Checks {
		if c.Count > 0 {
			t.Errorf("seed %d: %s %s: %d of %d, the first at %s: %s",
				r.Seed, c.ID, c.Title, c.Count, c.Judged, c.Broken[0].At, c.Broken[0].Text)
		}
	}
}

const small = `nodes 3
clients 12 channels=4 each=2 history publish=6/m
clients 6 channels=2
app rate=5/s
`

// TestClientsAreAcknowledged verifies that a run without faults has no outage.
func TestClientsAreAcknowledged(t *testing.T) {
	r := rehearse(t, parse(t, "clients 4 channels=1 history publish=1/s\nlength 20s\nsettle 5s"), 1, mutant{})
	clean(t, r)
	const inFlight = 4 // at the end of the run
	if f := r.Figures; f["acked"] < f["published"]-inFlight || r.LongestOutage().Seconds() > 1 {
		t.Errorf("%v of %v publications were acknowledged, with an outage of %v", f["acked"], f["published"],
			r.LongestOutage())
	}
}

// TestStateChannelsAreIgnored runs a scenario and a configuration that both have state
// channels, which the model lacks.
func TestStateChannelsAreIgnored(t *testing.T) {
	cfg := config.Default()
	cfg.Channels = append(cfg.Channels, config.ChannelRule{Pattern: "boards.>", Class: config.State})
	s := parse(t, "proves I1 I18 L7\nclients 3 history state=1 update=1/s\napp answers=1/s\nlength 5s\nsettle 10s\n")
	r := (&runner.Simulation{Run: Run, Scenario: s, Seed: 1, Config: cfg}).Do(t.Context()).Result
	if r.Exit() != report.ExitOK {
		t.Errorf("got exit code %d (%q, %+v), want a successful run", r.Exit(), r.Void, r.Budgets)
	}
}

// TestNoFault verifies that a run without faults has no disconnects or losses and evaluates
// the required invariants.
func TestNoFault(t *testing.T) {
	s := parse(t, small+"length 2m\nsettle 30s\n")
	for seed := range seeds(t, 3) {
		r := rehearse(t, s, seed, mutant{})
		clean(t, r)
		for _, figure := range []string{"disconnects", "gaps", "lost", "duplicates"} {
			if n := r.Figures[figure]; n != 0 {
				t.Errorf("seed %d: %s: got %v, want none", seed, figure, n)
			}
		}
		for _, id := range []string{"I1", "I2", "I3", "I4", "I6", "I7", "I10", "I11", "L1", "L2", "L5", "R1"} {
			i := slices.IndexFunc(r.Checks, func(c report.Check) bool { return c.ID == id })
			if r.Checks[i].Judged == 0 {
				t.Errorf("seed %d: %s has judged nothing", seed, id)
			}
		}
	}
}

// TestLongHeartbeat verifies that a silently dropped socket does not count as a leak before
// its node can detect the failure.
func TestLongHeartbeat(t *testing.T) {
	s := parse(t, small+"set edge.ping_interval 5m\nset edge.pong_timeout 30s\nat 10s drop-clients 50% how=silent\n"+
		"length 1m\nsettle 20s\n")
	for seed := range seeds(t, 3) {
		clean(t, rehearse(t, s, seed, mutant{}))
	}
}

// TestBatch verifies that the nodes in a deploy batch restart together.
func TestBatch(t *testing.T) {
	for batch := 1; batch <= 2; batch++ {
		s := parse(t, "nodes 5\n"+small[len("nodes 3\n"):]+
			fmt.Sprintf("at 10s deploy n1 n2 n3 n4 batch=%d gap=2s\nlength 70s\nsettle 40s\n", batch))
		for seed := range seeds(t, 3) {
			r := rehearse(t, s, seed, mutant{})
			clean(t, r)
			if most := stoppedAtOnce(r); most != batch {
				t.Errorf("seed %d: %d nodes stopped at a time, want %d", seed, most, batch)
			}
		}
	}
}

// stoppedAtOnce returns the largest number of nodes that were not ready at the same time,
// ignoring cluster startup.
func stoppedAtOnce(r *report.Result) (most int) {
	var red []report.Span
	for _, s := range r.Timeline.Spans {
		if !s.Fault && s.State == "red" && s.From > 10*time.Second {
			red = append(red, s)
		}
	}
	for _, one := range red {
		n := 0
		for _, s := range red {
			endsLater := one.From < s.To || s.To < 0
			if s.From <= one.From && endsLater {
				n++
			}
		}
		most = max(most, n)
	}
	return most
}

// seeds returns the number of seeds to run, which is n, or a third of n in a sampled run.
func seeds(t *testing.T, n uint64) uint64 {
	if testkit.Sampled() {
		return (n + 2) / 3
	}
	return n
}
