package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"hawser/cluster/fabric/journal"
)

// addJournal adds the session journal's metrics. The number of opened connections equals
// the number of closed connections plus the number that are still open. The "hawser session
// audit" command verifies this equation across all nodes.
func (w *gaugeCollector) addJournal() {
	counter := func(name, help string, value func(journal.Stats) uint64) {
		w.add(prometheus.CounterValue, "journal", name, help, func(s *scrape) float64 { return float64(value(s.journal)) })
	}
	gauge := func(name, help string, value func(journal.Stats) float64) {
		w.addGauge("journal", name, help, func(s *scrape) float64 { return value(s.journal) })
	}
	counter("opened_total", "Number of connections that the session journal started tracking.", func(s journal.Stats) uint64 { return s.Opened })
	counter("closed_total", "Number of connections that closed while the session journal was tracking them.", func(s journal.Stats) uint64 { return s.Closed })
	counter("unrecorded_total", "Number of connections not recorded in the session journal because the journal.queue limit was reached.", func(s journal.Stats) uint64 { return s.Unrecorded })
	counter("late_total", "Number of connections that were not recorded in the session journal in time. Either journal.wait expired or the journal's JetStream stream had no leader. These connections are rejected if journal.mode is \"require\".", func(s journal.Stats) uint64 { return s.Late })
	counter("batches_total", "Number of record batches written to the session journal's JetStream stream.", func(s journal.Stats) uint64 { return s.Batches })
	counter("records_total", "Number of session journal records written for this node's connections.", func(s journal.Stats) uint64 { return s.Records })
	counter("retries_total", "Number of writes to the session journal that failed and were retried.", func(s journal.Stats) uint64 { return s.Retries })
	counter("fenced_total", "Number of connection closures that this node did not write to the session journal. The cluster had declared this node dead and had already recorded these connections as closed.", func(s journal.Stats) uint64 { return s.Fenced })
	counter("sealed_total", "Number of times that this node closed a failed node's part of the session journal to further writes.", func(s journal.Stats) uint64 { return s.Sealed })
	counter("node_lost_total", "Number of connections that were lost when another node failed and that this node marked as closed in the session journal.", func(s journal.Stats) uint64 { return s.NodeLost })
	counter("events_total", "Number of session events sent to backends.", func(s journal.Stats) uint64 { return s.Events })
	counter("events_dropped_total", "Number of session events dropped because journal.event_rate was exceeded, the publish queue was full, or NATS was unavailable.", func(s journal.Stats) uint64 { return s.EventsDropped })
	counter("unexplained_total", "Number of TCP failures detected by eBPF that the node could not write to the session journal. This happens if the journal's queue is full or the start of the connection has not been recorded yet.", func(s journal.Stats) uint64 { return s.Unexplained })
	counter("uncorrected_total", "Number of connections that the session journal wrongly lists as lost (\"node_lost\") because this node was evicted while it was still running. The node could not correct these records because the journal.queue limit was reached.", func(s journal.Stats) uint64 { return s.Uncorrected })
	counter("members_deferred_total", "Number of presence joins and leaves whose webhook events were delayed because their session joined and left channels too often.", func(s journal.Stats) uint64 { return s.MembersDeferred })
	gauge("pending_records", "Number of records waiting to be written to the session journal.", func(s journal.Stats) float64 { return float64(s.Pending) })
	gauge("waiting_connections", "Number of new connections that are waiting to be recorded in the session journal.", func(s journal.Stats) float64 { return float64(s.Waiting) })
	w.addGauge("journal", "alike_losses", "Size of the largest group of clients that lost their connections in the same way. The metric covers the last ten minutes and all nodes. Only the leader reports this metric, and only for groups of at least 100 clients.",
		func(*scrape) float64 { return float64(w.sources.LargestLossGroup()) })
	gauge("usable", "1 if the session journal's JetStream stream is writable, otherwise 0.", func(s journal.Stats) float64 { return boolToFloat(s.Usable) })
}
