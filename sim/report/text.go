package report

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
)

// WriteText writes a summary for display in a terminal. It begins with the outcome, the longest outage
// and what the run has replaced.
func (r *Result) WriteText(w io.Writer) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintf(t, "%s: %s, tier %s, seed %d%s\n", r.Headline(), r.Scenario, r.Tier, r.Seed, withPrefix(", ", r.Version))
	r.writeProblems(t)
	if r.Events == 0 { // the run has not started
		fmt.Fprintf(t, "replay: %s\n", r.Replay)
		return t.Flush()
	}
	fmt.Fprintf(t, "longest outage: %s\n%sreplay: %s\n", DescribeOutages(r.Figures), r.DescribeSetup(), r.Replay)
	r.writeChecks(t)
	r.writeCloses(t)
	r.writeFigures(t)
	fmt.Fprintf(t, "\nfaults: %s\n", r.faultSummary())
	r.writeSkipped(t)
	fmt.Fprintf(t, "%s in %s (%s), %s events, digest %s\n", formatDuration(r.Virtual), formatDuration(r.Real), r.formatSpeed(), Count(r.Events), r.Digest)
	return t.Flush()
}

// Headline returns the outcome of the run in one or two words.
func (r *Result) Headline() string {
	broken, missed := r.Verdict()
	switch {
	case r.Void != "":
		return "VOID"
	case broken:
		id, _, _ := r.First()
		return strings.TrimSpace("BROKEN " + id)
	case missed:
		return "BUDGET MISSED"
	}
	return "ok"
}

// DescribeSetup returns lines that say what has run, and what it has replaced.
func (r *Result) DescribeSetup() string {
	var b strings.Builder
	if r.Cluster != "" {
		fmt.Fprintf(&b, "cluster: %s\n", r.Cluster)
	}
	for _, text := range r.Replaced {
		fmt.Fprintf(&b, "replaced: %s\n", text)
	}
	return b.String()
}

// maxLines is the maximum number of entries in each of the text report's lists of
// violations, missed budgets and skipped steps.
const maxLines = 3

// writeProblems writes the invariant violations and the budgets that were not met. For an
// inconclusive run, it writes why the run is inconclusive.
func (r *Result) writeProblems(w io.Writer) {
	if r.Void != "" {
		fmt.Fprintf(w, "inconclusive: %s\n", r.Void)
	}
	left := maxLines
	for _, c := range r.Checks {
		if c.Count > 0 && len(c.Broken) > 0 && left > 0 {
			left--
			b := c.Broken[0]
			fmt.Fprintf(w, "  %s at %s, step %d: %s\n", c.ID, formatElapsed(b.At), b.Step, b.Text)
		}
	}
	left = maxLines
	for _, b := range r.Budgets {
		if !b.Kept && left > 0 && r.Void == "" {
			left--
			fmt.Fprintf(w, "  missed: %s, got %.4g\n", b.Text, b.Value)
		}
	}
}

// relevantChecks returns the invariants that were violated or that the scenario is about. It also
// counts the others that were checked.
func (r *Result) relevantChecks() (relevant []Check, others int) {
	for _, c := range r.Checks {
		switch {
		case c.Count > 0 || slices.Contains(r.Proves, c.ID):
			relevant = append(relevant, c)
		case c.Judged > 0:
			others++
		}
	}
	return relevant, others
}

// writeChecks writes the relevant invariants in two columns.
func (r *Result) writeChecks(w io.Writer) {
	checks, others := r.relevantChecks()
	if len(checks) == 0 {
		fmt.Fprintf(w, "\ninvariants that held: %d\n", others)
		return
	}
	const columns = 2
	fmt.Fprintf(w, "\n%s\n", strings.Repeat("\tinvariant\tchecks\tviolations\t", min(len(checks), columns)))
	rows := (len(checks) + columns - 1) / columns
	for row := range rows {
		for i := row; i < len(checks); i += rows {
			c := checks[i]
			fmt.Fprintf(w, "%s\t%s\t%s\t%s\t", c.ID, c.Title, countOrDash(c.Judged), countOrDash(c.Count))
		}
		fmt.Fprintln(w)
	}
	if others > 0 {
		fmt.Fprintf(w, "other invariants that held: %d\n", others)
	}
}

func (r *Result) writeCloses(w io.Writer) {
	if len(r.Closes) == 0 {
		return
	}
	var all []string
	for _, c := range r.Closes[:min(len(r.Closes), 2*maxLines)] {
		all = append(all, fmt.Sprintf("%s %s (%s)", Count(c.Count), c.Cause, c.Who))
	}
	if more := len(r.Closes) - len(all); more > 0 {
		all = append(all, fmt.Sprintf("and %d other causes", more))
	}
	fmt.Fprintf(w, "\ndisconnects: %s\n", strings.Join(all, ", "))
}

// writeFigures writes the nonzero metrics in three columns. It omits the disconnect rates of a run that is
// shorter than their window, because they are extrapolated.
func (r *Result) writeFigures(w io.Writer) {
	const columns = 3
	n := 0
	for _, f := range Figures {
		value, ok := r.Figures[f.Name]
		isWritten := strings.HasPrefix(f.Name, "outage.") // at the beginning of the report
		if !ok || value == 0 || isWritten || f.Unit == "%" && r.Virtual < window {
			continue
		}
		if n%columns == 0 {
			fmt.Fprintln(w)
		}
		fmt.Fprintf(w, "%s\t%s\t", f.Name, f.Format(value))
		n++
	}
	if n > 0 {
		fmt.Fprintln(w)
	}
}

// faultSummary summarizes the injected faults on one line.
func (r *Result) faultSummary() string {
	var all []string
	for _, f := range r.Faults {
		all = append(all, strings.TrimSpace(fmt.Sprintf("%s %s", f.Code, f.Verb))+fmt.Sprintf(" ×%d", f.Count))
	}
	if len(all) == 0 {
		return "none"
	}
	return strings.Join(all, ", ")
}

// writeSkipped lists the steps that were skipped.
func (r *Result) writeSkipped(w io.Writer) {
	for i, s := range r.Skipped {
		if i == maxLines {
			fmt.Fprintf(w, "  and %d other steps\n", len(r.Skipped)-i)
			return
		}
		fmt.Fprintf(w, "  skipped: %s ×%d\n", s.Text, s.Count)
	}
}

// formatSpeed formats the speed of the run relative to real time.
func (r *Result) formatSpeed() string {
	return fmt.Sprintf("%.3g× real time", r.Virtual.Seconds()/max(r.Real.Seconds(), 1e-9))
}

// Format returns the value as text, including the metric's unit.
func (f Figure) Format(value float64) string {
	switch f.Unit {
	case "s":
		return formatDuration(time.Duration(value * float64(time.Second)))
	case "%":
		return fmt.Sprintf("%.3g%%", value)
	}
	if value == float64(uint64(value)) {
		return Count(uint64(value))
	}
	return fmt.Sprintf("%.4g", value)
}

func withPrefix(prefix, s string) string {
	if s == "" {
		return ""
	}
	return prefix + s
}

// Count formats a nonnegative number with thousands separators, as in 1,270,000.
func Count[N int | int64 | uint64](n N) string {
	s := fmt.Sprint(n)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

// countOrDash is like Count, but formats 0 as "-".
func countOrDash(n uint64) string {
	if n == 0 {
		return "-"
	}
	return Count(n)
}

// formatElapsed formats a time since the start of the run.
func formatElapsed(d time.Duration) string { return fmt.Sprintf("%.3fs", d.Seconds()) }

// formatDuration formats a duration with about three significant digits.
func formatDuration(d time.Duration) string {
	switch {
	case d < time.Second:
		return fmt.Sprintf("%.3g ms", d.Seconds()*1000)
	case d < time.Minute:
		return fmt.Sprintf("%.3g s", d.Seconds())
	}
	return d.Round(time.Second).String()
}
