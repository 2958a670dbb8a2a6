package journal

import (
	"sync/atomic"
	"time"

	"hawser/cluster/fabric/streams"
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
	Opened     uint64 // new connections accepted for recording
	Closed     uint64 // recorded connections that have ended
	Unrecorded uint64 // connections that were not recorded because the queue was full
	Late       uint64 // connections that stopped waiting before their record was written
	Batches    uint64 // batches written, including those appended to other nodes' segments
	Records    uint64 // records written for this node's connections
	Retries    uint64 // failed attempts to write a batch
	Fenced     uint64 // close records that arrived after another node had locked their segment
	Sealed     uint64 // segments of failed nodes that this node has sealed
	NodeLost   uint64 // connections recorded as lost when this node sealed the segments of failed nodes
	Events     uint64 // events sent to backends
	// EventsDropped is the number of events dropped because Config.EventRate was exceeded,
	// the publish queue was full, or NATS was down.
	EventsDropped   uint64
	Unexplained     uint64 // TCP failures that could not be recorded
	Uncorrected     uint64 // corrections of node_lost records that were dropped because the queue was full
	MembersDeferred uint64 // joins and leaves that were delayed because their session had used up its budget
	Pending         int    // records waiting to be written
	Waiting         int    // connections waiting for their open record to be written
	Usable          bool   // true if the stream is writable
	Err             error  // why the stream is not usable, or nil
	Stream          string
	Replicas        streams.ReplicaSet // the stream's replicas
}

// Stats returns the current statistics.
func (j *Journal) Stats() Stats {
	c := &j.count
	s := Stats{
		Opened: c.opened.Load(), Closed: c.closed.Load(), Unrecorded: c.unrecorded.Load(), Late: c.late.Load(),
		Batches: c.batches.Load(), Records: c.records.Load(), Retries: c.retries.Load(), Fenced: c.fenced.Load(),
		Sealed: c.sealed.Load(), NodeLost: c.nodeLost.Load(), Events: c.events.Load(), EventsDropped: c.eventsDropped.Load(),
		MembersDeferred: c.membersDeferred.Load(), Unexplained: c.unexplained.Load(), Uncorrected: c.uncorrected.Load(),
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	s.Pending, s.Usable, s.Err = len(j.queue)+j.inFlight, j.problem == nil, j.problem
	s.Stream, s.Replicas = j.stream, j.replicas.WithLiveness(j.isUp)
	if s.Usable && s.Replicas.IsWorse(j.replicas, time.Since(j.checkedAt)) {
		wakeLoop(j.checkKick)
	}
	for _, w := range j.waiting {
		if w.ticket.done != nil {
			s.Waiting++
		}
	}
	return s
}
