package keys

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

func newTokenLiftDemand(p command.Process) *cobra.Command {
	var reason string
	cmd := &cobra.Command{
		Use:   "lift-demand TENANT USER",
		Short: "Accept a user's tokens again after the backend has demanded a new one",
		Long: "Undo the API's \"refresh\" with \"new_token\" for one user, on all nodes and in the linked regions. Use it\n" +
			"if the user is locked out because your tokens have no \"iat\" claim. The user's earlier tokens become\n" +
			"valid again until they expire, with all of their permissions.",
		Example: "  hawser token lift-demand demo ann",
		Args:    cobra.ExactArgs(2),
	}
	cmd.Flags().StringVar(&reason, "reason", "", "reason to record in the audit log")
	return remote.View(p, cmd,
		func(ctx context.Context, c *adminclient.Client, args []string) (*api.LiftedTokenDemand, error) {
			return c.LiftTokenDemand(ctx, api.LiftTokenDemand{Tenant: args[0], User: args[1], Reason: reason})
		}, func(w io.Writer, r *api.LiftedTokenDemand) {
			if r.Lifted {
				fmt.Fprintln(w, "The demand is lifted. The user's earlier tokens are valid until they expire.")
			} else {
				fmt.Fprintln(w, "The user has no token demand.")
			}
		})
}
