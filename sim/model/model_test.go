package model

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"hawser/edge/node/config"
	"hawser/sim"
	"hawser/sim/event"
	"hawser/sim/report"
	"hawser/sim/scenario"
	"hawser/tests/testkit"
)

// parse parses a scenario for tier S0.
func parse(t *testing.T, text string) *scenario.Scenario {
	t.Helper()
	s, err := sim.Rules(nil).Parse(t.Name(), []byte("scenario test\ntier S0\n"+text))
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
	r := sim.Simulation{Run: run, Scenario: s, Seed: seed, Config: config.Default()}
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
			t.Errorf("seed %d: %s %s: %d of %d, the first at %s: %s", r.Seed, c.ID, c.Title, c.Count, c.Judged, c.Broken[0].At, c.Broken[0].Text)
		}
	}
}

const small = `nodes 3
clients 12 channels=4 each=2 history publish=6/m
clients 6 channels=2
app rate=5/s
`

// TestStateChannelsAreIgnored runs a scenario and a configuration that both have state
// channels, which the model lacks.
func TestStateChannelsAreIgnored(t *testing.T) {
	cfg := config.Default()
	cfg.Channels = append(cfg.Channels, config.ChannelRule{Pattern: "boards.>", Class: config.State})
	s := parse(t, "proves I1 I18 L7\nclients 3 history state=1 update=1/s\napp answers=1/s\nlength 5s\nsettle 10s\n")
	r := (&sim.Simulation{Run: Run, Scenario: s, Seed: 1, Config: cfg}).Do(t.Context()).Result
	if r.Exit() != report.ExitOK {
		t.Errorf("got exit code %d (%q, %+v), want a successful run", r.Exit(), r.Void, r.Budgets)
	}
}

// TestSameSeed verifies that runs are deterministic, which replay and shrinking depend on.
func TestSameSeed(t *testing.T) {
	testkit.SkipIfShort(t)
	s := parse(t, small+"random rate=6/m\nlength 90s\nsettle 20s\n")
	digests := make(map[string]uint64)
	for seed := range seeds(t, 20) {
		first, second := rehearse(t, s, seed, mutant{}).Digest, rehearse(t, s, seed, mutant{}).Digest
		if first != second {
			t.Errorf("seed %d: got the events %s and %s, want the same twice", seed, first, second)
		}
		if other, known := digests[first]; known {
			t.Errorf("seeds %d and %d had the same events", other, seed)
		}
		digests[first] = seed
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
			if i := slices.IndexFunc(r.Checks, func(c report.Check) bool { return c.ID == id }); r.Checks[i].Judged == 0 {
				t.Errorf("seed %d: %s has judged nothing", seed, id)
			}
		}
	}
}

// TestLongHeartbeat verifies that a silently dropped socket does not count as a leak before
// its node can detect the failure.
func TestLongHeartbeat(t *testing.T) {
	s := parse(t, small+"set edge.ping_interval 5m\nset edge.pong_timeout 30s\nat 10s drop-clients 50% how=silent\nlength 1m\nsettle 20s\n")
	for seed := range seeds(t, 3) {
		clean(t, rehearse(t, s, seed, mutant{}))
	}
}

// TestBatch verifies that the nodes in a deploy batch restart together.
func TestBatch(t *testing.T) {
	for batch := 1; batch <= 2; batch++ {
		s := parse(t, "nodes 5\n"+small[len("nodes 3\n"):]+fmt.Sprintf("at 10s deploy n1 n2 n3 n4 batch=%d gap=2s\nlength 70s\nsettle 40s\n", batch))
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
			if s.From <= one.From && (one.From < s.To || s.To < 0) {
				n++
			}
		}
		most = max(most, n)
	}
	return most
}

// seeds returns the number of seeds to run, which is n, or a third of n in a sampled run.
func seeds(t *testing.T, n uint64) uint64 {
	if testkit.Sampled(t) {
		return (n + 2) / 3
	}
	return n
}

// TestFaults runs each verb of this tier in a separate scenario.
func TestFaults(t *testing.T) {
	testkit.SkipIfShort(t)
	steps := map[string]string{
		"crash":    "crash random for 15s|crash random power for 15s|crash random disk=empty for 15s",
		"cut":      "cut random <-> others for 20s|cut random -> others for 10s|cut random <-> clients for 20s|cut leader <-> others nats for 20s",
		"throttle": "throttle random <-> clients for 20s", "nats-stop": "nats-stop for 15s", "drain": "drain n2 for 20s", "deploy": "deploy gap=2s", "join": "join", "leave": "leave n3",
		"slow-pongs": "slow-pongs n2 for 20s", "weight": "weight n2 to=20", "rebalance": "weight n2 to=20\nat 30s rebalance",
		"drop-clients": "drop-clients 50%|drop-clients 50% how=silent",
	}
	for _, v := range scenario.Verbs {
		if !v.In(scenario.S0) {
			continue
		}
		text := steps[v.Name]
		if text == "" {
			text = v.Swarm
		}
		if text == "" {
			text = v.Name
		}
		for i, step := range strings.Split(text, "|") {
			t.Run(fmt.Sprintf("%s-%d", v.Name, i), func(t *testing.T) {
				s := parse(t, small+"at 10s "+step+"\nlength 70s\nsettle 40s\n")
				for seed := range seeds(t, 3) {
					clean(t, rehearse(t, s, seed, mutant{}))
				}
			})
		}
	}
}

// TestHostile verifies that clients that violate the protocol do not affect other clients.
func TestHostile(t *testing.T) {
	testkit.SkipIfShort(t)
	for _, kind := range []string{"no-backoff", "slow-reader", "never-pong", "twin-session"} {
		t.Run(kind, func(t *testing.T) {
			s := parse(t, small+"at 20s crash random for 15s\nlength 80s\nsettle 40s\n")
			s.Clients = append(s.Clients, scenario.ClientGroup{Count: 6, Kind: kind, Channels: 2, Each: 2, History: true})
			for seed := range seeds(t, 3) {
				clean(t, rehearse(t, s, seed, mutant{}))
			}
		})
	}
}

// TestMutants introduces one bug at a time and verifies that the checkers detect it.
func TestMutants(t *testing.T) {
	testkit.SkipIfShort(t)
	once := 0
	for _, c := range []struct {
		name   string
		mutant mutant
		breaks []string // at least one of these invariants must be violated
	}{
		{"a publication is dropped between fabric and actors", mutant{lose: func(_ string, seq uint64) bool {
			once++
			return seq > 0 && once%500 == 0
		}}, []string{"I1", "I2"}},
		{"clients come back without their positions", mutant{forgetful: true}, []string{"I1", "I2"}},
		{"clients take what they have read before", mutant{gullible: true}, []string{"I3", "I4"}},
		{"nodes do not count each close", mutant{uncounted: true}, []string{"I7"}},
		{"nodes keep quiet about what they have lost", mutant{silentLoss: true}, []string{"I1", "I2"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := parse(t, small+"at 10s drop-clients all how=silent\nat 50s crash random for 10s\nat 70s purge-stream\nat 80s deploy gap=1s\nlength 3m\nsettle 40s\n")
			var broken []string
			for seed := range uint64(20) {
				for _, check := range rehearse(t, s, seed, c.mutant).Checks {
					if check.Count > 0 {
						broken = append(broken, check.ID)
					}
				}
				if slices.ContainsFunc(c.breaks, func(id string) bool { return slices.Contains(broken, id) }) {
					return
				}
			}
			t.Errorf("20 seeds broke %v: want one of %v", broken, c.breaks)
		})
	}
}
