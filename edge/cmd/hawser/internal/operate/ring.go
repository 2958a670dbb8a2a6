package operate

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/remote"
)

func newRing(p command.Process) *cobra.Command {
	return command.Group(&cobra.Command{
		Use:   "ring",
		Short: "Inspect the placement ring, pin sessions and simulate changes",
	}, newRingShow(p), newRingLookup(p), newRingPin(p), newRingUnpin(p), newRingDiff(p), newRingSimulate(p))
}

func newRingShow(p command.Process) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "show",
		Short: "Show the placement ring",
		Long: "Show the placement ring with each node's state, weight and share of the ring. The output also\n" +
			"lists the pinned sessions.",
		Args: cobra.NoArgs,
	}
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, _ []string) (*api.Ring, error) {
		return c.Ring(ctx, 0, 0)
	}, ringTable)
}

func ringTable(w io.Writer, r *api.Ring) {
	s := r.State
	if s == nil {
		command.Row(w, "cluster", command.Dash(r.ClusterID))
		return
	}
	command.Row(w, "cluster", r.ClusterID)
	command.Row(w, "ring version", fmt.Sprint(s.Version))
	command.Row(w, "ring hash", s.RingHash)
	command.Row(w, "points", fmt.Sprintf("%d (%d per node of weight 100)", s.Points, s.Config.PointsPerWeight100))
	command.Row(w, "bounded load", fmt.Sprintf("%d %% of a node's share", s.Config.BoundedLoadPercent))
	command.Row(w, "frozen", formatFrozen(s.Frozen, s.FrozenReason))
	command.Row(w, "modify index", fmt.Sprint(r.ModifyIndex))
	command.Row(w, "reported by", answeredBy(r.Source))
	fmt.Fprintln(w, "\nNODE\tSTATE\tWEIGHT\tHEALTH\tSHARE")
	for _, n := range s.Nodes {
		fmt.Fprintf(w, "%s\t%s\t%d\t%s\t%s\n", n.ID, n.State, n.Weight, command.Permille(n.HealthPermille), command.Percent(n.SharePercent))
	}
	if len(s.Pins) == 0 {
		return
	}
	fmt.Fprintln(w, "\nPINNED KEY\tNODE")
	for _, pin := range s.Pins {
		fmt.Fprintf(w, "%s/%s\t%s\n", pin.Tenant, pin.Session, pin.Node)
	}
}

func newRingLookup(p command.Process) *cobra.Command {
	var most int
	cmd := &cobra.Command{Use: "lookup TENANT SESSION", Short: "List the nodes that the ring would assign a session to, in order of preference", Args: cobra.ExactArgs(2)}
	cmd.Flags().IntVar(&most, "owners", 3, "number of nodes to list")
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, args []string) (*api.Lookup, error) {
		return c.Lookup(ctx, args[0], args[1], most)
	}, func(w io.Writer, l *api.Lookup) {
		command.Row(w, "key", l.Key)
		command.Row(w, "hash", l.Hash)
		command.Row(w, "pinned to", l.Pinned)
		command.Row(w, "owners", command.Dash(strings.Join(l.Owners, ", ")))
		command.Row(w, "ring version", fmt.Sprint(l.Version))
		command.Row(w, "reported by", answeredBy(l.Source))
	})
}

func newRingPin(p command.Process) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "pin TENANT SESSION NODE",
		Short: "Pin a session to a node, overriding the placement ring",
		Long: "Assign a session to a specific node, regardless of the placement ring. The pin applies while the\n" +
			"node is active, and the next rebalance moves the session there. \"hawser ring show\" lists the\n" +
			"pins.",
		Args: cobra.ExactArgs(3),
	}
	return remote.Change(p, cmd, func(ctx context.Context, c *adminclient.Client, args []string, opts []adminclient.Option) (*api.Outcome, error) {
		return c.SetPin(ctx, api.Pin{Tenant: args[0], Session: args[1], Node: args[2]}, opts...)
	})
}

func newRingUnpin(p command.Process) *cobra.Command {
	cmd := &cobra.Command{Use: "unpin TENANT SESSION", Short: "Unpin a session so that the placement ring chooses its node again", Args: cobra.ExactArgs(2)}
	return remote.Change(p, cmd, func(ctx context.Context, c *adminclient.Client, args []string, opts []adminclient.Option) (*api.Outcome, error) {
		return c.DeletePin(ctx, args[0], args[1], opts...)
	})
}
