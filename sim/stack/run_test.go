package stack

import (
	"context"
	"os"
	"testing"

	"hawser/edge/node/config"
	"hawser/sim"
	"hawser/sim/runner"
	"hawser/sim/scenario"
	"hawser/tests/testkit"
)

// playVariable is the environment variable that makes the test binary run a scenario
// instead of the tests. Each run needs a new process, because state left in third-party
// packages must not affect the next run.
const playVariable = "STACK_TEST_PLAYS"

func TestMain(m *testing.M) {
	if name := os.Getenv(playVariable); name != "" {
		if err := playHere(name); err != nil {
			println(err.Error())
			os.Exit(2)
		}
		os.Exit(0)
	}
	os.Exit(testkit.Run(m))
}

func playHere(name string) error {
	text, known := sim.Builtin(name)
	if !known {
		text = []byte(name)
	}
	s, err := runner.Rules(nil).Parse(name, text)
	if err != nil {
		return err
	}
	if s, err = s.On(scenario.S1); err != nil {
		return err
	}
	r := runner.Simulation{Run: Run, Scenario: s, Seed: 1, Config: config.Default()}
	return r.Do(context.Background()).Result.WriteJSON(os.Stdout)
}
