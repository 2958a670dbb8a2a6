package remote

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/edge/cmd/hawser/internal/command"
)

// Condition holds the --dry-run and --if-match flags of commands that modify the cluster.
type Condition struct {
	DryRun  bool
	ifMatch uint64
}

// AddFlags adds the flags to cmd.
func (d *Condition) AddFlags(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&d.DryRun, "dry-run", false, "show the effect without making changes")
	cmd.Flags().Uint64Var(&d.ifMatch, "if-match", 0, "apply the change only if the node or cluster still has this `index` as its modify_index (version number)")
}

// Options returns the admin client options for the flags.
func (d *Condition) Options() []adminclient.Option {
	opts := []adminclient.Option{adminclient.IfMatch(d.ifMatch)}
	if d.DryRun {
		opts = append(opts, adminclient.DryRun())
	}
	return opts
}

// Request sends one change request to the cluster.
type Request func(ctx context.Context, c *adminclient.Client, args []string, opts []adminclient.Option) (*api.Outcome, error)

// Change sets up cmd to send a request that modifies the cluster and to print the outcome.
func Change(p command.Process, cmd *cobra.Command, request Request) *cobra.Command {
	return ChangeWithSummary(p, cmd, nil, request)
}

// ChangeWithSummary is like Change, but in table output it also prints a one-line summary
// of a successful change. The summarize function returns that summary, which is shown
// before any message from the cluster.
func ChangeWithSummary(p command.Process, cmd *cobra.Command, summarize func(args []string) string, request Request) *cobra.Command {
	var when Condition
	when.AddFlags(cmd)
	return newViewCommand(p, cmd, false, func(ctx context.Context, c *adminclient.Client, args []string) (*api.Outcome, error) {
		return request(ctx, c, args, when.Options())
	}, func(w io.Writer, o *api.Outcome) {
		shown := *o
		if summarize != nil && o.Outcome == "ok" && !o.DryRun {
			shown.Message = summarize(cmd.Flags().Args())
			if o.Message != "" {
				shown.Message += "; " + o.Message
			}
		}
		OutcomeTable(w, &shown)
	})
}

// OutcomeTable prints the outcome of a change, or its predicted effect in a dry run.
func OutcomeTable(w io.Writer, o *api.Outcome) {
	outcome := o.Outcome
	if o.DryRun {
		outcome = "dry run: nothing was changed"
	}
	command.Row(w, "outcome", outcome)
	command.Row(w, "message", o.Message)
	command.Row(w, "ring version", fmt.Sprint(o.Version))
	command.Row(w, "modify index", fmt.Sprint(o.ModifyIndex))
	if o.Effect != nil {
		EffectTable(w, *o.Effect)
	}
}

// EffectTable prints how much of the placement ring each node gains or loses.
func EffectTable(w io.Writer, e api.Effect) {
	command.Row(w, "keys that move", command.Percent(e.MovedPercent))
	if len(e.Moves) > 0 {
		fmt.Fprintln(w, "\nFROM\tTO\tKEYS")
		for _, m := range e.Moves {
			fmt.Fprintf(w, "%s\t%s\t%s\n", command.Dash(m.From), command.Dash(m.To), command.Percent(m.Percent))
		}
	}
	if len(e.Shares) > 0 {
		fmt.Fprintln(w, "\nNODE\tSHARE NOW\tSHARE AFTER")
		for _, s := range e.Shares {
			fmt.Fprintf(w, "%s\t%s\t%s\n", s.Node, command.Percent(s.BeforePercent), command.Percent(s.AfterPercent))
		}
	}
}

// DryRun returns the client options for commands that have --dry-run but not --if-match.
func DryRun(is bool) []adminclient.Option {
	if is {
		return []adminclient.Option{adminclient.DryRun()}
	}
	return nil
}
