package soak

import (
	"fmt"
	"io"
	"text/tabwriter"
	"time"

	"hawser/cluster/admin/api"
	"hawser/proto/latency"
	"hawser/sim/testbed/ledger"
	"hawser/sim/testbed/subscriber"
)

// Result is the outcome of a run. Rates are in percent per five minutes, as defined in
// deploy/manual/operate/monitoring.md.
type Result struct {
	Config      Config        `json:"config"`
	Elapsed     time.Duration `json:"elapsed_ns"`
	Disconnects int           `json:"disconnects"`
	Rate        float64       `json:"rate_percent"`
	Causes      []CauseResult `json:"causes"`
	Kinds       []KindResult  `json:"kinds"`
	// Peak is the largest number of disconnects in five minutes according to the clients.
	// ReportedPeak is the largest value of the metric hawser_journal_disconnects, which lags behind.
	Peak         int `json:"peak"`
	ReportedPeak int `json:"reported_peak"`
	// ResumeP50 and ResumeP99 measure the SDK clients from a disconnect until their sessions have resumed.
	ResumeP50 time.Duration `json:"resume_p50_ns"`
	ResumeP99 time.Duration `json:"resume_p99_ns"`
	// Reported holds the cluster's own figures for the run, or for its last day. It is nil if they are unknown.
	Reported *api.DisconnectPeriod `json:"reported,omitempty"`
	// LongestPause is the longest time for which a node did not read during an upgrade.
	LongestPause time.Duration `json:"longest_pause_ns"`
	// Relayed is how often the entry node or the home node of a relayed client was upgraded.
	Relayed int `json:"relayed"`
	// Stalled is the number of clients that did not receive the last publication.
	Stalled int `json:"stalled"`
	// Violations lists the first violations of a guarantee.
	Violations []ledger.Violation `json:"violations,omitempty"`
}

// CauseResult describes the connections that ended for one cause.
type CauseResult struct {
	Cause       Cause   `json:"cause"`
	Performed   int     `json:"performed"` // how often the action was performed
	Connections int     `json:"connections"`
	Rate        float64 `json:"rate_percent"` // the cause's share of Result.Rate
	// Undelivered is the number of confirmed messages that a client never received, even if it was told so.
	Undelivered uint64 `json:"undelivered"`
	// The reconnect time starts when a client notices the loss and ends when it is subscribed again.
	ReconnectP50 time.Duration `json:"reconnect_p50_ns"`
	ReconnectP99 time.Duration `json:"reconnect_p99_ns"`
}

// KindResult describes the clients of one kind.
type KindResult struct {
	Kind        subscriber.Kind `json:"kind"`
	Disconnects map[Cause]int   `json:"disconnects"`
	Rate        float64         `json:"rate_percent"` // relative to the clients of this kind
	ledger.Deliveries
}

// disconnectCauses lists the causes that count toward the disconnect rate.
var disconnectCauses = []Cause{Upgrade, Pause, Restart, Crash, Unexplained}

// OK reports whether every client received each publication once and in order or knew that it might
// not have, and whether every client was receiving at the end.
func (r *Result) OK() bool {
	for _, k := range r.Kinds {
		if k.Lost+k.Repeated > 0 {
			return false
		}
	}
	return r.Stalled == 0 && len(r.Violations) == 0
}

// Received returns the number of deliveries to all clients.
func (r *Result) Received() (sum uint64) {
	for _, k := range r.Kinds {
		sum += k.Received
	}
	return sum
}

// fill adds the counts to r.
func (d *disconnects) fill(r *Result, performed map[Cause]int, deliveries map[subscriber.Kind]ledger.Deliveries) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.account(time.Now())
	var clientSeconds float64
	for _, kind := range r.Config.Kinds {
		k, total := KindResult{Kind: kind, Disconnects: map[Cause]int{}, Deliveries: deliveries[kind]}, 0
		for _, cause := range disconnectCauses {
			if row := d.rows[rowKey{cause, kind}]; row != nil {
				k.Disconnects[cause] = row.count
				total += row.count
			}
		}
		k.Rate = rate(total, d.connected[kind])
		r.Kinds, r.Disconnects, clientSeconds = append(r.Kinds, k), r.Disconnects+total, clientSeconds+d.connected[kind]
	}
	for _, cause := range append(disconnectCauses[:len(disconnectCauses):len(disconnectCauses)], Dropped) {
		c, times := CauseResult{Cause: cause, Performed: performed[cause]}, new(latency.Histogram)
		for key, row := range d.rows {
			if key.cause == cause {
				c.Connections += row.count
				times.Merge(&row.reconnect)
			}
		}
		if c.ReconnectP50, c.ReconnectP99 = times.Quantile(.5), times.Quantile(.99); cause != Dropped {
			c.Rate = rate(c.Connections, clientSeconds)
		}
		r.Causes = append(r.Causes, c)
	}
	r.Rate, r.Peak = rate(r.Disconnects, clientSeconds), d.peak
	r.ResumeP50, r.ResumeP99 = d.resumes.Quantile(.5), d.resumes.Quantile(.99)
}

// rate returns the disconnect rate in percent.
func rate(n int, clientSeconds float64) float64 {
	return 100 * float64(n) * window.Seconds() / max(clientSeconds, 1e-9)
}

// WriteText writes r as a report with tables.
func (r *Result) WriteText(out io.Writer) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w, "Measured for %v with real processes. Nodes: %d. TLS clients: %d.\n", r.Elapsed.Round(time.Second), r.Config.Nodes, r.Config.Clients)
	fmt.Fprintf(w, "Disconnect rate: %.4g%% per five minutes (disconnects: %d). The rate depends on the schedule.\n\n", r.Rate, r.Disconnects)
	fmt.Fprintln(w, "CAUSE\tPERFORMED\tCONNECTIONS\tRATE\tRECONNECT P50\tRECONNECT P99\tUNDELIVERED")
	for _, c := range r.Causes {
		performed, rate, p50, p99 := fmt.Sprint(c.Performed), fmt.Sprintf("%.4g%%", c.Rate), "-", "-"
		if c.Connections > 0 {
			p50, p99 = c.ReconnectP50.Round(time.Millisecond).String(), c.ReconnectP99.Round(time.Millisecond).String()
		}
		undelivered := fmt.Sprint(c.Undelivered)
		switch c.Cause {
		case Unexplained:
			performed, undelivered = "-", "-"
		case Dropped:
			rate, undelivered = "not counted", "-"
		}
		fmt.Fprintf(w, "%s\t%s\t%d\t%s\t%s\t%s\t%s\n", c.Cause, performed, c.Connections, rate, p50, p99, undelivered)
	}
	fmt.Fprintln(w, "\nCLIENTS\tUPGRADE\tPAUSE\tRESTART\tCRASH\tUNEXPLAINED\tRATE\tRECEIVED\tMISSED\tLOST\tREPEATED")
	for _, k := range r.Kinds {
		fmt.Fprint(w, k.Kind)
		for _, cause := range disconnectCauses {
			fmt.Fprintf(w, "\t%d", k.Disconnects[cause])
		}
		fmt.Fprintf(w, "\t%.4g%%\t%d\t%d\t%d\t%d\n", k.Rate, k.Received, k.Missed+k.Excused, k.Lost, k.Repeated)
	}
	r.writeAgreement(w)
	fmt.Fprintln(w, "\nA publication is missed if the client knew of a gap or its protocol has no recovery. Otherwise it is lost.")
	fmt.Fprintf(w, "Most disconnects in five minutes: %d seen by the clients, %d in hawser_journal_disconnects (which lags by up to 15s).\n", r.Peak, r.ReportedPeak)
	if r.LongestPause > 0 {
		fmt.Fprintf(w, "Longest pause during an upgrade: %v. Ends of relays that were upgraded: %d.\n", r.LongestPause, r.Relayed)
	}
	if r.Stalled > 0 {
		fmt.Fprintf(w, "Clients that did not receive the last publication: %d.\n", r.Stalled)
	}
	for _, v := range r.Violations {
		fmt.Fprintln(w, v)
	}
	return w.Flush()
}
