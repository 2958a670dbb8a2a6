package cli

import (
	"io"

	"github.com/spf13/cobra"

	"hawser/edge/backend/pgoutbox"
	"hawser/edge/cmd/hawser/internal/command"
)

func newOutbox() *cobra.Command {
	return command.Group(&cobra.Command{Use: "outbox", Short: "Set up the PostgreSQL outbox"}, &cobra.Command{
		Use:     "schema",
		Short:   "Print the SQL that creates the outbox tables and functions",
		Long:    "Print the SQL that creates the schema \"hawser\" with the outbox tables and functions. Run it once in\nyour application's database, or add it to your migrations. It is safe to run it again.",
		Example: `  hawser outbox schema | psql "$DATABASE_URL"`,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := io.WriteString(cmd.OutOrStdout(), pgoutbox.Schema)
			return err
		},
	})
}
