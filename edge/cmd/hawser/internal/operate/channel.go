package operate

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/remote"
)

func newChannel(p command.Process) *cobra.Command {
	return command.Group(&cobra.Command{
		Use:   "channel",
		Short: "Manage the stored data of channels",
	}, newChannelPurge(p), newRetired(p))
}

func newChannelPurge(p command.Process) *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:   "purge TENANT CHANNEL",
		Short: "Delete the history or the state of a channel",
		Long: "Delete all publications in a channel's history, or all keys of a state channel. This cannot be\n" +
			"undone. Subscribers stay subscribed, and clients that resume from an earlier position are\n" +
			"notified of a gap.",
		Example: "  hawser channel purge demo chat --yes",
		Args: cobra.MatchAll(cobra.ExactArgs(2), func(*cobra.Command, []string) error {
			if !yes {
				return command.Usagef("a purge cannot be undone; add --yes to confirm it")
			}
			return nil
		}),
	}
	cmd.Flags().BoolVar(&yes, "yes", false, "confirm that the channel's data will be deleted")
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, args []string) (*api.Purged, error) {
		return c.PurgeChannel(ctx, args[0], args[1])
	}, func(w io.Writer, r *api.Purged) {
		fmt.Fprintln(w, command.Printable(fmt.Sprintf("purged channel %s in tenant %s", r.Channel, r.Tenant)))
	})
}
