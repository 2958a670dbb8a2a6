package fleet

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"hawser/sim/report"
)

// WriteText writes a summary of about 60 lines for display in a terminal.
func (r *Report) WriteText(w io.Writer) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	c := r.Config
	fmt.Fprintf(w, "MODELLED (tier %s): %s peak connections, %d nodes, %s, %s clients, seed %d\n",
		r.Tier, report.Count(c.Conns), c.Nodes, formatDays(c.Length), c.Clients.Name, c.Seed)
	fmt.Fprintf(w, "mean online %s, %.4g million connection hours; opened %s = closed %s + online %s\n\n",
		report.Count(int64(r.MeanOnline)), r.ConnHours/1e6, report.Count(r.Opened), report.Count(r.Closed), report.Count(r.Online))
	r.writeComparison(t)
	r.writeCauses(t)
	r.writeWork(t)
	r.writeLoad(t)
	r.writeStorms(t)
	c.writeAssumptions(t)
	return t.Flush()
}

// writeComparison writes the model's main results next to the published results of a real
// deployment.
func (r *Report) writeComparison(w io.Writer) {
	fabric := r.Groups[Fabric]
	fmt.Fprint(w, "\tthis model\treference\t\n")
	fmt.Fprintf(w, "disconnect rate caused by hawser\t%s\t%s\t\n", formatPercent(fabric.Percent), formatPercent(ReferenceRate))
	fmt.Fprintf(w, "  from planned work\t%s\t\t\n", formatPercent(r.Planned.Percent))
	fmt.Fprintf(w, "  in the worst five minutes\t%s\t\t\n", formatPercent(r.Worst))
	fmt.Fprintf(w, "caused by network paths\t%s\t\t\n", formatPercent(r.Groups[Network].Percent))
	fmt.Fprintf(w, "caused by client networks\t%s\t\t\n", formatPercent(r.Groups[Client].Percent))
	fmt.Fprintf(w, "reconnect p99, all causes\t%s\t%s\t\n", formatDuration(r.Abnormal.Reconnect.P99), formatDuration(ReferenceP99))
	fmt.Fprint(w, "\nThe rate is the percentage of connections closed per five minutes.\nThe reference is a published result for another system. Its source does not state which disconnects were counted.\n")
	fmt.Fprint(w, "The rate from a single seed is unreliable because crashes are rare. Use --seeds to compute a confidence interval.\n")
}

func (r *Report) writeCauses(w io.Writer) {
	fmt.Fprint(w, "\ncause\tcode\tgroup\tcloses\trate\treconnect p50\tp99\tp99.9\tdetection p99\t\n")
	for _, row := range r.Causes {
		if row.Group == Intended.String() {
			fmt.Fprintf(w, "%s\t%d\t%s\t%s\t%s\t\t\t\t\t\n", row.Name, row.Code, row.Group, report.Count(row.Closes), formatPercent(row.Percent))
			continue
		}
		fmt.Fprintf(w, "%s\t%d\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t\n", row.Name, row.Code, row.Group, report.Count(row.Closes), formatPercent(row.Percent),
			formatDuration(row.Reconnect.P50), formatDuration(row.Reconnect.P99), formatDuration(row.Reconnect.P999), formatDuration(row.Detection.P99))
	}
}

func (r *Report) writeWork(w io.Writer) {
	fmt.Fprint(w, "\nplanned\t\tcluster\t\tadmission\t\t\n")
	fmt.Fprintf(w, "deploys\t%d\tring changes\t%d\tattempts\t%s\t\n", r.Deploys, r.RingChanges, report.Count(r.Attempts))
	fmt.Fprintf(w, "rebalances\t%d\tevictions\t%d\trefused\t%s\t\n", r.Rebalances, r.Evictions, report.Count(r.Refused))
	fmt.Fprintf(w, "sessions moved\t%s\thealth changes\t%d\tlongest Retry-After\t%s\t\n", report.Count(r.Moved), r.HealthChanges, formatDuration(r.LongestSlot))
	fmt.Fprintf(w, "connections closed\t%s\tfreezes\t%d\tsessions lost\t%s\t\n", report.Count(r.Planned.Closes), r.Freezes, report.Count(r.SessionsLost))
}

// writeLoad prints the least and most loaded nodes. The JSON report lists every node.
func (r *Report) writeLoad(w io.Writer) {
	least, most, peak := r.Nodes[0], r.Nodes[0], r.Nodes[0]
	for _, n := range r.Nodes {
		if n.Load < least.Load {
			least = n
		}
		if n.Load > most.Load {
			most = n
		}
		if n.PeakLoad > peak.PeakLoad {
			peak = n
		}
	}
	fmt.Fprint(w, "\nnode load\tnode\tconnections\tratio to share\t\n")
	for _, row := range []struct {
		what   string
		node   string
		online int
		load   float64
	}{{"lowest at the end", least.ID, least.Online, least.Load}, {"highest at the end", most.ID, most.Online, most.Load}, {"highest during the run", peak.ID, peak.Peak, peak.PeakLoad}} {
		fmt.Fprintf(w, "%s\t%s\t%s\t%.2f\t\n", row.what, row.node, report.Count(row.online), row.load)
	}
}

func (r *Report) writeStorms(w io.Writer) {
	if len(r.Storms) == 0 {
		return
	}
	const shown = 6
	fmt.Fprintf(w, "\nlargest of %d storms\tday\tclients\tattempts/s\trefused\t99.9%% reconnected\tall reconnected\t\n", r.Total)
	for _, s := range r.Storms[:min(shown, len(r.Storms))] {
		fmt.Fprintf(w, "%s\t%.2f\t%s\t%s\t%s\t%s\t%s\t\n", strings.TrimSpace(s.Cause+" "+s.Node), s.At.Hours()/24,
			report.Count(s.Clients), report.Count(s.Peak), report.Count(s.Refused), formatDuration(s.Most), formatDuration(s.All))
	}
}

// formatPercent formats a percentage with two significant digits.
func formatPercent(p float64) string {
	if p == 0 {
		return "0%"
	}
	return fmt.Sprintf("%.2g%%", p)
}

// formatDuration formats a duration with about three significant digits, or as "-" if it is
// zero.
func formatDuration(d time.Duration) string {
	switch {
	case d == 0:
		return "-"
	case d < time.Second:
		return fmt.Sprintf("%.3g ms", d.Seconds()*1000)
	case d < time.Minute:
		return fmt.Sprintf("%.3g s", d.Seconds())
	}
	return d.Round(time.Second).String()
}

func formatDays(d time.Duration) string { return fmt.Sprintf("%.3g days", d.Hours()/24) }
