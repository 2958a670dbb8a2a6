package simulate

import (
	"context"
	"os"
	"strings"
	"testing"
	"time"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/node/config"
	"hawser/sim"
	"hawser/sim/event"
	"hawser/sim/report"
	"hawser/sim/scenario"
	"hawser/tests/testkit"
)

// asChild is the environment variable that makes this test binary act as the hawser command
// in a child process.
const asChild = "HAWSER_TEST_CHILD"

func init() {
	if os.Getenv(asChild) == "" {
		return
	}
	child := engine{Process: command.Process{Args: os.Args[1:], Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr},
		tiers: map[scenario.Tier]sim.Runner{scenario.S1: playBadly}}
	os.Exit(child.run())
}

// playBadly panics with seed 2 and hangs with seed 4.
func playBadly(ctx context.Context, _ *scenario.Scenario, seed uint64, _ config.Config, log *event.Log) error {
	log.Add(event.Event{At: time.Second, Kind: event.Settled})
	switch seed {
	case 2:
		panic("a nil map, say")
	case 4:
		select {}
	}
	return ctx.Err()
}

// TestChildren verifies that every seed gets a result, even if other seeds panic or hang.
func TestChildren(t *testing.T) {
	testkit.SkipIfShort(t)
	s, err := scenario.Parse("x.sim", []byte("scenario x"))
	if err != nil {
		t.Fatal(err)
	}
	answers := map[uint64]*report.Result{}
	var said strings.Builder
	p := &pool{spawn: spawn, environ: []string{asChild + "=1"}, jobs: 1, patience: 3 * time.Second, crashLog: &said,
		onResult: func(one *seedResult) { answers[one.Seed] = one.Result }}
	b := batch{Name: "x.sim", Text: s.String(), Tier: scenario.S1, Seeds: []uint64{1, 2, 3, 4, 5}, Replay: "hawser sim run x.sim"}
	if err := p.runBatch(t.Context(), s, b); err != nil {
		t.Fatal(err)
	}
	for seed, want := range map[uint64]report.Exit{1: report.ExitOK, 2: report.ExitBroken, 3: report.ExitOK, 4: report.ExitUsage, 5: report.ExitOK} {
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
	if id != "I12" || !strings.Contains(first.Text, "a nil map, say") || answers[2].Replay != "hawser sim run x.sim --seed 2" {
		t.Errorf("the panic: %s %q, replay %q", id, first.Text, answers[2].Replay)
	}
	if !strings.Contains(answers[4].Void, "timed out waiting for a result") || !strings.Contains(said.String(), "playBadly") {
		t.Errorf("the hang: %q, and what was printed has no stack of it:\n%s", answers[4].Void, said.String())
	}
}

// TestChildrenRefuse verifies that an error in the child command itself is not reported as
// the result of a run.
func TestChildrenRefuse(t *testing.T) {
	testkit.SkipIfShort(t)
	s := &scenario.Scenario{Name: "x", Tiers: []scenario.Tier{scenario.S1}}
	p := &pool{spawn: spawn, environ: []string{asChild + "=1"}, jobs: 1, patience: time.Minute, crashLog: t.Output(),
		onResult: func(one *seedResult) { t.Errorf("seed %d has an answer: %+v", one.Seed, one.Result) }}
	err := p.runBatch(t.Context(), s, batch{Name: "x.sim", Text: "scenario X", Seeds: []uint64{1}})
	if err == nil || !strings.Contains(err.Error(), `"X": use lowercase letters`) {
		t.Errorf("got %v, want what is wrong with the file", err)
	}
}

func TestOwnFault(t *testing.T) {
	for frames, want := range map[string]bool{
		"hawser/sim/stack.(*broker).stop(0x1)\n\t/sim/stack/broker.go:72":                       true,
		"runtime.mapassign(…)\nhawser/edge/node.(*Node).Run(0x1)\n\t…\nhawser/sim/stack.Run(…)": false,
		"runtime.gopanic(…)": false,
	} {
		last := &stderrTail{text: []byte("panic: nil\n\ngoroutine 1 [running]:\n" + frames)}
		if got := last.isSimulatorPanic(); got != want {
			t.Errorf("%q: got %v, want %v", frames, got, want)
		}
	}
}
