package simulate

import (
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/proto/textfile"
	"hawser/sim/report"
)

func newDiff() *cobra.Command {
	return &cobra.Command{
		Use:   "diff BEFORE AFTER",
		Short: "Compare the results of two versions or configurations",
		Long: "Compare two files written by \"hawser sim run\" or \"hawser sim soak\" with -o json. The command\n" +
			"takes random variation into account when it compares each metric. Use the same seeds for both\n" +
			"files. Inconclusive runs are excluded, but an increase in the number of inconclusive runs counts\n" +
			"as a regression.\n\n" +
			"The exit code is 1 if there is a regression, and 2 if there is nothing to compare.",
		Example: "  hawser sim run rolling-deploy --seeds 50 -o json > before.json",
		Args:    cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			var sides [2][]*report.Result
			for i, name := range args {
				text, err := textfile.Read(name)
				if err != nil {
					return command.Usage(err)
				}
				if sides[i], err = report.ReadAll(strings.NewReader(text)); err != nil {
					return command.Usagef("%s: %w", name, err)
				}
			}
			difference := report.Diff(sides[0], sides[1])
			if err := difference.WriteText(cmd.OutOrStdout()); err != nil {
				return err
			}
			if difference.RunsA == 0 || difference.RunsB == 0 {
				return command.Usage(errors.New("nothing to compare: both files must contain conclusive runs"))
			}
			if difference.Worse() {
				return command.ExitCode(command.ExitFailed)
			}
			return nil
		},
	}
}
