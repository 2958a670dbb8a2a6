package simulate

import (
	"github.com/spf13/cobra"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/sim/chaos"
	"hawser/sim/model"
	"hawser/sim/runner"
	"hawser/sim/scenario"
	"hawser/sim/stack"
)

// New returns the sim command.
func New(p command.Process) *cobra.Command { return newGroup(engine{p, tiers, runChaos, spawn}) }

func newGroup(e engine) *cobra.Command {
	return command.Group(&cobra.Command{
		Use:   "sim",
		Short: "Simulate failures and load to test a configuration",
	}, newList(), newWords(), newRun(e), newSoak(e), newShrink(e), newChaos(e), newDisconnects(e.Process), newCombinations(e.Process),
		newDiff(), newFleet(e.Process), newOne(e), newNATS(), newNode())
}

// engine holds the dependencies of the commands that run scenarios.
type engine struct {
	command.Process
	tiers map[scenario.Tier]runner.Runner
	chaos func(chaos.Programs) runner.Runner // tier S3 with the options of "hawser sim chaos"
	spawn spawner                            // starts child processes
}

// tiers maps each simulation tier to the function that runs scenarios on it.
var tiers = map[scenario.Tier]runner.Runner{scenario.S0: model.Run, scenario.S1: stack.Run, scenario.S3: chaos.Run}

func runChaos(p chaos.Programs) runner.Runner { return p.Run }

// sourcesOf returns the sources of the user's configuration. Its secrets need not be available, because
// no simulation uses them.
func sourcesOf(p command.Process) *command.Sources {
	return &command.Sources{Base: baseConfig(), Environ: p.Environ, Foreign: true, Check: runner.Validate}
}

// isDeterministic reports whether runs on tier t are deterministic. If they are, different results
// for the same seed indicate a bug in the simulator.
func isDeterministic(t scenario.Tier, det bool) bool {
	return t == scenario.S0 || t == scenario.S1 && det
}
