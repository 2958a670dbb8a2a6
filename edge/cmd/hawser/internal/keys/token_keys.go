package keys

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/remote"
)

func newTokenKeys(p command.Process) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "keys",
		Short: "List the API keys, and when each was last used",
		Long: "List the API keys in the configuration and those of registered tenants, with their last use on\n" +
			"any node. A key with an open NATS connection is in use.",
		Args: cobra.NoArgs,
	}
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, _ []string) (*api.APIKeys, error) {
		return c.APIKeys(ctx)
	}, func(w io.Writer, all *api.APIKeys) {
		fmt.Fprintln(w, "TENANT\tNAME\tSCOPES\tSOURCE\tLAST USED")
		for _, k := range all.Keys {
			used := "not since " + command.Instant(all.Since)
			if k.LastUsed != nil {
				used = command.Instant(*k.LastUsed)
			}
			fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", command.Printable(k.Tenant), command.Printable(k.Name),
				command.Printable(strings.Join(k.Scopes, ",")), command.Printable(k.Source), used)
		}
		if len(all.Unanswered) > 0 {
			fmt.Fprintf(w, "\nUses may be missing, because these nodes did not respond: %s\n",
				command.Printable(strings.Join(all.Unanswered, ", ")))
		}
	})
}
