package report

import (
	"slices"
	"strings"
	"time"

	"hawser/proto/cause"
	"hawser/sim/event"
	"hawser/sim/scenario"
)

// window is the unit of time for disconnect rates.
const window = 5 * time.Minute

// computeFigures computes the value of every metric in [Figures].
func (c *Collector) computeFigures(r *Result) map[string]float64 {
	f := map[string]float64{
		"reconnect.p50": c.reconnect.Quantile(.5).Seconds(), "reconnect.p99": c.reconnect.Quantile(.99).Seconds(),
		"reconnect.p999": c.reconnect.Quantile(.999).Seconds(), "reconnect.max": c.reconnect.Max().Seconds(),
		"offline.p50": c.offline.Quantile(.5).Seconds(), "offline.p99": c.offline.Quantile(.99).Seconds(), "offline.max": c.offline.Max().Seconds(),
		"recovered": c.recovered.successRatio(), "resumed": c.resumed.successRatio(),
		"published": c.count(event.Published), "acked": c.count(event.Acked), "delivered": c.count(event.Delivered),
		"disconnects": 0, "gaps": c.count(event.Gap), "moves": c.count(event.Moved), "evictions": c.count(event.NodeEvicted),
		"lost": r.violationCount("I1"), "duplicates": r.violationCount("I4"),
		"outage.publish": c.outages.publish.Seconds(), "outage.ready": c.outages.ready.Seconds(),
		"ring.converged": c.converged.Seconds(), "ready.red": c.red.Seconds(),
		"online.mean": c.online / max(r.Virtual.Seconds(), 1e-9),
	}
	windows := max(c.online/window.Seconds(), 1e-9) // mean number of connected clients, multiplied by the number of five-minute windows
	for _, who := range []string{Fabric, Operator, Path, Client, Unknown} {
		f["disconnect."+who] = 0
	}
	for _, row := range r.Closes {
		if row.Cause == cause.ClientClosed.String() {
			continue // the client closed the connection deliberately
		}
		f["disconnects"] += float64(row.Count)
		f["disconnect."+row.Who] += 100 * float64(row.Count) / windows
	}
	f["disconnect.rate"] = 100 * f["disconnects"] / windows
	return f
}

func (c *Collector) count(k event.Kind) float64 { return float64(c.counts[k]) }

func (r *Result) violationCount(id string) float64 {
	for _, c := range r.Checks {
		if c.ID == id {
			return float64(c.Count)
		}
	}
	return 0
}

// missedProofs finds the invariants that are listed in the scenario's "proves" statement
// but were never evaluated. It reports each of them as a budget that was not met.
func missedProofs(ids []string, checks []Check) (missed []Budget) {
	for _, id := range ids {
		if !slices.ContainsFunc(checks, func(c Check) bool { return c.ID == id && c.Judged+c.Count > 0 }) {
			missed = append(missed, Budget{Text: "proves " + id + ": must be checked at least once"})
		}
	}
	return missed
}

// evaluateBudgets compares each of the scenario's metric limits with the measured value. A
// limit on an unknown metric is reported as not met.
func evaluateBudgets(limits []scenario.Budget, figures map[string]float64) (all []Budget) {
	for _, b := range limits {
		value, ok := figures[b.Figure]
		kept := value <= b.Limit
		if strings.Contains(b.Text, ">") {
			kept = value >= b.Limit
		}
		all = append(all, Budget{Text: b.Text, Value: value, Kept: kept && ok})
	}
	return all
}
