package simulate

import (
	"github.com/spf13/cobra"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/sim"
	"hawser/sim/chaos"
	"hawser/sim/model"
	"hawser/sim/scenario"
	"hawser/sim/stack"
)

// New returns the sim command.
func New(p command.Process) *cobra.Command { return newGroup(engine{p, tiers, spawn}) }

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
	tiers map[scenario.Tier]sim.Runner
	spawn spawner // starts child processes
}

// tiers maps each simulation tier to the function that runs scenarios on it.
var tiers = map[scenario.Tier]sim.Runner{scenario.S0: model.Run, scenario.S1: stack.Run, scenario.S3: chaos.Run}

func sourcesOf(e engine) *command.Sources {
	return &command.Sources{Base: baseConfig(), Environ: e.Environ}
}

// isDeterministic reports whether runs on tier t are deterministic. If they are, different results
// for the same seed indicate a bug in the simulator.
func isDeterministic(t scenario.Tier, det bool) bool {
	return t == scenario.S0 || t == scenario.S1 && det
}
