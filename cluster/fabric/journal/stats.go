package journal

import (
	"sync/atomic"
	"time"

	"hawser/cluster/fabric/streams"
	"hawser/proto/support/wakeup"
)

// journalCount holds the counters of a Journal.
type journalCount struct {
	opened, closed, unrecorded      atomic.Uint64
	batches, records, retries, late atomic.Uint64
	fenced, sealed, nodeLost        atomic.Uint64
	events, eventsDropped           atomic.Uint64
	unexplained, uncorrected        atomic.Uint64
	membersDeferred                 atomic.Uint64
}

// Stats is a snapshot of a Journal's counters and state. Counters are cumulative since
// Open.
type Stats struct {
	// Number of connections that the session journal started tracking.
	Opened uint64 `metric:"hawser_journal_opened_total"`
	// Number of connections that closed while the session journal was tracking them.
	Closed uint64 `metric:"hawser_journal_closed_total"`
	// Number of connections not recorded in the session journal because the journal.queue limit was reached.
	Unrecorded uint64 `metric:"hawser_journal_unrecorded_total"`
	// Number of connections that were not recorded in the session journal in time. Either journal.wait expired or the
	// journal's JetStream stream had no leader. These connections are rejected if journal.mode is "require".
	Late uint64 `metric:"hawser_journal_late_total"`
	// Number of record batches written to the session journal's JetStream stream.
	Batches uint64 `metric:"hawser_journal_batches_total"`
	// Number of session journal records written for this node's connections.
	Records uint64 `metric:"hawser_journal_records_total"`
	// Number of writes to the session journal that failed and were retried.
	Retries uint64 `metric:"hawser_journal_retries_total"`
	// Number of connection closures that this node did not write to the session journal. The cluster had declared this
	// node dead and had already recorded these connections as closed.
	Fenced uint64 `metric:"hawser_journal_fenced_total"`
	// Number of times that this node closed a failed node's part of the session journal to further writes.
	Sealed uint64 `metric:"hawser_journal_sealed_total"`
	// Number of connections that were lost when another node failed and that this node marked as closed in the session
	// journal.
	NodeLost uint64 `metric:"hawser_journal_node_lost_total"`
	// Number of session events sent to backends.
	Events uint64 `metric:"hawser_journal_events_total"`
	// Number of session events dropped because journal.event_rate was exceeded, the publish queue was full, or NATS
	// was unavailable.
	EventsDropped uint64 `metric:"hawser_journal_events_dropped_total"`
	// Number of TCP failures detected by eBPF that the node could not write to the session
	// journal.
	Unexplained uint64 `metric:"hawser_journal_unexplained_total"`
	// Number of connections that the session journal wrongly lists as lost ("node_lost") because this node was evicted
	// while it was still running. The node could not correct these records because the journal.queue limit was
	// reached.
	Uncorrected uint64 `metric:"hawser_journal_uncorrected_total"`
	// Number of presence joins and leaves whose webhook events were delayed because their session joined and left
	// channels too often.
	MembersDeferred uint64 `metric:"hawser_journal_members_deferred_total"`
	// Number of records waiting to be written to the session journal.
	Pending int `metric:"hawser_journal_pending_records"`
	// Number of new connections that are waiting to be recorded in the session journal.
	Waiting int `metric:"hawser_journal_waiting_connections"`
	// 1 if the session journal's JetStream stream is writable, otherwise 0.
	Usable   bool  `metric:"hawser_journal_usable"`
	Err      error // why the stream is not usable, or nil
	Stream   string
	Replicas streams.ReplicaSet // the stream's replicas
}

// Stats returns the current statistics.
func (j *Journal) Stats() Stats {
	c := &j.count
	s := Stats{
		Opened:          c.opened.Load(),
		Closed:          c.closed.Load(),
		Unrecorded:      c.unrecorded.Load(),
		Late:            c.late.Load(),
		Batches:         c.batches.Load(),
		Records:         c.records.Load(),
		Retries:         c.retries.Load(),
		Fenced:          c.fenced.Load(),
		Sealed:          c.sealed.Load(),
		NodeLost:        c.nodeLost.Load(),
		Events:          c.events.Load(),
		EventsDropped:   c.eventsDropped.Load(),
		MembersDeferred: c.membersDeferred.Load(),
		Unexplained:     c.unexplained.Load(),
		Uncorrected:     c.uncorrected.Load(),
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	s.Pending, s.Usable, s.Err = len(j.queue)+j.inFlight, j.problem == nil, j.problem
	s.Stream, s.Replicas = j.stream, j.replicas.WithLiveness(j.isUp)
	if s.Usable && s.Replicas.IsWorse(j.replicas, time.Since(j.checkedAt)) {
		wakeup.Send(j.checkKick)
	}
	for _, w := range j.waiting {
		if w.ticket.done != nil {
			s.Waiting++
		}
	}
	return s
}
