package operate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/cluster/admin/checkup"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/remote"
)

func newCluster(p command.Process) *cobra.Command {
	return command.Group(&cobra.Command{
		Use:   "cluster",
		Short: "Set up, inspect, freeze or restart a cluster",
	}, newClusterInit(p), newClusterJoin(p), newClusterEnv(p), newClusterStatus(p), newClusterCore(p), newClusterFreeze(p), newClusterUnfreeze(p), newClusterEvents(p), newClusterRestart(p))
}

func newClusterStatus(p command.Process) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show a summary of the cluster's state",
		Example: "  hawser cluster status\n" +
			"  hawser cluster status --admin https://10.0.0.1:8090 --ca ca.crt --token-file admin.token",
		Args: cobra.NoArgs,
	}
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, _ []string) (*api.Cluster, error) {
		return c.Cluster(ctx)
	}, clusterTable)
}

func clusterTable(w io.Writer, c *api.Cluster) {
	command.Row(w, "cluster", c.ClusterID)
	command.Row(w, "leader", command.Dash(c.Leader))
	command.Row(w, "term", fmt.Sprint(c.Term))
	command.Row(w, "ring version", fmt.Sprint(c.Version))
	command.Row(w, "ring hash", c.RingHash)
	command.Row(w, "modify index", fmt.Sprint(c.ModifyIndex))
	command.Row(w, "nodes", formatStateCounts(c.Nodes))
	if c.Core != nil {
		command.Row(w, "core nodes", formatCore(c.Core))
	}
	if len(c.Paused) > 0 {
		command.Row(w, "paused for an upgrade", strings.Join(c.Paused, ", "))
	}
	command.Row(w, "sessions", fmt.Sprint(c.Sessions))
	command.Row(w, "frozen", formatFrozen(c.Frozen, c.FrozenReason))
	if c.Survives != nil {
		command.Row(w, "failure tolerance", nodesOf(*c.Survives))
	}
	if checkup.HasTwoServers(c) {
		command.Row(w, "warning", checkup.TwoServers)
	}
	if len(c.Zones) > 0 {
		command.Row(w, "zone loss", checkup.ZoneLoss(c.Zones))
	}
	command.Row(w, "reported by", answeredBy(c.Source))
	if len(c.Zones) > 0 {
		zoneTable(w, c.Zones)
	}
	if c.NATS != nil {
		natsTables(w, c.NATS)
	}
}

// zoneTable prints the effect of losing each zone.
func zoneTable(w io.Writer, zones []api.Zone) {
	fmt.Fprintf(w, "\nZONE\tNODES\tLOSS\tREASON\n")
	for _, z := range zones {
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", z.Name, strings.Join(z.Nodes, ", "), strings.ReplaceAll(z.Loss, "_", " "), command.Dash(checkup.ZoneReasons(z)))
	}
}

func nodesOf(n int) string {
	switch n {
	case 0:
		return "0 nodes"
	case 1:
		return "1 node"
	}
	return fmt.Sprintf("%d nodes", n)
}

// natsTables prints the embedded NATS servers and the locations of the stream replicas.
func natsTables(w io.Writer, n *api.NATS) {
	if len(n.Servers) > 0 {
		fmt.Fprintf(w, "\nNATS SERVER\tUP\tREASON\n")
		for _, s := range n.Servers {
			reason := s.Reason
			if !s.Member {
				reason = "still counts toward the quorum: " + reason
			}
			fmt.Fprintf(w, "%s%s\t%s\t%s\n", s.Node, leaderMark(s.Node == n.Leader), command.YesNo(s.Up), command.Dash(reason))
		}
	}
	if len(n.Streams) > 0 {
		fmt.Fprintf(w, "\nSTREAM\tREPLICAS\tNODES\tREASON\n")
		listed, healthy, unhealthy := checkup.AbridgeStreams(n.Streams)
		for _, s := range listed {
			fmt.Fprintf(w, "%s\t%d of %d\t%s\t%s\n", s.Name, max(s.Replicas, len(s.Copies))-s.Missing, s.Replicas, command.Dash(checkup.CopiesOn(s)), command.Dash(s.Reason))
		}
		if healthy+unhealthy > 0 {
			fmt.Fprintf(w, "and %d more streams of tenants (%d unhealthy); use -o json to list them\n", healthy+unhealthy, unhealthy)
		}
	}
}

// formatStateCounts formats node counts by state, such as "3 active, 1 draining".
func formatStateCounts(byState map[string]int) string {
	var parts []string
	for _, state := range slices.Sorted(maps.Keys(byState)) {
		parts = append(parts, fmt.Sprintf("%d %s", byState[state], state))
	}
	return strings.Join(parts, ", ")
}

func formatFrozen(is bool, reason string) string {
	switch {
	case !is:
		return "no"
	case reason == "":
		return "yes"
	}
	return "yes: " + reason
}

// answeredBy describes which node responded and how up to date its state was.
func answeredBy(s api.Source) string {
	if s.Consistency == "stale" {
		return fmt.Sprintf("%s, stale by %v", s.Node, time.Duration(s.AgeMS)*time.Millisecond)
	}
	return s.Node + ", " + s.Consistency
}

func newClusterFreeze(p command.Process) *cobra.Command {
	var reason string
	cmd := &cobra.Command{
		Use:   "freeze",
		Short: "Suspend automatic evictions and health-based weight changes",
		Long: "Stop the cluster from changing the placement ring automatically, for example during network\n" +
			"maintenance. Operators can still make changes.",
		Example: "  hawser cluster freeze --reason \"switch maintenance\"",
		Args:    cobra.NoArgs,
	}
	cmd.Flags().StringVar(&reason, "reason", "", "reason for the change, shown in the audit log and in status output")
	return remote.Change(p, cmd, func(ctx context.Context, c *adminclient.Client, _ []string, opts []adminclient.Option) (*api.Outcome, error) {
		return c.Freeze(ctx, reason, opts...)
	})
}

func newClusterUnfreeze(p command.Process) *cobra.Command {
	cmd := &cobra.Command{Use: "unfreeze", Short: "Resume automatic evictions and health-based weight changes", Args: cobra.NoArgs}
	return remote.Change(p, cmd, func(ctx context.Context, c *adminclient.Client, _ []string, opts []adminclient.Option) (*api.Outcome, error) {
		return c.Unfreeze(ctx, opts...)
	})
}

func newClusterEvents(p command.Process) *cobra.Command {
	var most, recent int
	cmd := &cobra.Command{
		Use:   "events",
		Short: "Stream cluster events",
		Long: "Print one line for each cluster event until interrupted. With -o json, each line is a JSON\n" +
			"object.",
		Example: "  hawser cluster events --recent 20",
		Args:    cobra.NoArgs,
	}
	cmd.Flags().IntVar(&most, "count", 0, "exit after this many events (0 means no limit)")
	cmd.Flags().IntVar(&recent, "recent", 0, "number of recent events to print before new events")
	r := remote.New(p, cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := r.Out.Check(); err != nil {
			return err
		}
		follower := &follower{remote: r, w: cmd.OutOrStdout(), limit: most, recent: recent}
		return follower.run(cmd.Context())
	}
	return cmd
}

// follower prints cluster events and reconnects if the event stream breaks.
type follower struct {
	remote *remote.Access
	w      io.Writer
	limit  int // value of --count; 0 means no limit
	recent int // number of past events to request

	seen int
	last string // ID of the most recent event received
}

// errEnough stops the event stream once the --count limit is reached.
var errEnough = errors.New("enough")

// run prints events until the --count limit is reached, all nodes are unreachable, or ctx
// is done.
func (f *follower) run(ctx context.Context) error {
	c, done, err := f.remote.Client()
	if err != nil {
		return err
	}
	defer done()
	for {
		f.remote.PreferLeader(ctx, c)
		err := c.Events(ctx, f.last, f.print, adminclient.Recent(f.recent))
		refused := (*api.Error)(nil)
		switch {
		case errors.Is(err, errEnough):
			return nil
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case errors.As(err, &refused) && !refused.Temporary:
			return f.remote.Explain(err)
		}
		if err := f.findResponsiveNode(ctx, c); err != nil {
			return err
		}
	}
}

// eventsPause is the delay before a broken event stream is reopened.
const eventsPause = 500 * time.Millisecond

// findResponsiveNode pauses briefly and then switches the client to a node that responds.
func (f *follower) findResponsiveNode(ctx context.Context, c *adminclient.Client) error {
	ctx, cancel := context.WithTimeout(ctx, f.remote.Timeout)
	defer cancel()
	pause := time.NewTimer(eventsPause)
	defer pause.Stop()
	select {
	case <-pause.C:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	_, err := c.Cluster(ctx, adminclient.Consistency("stale"))
	return f.remote.Explain(err)
}

func (f *follower) print(e api.Event) error {
	f.seen++
	f.last, f.recent = e.ID, 0 // resume after this event, even on another node
	if err := f.write(e); err != nil {
		return err
	}
	if f.seen == f.limit {
		return errEnough
	}
	return nil
}

func (f *follower) write(e api.Event) error {
	return writeEvent(f.w, f.remote.Out.Format, e, func(w io.Writer) error {
		at, text := e.Time.UTC().Format("15:04:05.000"), describeEvent(e)
		if e.Kind == api.EventReset && f.seen == 1 {
			// Every event stream starts with a "reset" event. Omit that event's time, which
			// would look out of order before the older events that follow.
			at, text = "", "start of the event stream"
		}
		_, err := fmt.Fprintf(command.Lines(w), "%-12s  %-12s  %s\n", at, e.Kind, text)
		return err
	})
}

// writeEvent writes an event as JSON or YAML. For the table format, it calls the "line"
// callback instead.
func writeEvent(w io.Writer, format string, e any, line func(io.Writer) error) error {
	switch format {
	case "json":
		text, err := command.EncodeJSON(e, "")
		if err != nil {
			return err
		}
		_, err = io.WriteString(w, text)
		return err
	case "yaml":
		if _, err := fmt.Fprintln(w, "---"); err != nil {
			return err
		}
		return command.WriteYAML(w, e)
	}
	return line(w)
}

// describeEvent returns a one-line description of an event.
func describeEvent(e api.Event) string {
	var d struct { // union of the fields of all event kinds
		ID             string  `json:"id"`
		State          string  `json:"state"`
		Weight         uint32  `json:"weight"`
		HealthPermille uint32  `json:"health_permille"`
		Node           string  `json:"node"`
		What           string  `json:"what"`
		Reason         string  `json:"reason"`
		Frozen         bool    `json:"frozen"`
		Leader         any     `json:"leader"` // the leader's ID in "leader" events, or a bool in "node" events
		Version        uint64  `json:"version"`
		MovedPercent   float64 `json:"moved_percent"`
		Moved          uint64  `json:"moved"`
	}
	if err := json.Unmarshal(e.Data, &d); err != nil {
		return string(e.Data)
	}
	switch e.Kind {
	case api.EventRing:
		return fmt.Sprintf("version %d, %s of the keys moved", d.Version, command.Percent(d.MovedPercent))
	case api.EventNode:
		return withReason(fmt.Sprintf("%s is %s, weight %d, health %s", d.ID, d.State, d.Weight, command.Permille(d.HealthPermille)), d.Reason)
	case api.EventNodeRemoved:
		return d.ID + " was removed"
	case api.EventFrozen:
		return "frozen: " + formatFrozen(d.Frozen, d.Reason)
	case api.EventRebalance:
		return fmt.Sprintf("%s is %s, %d sessions moved", d.ID, d.State, d.Moved)
	case api.EventLeader:
		if d.Leader == nil || d.Leader == "" {
			return "there is no leader"
		}
		return fmt.Sprintf("%v is the leader", d.Leader)
	case api.EventHealth:
		if d.Node == "" { // the event concerns several nodes
			return withReason(d.What, d.Reason)
		}
		return withReason(d.Node+": "+d.What, d.Reason)
	}
	return "some earlier events may have been missed"
}

func withReason(text, reason string) string {
	if reason == "" {
		return text
	}
	return text + ": " + reason
}
