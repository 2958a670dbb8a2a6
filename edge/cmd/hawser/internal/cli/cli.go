package cli

import (
	"slices"

	"github.com/spf13/cobra"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/keys"
	"hawser/edge/cmd/hawser/internal/operate"
	"hawser/edge/cmd/hawser/internal/serve"
	"hawser/edge/cmd/hawser/internal/simulate"
	"hawser/sim/bench"
)

// Main runs the command in p.Args and returns its exit code. It blocks until the command
// finishes. The "serve" and "dev" commands finish when the node has drained after a signal.
func Main(p command.Process) int { return command.Run(p, newCommands(p)...) }

func newCommands(p command.Process) []*cobra.Command {
	return slices.Concat(serve.New(p), operate.New(p), keys.New(p), []*cobra.Command{
		simulate.New(p), newConfig(p), newFront(p), newFilter(), newOutbox(p), newPub(p), newSub(p), bench.Command(),
		newCauses(), newVersion(),
	})
}
