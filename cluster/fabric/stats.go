package fabric

import (
	"time"

	"hawser/cluster/fabric/core"
	"hawser/cluster/fabric/embedded"
	"hawser/cluster/fabric/history"
)

// Stats is a snapshot of a Fabric's counters and gauges. Counters are cumulative since
// Open.
type Stats struct {
	// Number of messages received from NATS.
	MessagesIn uint64 `metric:"hawser_fabric_messages_in_total"`
	// Number of other nodes that use the NATS server of this core node.
	ClientNodes int `metric:"hawser_fabric_client_nodes"`
	// Number of times that this node moved its NATS connections to another core node without losing a message.
	CoreMoves uint64 `metric:"hawser_fabric_core_moves_total"`
	// Number of times that this node reconnected to another core node because its core node had failed.
	CoreFailovers uint64 `metric:"hawser_fabric_core_failovers_total"`
	// Number of times that this node left an external NATS server because it had stopped responding or had
	// announced its shutdown.
	ServerFailovers uint64 `metric:"hawser_fabric_server_failovers_total"`
	// Total payload size of the messages received from NATS, in bytes.
	BytesIn uint64 `metric:"hawser_fabric_bytes_in_total"`
	// Number of messages from NATS that were lost because this node's receive queue was full.
	Dropped uint64 `metric:"hawser_fabric_dropped_total"`
	// Number of messages that this node forwarded to the correct NATS subject after they were
	// published to the wrong one.
	StrayMessages uint64 `metric:"hawser_fabric_stray_total"`
	// Number of messages that this node received on behalf of the whole cluster, to check whether they need
	// forwarding. With embedded NATS, only a backend's republishing stream causes such messages.
	ExaminedMessages uint64 `metric:"hawser_fabric_examined_total"`
	// Number of publications, state updates and purges rejected because another node has different rules for their
	// channel.
	RouteConflicts uint64 `metric:"hawser_fabric_rule_conflicts_total"`
	// Number of messages from NATS that were ignored because their subject or reply subject is not valid for hawser.
	ForeignMessages uint64 `metric:"hawser_fabric_foreign_total"`
	// Number of messages sent to NATS.
	Published uint64 `metric:"hawser_fabric_published_total"`
	// Number of attempts to publish to NATS that failed with an error.
	PublishesRefused uint64 `metric:"hawser_fabric_publishes_refused_total"`
	PublishQueueFull uint64 // publishes rejected because too many were waiting for NATS or a stream
	// Number of queued outgoing messages that were lost when the connection to NATS failed.
	PublishesLost uint64 `metric:"hawser_fabric_publishes_lost_total"`
	// Number of outgoing messages queued for this node's control connection to NATS.
	PendingPublishes int `metric:"hawser_fabric_pending_publishes"`

	// Number of NATS requests waiting for a response.
	RequestsInFlight int `metric:"hawser_fabric_requests_in_flight"`
	// Number of NATS requests that timed out before a service responded.
	RequestTimeouts uint64 `metric:"hawser_fabric_request_timeouts_total"`
	// Number of NATS requests rejected because too many requests were in flight.
	RequestsRefused uint64 `metric:"hawser_fabric_requests_refused_total"`
	// Number of NATS responses that were duplicates or arrived after their request had timed out.
	LateReplies uint64 `metric:"hawser_fabric_late_replies_total"`

	// Number of API messages to a session that this node sent to the session's probable node instead of to all nodes.
	DirectsAddressed uint64 `metric:"hawser_fabric_directs_addressed_total"`
	// Number of those messages that then had to be sent to all nodes, because the session was elsewhere or
	// not connected, or its node did not respond.
	DirectsSearched uint64 `metric:"hawser_fabric_directs_searched_total"`
	// Number of times that this node told the sender of a direct message that the recipient is not connected (a "gone"
	// response).
	GoneAnswers  uint64 `metric:"hawser_fabric_gone_answers_total"`
	VerdictsOpen int    // messages to users or sessions for which Config.GoneDelay has not elapsed yet
	// Number of "gone" responses that this node could not send because its table of pending direct
	// messages was full.
	VerdictsDropped uint64 `metric:"hawser_fabric_verdicts_dropped_total"`

	// Number of connections that this node maintains to NATS, including connections that are down.
	Links int `metric:"hawser_fabric_connections"`
	// Number of this node's NATS connections that are up.
	LinksUp int `metric:"hawser_fabric_connections_up"`
	// Number of publications and updates that had to wait because the rule or stream leader of their
	// channel was changing.
	WritesHeld uint64 `metric:"hawser_fabric_rule_change_held_total"`
	// Number of publications and updates that were refused because the rule of their channel took too long
	// to change, or because too many were waiting.
	HeldWritesRefused uint64 `metric:"hawser_fabric_rule_change_refused_total"`
	// Number of times that this node reconnected to NATS, summed over all of its NATS connections.
	Reconnects uint64        `metric:"hawser_fabric_reconnects_total"`
	CanaryRTT  time.Duration // round-trip time of the latest test message, or 0 if none has arrived
	// Number of channels that this node subscribes to in NATS, including channels that no longer have a local
	// subscriber.
	Interests int `metric:"hawser_fabric_interests"`
	// Number of channels that this node still subscribes to in NATS after their last local subscriber left.
	Lingering int `metric:"hawser_fabric_lingering"`
	// Number of NATS channel subscriptions rejected because the subscription limit was reached.
	InterestsRefused uint64 `metric:"hawser_fabric_interests_refused_total"`
	// Number of messages waiting in this node's longest NATS receive queue.
	PendingMessages int `metric:"hawser_fabric_pending_messages"`

	// Number of running nodes that this node cannot reach through NATS.
	BrokenLinks int `metric:"hawser_fabric_broken_links"`
	// Number of times that publications without history may have failed to reach this node because a NATS connection
	// broke. The node fetches them, or notifies their subscribers.
	Losses uint64 `metric:"hawser_fabric_losses_total"`
	// Number of publications without history and direct messages that this node missed and then fetched
	// from their sender.
	LiveFetched uint64 `metric:"hawser_fabric_live_fetched_total"`
	// Number of publications without history and direct messages that this node sent again because a node
	// had missed them.
	LiveResent uint64 `metric:"hawser_fabric_live_resent_total"`
	// Number of publications without history and direct messages that this node discarded because it had already
	// delivered them.
	LiveDuplicates uint64 `metric:"hawser_fabric_live_duplicates_total"`
	// Number of times that this node could not fetch the publications without history or the direct
	// messages that it had missed. Subscribers are notified.
	LiveLost uint64 `metric:"hawser_fabric_live_lost_total"`
	// Memory used by the recent messages that this node keeps for nodes that have missed them, in bytes.
	LiveRetainedBytes int64 `metric:"hawser_fabric_live_retained_bytes"`
	// Number of times that the other nodes confirmed a batch of this node's subscriptions.
	Barriers uint64 `metric:"hawser_fabric_barriers_total"`
	// Number of batches of subscriptions that failed because another node did not confirm them in time.
	BarrierTimeouts uint64 `metric:"hawser_fabric_barrier_timeouts_total"`

	// Number of publications without history and direct messages that this node buffered for another node during that
	// node's in-place upgrade.
	BacklogMessages uint64 `metric:"hawser_fabric_backlog_messages_total"`
	// Number of messages that this node could not buffer for another node during that node's in-place upgrade, because
	// the buffer was full. Subscribers are notified.
	BacklogDropped uint64 `metric:"hawser_fabric_backlog_dropped_total"`

	// Number of requests to other nodes that were not sent because too many requests were already pending.
	AsksRefused uint64 `metric:"hawser_fabric_asks_refused_total"`

	// Number of channel rules that enable history or state.
	HistoryClasses int `metric:"hawser_fabric_history_classes"`
	// Number of channel rules with history or state whose JetStream stream is available.
	HistoryUsable int `metric:"hawser_fabric_history_classes_usable"`
	// Number of times that this node started reading a history stream to fill a gap in a channel's live publications.
	Heals uint64 `metric:"hawser_fabric_history_heals_total"`
	// Number of publications that were missed during live delivery and then read from the history stream.
	Healed uint64 `metric:"hawser_fabric_history_healed_total"`
	// Number of times that this node could not recover missing publications and reported the gap to subscribers.
	LostChannels uint64 `metric:"hawser_fabric_history_lost_total"`
	// Number of live publications discarded as duplicates because they had already been delivered.
	KnownPublications uint64 `metric:"hawser_fabric_history_known_total"`
	// Number of publications that arrived out of order and were dropped because the reordering
	// buffer was full. They are read from the stream later.
	HeldDropped uint64 `metric:"hawser_fabric_history_held_dropped_total"`
	// Number of times that this node checked a channel's history stream for publications that the node had missed.
	HistoryChecks uint64 `metric:"hawser_fabric_history_checks_total"`
	// Number of channels whose position was looked up in stored messages, because no core node had it in memory.
	StoredLookups uint64 `metric:"hawser_fabric_history_stored_lookups_total"`
	// Number of history reads started to recover publications that a client missed.
	Fetches uint64 `metric:"hawser_fabric_history_fetches_total"`
	// Number of recovery reads rejected because too many history reads were pending.
	FetchesRefused uint64 `metric:"hawser_fabric_history_fetches_refused_total"`
	// Number of recovery reads that could not recover the missed publications.
	FetchesUnproven uint64 `metric:"hawser_fabric_history_fetches_unproven_total"`
	// Number of pending history reads, including both client recovery and requests for history pages.
	FetchesPending int `metric:"hawser_fabric_history_fetches_pending"`
	// Number of history pages requested from NATS on behalf of clients.
	HistoryPages uint64 `metric:"hawser_fabric_history_pages_total"`
	// Number of read requests sent to JetStream streams.
	StreamReads uint64 `metric:"hawser_fabric_stream_reads_total"`
	// Number of read requests to JetStream streams that failed or returned an incomplete response.
	StreamReadErrors uint64 `metric:"hawser_fabric_stream_read_errors_total"`
	// Number of read requests to JetStream streams that NATS answered after 500 ms or more, even if they had timed out.
	SlowStreamReads uint64 `metric:"hawser_fabric_stream_reads_slow_total"`
	// Number of publications waiting for an acknowledgment from JetStream.
	AcksPending int `metric:"hawser_fabric_acks_pending"`
	// Number of times that this node sent a publication to its stream again because the acknowledgment was missing.
	WritesRepeated uint64 `metric:"hawser_fabric_writes_repeated_total"`
	// Number of publications that JetStream did not acknowledge before the timeout.
	AckTimeouts uint64 `metric:"hawser_fabric_ack_timeouts_total"`

	Purges                 uint64 // purges of a channel's history that this node has completed
	HistoryChannelsRefused uint64 // publications to new channels rejected because Class.HistoryChannels was reached

	HistoryIndex  history.IndexStats  `metric:"*"`
	HistoryTables history.TableStats  `metric:"*"`
	Replicas      embedded.TrustStats `metric:"*"`

	// Size of the files of this node's streams and their Raft logs, including removed messages that have not been
	// compacted, in bytes. It is 0 if NATS is external.
	DiskBytes int64 `metric:"hawser_fabric_disk_used_bytes"`
	// Size of the messages in the streams on this node's disk, in bytes. It is 0 if NATS is external.
	StoredBytes int64 `metric:"hawser_fabric_disk_stored_bytes"`
	// Number of times that this node compacted the files of a stream before their periodic sync.
	Compactions uint64 `metric:"hawser_fabric_disk_compactions_total"`
	// Number of streams that use too much disk space on a majority of their replicas. Publications and state updates
	// for these streams are rejected.
	PausedStreams int `metric:"hawser_fabric_disk_paused_streams"`
	// Number of publications and state updates rejected because their stream was using too much disk space.
	DiskRefusals uint64 `metric:"hawser_fabric_disk_refused_total"`
}

// Stats returns the current statistics. It is cheap enough to call for every metrics
// scrape, but not for every message.
func (f *Fabric) Stats() Stats {
	e, delivery, disks, state := f.endpoint, f.live.Stats(), f.disks.Stats(), f.peers.State()
	s := Stats{
		MessagesIn:        e.MessagesIn.Load(),
		BytesIn:           e.BytesIn.Load(),
		ForeignMessages:   e.Foreign.Load(),
		Published:         e.Publisher.Published.Load(),
		PublishesRefused:  e.Publisher.Refused.Load(),
		PublishQueueFull:  e.Publisher.Full.Load(),
		PublishesLost:     e.Publisher.Lost.Load(),
		PendingPublishes:  e.Publisher.Pending(),
		RequestsInFlight:  e.Requests.InFlight(),
		RequestTimeouts:   e.Requests.Timeouts.Load(),
		RequestsRefused:   e.Requests.Refused.Load() + delivery.Sessions.Refused,
		LateReplies:       e.Requests.Late.Load(),
		Dropped:           e.Nodes.Drops() + f.peers.nodes.Drops(),
		AsksRefused:       e.Nodes.Requests.Refused.Load(),
		Barriers:          e.Barrier.Passed.Load(),
		BarrierTimeouts:   e.Barrier.TimedOut.Load(),
		BacklogMessages:   f.standIn.Recorded.Load(),
		BacklogDropped:    f.standIn.Dropped.Load(),
		StrayMessages:     f.entry.Strays.Load(),
		ExaminedMessages:  f.entry.Examined.Load(),
		CanaryRTT:         time.Duration(f.rtt.Load()),
		InterestsRefused:  f.count.Refused.Load(),
		BrokenLinks:       len(state.Broken),
		Losses:            state.Losses,
		DirectsAddressed:  delivery.Sessions.Addressed,
		DirectsSearched:   delivery.Sessions.Searched,
		GoneAnswers:       delivery.Gone,
		VerdictsOpen:      delivery.VerdictsOpen,
		VerdictsDropped:   delivery.VerdictsDropped,
		LiveFetched:       delivery.Fetched,
		LiveResent:        delivery.Resent,
		LiveDuplicates:    delivery.Duplicates,
		LiveLost:          delivery.Lost,
		LiveRetainedBytes: delivery.RetainedBytes,
		DiskBytes:         disks.DiskBytes,
		StoredBytes:       disks.StoredBytes,
		Compactions:       disks.Compactions,
		PausedStreams:     disks.PausedStreams,
		DiskRefusals:      disks.DiskRefusals,
	}
	s.ClientNodes, s.CoreMoves, s.CoreFailovers = f.role.Stats()
	s.Replicas = core.ServerOf(f.role).TrustStats()
	if f.failover != nil {
		s.ServerFailovers = f.failover.Moves.Load()
	}
	s.WritesHeld, s.HeldWritesRefused, s.RouteConflicts = f.rules.Stats()
	if n, err := f.replySub.Dropped(); err == nil {
		s.Dropped += uint64(n)
	}
	for _, n := range e.Lanes {
		interests, lingering := n.Sizes()
		s.Interests += interests
		s.Lingering += lingering
		s.Dropped += n.Drops()
		s.PendingMessages = max(s.PendingMessages, len(n.In))
	}
	if f.history != nil {
		f.addHistoryStats(&s)
	}
	for _, l := range f.allLinks() {
		s.Links++
		if l.IsConfirmed() {
			s.LinksUp++
		}
		s.Reconnects += l.Reconnects.Load()
	}
	return s
}

// addHistoryStats fills in the statistics for channels with history.
func (f *Fabric) addHistoryStats(s *Stats) {
	h, counters, written := f.history, &f.ordered.Counters, f.writer.Stats()
	for _, one := range h.All() {
		s.HistoryClasses++
		if one.Report().Err == nil {
			s.HistoryUsable++
		}
	}
	s.Heals, s.Healed, s.LostChannels = counters.Repairs.Load(), counters.Repaired.Load(), counters.Lost.Load()
	s.KnownPublications, s.HeldDropped = counters.Duplicates.Load(), counters.HeldDropped.Load()
	s.HistoryChecks = counters.Checks.Load()
	s.Fetches, s.FetchesRefused = counters.Fetches.Load(), h.Refused.Load()
	s.FetchesUnproven, s.FetchesPending = counters.Unproven.Load(), int(h.Pending.Load())
	s.HistoryPages, s.HistoryIndex = h.Pages.Load(), h.IndexStats()
	s.StreamReads, s.StreamReadErrors = h.Reader.Gets.Load(), h.Reader.Failures.Load()
	s.HistoryTables, s.StoredLookups = h.TableStats(), h.Reader.StoredLookups.Load()
	s.SlowStreamReads = h.Reader.SlowReads()
	s.HistoryChannelsRefused, s.Purges = written.ChannelsRefused, written.Purges
	s.AcksPending, s.AckTimeouts, s.WritesRepeated = written.Pending, written.Timeouts, written.Repeated
	s.PublishQueueFull += written.Refused
}
