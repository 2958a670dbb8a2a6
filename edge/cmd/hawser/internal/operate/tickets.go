package operate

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

func newTickets(p command.Process) *cobra.Command {
	return command.Group(&cobra.Command{
		Use:   "tickets",
		Short: "Show the keys of TLS session tickets that the nodes share, and replace them",
	}, newTicketsList(p),
		newTicketsStep(p, "rotate", "Have a new key seal tickets; clients go on resuming", (*adminclient.Client).RotateTicketKeys),
		newTicketsStep(p, "revoke", "Replace all keys, as after a leak: no ticket is good that was given out", (*adminclient.Client).RevokeTicketKeys))
}

func newTicketsList(p command.Process) *cobra.Command {
	cmd := &cobra.Command{Use: "ls", Short: "List the keys", Args: cobra.NoArgs}
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, _ []string) (*api.TicketKeys, error) {
		return c.TicketKeys(ctx)
	}, ticketsTable)
}

func ticketsTable(w io.Writer, t *api.TicketKeys) {
	if len(t.Keys) == 0 {
		fmt.Fprintln(w, "There are no keys yet: the leader makes them when every node is up to date.")
		return
	}
	fmt.Fprintln(w, "KEY\tUSE\tMADE")
	for _, k := range t.Keys {
		fmt.Fprintf(w, "%s\t%s\t%s\n", k.ID, k.Use, command.Instant(k.Made))
	}
	if len(t.Behind) > 0 {
		fmt.Fprintf(w, "\n! not known yet to %s\n", strings.Join(t.Behind, ", "))
	}
}

func newTicketsStep(p command.Process, use, short string, step func(*adminclient.Client, context.Context, string, ...adminclient.Option) (*api.Outcome, error)) *cobra.Command {
	var reason string
	cmd := &cobra.Command{Use: use, Short: short, Args: cobra.NoArgs}
	cmd.Flags().StringVar(&reason, "reason", "", "why, for the audit log")
	return remote.Change(p, cmd, func(ctx context.Context, c *adminclient.Client, _ []string, opts []adminclient.Option) (*api.Outcome, error) {
		return step(c, ctx, reason, opts...)
	})
}
