//go:build slow

package chaos

import (
	"slices"
	"strings"
	"testing"
	"time"

	"hawser/edge/node/config"
	"hawser/sim/check"
	"hawser/sim/event"
	"hawser/sim/report"
	"hawser/sim/scenario"
	"hawser/tests/testkit"
)

// play runs a scenario with real processes. Each event is passed to the report's sinks and
// then to the given sinks.
func (p Programs) play(t *testing.T, text string, sinks ...func(*event.Event)) *report.Result {
	t.Helper()
	if testkit.Sampled() || testkit.RaceEnabled {
		t.Skip("real processes for a minute, which must be fast enough to be told from frozen ones")
	}
	s := parse(t, text)
	began := time.Now()
	now := func() time.Duration { return time.Since(began) }
	checks, figures := check.All(s), report.NewCollector(s, scenario.S3, 1)
	figures.Around(checks.Broken)
	log := event.NewLog(now, append([]func(*event.Event){checks.Observe, figures.Observe}, sinks...)...)
	if err := p.Run(t.Context(), s, 1, config.Default(), log); err != nil {
		t.Fatalf("the run is void: %v", err)
	}
	end := now()
	return figures.Result(checks.Finish(end), end, end)
}

func parse(t *testing.T, text string) *scenario.Scenario {
	t.Helper()
	s, err := scenario.Parse(t.Name()+".sim", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// shaken is a 15-second scenario with a SIGKILL and a network partition.
const shaken = `
scenario shaken
proves I1 I2 I3 I4 I6 I7 L1 L2
tier S3
nodes 3
clients 20 channels=10 each=3 history
app rate=50/s
at 1s crash n2 for 2s
at 5s drop-clients 50%
at 7s cut n1 <-> others for 3s
heal at 12s
length 12s
settle 8s
`

// TestShaken verifies that the checkers find no violations in a real cluster under faults.
// It also verifies that they would find violations if clients lost their positions.
func TestShaken(t *testing.T) {
	forgetful := newForgetter(check.All(parse(t, shaken)))
	r := programs(t).play(t, shaken, forgetful.take)
	wantUnbroken(t, r, parse(t, shaken).Proves...)
	for _, c := range forgetful.checks.Finish(r.Virtual) {
		if c.ID == "I1" && c.Count == 0 {
			t.Error("I1 holds for clients that forget where they were: want it broken")
		}
	}
}

// wantUnbroken fails the test if any invariant was violated or if a listed invariant was
// never evaluated.
func wantUnbroken(t *testing.T, r *report.Result, proves ...string) {
	t.Helper()
	var text strings.Builder
	if err := r.WriteText(&text); err != nil {
		t.Fatal(err)
	}
	t.Log(text.String())
	for _, c := range r.Checks {
		if c.Count > 0 {
			t.Errorf("%s %s: broken %d times: %v", c.ID, c.Title, c.Count, c.Broken)
		}
		if c.Judged == 0 && slices.Contains(proves, c.ID) {
			t.Errorf("%s %s was never judged", c.ID, c.Title)
		}
	}
}

// forgetter simulates clients that reconnect without a position. It forwards all events
// except the deliveries of publications that were sent while the client was disconnected.
type forgetter struct {
	checks *check.Set
	sent   map[string]time.Duration // send time by publication
	back   map[string]time.Duration // reconnect time by client
}

func newForgetter(checks *check.Set) *forgetter {
	return &forgetter{checks, make(map[string]time.Duration), make(map[string]time.Duration)}
}

func (f *forgetter) take(e *event.Event) {
	switch e.Kind {
	case event.Published:
		f.sent[e.ID] = e.At
	case event.Connected:
		f.back[e.Client] = e.At
	case event.Delivered:
		if f.sent[e.ID] < f.back[e.Client] {
			return
		}
	}
	f.checks.Observe(e)
}
