package operate

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/remote"
	"hawser/proto/support/bytesize"
)

// retiredPatience is how long hawser doctor waits for the list of retired streams.
const retiredPatience = 2 * time.Second

func newRetired(p command.Process) *cobra.Command {
	group := &cobra.Command{Use: "retired", Short: "List and delete the streams that no channel rule uses any more"}
	return command.Group(group, newRetiredList(p), newRetiredDelete(p))
}

func newRetiredList(p command.Process) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "ls",
		Short: "List the retired streams",
		Long: "List the streams whose channel rule was removed or got another pattern. Such a stream keeps its\n" +
			"data in case the rule returns. The sizes apply to each replica.",
		Args: cobra.NoArgs,
	}
	return remote.View(p, cmd,
		func(ctx context.Context, c *adminclient.Client, _ []string) (*api.RetiredStreams, error) {
			return c.RetiredStreams(ctx)
		}, func(w io.Writer, all *api.RetiredStreams) {
			fmt.Fprintln(w, "STREAM\tRULE\tTENANT\tMESSAGES\tSIZE\tRESERVED")
			for _, s := range all.Streams {
				fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%s\t%s\n",
					command.Printable(s.Name),
					command.Printable(cmp.Or(s.Pattern, "(not responding)")),
					command.Printable(cmp.Or(s.Tenant, "-")),
					s.Messages,
					bytesize.Rounded(int64(s.Bytes)),
					bytesize.Rounded(int64(s.Reserved)))
			}
		})
}

func newRetiredDelete(p command.Process) *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:     "delete STREAM",
		Short:   "Delete a retired stream with its history or state",
		Long:    "Delete a retired stream. This cannot be undone. If its rule returns, the channels start empty.",
		Example: "  hawser channel retired delete HW_hw_chat_any --yes",
		Args: cobra.MatchAll(cobra.ExactArgs(1), func(*cobra.Command, []string) error {
			if !yes {
				return command.Usagef("deleting a stream cannot be undone; add --yes to confirm it")
			}
			return nil
		}),
	}
	cmd.Flags().BoolVar(&yes, "yes", false, "confirm that the stream's data will be deleted")
	return remote.View(p, cmd,
		func(ctx context.Context, c *adminclient.Client, args []string) (*api.DeletedStream, error) {
			return c.DeleteRetiredStream(ctx, args[0])
		}, func(w io.Writer, r *api.DeletedStream) {
			fmt.Fprintln(w, "deleted stream", command.Printable(r.Name))
		})
}

// fetchRetiredAdvice reports the space of the retired streams that have data. It returns nil if the cluster does
// not list any in time, because other findings explain why NATS does not respond.
func fetchRetiredAdvice(ctx context.Context, r *remote.Access) []api.Finding {
	ctx, cancel := context.WithTimeout(ctx, retiredPatience)
	defer cancel()
	var count, bytes, reserved uint64
	_ = r.Call(ctx, func(ctx context.Context, c *adminclient.Client) error {
		all, err := c.RetiredStreams(ctx)
		if err != nil {
			return err
		}
		for _, s := range all.Streams {
			if s.MayHaveData() { // an empty one has released nearly all of its storage
				count, bytes, reserved = count+1, bytes+s.Bytes, reserved+s.Reserved
			}
		}
		return nil
	})
	if count == 0 {
		return nil
	}
	what := fmt.Sprintf("the retired streams of earlier channel rules (%d) hold %s and reserve %s; "+
		"list them with hawser channel retired ls",
		count, bytesize.Rounded(int64(bytes)), bytesize.Rounded(int64(reserved)))
	return []api.Finding{{Where: "cluster", What: what, Runbook: "retired-streams"}}
}
