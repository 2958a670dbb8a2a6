package operate

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/cluster/admin/checkup"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/remote"
)

func newNode(p command.Process) *cobra.Command {
	return command.Group(&cobra.Command{
		Use:   "node",
		Short: "List, drain, upgrade, reweight and remove nodes",
	}, newNodeList(p), newNodeShow(p), newNodeWeight(p), newNodeDrain(p), newNodeUndrain(p), newNodeUpgrade(p),
		newNodeDown(p), newNodeRemove(p))
}

func newNodeList(p command.Process) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "ls",
		Short: "List each node's state, weight, share of the ring and session count",
		Args:  cobra.NoArgs,
	}
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, _ []string) (*api.Nodes, error) {
		return c.Nodes(ctx)
	}, nodesTable)
}

func nodesTable(w io.Writer, all *api.Nodes) {
	poolColumn := optionalColumn(slices.ContainsFunc(all.Nodes, func(n api.Node) bool { return n.Pool != "" }))
	roleColumn := optionalColumn(hasClientNodes(all))
	fmt.Fprintln(w, "NODE\tSTATE\tWEIGHT\tHEALTH\tSHARE\tSESSIONS\tREADY\tZONE"+poolColumn("POOL")+roleColumn("ROLE")+
		roleColumn("CORE NODE")+"\tVERSION\tREASON")
	for _, n := range all.Nodes {
		fmt.Fprintf(w, "%s%s\t%s\t%d\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n",
			n.ID, leaderMark(n.Leader), n.State, n.Weight, formatHealth(n),
			command.Percent(n.SharePercent),
			formatStatusField(n, func(s *api.NodeStatus) string { return strconv.Itoa(int(s.Sessions)) }),
			formatReadiness(n),
			command.Dash(n.Zone)+poolColumn(n.Pool)+roleColumn(n.NATSRole)+roleColumn(formatCoreNode(n)),
			command.Dash(n.Program), command.Dash(n.Reason))
	}
	if found := (checkup.State{Nodes: all}).SettingsFindings(); len(found) > 0 {
		fmt.Fprintln(w)
		printFindings(w, found)
	}
}

// optionalColumn returns a function that formats a cell of a column, including its separator.
func optionalColumn(isShown bool) func(text string) string {
	if !isShown {
		return func(string) string { return "" }
	}
	return func(text string) string { return "\t" + command.Dash(text) }
}

// formatCoreNode returns the core node that a running client node uses, and "" for any other node.
func formatCoreNode(n api.Node) string {
	switch {
	case !isClientNode(n) || n.State == "down" || n.State == "left":
		return ""
	case n.Status == nil || n.Status.Suspect != "" || n.Status.CoreNode == "":
		return "unknown"
	}
	return n.Status.CoreNode
}

// leaderMark returns the suffix that marks the leader in tables.
func leaderMark(leads bool) string {
	if leads {
		return " *"
	}
	return ""
}

// formatStatusField returns a field from the node's most recent heartbeat, or "-" if no heartbeat has
// been received.
func formatStatusField(n api.Node, field func(*api.NodeStatus) string) string {
	if n.Status == nil {
		return "-"
	}
	return field(n.Status)
}

// formatHealth formats the node's health level. It returns "-" for a node that is down or
// has left the cluster, because the level of such a node is no longer updated.
func formatHealth(n api.Node) string {
	if n.State == "down" || n.State == "left" {
		return "-"
	}
	return command.Permille(n.HealthPermille)
}

// formatReadiness describes whether the node is ready for new clients. A draining node is
// shown as not ready, even though its heartbeats report that it can still deliver messages.
func formatReadiness(n api.Node) string {
	switch {
	case n.PausedSince != nil:
		return "paused"
	case n.Status == nil:
		return "-"
	case n.Status.Suspect != "":
		return "suspect"
	case n.Status.Ready && n.State != "draining":
		return "yes"
	}
	return "no"
}

func newNodeShow(p command.Process) *cobra.Command {
	cmd := &cobra.Command{Use: "show ID", Short: "Show the details of a node", Args: cobra.ExactArgs(1)}
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, args []string) (*api.Node, error) {
		return c.Node(ctx, args[0])
	}, nodeTable)
}

func nodeTable(w io.Writer, n *api.Node) {
	command.Row(w, "node", n.ID)
	command.Row(w, "state", n.State)
	command.Row(w, "since", command.Instant(n.StateSince))
	command.Row(w, "reason", n.Reason)
	command.Row(w, "leader", strconv.FormatBool(n.Leader))
	command.Row(w, "weight", fmt.Sprint(n.Weight))
	command.Row(w, "health", formatHealth(*n))
	command.Row(w, "share", command.Percent(n.SharePercent))
	command.Row(w, "max sessions", command.Limit(uint64(n.MaxSessions)))
	command.Row(w, "reduced weight", n.HealthReason)
	command.Row(w, "client URL", n.PublicURL)
	command.Row(w, "peer address", n.PeerAddr)
	command.Row(w, "admin URL", n.AdminURL)
	command.Row(w, "zone", n.Zone)
	command.Row(w, "pool", n.Pool)
	command.Row(w, "role", n.NATSRole)
	command.Row(w, "core node", formatCoreNode(*n))
	command.Row(w, "version", n.Program)
	command.Row(w, "may vote", strconv.FormatBool(n.VoterEligible))
	command.Row(w, "joined", command.Instant(n.Joined))
	command.Row(w, "incarnation", fmt.Sprint(n.Incarnation))
	command.Row(w, "modify index", fmt.Sprint(n.ModifyIndex))
	if n.PausedSince != nil {
		command.Row(w, "paused for an upgrade", "since "+command.Instant(*n.PausedSince))
	}
	if d := n.Drain; d != nil {
		command.Row(w, "drain", fmt.Sprintf("%s at %s, %s", d.ID, formatRate(d.Rate), formatDeadline(d.Deadline)))
	}
	if s := n.Status; s != nil {
		command.Row(w, "ready", formatReadiness(*n))
		statusTable(w, s)
	}
}

func statusTable(w io.Writer, s *api.NodeStatus) {
	command.Row(w, "suspect", s.Suspect)
	command.Row(w, "release", s.Release)
	command.Row(w, "round trips", s.ReleaseJitter)
	command.Row(w, "last heartbeat", (time.Duration(s.HeartbeatAgeMS)*time.Millisecond).String()+" ago")
	command.Row(w, "score", command.Permille(s.ScorePermille))
	command.Row(w, "ring version", fmt.Sprint(s.Version))
	command.Row(w, "sessions", fmt.Sprint(s.Sessions))
	command.Row(w, "connections", fmt.Sprint(s.Connections))
	command.Row(w, "cpu", fmt.Sprintf("%.2f cores", float64(s.CPUPermille)/1000))
	command.Row(w, "loop lag p99", (time.Duration(s.LoopLagUS) * time.Microsecond).String())
	command.Row(w, "errors", fmt.Sprintf("%.1f %%", float64(s.ErrorsPermille)/10))
	command.Row(w, "moves pending", fmt.Sprint(s.MovesPending))
	command.Row(w, "moves done", fmt.Sprint(s.MovesDone))
	command.Row(w, "different settings", strings.Join(s.DifferentSettings, ", "))
	command.Row(w, "pending restart", strings.Join(s.PendingRestart, ", "))
	for _, t := range s.Troubles {
		command.Row(w, "problem", t.What+": see "+runbookLink(t.Runbook))
	}
	for _, t := range s.Unsure {
		command.Row(w, "unsure", t.What+": see "+runbookLink(t.Runbook))
	}
}

func formatRate(perSecond uint32) string {
	if perSecond == 0 {
		return "2% of the sessions per second (at least 50 per second)"
	}
	return fmt.Sprintf("%d per second", perSecond)
}

func formatDeadline(at *time.Time) string {
	if at == nil {
		return "no deadline"
	}
	return "until " + command.Instant(*at)
}

func newNodeWeight(p command.Process) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "weight ID N",
		Short: "Set a node's weight",
		Long: "Set a node's relative share of new sessions. The normal weight is 100, and a node with weight 0\n" +
			"does not receive any new sessions. Existing sessions are not moved. To move existing sessions,\n" +
			"use \"hawser rebalance\" or \"hawser node drain\".",
		Example: "  hawser node weight node-2 50 --dry-run",
		Args:    cobra.ExactArgs(2),
	}
	return remote.Change(p, cmd, func(
		ctx context.Context,
		c *adminclient.Client,
		args []string,
		opts []adminclient.Option,
	) (*api.Outcome, error) {
		weight, err := strconv.ParseUint(args[1], 10, 32)
		if err != nil {
			return nil, command.Usagef("weight %q: must be a whole number between 0 and 10000", args[1])
		}
		return c.SetWeight(ctx, args[0], uint32(weight), opts...)
	})
}

func newNodeUndrain(p command.Process) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "undrain ID",
		Short: "Cancel a drain; sessions that have already moved do not return",
		Args:  cobra.ExactArgs(1),
	}
	return remote.ChangeWithSummary(p, cmd, func(args []string) string { return args[0] + " is no longer draining" },
		func(
			ctx context.Context,
			c *adminclient.Client,
			args []string,
			opts []adminclient.Option,
		) (*api.Outcome, error) {
			return c.CancelDrain(ctx, args[0], opts...)
		})
}

func newNodeDown(p command.Process) *cobra.Command {
	var reason string
	cmd := &cobra.Command{
		Use:   "down ID",
		Short: "Evict a failed node without waiting for the failure detector",
		Long: "Remove a failed node from the placement ring immediately. If the node turns out to be alive, it\n" +
			"rejoins automatically.",
		Example: "  hawser node down node-3 --reason \"disk failure\"",
		Args:    cobra.ExactArgs(1),
	}
	cmd.Flags().StringVar(&reason, "reason", "", "reason for the change, shown in the audit log and in status output")
	return remote.Change(p, cmd, func(
		ctx context.Context,
		c *adminclient.Client,
		args []string,
		opts []adminclient.Option,
	) (*api.Outcome, error) {
		return c.SetDown(ctx, args[0], reason, opts...)
	})
}

func newNodeRemove(p command.Process) *cobra.Command {
	var how api.RemoveNode
	cmd := &cobra.Command{
		Use:   "remove ID",
		Short: "Remove a node from the cluster permanently",
		Long: "Remove a node from the placement ring, and unpin any sessions that were pinned to that node. The\n" +
			"node also leaves the Raft group, and the replicas and the role of a core node move to other\n" +
			"nodes. Drain the node before you remove it. A removed node needs a new join token to rejoin.",
		Example: "  hawser node drain node-3 --wait\n" +
			"  hawser node remove node-3",
		Args: cobra.ExactArgs(1),
	}
	cmd.Flags().BoolVar(&how.Force, "force", false, "remove the node even if it is active")
	cmd.Flags().BoolVar(&how.Abandon, "abandon", false,
		"remove the node even if its NATS server holds the only copy of some data; that data will be lost")
	return remote.ChangeWithSummary(p, cmd, func(args []string) string { return args[0] + " was removed" },
		func(
			ctx context.Context,
			c *adminclient.Client,
			args []string,
			opts []adminclient.Option,
		) (*api.Outcome, error) {
			return c.ForgetNode(ctx, args[0], how, opts...)
		})
}
