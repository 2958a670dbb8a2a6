package operate

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/remote"
)

func newWhy(p command.Process) *cobra.Command {
	var since time.Duration
	cmd := &cobra.Command{
		Use:   "why [TENANT USER]",
		Short: "Show the disconnect rate and the causes of connection losses, or why one user was disconnected",
		Long: "Show the disconnect rate, the time to reconnect and the common causes of recent connection losses.\n" +
			"With a tenant and a user ID, show how that user's connections ended. Without --since, that search\n" +
			"goes back to the user's last closed connection.",
		Example: "  hawser why --since 6h\n  hawser why acme ann",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 0 && len(args) != 2 {
				return command.Usagef("expected no arguments, or a tenant and a user ID")
			}
			return nil
		},
	}
	cmd.Flags().DurationVar(&since, "since", time.Hour, "how far back to look, such as 30m or 48h")
	return remote.AllowScan(remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, args []string) (any, error) {
		switch {
		case since <= 0:
			return nil, command.Usagef("--since %v: must be a positive duration, such as 2h", since)
		case len(args) == 0:
			return c.Losses(ctx, since)
		case cmd.Flags().Changed("since"):
			return c.UserAutopsy(ctx, args[0], args[1], since)
		}
		return c.UserAutopsy(ctx, args[0], args[1], 0)
	}, func(w io.Writer, answer any) {
		switch answer := answer.(type) {
		case *api.Losses:
			lossTable(w, answer)
		case *api.UserAutopsy:
			userTable(w, answer)
		}
	}))
}

func userTable(w io.Writer, a *api.UserAutopsy) {
	fmt.Fprintln(w, a.Verdict)
	fmt.Fprintf(w, "The journal was searched back to %s.\n", a.Since.Format(time.RFC3339))
	if a.More {
		fmt.Fprintln(w, "Older entries are not shown.")
	}
	for _, session := range a.Sessions {
		fmt.Fprintln(w)
		autopsyTable(w, &session)
	}
}

func disconnectTable(w io.Writer, d *api.Disconnects) {
	fmt.Fprintln(w, "PERIOD\tSINCE\tDISCONNECT RATE\tDISCONNECTS\tRESUMED\tRECONNECT P50\tRECONNECT P99")
	row := func(name string, p api.DisconnectPeriod) {
		p50, p99 := "-", "-"
		if p.Reconnects > 0 {
			p50, p99 = fmt.Sprintf("%.0f ms", p.ReconnectP50MS), fmt.Sprintf("%.0f ms", p.ReconnectP99MS)
		}
		fmt.Fprintf(w, "%s\t%s\t%.4f%%\t%d\t%d\t%s\t%s\n",
			name, p.Since.Format(time.RFC3339), p.RatePercent, p.Count, p.Reconnects, p50, p99)
	}
	row("last hour", d.Hour)
	row("last day", d.Day)
	if d.Incomplete != "" {
		fmt.Fprintln(w, "these figures are incomplete: "+d.Incomplete)
	}
	fmt.Fprintln(w)
}

// writeReplaced prints how many connections were superseded because the client reconnected
// before the node noticed that the old connection had failed.
func writeReplaced(w io.Writer, byNode map[string]int, since string) {
	var parts []string
	for _, node := range slices.Sorted(maps.Keys(byNode)) {
		parts = append(parts, fmt.Sprintf("%d on %s", byNode[node], node))
	}
	if len(parts) > 0 {
		fmt.Fprintf(w, "since %s, some clients reconnected before the node noticed that their old connection had failed: %s\n", since, strings.Join(parts, ", "))
	}
}

// smallSample is the number of lost connections below which the absence of a pattern proves
// nothing, because a group needs at least ten connections with similar lifetimes.
const smallSample = 50

func lossTable(w io.Writer, l *api.Losses) {
	for _, what := range l.Releases {
		fmt.Fprintln(w, what)
	}
	if l.Disconnects != nil {
		disconnectTable(w, l.Disconnects)
	}
	grouped := 0
	for _, g := range l.Groups {
		grouped += g.Count
		fmt.Fprintln(w, g.Text)
	}
	since := l.Since.Format(time.RFC3339)
	writeReplaced(w, l.Replaced, since)
	if l.Lost == 0 && len(l.Replaced) == 0 {
		fmt.Fprintf(w, "no connections lost since %s\n", since)
	}
	switch single := l.Compared - grouped; {
	case single > 0 && grouped == 0 && single < smallSample:
		fmt.Fprintf(w, "connections lost since %s: %d, which may be too few to show a pattern; for totals by close cause, run hawser session audit\n", since, single)
	case single > 0:
		fmt.Fprintf(w, "%d of the %d connections lost since %s do not fit a common pattern; for totals by close cause, run hawser session audit\n", single, l.Compared, since)
	}
	if l.Compared < l.Lost {
		fmt.Fprintf(w, "%d connections were lost since %s; only the most recent %d were analyzed\n", l.Lost, since, l.Compared)
	}
}
