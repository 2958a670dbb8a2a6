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
		Short: "Manage the cluster's TLS session ticket keys",
	}, newTicketsList(p),
		newTicketsStep(p, "rotate", "Rotate the ticket keys; existing tickets remain valid", (*adminclient.Client).RotateTicketKeys),
		newTicketsStep(p, "revoke", "Replace all ticket keys and invalidate existing tickets, for example after a leak", (*adminclient.Client).RevokeTicketKeys))
}

func newTicketsList(p command.Process) *cobra.Command {
	cmd := &cobra.Command{Use: "ls", Short: "List the ticket keys", Args: cobra.NoArgs}
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, _ []string) (*api.TicketKeys, error) {
		return c.TicketKeys(ctx)
	}, ticketsTable)
}

func ticketsTable(w io.Writer, t *api.TicketKeys) {
	if len(t.Keys) == 0 {
		fmt.Fprintln(w, "There are no ticket keys yet. The leader creates the keys once every node runs a version that supports them.")
		return
	}
	fmt.Fprintln(w, "KEY\tUSE\tCREATED")
	for _, k := range t.Keys {
		fmt.Fprintf(w, "%s\t%s\t%s\n", k.ID, k.Use, command.Instant(k.Made))
	}
	if len(t.Behind) > 0 {
		fmt.Fprintf(w, "\n! not yet received by %s\n", strings.Join(t.Behind, ", "))
	}
}

func newTicketsStep(p command.Process, use, short string, step func(*adminclient.Client, context.Context, string, ...adminclient.Option) (*api.Outcome, error)) *cobra.Command {
	var reason string
	cmd := &cobra.Command{Use: use, Short: short, Args: cobra.NoArgs}
	cmd.Flags().StringVar(&reason, "reason", "", "reason to record in the audit log")
	return remote.Change(p, cmd, func(ctx context.Context, c *adminclient.Client, _ []string, opts []adminclient.Option) (*api.Outcome, error) {
		return step(c, ctx, reason, opts...)
	})
}
