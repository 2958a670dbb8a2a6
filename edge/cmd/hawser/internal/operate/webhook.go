package operate

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/remote"
)

func newWebhook(p command.Process) *cobra.Command {
	return command.Group(&cobra.Command{
		Use:   "webhook",
		Short: "List webhooks and resend undelivered events (dead letters)",
	}, newWebhookList(p), newWebhookReplay(p))
}

func newWebhookList(p command.Process) *cobra.Command {
	cmd := &cobra.Command{Use: "ls", Short: "List the webhooks with their pending and undelivered (dead-letter) events", Args: cobra.NoArgs}
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, _ []string) (*api.Webhooks, error) {
		return c.Webhooks(ctx)
	}, webhooksTable)
}

func webhooksTable(w io.Writer, all *api.Webhooks) {
	fmt.Fprintln(w, "NAME\tSENT BY\tWAITING\tOLDEST\tDEAD LETTERS\tURL")
	for _, one := range all.Webhooks {
		fmt.Fprintf(w, "%s\t%s\t%d\t%s\t%d\t%s\n", one.Name, command.Dash(one.Node), one.Waiting, dashTime(one.Oldest), one.Dead, one.URL)
	}
	for _, one := range all.Webhooks {
		if one.Down != "" {
			fmt.Fprintf(w, "\n! %s has not accepted any events since %s: %s\n", one.Name, dashTime(one.DownSince), one.Down)
		}
		if one.Failing != "" {
			fmt.Fprintf(w, "\n! %s rejects %s\n", one.Name, one.Failing)
		}
		if one.Backlogs > 0 {
			fmt.Fprintf(w, "\n! %s: deliveries are failing for %d sessions, users or tenants; they have more events in the journal, which the WAITING column does not include\n", one.Name, one.Backlogs)
		}
	}
}

// dashTime formats a time, or returns "-" if t is nil.
func dashTime(t *time.Time) string {
	if t == nil {
		return command.Dash("")
	}
	return t.Format(time.RFC3339)
}

func newWebhookReplay(p command.Process) *cobra.Command {
	var reason string
	cmd := &cobra.Command{
		Use:     "replay NAME",
		Short:   "Resend a webhook's undelivered events (dead letters) if the journal still has them",
		Example: "  hawser webhook replay crm",
		Args:    cobra.ExactArgs(1),
	}
	cmd.Flags().StringVar(&reason, "reason", "", "reason to record in the audit log")
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, args []string) (*api.Replayed, error) {
		return c.ReplayWebhook(ctx, args[0], reason)
	}, func(w io.Writer, r *api.Replayed) { command.Row(w, "events", fmt.Sprint(r.Events)) })
}
