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
		Short: "Redistribute sessions after adding a node or changing a weight",
	}, newRebalancePlan(p), newRebalanceApply(p), newRebalanceStatus(p),
		newRebalanceStep(p, "pause", "Pause a rebalance", (*adminclient.Client).PauseRebalance),
		newRebalanceStep(p, "resume", "Resume a paused rebalance", (*adminclient.Client).ResumeRebalance),
		newRebalanceStep(p, "cancel", "Cancel a rebalance; sessions that have already moved do not return", (*adminclient.Client).CancelRebalance))
}

func newRebalancePlan(p command.Process) *cobra.Command {
	var perSecond uint32
	cmd := &cobra.Command{Use: "plan", Short: "Show which sessions a rebalance would move and how long it would take", Args: cobra.NoArgs}
	cmd.Flags().Uint32Var(&perSecond, "rate", 0, "number of sessions to move per second across the cluster (0 uses the default of 200)")
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, _ []string) (*api.RebalancePlan, error) {
		return c.PlanRebalance(ctx, perSecond)
	}, planTable)
}

func planTable(w io.Writer, p *api.RebalancePlan) {
	command.Row(w, "sessions to move", fmt.Sprint(p.Sessions))
	if p.Sessions > 0 {
		command.Row(w, "duration", fmt.Sprintf("%s at %d per second", command.Seconds(p.ETASeconds), p.Rate))
	}
	transfersTable(w, p.Transfers)
	fmt.Fprintln(w, "\nNODE\tTARGET\tNOW\tAFTER")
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
		Short: "Start a rebalance",
		Long: "Compute a new plan, just as \"hawser rebalance plan\" does, and start moving sessions. If you have\n" +
			"reviewed a plan, pass its modify_index to --if-match. The rebalance then starts only if the\n" +
			"cluster has not changed in the meantime.",
		Example: "  hawser rebalance plan\n" +
			"  hawser rebalance apply --rate 500",
		Args: cobra.NoArgs,
	}
	cmd.Flags().Uint32Var(&start.Rate, "rate", 0, "number of sessions to move per second across the cluster (0 uses the default of 200)")
	cmd.Flags().StringVar(&start.Reason, "reason", "", "reason for the change, shown in the audit log and in status output")
	return remote.ChangeWithSummary(p, cmd, func([]string) string { return "rebalance started; to see its progress, run hawser rebalance status" }, func(ctx context.Context, c *adminclient.Client, _ []string, opts []adminclient.Option) (*api.Outcome, error) {
		return c.StartRebalance(ctx, start, opts...)
	})
}

func newRebalanceStatus(p command.Process) *cobra.Command {
	cmd := &cobra.Command{Use: "status", Short: "Show the current or most recent rebalance", Args: cobra.NoArgs}
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, _ []string) (*api.RebalanceStatus, error) {
		return c.Rebalance(ctx)
	}, rebalanceTable)
}

func rebalanceTable(w io.Writer, s *api.RebalanceStatus) {
	r := s.Rebalance
	if r == nil {
		fmt.Fprintln(w, "No rebalance has been run yet.")
		return
	}
	command.Row(w, "rebalance", r.ID)
	state, moved := r.State, fmt.Sprintf("%d of %d, %.0f %%", r.Moved, r.Sessions, r.Percent)
	if r.Shortfall != "" { // omit the planned number of sessions, because it was lowered to match r.Moved
		state, moved = state+", but the target shares were not reached", fmt.Sprint(r.Moved)
	}
	command.Row(w, "state", state)
	command.Row(w, "reason", r.Reason)
	command.Row(w, "started", command.Instant(r.Started))
	command.Row(w, "moved", moved)
	if r.State == "running" {
		command.Row(w, "time left", fmt.Sprintf("at least %s at %d per second", command.Seconds(r.ETASeconds), r.Rate))
	}
	command.Row(w, "shortfall", r.Shortfall)
	transfersTable(w, r.Transfers)
	if len(r.Nodes) > 0 {
		fmt.Fprintln(w, "\nNODE\tTARGET\tNOW")
	}
	for _, n := range r.Nodes {
		fmt.Fprintf(w, "%s\t%d\t%d\n", n.Node, n.Share, n.Before)
	}
}

// newRebalanceStep returns a command that pauses, resumes or cancels a rebalance. Without
// an ID argument, the command acts on the current rebalance.
func newRebalanceStep(p command.Process, verb, short string,
	request func(*adminclient.Client, context.Context, string, ...adminclient.Option) (*api.Outcome, error)) *cobra.Command {
	cmd := &cobra.Command{Use: verb + " [ID]", Short: short, Args: cobra.MaximumNArgs(1)}
	return remote.Change(p, cmd, func(ctx context.Context, c *adminclient.Client, args []string, opts []adminclient.Option) (*api.Outcome, error) {
		id := ""
		if len(args) == 1 {
			id = args[0]
		}
		return request(c, ctx, id, opts...)
	})
}
