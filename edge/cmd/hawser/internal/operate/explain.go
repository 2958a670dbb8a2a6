package operate

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/ring"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/remote"
)

func newExplain(p command.Process) *cobra.Command {
	return command.Group(&cobra.Command{Use: "explain", Short: "Explain a channel's rules or a session's placement"}, newExplainSession(p), newExplainChannel(p))
}

func newExplainSession(p command.Process) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "session TENANT ID",
		Short: "Explain why a session is on its current node, and list the other candidate nodes",
		Args:  cobra.ExactArgs(2),
	}
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, args []string) (*ring.Explanation, error) {
		return c.Explain(ctx, args[0], args[1])
	}, explanationTable)
}

func explanationTable(w io.Writer, e *ring.Explanation) {
	command.Row(w, "session", e.Key)
	command.Row(w, "current node", command.Dash(e.Home))
	command.Row(w, "placement", command.Dash(e.Node))
	command.Row(w, "why", e.Why)
	command.Row(w, "reason", string(e.Reason))
	command.Row(w, "pinned to", e.Pin)
	command.Row(w, "hash", e.Hash)
	command.Row(w, "ring position", fmt.Sprintf("point %s, owned by %s", e.Point, command.Dash(e.Owner)))
	command.Row(w, "ring", fmt.Sprintf("version %d, hash %s, index %d", e.Version, e.RingHash, e.ModifyIndex))
	if e.Frozen {
		command.Row(w, "frozen", command.YesNo(e.Frozen))
	}
	fmt.Fprintln(w, "\nNODE\tSTATE\tWEIGHT\tHEALTH\tPOINTS\tSHARE\tSESSIONS\tBOUND\tVERDICT")
	for _, c := range e.Candidates {
		fmt.Fprintf(w, "%s\t%s\t%d\t%s\t%d\t%s\t%d\t%s\t%s\n", c.Node, c.State, c.Weight, command.Permille(c.HealthPermille), c.Points,
			command.Percent(percentOf(c.SharePPM)), c.Sessions, formatSessionLimit(c), c.Verdict)
	}
}

// formatSessionLimit formats the session count at which a node stops accepting new
// sessions.
func formatSessionLimit(c ring.Candidate) string {
	switch {
	case c.Bound > 0 && c.MaxSessions > 0:
		return fmt.Sprint(min(c.Bound, uint64(c.MaxSessions)))
	case c.Bound > 0:
		return fmt.Sprint(c.Bound)
	case c.MaxSessions > 0:
		return fmt.Sprint(c.MaxSessions)
	}
	return "-"
}
