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

func newRebalance(p command.Process) *cobra.Command {
	return command.Group(&cobra.Command{
		Use:   "rebalance",
		Short: "Move live sessions until each node has its share: after a node came, or a weight changed",
	}, newRebalancePlan(p), newRebalanceApply(p), newRebalanceStatus(p),
		newRebalanceStep(p, "pause", "Stop moving for now", (*adminclient.Client).PauseRebalance),
		newRebalanceStep(p, "resume", "Go on with a paused rebalance", (*adminclient.Client).ResumeRebalance),
		newRebalanceStep(p, "cancel", "End a rebalance; what has moved stays moved", (*adminclient.Client).CancelRebalance))
}

func newRebalancePlan(p command.Process) *cobra.Command {
	var perSecond uint32
	cmd := &cobra.Command{Use: "plan", Short: "Say what a rebalance would move, and how long it takes", Args: cobra.NoArgs}
	cmd.Flags().Uint32Var(&perSecond, "rate", 0, "sessions per second, of the whole cluster; 0 is 200")
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, _ []string) (*api.RebalancePlan, error) {
		return c.PlanRebalance(ctx, perSecond)
	}, planTable)
}

func planTable(w io.Writer, p *api.RebalancePlan) {
	command.Row(w, "sessions to move", fmt.Sprint(p.Sessions))
	if p.Sessions > 0 {
		command.Row(w, "takes", fmt.Sprintf("%s at %d a second", command.Seconds(p.ETASeconds), p.Rate))
	}
	transfersTable(w, p.Transfers)
	fmt.Fprintln(w, "\nNODE\tSHARE\tNOW\tAFTER")
	for _, n := range p.Nodes {
		fmt.Fprintf(w, "%s\t%d\t%d\t%d\n", n.Node, n.Share, n.Before, n.After)
	}
}

func transfersTable(w io.Writer, all []api.Transfer) {
	if len(all) == 0 {
		return
	}
	fmt.Fprintln(w, "\nFROM\tTO\tSESSIONS\tMOVED")
	for _, t := range all {
		fmt.Fprintf(w, "%s\t%s\t%d\t%d\n", t.From, t.To, t.Sessions, t.Moved)
	}
}

func newRebalanceApply(p command.Process) *cobra.Command {
	var start api.StartRebalance
	cmd := &cobra.Command{
		Use:   "apply",
		Short: "Plan anew and move the sessions",
		Long:  "apply starts what hawser rebalance plan shows. Clients with an SDK do not notice. --if-match with the\nmodify_index of a plan applies it only while nothing else has changed.",
		Args:  cobra.NoArgs,
	}
	cmd.Flags().Uint32Var(&start.Rate, "rate", 0, "sessions per second, of the whole cluster; 0 is 200")
	cmd.Flags().StringVar(&start.Reason, "reason", "", "why, for the audit log and for people")
	return remote.Change(p, cmd, func(ctx context.Context, c *adminclient.Client, _ []string, opts []adminclient.Option) (*api.Outcome, error) {
		return c.StartRebalance(ctx, start, opts...)
	})
}

func newRebalanceStatus(p command.Process) *cobra.Command {
	cmd := &cobra.Command{Use: "status", Short: "Show the rebalance under way, or the last one", Args: cobra.NoArgs}
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, _ []string) (*api.RebalanceStatus, error) {
		return c.Rebalance(ctx)
	}, rebalanceTable)
}

func rebalanceTable(w io.Writer, s *api.RebalanceStatus) {
	r := s.Rebalance
	if r == nil {
		fmt.Fprintln(w, "There was no rebalance yet.")
		return
	}
	command.Row(w, "rebalance", r.ID)
	state, moved := r.State, fmt.Sprintf("%d of %d, %.0f %%", r.Moved, r.Sessions, r.Percent)
	if r.Shortfall != "" { // the nodes have lowered the total to the number that moved
		state, moved = state+", but the shares were not reached", fmt.Sprint(r.Moved)
	}
	command.Row(w, "state", state)
	command.Row(w, "reason", r.Reason)
	command.Row(w, "started", command.Instant(r.Started))
	command.Row(w, "moved", moved)
	if r.State == "running" {
		command.Row(w, "left", fmt.Sprintf("at least %s at %d a second", command.Seconds(r.ETASeconds), r.Rate))
	}
	command.Row(w, "shares not reached", r.Shortfall)
	transfersTable(w, r.Transfers)
	if len(r.Nodes) > 0 {
		fmt.Fprintln(w, "\nNODE\tSHARE\tNOW")
	}
	for _, n := range r.Nodes {
		fmt.Fprintf(w, "%s\t%d\t%d\n", n.Node, n.Share, n.Before)
	}
}

// newRebalanceStep is a command about the rebalance under way, or of an id.
func newRebalanceStep(p command.Process, verb, short string,
	ask func(*adminclient.Client, context.Context, string, ...adminclient.Option) (*api.Outcome, error)) *cobra.Command {
	cmd := &cobra.Command{Use: verb + " [ID]", Short: short, Args: cobra.MaximumNArgs(1)}
	return remote.Change(p, cmd, func(ctx context.Context, c *adminclient.Client, args []string, opts []adminclient.Option) (*api.Outcome, error) {
		id := ""
		if len(args) == 1 {
			id = args[0]
		}
		return ask(c, ctx, id, opts...)
	})
}
