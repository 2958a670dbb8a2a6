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

// Condition is the flags of every command that changes a cluster.
type Condition struct {
	DryRun  bool
	ifMatch uint64
}

// AddFlags gives cmd the flags.
func (d *Condition) AddFlags(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&d.DryRun, "dry-run", false, "check it and say what it would do, and change nothing")
	cmd.Flags().Uint64Var(&d.ifMatch, "if-match", 0, "do it only while the modify_index of the node, or else of the state, is this `index`")
}

// Options are the condition for the admin client.
func (d *Condition) Options() []adminclient.Option {
	opts := []adminclient.Option{adminclient.IfMatch(d.ifMatch)}
	if d.DryRun {
		opts = append(opts, adminclient.DryRun())
	}
	return opts
}

// Ask makes one change.
type Ask func(ctx context.Context, c *adminclient.Client, args []string, opts []adminclient.Option) (*api.Outcome, error)

// Change makes cmd a command that changes the cluster.
func Change(p command.Process, cmd *cobra.Command, ask Ask) *cobra.Command {
	var when Condition
	when.AddFlags(cmd)
	return view(p, cmd, false, func(ctx context.Context, c *adminclient.Client, args []string) (*api.Outcome, error) {
		return ask(ctx, c, args, when.Options())
	}, OutcomeTable)
}

// OutcomeTable is what became of a change, and what it would do in a dry run.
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

// EffectTable prints how much of the ring each node gains or loses.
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

// DryRun is for changes that have --dry-run, but no other condition.
func DryRun(is bool) []adminclient.Option {
	if is {
		return []adminclient.Option{adminclient.DryRun()}
	}
	return nil
}
