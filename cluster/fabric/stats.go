package fabric

import (
	"time"

	"hawser/cluster/fabric/history"
)

// Stats is a snapshot of a Fabric's counters and gauges. Counters are cumulative since
// Open.
type Stats struct {
	MessagesIn       uint64 // messages passed to the Receiver
	BytesIn          uint64 // payload bytes passed to the Receiver
	Dropped          uint64 // messages lost because a receive queue was full
	StrayMessages    uint64 // publications that were sent to the wrong subject and forwarded by this node
	RouteConflicts   uint64 // writes rejected because another node has different rules for the channel
	ForeignMessages  uint64 // messages ignored because of an invalid subject, reply subject or canary payload
	Published        uint64 // messages sent to NATS on the control link, including test messages and responses
	PublishesRefused uint64 // publishes that returned an error to the caller
	PublishQueueFull uint64 // publishes rejected because too many were waiting for NATS or a stream
	PublishesLost    uint64 // queued messages lost when the NATS connection failed
	PendingPublishes int    // messages in the publish queue

	RequestsInFlight int
	RequestTimeouts  uint64
	RequestsRefused  uint64 // requests rejected because the Config.PendingRequests limit was reached
	LateReplies      uint64 // responses that arrived too late or more than once

	GoneAnswers     uint64 // "gone" (recipient not connected) responses sent by this node
	VerdictsOpen    int    // messages to users or sessions for which Config.GoneDelay has not elapsed yet
	VerdictsDropped uint64 // messages to users or sessions that were not tracked because too many were pending

	Links            int           // number of NATS connections
	LinksUp          int           // NATS connections that are established and confirmed by the server
	Reconnects       uint64        // total number of reconnects on all NATS connections
	CanaryRTT        time.Duration // round-trip time of the latest test message, or 0 if none has arrived
	Interests        int           // NATS subscriptions for channels, including those counted in Lingering
	Lingering        int           // channel subscriptions that have no local subscriber
	InterestsRefused uint64        // subscriptions rejected because of Config.MaxInterests or the NATS subscription limit
	PendingMessages  int           // length of the longest receive queue

	BrokenLinks     int    // running nodes that this node cannot reach through NATS
	Losses          uint64 // times that publications without history have failed to reach this node because of its links
	Barriers        uint64 // barriers that all linked nodes have answered
	BarrierTimeouts uint64 // barriers whose subscriptions failed because a node did not answer in time

	AsksRefused uint64 // Ask calls rejected because too many were pending

	// The remaining fields describe channels with history.
	HistoryClasses    int    // number of history streams
	HistoryUsable     int    // number of usable history streams
	Heals             uint64 // gap repairs started on live channels
	Healed            uint64 // publications delivered by gap repairs
	LostChannels      uint64 // unrepairable gaps reported to subscribers
	KnownPublications uint64 // live publications dropped as duplicates
	HeldDropped       uint64 // live publications dropped because a buffer was full, to be read from the stream instead
	HistoryChecks     uint64 // times that a channel was compared with its stream to find missed messages
	Fetches           uint64 // Fetch calls accepted
	FetchesRefused    uint64 // calls rejected because Config.PendingFetches was reached
	FetchesUnproven   uint64 // Fetch calls that could not return all of the client's missed publications
	FetchesPending    int    // pending Fetch and History calls
	HistoryPages      uint64 // history pages requested
	StreamReads       uint64 // JetStream direct get requests sent
	StreamReadErrors  uint64 // JetStream direct get requests that failed
	AcksPending       int    // publications waiting for an acknowledgement
	AckTimeouts       uint64 // publications whose acknowledgement timed out

	Purges                 uint64 // purges of a channel's history that this node has completed
	HistoryChannelsRefused uint64 // publications to new channels rejected because Class.MaxChannels was reached

	HistoryIndex history.IndexStats

	// These fields describe the disk of the embedded server.
	DiskBytes     int64  // size of the files of all streams and their Raft logs
	StoredBytes   int64  // size of the messages in those streams
	Compactions   uint64 // times that a stream was compacted early
	PausedStreams int    // streams that use too much disk space on a majority of their replicas
	DiskRefusals  uint64 // writes to such streams that this node has rejected
}

// Stats returns the current statistics. It is cheap enough to call for every metrics
// scrape, but not for every message.
func (f *Fabric) Stats() Stats {
	s := Stats{
		MessagesIn:       f.messagesIn.Load(),
		BytesIn:          f.bytesIn.Load(),
		ForeignMessages:  f.foreign.Load(),
		RouteConflicts:   f.conflicts.refused.Load(),
		StrayMessages:    f.forwarded.Load(),
		Published:        f.publisher.Published.Load(),
		PublishesRefused: f.publisher.Refused.Load(),
		PublishQueueFull: f.publisher.Full.Load(),
		PublishesLost:    f.publisher.Lost.Load(),
		PendingPublishes: f.publisher.Pending(),
		RequestsInFlight: f.requests.InFlight(),
		RequestTimeouts:  f.requests.Timeouts.Load(),
		RequestsRefused:  f.requests.Refused.Load(),
		LateReplies:      f.requests.Late.Load(),
		GoneAnswers:      f.directs.Gone.Load(),
		VerdictsOpen:     f.directs.Size(),
		VerdictsDropped:  f.directs.Dropped.Load(),
		CanaryRTT:        time.Duration(f.rtt.Load()),
		InterestsRefused: f.count.Refused.Load(),
		Dropped:          f.nodes.Drops(),
		AsksRefused:      f.nodes.Requests.Refused.Load(),
	}
	if n, err := f.replySub.Dropped(); err == nil {
		s.Dropped += uint64(n)
	}
	for _, n := range f.lanes {
		interests, lingering := n.Sizes()
		s.Interests += interests
		s.Lingering += lingering
		s.Dropped += n.Drops()
		s.PendingMessages = max(s.PendingMessages, len(n.In))
	}
	if w := f.peers; w != nil {
		state := w.state.Load()
		s.Dropped += w.nodes.Drops()
		s.BrokenLinks, s.Losses = len(state.Broken), state.Losses
		s.Barriers, s.BarrierTimeouts = w.barrier.Passed.Load(), w.barrier.TimedOut.Load()
	}
	if f.historyClient != nil {
		f.historyClient.addStats(&s)
	}
	f.disk.addStats(&s)
	for _, l := range f.allLinks() {
		s.Links++
		if l.IsConfirmed() {
			s.LinksUp++
		}
		s.Reconnects += l.Reconnects.Load()
	}
	return s
}

// addStats fills in the statistics for channels with history.
func (h *historyClient) addStats(s *Stats) {
	for _, one := range h.history.All() {
		s.HistoryClasses++
		if one.Report().Err == nil {
			s.HistoryUsable++
		}
	}
	s.Heals, s.Healed, s.LostChannels = h.counters.repairs.Load(), h.counters.repaired.Load(), h.counters.lost.Load()
	s.KnownPublications, s.HeldDropped = h.counters.duplicates.Load(), h.counters.heldDropped.Load()
	s.HistoryChecks = h.counters.checks.Load()
	s.Fetches, s.FetchesRefused = h.fetches.Load(), h.history.Refused.Load()
	s.FetchesUnproven, s.FetchesPending = h.unproven.Load(), int(h.history.Pending.Load())
	s.HistoryChannelsRefused, s.Purges = h.channelsRefused.Load(), h.purges.Load()
	s.PublishQueueFull += h.acks.Refused.Load()
	s.HistoryPages, s.HistoryIndex = h.history.Pages.Load(), h.history.IndexStats()
	s.StreamReads, s.StreamReadErrors = h.history.Reader.Gets.Load(), h.history.Reader.Failures.Load()
	s.AcksPending, s.AckTimeouts = h.acks.InFlight(), h.acks.Timeouts.Load()
}
