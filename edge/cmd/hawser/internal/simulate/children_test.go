package simulate

import (
	"context"
	"os"
	"testing"
	"time"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/node/config"
	"hawser/sim/event"
	"hawser/sim/runner"
	"hawser/sim/scenario"
)

// asChild is the environment variable that makes this test binary act as the hawser command
// in a child process.
const asChild = "HAWSER_TEST_CHILD"

func init() {
	if os.Getenv(asChild) == "" {
		return
	}
	child := engine{Process: command.Process{Args: os.Args[1:], Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr},
		tiers: map[scenario.Tier]runner.Runner{scenario.S1: playBadly}}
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
