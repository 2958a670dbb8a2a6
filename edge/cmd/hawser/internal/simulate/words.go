package simulate

import (
	"fmt"

	"github.com/spf13/cobra"

	"hawser/sim/scenario"
)

func newWords() *cobra.Command {
	return &cobra.Command{
		Use:   "words",
		Short: "Print the reference for the scenario language in Markdown",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := fmt.Fprint(cmd.OutOrStdout(), scenario.Reference())
			return err
		},
	}
}
