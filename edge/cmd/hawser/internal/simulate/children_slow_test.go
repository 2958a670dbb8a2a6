//go:build slow

package simulate

import (
	"strings"
	"testing"
	"time"

	"hawser/sim/report"
	"hawser/sim/scenario"
)

// TestChildren verifies that every seed gets a result, even if other seeds panic or hang.
func TestChildren(t *testing.T) {
	s, err := scenario.Parse("x.sim", []byte("scenario x"))
	if err != nil {
		t.Fatal(err)
	}
	answers := map[uint64]*report.Result{}
	var said strings.Builder
	p := &pool{spawn: spawn, environ: []string{asChild + "=1"}, jobs: 1, patience: 3 * time.Second, crashLog: &said,
		onResult: func(one *seedResult) { answers[one.Seed] = one.Result }}
	b := batch{
		Name:   "x.sim",
		Text:   s.String(),
		Tier:   scenario.S1,
		Seeds:  []uint64{1, 2, 3, 4, 5},
		Replay: "hawser sim run x.sim",
	}
	if err := p.runBatch(t.Context(), s, b); err != nil {
		t.Fatal(err)
	}
	for seed, want := range map[uint64]report.Exit{
		1: report.ExitOK,
		2: report.ExitBroken,
		3: report.ExitOK,
		4: report.ExitUsage,
		5: report.ExitOK,
	} {
		switch got := answers[seed]; {
		case got == nil:
			t.Errorf("seed %d: no answer", seed)
		case got.Exit() != want:
			t.Errorf("seed %d: exit %d, want %d: %+v", seed, got.Exit(), want, got.Checks)
		}
	}
	if t.Failed() {
		t.Log(said.String())
		return
	}
	id, first, _ := answers[2].First()
	if id != "I12" || !strings.Contains(first.Text, "a nil map, say") ||
		answers[2].Replay != "hawser sim run x.sim --seed 2" {
		t.Errorf("the panic: %s %q, replay %q", id, first.Text, answers[2].Replay)
	}
	if !strings.Contains(answers[4].Void, "timed out waiting for a result") ||
		!strings.Contains(said.String(), "playBadly") {
		t.Errorf("the hang: %q, and what was printed has no stack of it:\n%s", answers[4].Void, said.String())
	}
}

// TestChildrenRefuse verifies that an error in the child command itself is not reported as
// the result of a run.
func TestChildrenRefuse(t *testing.T) {
	s := &scenario.Scenario{Name: "x", Tiers: []scenario.Tier{scenario.S1}}
	p := &pool{spawn: spawn, environ: []string{asChild + "=1"}, jobs: 1, patience: time.Minute, crashLog: t.Output(),
		onResult: func(one *seedResult) { t.Errorf("seed %d has an answer: %+v", one.Seed, one.Result) }}
	err := p.runBatch(t.Context(), s, batch{Name: "x.sim", Text: "scenario X", Seeds: []uint64{1}})
	if err == nil || !strings.Contains(err.Error(), `"X": use lowercase letters`) {
		t.Errorf("got %v, want what is wrong with the file", err)
	}
}
