package bench

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"

	"hawser/proto/latency"
)

// Report holds the results of one benchmark command. Programs consume its JSON form, so the
// meaning of its fields and measurement names must never change.
type Report struct {
	Machine  Machine  `json:"machine"`
	Protocol string   `json:"protocol"`
	Payload  int      `json:"payload_bytes"`
	Runs     []Run    `json:"runs"`
	Ratios   []Ratio  `json:"ratios,omitempty"`
	Notes    []string `json:"notes,omitempty"`
}

// Machine describes the host that generated the load. If the server under test had a
// loopback address, it ran on this host too.
type Machine struct {
	OS   string `json:"os"`
	Arch string `json:"arch"`
	CPUs int    `json:"cpus"`
	Go   string `json:"go"`
	// Build tells how this binary was built, such as "without cgo, with PGO", which is true of a release.
	Build string `json:"build,omitempty"`
}

func (m Machine) describe() string {
	return fmt.Sprintf("%s/%s, %d CPUs, %s", m.OS, m.Arch, m.CPUs, strings.TrimSpace(m.Go+" "+m.Build))
}

// Run holds the measurements from one case of a scenario, such as "burst 16", on one
// server.
type Run struct {
	Target   string  `json:"target"`
	Scenario string  `json:"scenario"`
	Case     string  `json:"case,omitempty"`
	Conns    int     `json:"conns"`
	Values   []Value `json:"values"`
}

// Value is a single measurement. The last part of its name is the unit.
type Value struct {
	Name  string  `json:"name"`
	Value float64 `json:"value"`
}

// Ratio is a value measured on the comparison server, divided by the same value measured on
// the server under test.
type Ratio struct {
	Target   string  `json:"target"` // name of the comparison server
	Scenario string  `json:"scenario"`
	Case     string  `json:"case,omitempty"`
	Name     string  `json:"name"`
	Ratio    float64 `json:"ratio"`
}

func newReport(o options) *Report {
	return &Report{
		Machine:  Machine{OS: runtime.GOOS, Arch: runtime.GOARCH, CPUs: runtime.NumCPU(), Go: runtime.Version(), Build: describeBuild()},
		Protocol: o.codec().Subprotocol(),
		Payload:  o.payload,
	}
}

// add appends a named measurement to r.
func (r *Run) add(name string, value float64) { r.Values = append(r.Values, Value{name, value}) }

// addLatency appends the quantiles and the maximum of a latency histogram.
func (r *Run) addLatency(name string, h *latency.Histogram) {
	for _, q := range []struct {
		name string
		q    float64
	}{{"p50", 0.5}, {"p90", 0.9}, {"p99", 0.99}, {"p999", 0.999}} {
		r.add(name+"_"+q.name+"_ms", float64(h.Quantile(q.q).Microseconds())/1000)
	}
	r.add(name+"_max_ms", float64(h.Max().Microseconds())/1000)
}

// addNote adds a footnote to the report, unless the text is empty or already present.
func (r *Report) addNote(text string) {
	if text != "" && !slices.Contains(r.Notes, text) {
		r.Notes = append(r.Notes, text)
	}
}

// minMemoryConns is the number of connections below which the variation in a server's fixed
// memory use can be as large as the memory of all connections.
const minMemoryConns = 5000

// noteFewConns returns a footnote if a run has too few connections for its memory figures.
func noteFewConns(runs []Run) string {
	for _, run := range runs {
		if _, ok := run.value("rss_bytes_per_connection"); ok && run.Conns < minMemoryConns {
			return fmt.Sprintf("memory per connection is unreliable with fewer than %d connections, and can even be negative; increase --conns", minMemoryConns)
		}
	}
	return ""
}

func (r *Run) value(name string) (float64, bool) {
	for _, v := range r.Values {
		if v.Name == name {
			return v.Value, true
		}
	}
	return 0, false
}

// compared lists the measurements of server resource usage that are also reported as
// ratios.
var compared = []string{"server_cpu_us_per_connection", "server_cpu_ns_per_delivery", "server_cpu_us_per_echo", "server_cpu_us_per_publication",
	"user_bytes_per_connection", "rss_bytes_per_connection", "rss_after_traffic_bytes_per_connection"}

// computeRatios fills in Ratios by dividing the comparison server's resource usage by that
// of the server under test.
func (r *Report) computeRatios() {
	for _, own := range r.Runs {
		for _, other := range r.Runs {
			if other.Target == own.Target || own.Target != r.Runs[0].Target ||
				other.Scenario != own.Scenario || other.Case != own.Case {
				continue
			}
			for _, name := range compared {
				a, ok := own.value(name)
				b, okToo := other.value(name)
				if ok && okToo && a > 0 {
					r.Ratios = append(r.Ratios, Ratio{other.Target, own.Scenario, own.Case, name, b / a})
				}
			}
		}
	}
}

// finish computes the ratios and prints the report, unless it has no results.
func (r *Report) finish(w io.Writer, format string) error {
	if len(r.Runs) == 0 {
		return nil
	}
	r.computeRatios()
	return r.write(w, format)
}

// write prints the report as "table" or "json".
func (r *Report) write(w io.Writer, format string) error {
	if format == "json" {
		encoder := json.NewEncoder(w)
		encoder.SetIndent("", "  ")
		return encoder.Encode(r)
	}
	return r.writeTable(w)
}

// writeTable prints one table per scenario. Each table has a row for each measurement and a
// column for each combination of test case and server.
func (r *Report) writeTable(w io.Writer) error {
	fmt.Fprintf(w, "%s; %s", r.Machine.describe(), r.Protocol)
	if r.Payload > 0 {
		fmt.Fprintf(w, ", payload %d bytes", r.Payload)
	}
	fmt.Fprintln(w)
	for _, name := range distinctNames(r.Runs, func(run Run) string { return run.Scenario }) {
		columns := r.columnRuns(name)
		fmt.Fprintf(w, "\n%s, %d connections\n", name, columns[0].Conns)
		out := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
		writeRow(out, "", columns, func(run Run) string { return run.Target })
		if columns[0].Case != "" {
			writeRow(out, "", columns, func(run Run) string { return run.Case })
		}
		for _, figure := range measurementNames(columns) {
			writeRow(out, figure, columns, func(run Run) string {
				v, ok := run.value(figure)
				if !ok {
					return "-"
				}
				return formatNumber(v)
			})
		}
		if err := out.Flush(); err != nil {
			return err
		}
	}
	r.writeFooter(w)
	return nil
}

// measurementNames returns the names of all measurements in runs, in order of first
// appearance.
func measurementNames(runs []Run) []string {
	var all []Value
	for _, run := range runs {
		all = append(all, run.Values...)
	}
	return distinctNames(all, func(v Value) string { return v.Name })
}

// distinctNames returns the names of the list's elements without duplicates.
func distinctNames[T any](list []T, name func(T) string) []string {
	var names []string
	for _, v := range list {
		if n := name(v); !slices.Contains(names, n) {
			names = append(names, n)
		}
	}
	return names
}

// columnRuns returns the results of a scenario, grouped by test case.
func (r *Report) columnRuns(scenario string) []Run {
	var runs []Run
	first := make(map[string]int) // maps each test case to the index of its first Run
	for i, run := range r.Runs {
		if run.Scenario == scenario {
			runs = append(runs, run)
			if _, ok := first[run.Case]; !ok {
				first[run.Case] = i
			}
		}
	}
	slices.SortStableFunc(runs, func(a, b Run) int { return cmp.Compare(first[a.Case], first[b.Case]) })
	return runs
}

// writeFooter prints ratios and notes.
func (r *Report) writeFooter(w io.Writer) {
	for _, target := range distinctNames(r.Ratios, func(ratio Ratio) string { return ratio.Target }) {
		fmt.Fprintf(w, "\ncost of %s relative to %s\n", target, r.Runs[0].Target)
		for _, ratio := range r.Ratios {
			if ratio.Target == target {
				fmt.Fprintf(w, "  %s\t%s %s %s\n", formatNumber(ratio.Ratio), ratio.Scenario, ratio.Case, ratio.Name)
			}
		}
	}
	for _, note := range r.Notes {
		fmt.Fprintf(w, "\nnote: %s\n", note)
	}
}

// writeRow prints a table row with one cell per run.
func writeRow(w io.Writer, name string, runs []Run, cell func(Run) string) {
	fmt.Fprintf(w, "%s\t", name)
	for _, run := range runs {
		fmt.Fprintf(w, "%s\t", cell(run))
	}
	fmt.Fprintln(w)
}

// formatNumber formats v with up to three decimal places. Larger numbers get fewer decimal
// places, because the extra digits would be noise.
func formatNumber(v float64) string {
	digits := 0
	switch {
	case v == float64(int64(v)):
	case v < 10 && v > -10:
		digits = 3
	case v < 1000 && v > -1000:
		digits = 1
	}
	return strconv.FormatFloat(v, 'f', digits, 64)
}
