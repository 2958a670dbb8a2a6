package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"hawser/cluster/fabric/journal"
)

// journal registers what the account of connections counts. Opened is closed,
// and what is open: see hawser session audit for that over all nodes.
func (w *watcher) journal() {
	counter := func(name, help string, value func(journal.Stats) uint64) {
		w.add(prometheus.CounterValue, "journal", name, help, func(s *scrape) float64 { return float64(value(s.journal)) })
	}
	gauge := func(name, help string, value func(journal.Stats) float64) {
		w.gauge("journal", name, help, func(s *scrape) float64 { return value(s.journal) })
	}
	counter("opened_total", "Connections that were given an account.", func(s journal.Stats) uint64 { return s.Opened })
	counter("closed_total", "Accounts that ended, with one cause each.", func(s journal.Stats) uint64 { return s.Closed })
	counter("unrecorded_total", "Connections without an account, over journal.queue.", func(s journal.Stats) uint64 { return s.Unrecorded })
	counter("late_total", "Connections whose record was not written within journal.wait, or for want of a leader; refused by journal.mode require.", func(s journal.Stats) uint64 { return s.Late })
	counter("batches_total", "Messages written to the journal's stream.", func(s journal.Stats) uint64 { return s.Batches })
	counter("records_total", "Records of this node's connections written.", func(s journal.Stats) uint64 { return s.Records })
	counter("retries_total", "Writes to the journal's stream that failed, and were tried again.", func(s journal.Stats) uint64 { return s.Retries })
	counter("fenced_total", "Closings not written since other nodes had, holding this one for dead.", func(s journal.Stats) uint64 { return s.Fenced })
	counter("sealed_total", "Accounts of lost nodes that this node completed.", func(s journal.Stats) uint64 { return s.Sealed })
	counter("node_lost_total", "Connections of lost nodes that this node closed there.", func(s journal.Stats) uint64 { return s.NodeLost })
	counter("events_total", "Events about sessions sent to applications.", func(s journal.Stats) uint64 { return s.Events })
	counter("events_dropped_total", "Events about sessions not sent, over journal.event_rate or since NATS was away.", func(s journal.Stats) uint64 { return s.EventsDropped })
	counter("unexplained_total", "Breaks of TCP connections that eBPF saw and the journal has not: it was full, or the connection's opening not written yet.", func(s journal.Stats) uint64 { return s.Unexplained })
	counter("uncorrected_total", "Records of node_lost that this node could not correct after its eviction, because more than journal.queue were waiting.", func(s journal.Stats) uint64 { return s.Uncorrected })
	gauge("pending_records", "Records that wait to be written.", func(s journal.Stats) float64 { return float64(s.Pending) })
	gauge("waiting_connections", "Connections that wait for their record to be written.", func(s journal.Stats) float64 { return float64(s.Waiting) })
	w.gauge("journal", "alike_losses", "Clients of all nodes that were lost in the same way in ten minutes: the largest such group, on the node that leads, from 100 on.",
		func(*scrape) float64 { return float64(w.sources.Alike()) })
	gauge("usable", "1 while the journal's stream can be written.", func(s journal.Stats) float64 { return yes(s.Usable) })
}
