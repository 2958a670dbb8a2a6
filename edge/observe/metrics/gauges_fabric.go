package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"hawser/cluster/fabric"
)

// addFabric adds the metrics for the traffic between this node and NATS.
func (w *gaugeCollector) addFabric() {
	w.fabricCounter("messages_in_total", "Number of messages received from NATS.", func(s fabric.Stats) uint64 { return s.MessagesIn })
	w.fabricCounter("bytes_in_total", "Total payload size of the messages received from NATS, in bytes.", func(s fabric.Stats) uint64 { return s.BytesIn })
	w.fabricCounter("dropped_total", "Number of messages from NATS that were lost because this node's receive queue was full.", func(s fabric.Stats) uint64 { return s.Dropped })
	w.fabricCounter("foreign_total", "Number of messages from NATS that were ignored because their subject or reply subject is not valid for hawser.", func(s fabric.Stats) uint64 { return s.ForeignMessages })
	w.fabricCounter("stray_total", "Number of messages that this node forwarded to the correct NATS subject after they were published to the wrong one. Channels with history use hw.pub subjects, and other channels use hw.fire subjects.", func(s fabric.Stats) uint64 { return s.StrayMessages })
	w.fabricCounter("rule_conflicts_total", "Number of publications, state updates and purges rejected because another node has different rules for their channel.",
		func(s fabric.Stats) uint64 { return s.RouteConflicts })
	w.fabricCounter("published_total", "Number of messages sent to NATS.", func(s fabric.Stats) uint64 { return s.Published })
	w.fabricCounter("publishes_refused_total", "Number of attempts to publish to NATS that failed with an error.", func(s fabric.Stats) uint64 { return s.PublishesRefused })
	w.fabricCounter("publishes_lost_total", "Number of queued outgoing messages that were lost when the connection to NATS failed.", func(s fabric.Stats) uint64 { return s.PublishesLost })
	w.fabricCounter("request_timeouts_total", "Number of NATS requests that timed out before a service responded.", func(s fabric.Stats) uint64 { return s.RequestTimeouts })
	w.fabricCounter("requests_refused_total", "Number of NATS requests rejected because too many requests were in flight.", func(s fabric.Stats) uint64 { return s.RequestsRefused })
	w.fabricCounter("late_replies_total", "Number of NATS responses that were duplicates or arrived after their request had timed out.", func(s fabric.Stats) uint64 { return s.LateReplies })
	w.fabricCounter("gone_answers_total", "Number of times that this node told the sender of a direct message that the recipient is not connected (a \"gone\" response).", func(s fabric.Stats) uint64 { return s.GoneAnswers })
	w.fabricCounter("verdicts_dropped_total", "Number of \"gone\" responses that this node could not send because its table of pending direct messages was full. A \"gone\" response indicates that the recipient is not connected.", func(s fabric.Stats) uint64 { return s.VerdictsDropped })
	w.fabricCounter("reconnects_total", "Number of times that this node reconnected to NATS, summed over all of its NATS connections.", func(s fabric.Stats) uint64 { return s.Reconnects })
	w.fabricCounter("interests_refused_total", "Number of NATS channel subscriptions rejected because the subscription limit was reached.", func(s fabric.Stats) uint64 { return s.InterestsRefused })
	w.addHistory()
	w.addDisk()
	w.fabricGauge("pending_publishes", "Number of outgoing messages queued for this node's control connection to NATS.", func(s fabric.Stats) int { return s.PendingPublishes })
	w.fabricGauge("requests_in_flight", "Number of NATS requests waiting for a response.", func(s fabric.Stats) int { return s.RequestsInFlight })
	w.fabricGauge("connections", "Number of connections that this node maintains to NATS, including connections that are down.", func(s fabric.Stats) int { return s.Links })
	w.fabricGauge("connections_up", "Number of this node's NATS connections that are up.", func(s fabric.Stats) int { return s.LinksUp })
	w.fabricGauge("interests", "Number of channels that this node subscribes to in NATS, including channels that no longer have a local subscriber.", func(s fabric.Stats) int { return s.Interests })
	w.fabricGauge("lingering", "Number of channels that this node still subscribes to in NATS after their last local subscriber left.", func(s fabric.Stats) int { return s.Lingering })
	w.fabricGauge("pending_messages", "Number of messages waiting in this node's longest NATS receive queue.", func(s fabric.Stats) int { return s.PendingMessages })
}

// addHistory adds the metrics that package fabric keeps for channels with history.
func (w *gaugeCollector) addHistory() {
	w.fabricCounter("history_heals_total", "Number of times that this node started reading a history stream to fill a gap in a channel's live publications.", func(s fabric.Stats) uint64 { return s.Heals })
	w.fabricCounter("history_healed_total", "Number of publications that were missed during live delivery and then read from the history stream.", func(s fabric.Stats) uint64 { return s.Healed })
	w.fabricCounter("history_lost_total", "Number of times that this node could not recover missing publications and reported the gap to subscribers.", func(s fabric.Stats) uint64 { return s.LostChannels })
	w.fabricCounter("history_known_total", "Number of live publications discarded as duplicates because they had already been delivered.", func(s fabric.Stats) uint64 { return s.KnownPublications })
	w.fabricCounter("history_held_dropped_total", "Number of publications that arrived out of order and were dropped because the reordering buffer was full. The dropped publications are later read from the history stream.", func(s fabric.Stats) uint64 { return s.HeldDropped })
	w.fabricCounter("history_checks_total", "Number of times that this node checked a channel's history stream for publications that the node had missed.", func(s fabric.Stats) uint64 { return s.HistoryChecks })
	w.fabricCounter("history_fetches_total", "Number of history reads started to recover publications that a client missed.", func(s fabric.Stats) uint64 { return s.Fetches })
	w.fabricCounter("history_fetches_refused_total", "Number of recovery reads rejected because too many history reads were pending. A recovery read fetches the publications that a client missed.", func(s fabric.Stats) uint64 { return s.FetchesRefused })
	w.fabricCounter("history_fetches_unproven_total", "Number of recovery reads that could not recover the missed publications. A recovery read fetches a client's missed publications from history.", func(s fabric.Stats) uint64 { return s.FetchesUnproven })
	w.fabricCounter("history_pages_total", "Number of history pages requested from NATS on behalf of clients.", func(s fabric.Stats) uint64 { return s.HistoryPages })
	w.fabricGauge("history_index_bytes", "Size of the history index, which lets clients of quiet channels recover, in bytes. Only the leader node reports it.",
		func(s fabric.Stats) int { return int(s.HistoryIndex.Bytes) })
	w.fabricCounter("history_index_updates_total", "Number of times that this node added the latest publications of a stream to the history index.",
		func(s fabric.Stats) uint64 { return s.HistoryIndex.Updates })
	w.fabricCounter("history_index_errors_total", "Number of updates of the history index that failed. A failed update is retried.",
		func(s fabric.Stats) uint64 { return s.HistoryIndex.Failures })
	w.fabricCounter("history_index_evicted_total", "Number of channels that were evicted from a full history index. Their clients cannot recover.",
		func(s fabric.Stats) uint64 { return s.HistoryIndex.Evicted })
	w.fabricCounter("history_index_skips_total",
		"Number of times that a stream removed publications before they were in the history index. Clients with older positions cannot recover.",
		func(s fabric.Stats) uint64 { return s.HistoryIndex.Skips })
	w.fabricCounter("history_index_overflows_total",
		"Number of times that this node dropped publications that were waiting for the history index. It reads them from their streams instead.",
		func(s fabric.Stats) uint64 { return s.HistoryIndex.Dropped })
	w.fabricCounter("stream_reads_total", "Number of read requests sent to JetStream streams.", func(s fabric.Stats) uint64 { return s.StreamReads })
	w.fabricCounter("stream_read_errors_total", "Number of read requests to JetStream streams that failed or returned an incomplete response.", func(s fabric.Stats) uint64 { return s.StreamReadErrors })
	w.fabricCounter("ack_timeouts_total", "Number of publications that JetStream did not acknowledge before the timeout.", func(s fabric.Stats) uint64 { return s.AckTimeouts })
	w.fabricGauge("history_classes", "Number of channel rules that enable history or state.", func(s fabric.Stats) int { return s.HistoryClasses })
	w.fabricGauge("history_classes_usable", "Number of channel rules with history or state whose JetStream stream is available.", func(s fabric.Stats) int { return s.HistoryUsable })
	w.fabricGauge("history_fetches_pending", "Number of pending history reads, including both client recovery and requests for history pages.", func(s fabric.Stats) int { return s.FetchesPending })
	w.fabricCounter("asks_refused_total", "Number of requests to other nodes that were not sent because too many requests were already pending.", func(s fabric.Stats) uint64 { return s.AsksRefused })
	w.fabricGauge("broken_links", "Number of running nodes that this node cannot reach through NATS.",
		func(s fabric.Stats) int { return s.BrokenLinks })
	w.fabricCounter("losses_total", "Number of times that publications without history may have failed to reach this node because a NATS connection broke. Subscribers are notified.",
		func(s fabric.Stats) uint64 { return s.Losses })
	w.fabricCounter("barriers_total", "Number of times that the other nodes confirmed a batch of this node's subscriptions.",
		func(s fabric.Stats) uint64 { return s.Barriers })
	w.fabricCounter("barrier_timeouts_total", "Number of batches of subscriptions that failed because another node did not confirm them in time.",
		func(s fabric.Stats) uint64 { return s.BarrierTimeouts })
	w.fabricGauge("acks_pending", "Number of publications waiting for an acknowledgment from JetStream.", func(s fabric.Stats) int { return s.AcksPending })
}

// addDisk adds the metrics for the disk use of the embedded NATS server.
func (w *gaugeCollector) addDisk() {
	w.fabricGauge("disk_used_bytes", "Size of the files of this node's streams and their Raft logs, including removed messages that have not been compacted, in bytes. It is 0 if NATS is external.",
		func(s fabric.Stats) int { return int(s.DiskBytes) })
	w.fabricGauge("disk_stored_bytes", "Size of the messages in the streams on this node's disk, in bytes. It is 0 if NATS is external.",
		func(s fabric.Stats) int { return int(s.StoredBytes) })
	w.fabricGauge("disk_paused_streams", "Number of streams that use too much disk space on a majority of their replicas. Publications and state updates for these streams are rejected.",
		func(s fabric.Stats) int { return s.PausedStreams })
	w.fabricCounter("disk_compactions_total", "Number of times that this node compacted the files of a stream before their periodic sync.",
		func(s fabric.Stats) uint64 { return s.Compactions })
	w.fabricCounter("disk_refused_total", "Number of publications and state updates rejected because their stream was using too much disk space.",
		func(s fabric.Stats) uint64 { return s.DiskRefusals })
}

func (w *gaugeCollector) fabricCounter(name, help string, value func(fabric.Stats) uint64) {
	w.add(prometheus.CounterValue, "fabric", name, help, func(s *scrape) float64 { return float64(value(s.fabric)) })
}

func (w *gaugeCollector) fabricGauge(name, help string, value func(fabric.Stats) int) {
	w.addGauge("fabric", name, help, func(s *scrape) float64 { return float64(value(s.fabric)) })
}
