package journal

import (
	"cmp"
	"iter"

	"hawser/proto/cause"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/wakeup"
)

// When a node is evicted, the leader records the node's connections as closed with the
// cause node_lost and seals the node's segment. A sealed segment never changes. If the
// evicted node is still alive, it amends those records in its next segment in one of two
// ways:
//
//   - If a connection is still open, the node records its opening again (see Restore).
//   - If a connection has ended, the node writes a correction with the real cause and time.

// Restore moves an open connection to the current journal segment. The record r describes
// the connection's opening. The journal assigns a new number to the connection. Restore
// does nothing if the connection is already in the current segment. It does not block. It
// must not be called after RecordClose for the same connection.
func (j *Journal) Restore(t *Ticket, r *clusterv1.JournalRecord) {
	r.Kind, r.Network = clusterv1.JournalKind_JOURNAL_KIND_OPEN, uint64(t.network)
	j.mu.Lock()
	j.queue = append(j.queue, &queuedRecord{ticket: t, record: r, restores: true})
	j.mu.Unlock()
	wakeup.Send(j.kick)
}

// prepareRestore converts an entry queued by Restore to an ordinary record of a new
// connection. It reports whether the record needs to be written. The connection's original
// record was queued earlier, so the connection's segment is already known. The caller must
// hold mu.
func (j *Journal) prepareRestore(e *queuedRecord) bool {
	t := e.ticket
	if t.segment == j.current {
		return false
	}
	if !t.segment.discarded {
		e.record.PriorIncarnation, e.record.PriorConn = t.segment.incarnation, t.conn
	}
	e.restores, t.segment, t.conn = false, nil, 0
	j.opens++
	return true
}

// addCorrection queues a close record as a correction, because another node has locked the
// connection's segment against further writes. If the queue has reached the Config.Queue
// limit, the record is dropped, and the recorded cause remains node_lost. The caller must
// hold mu.
func (j *Journal) addCorrection(e *queuedRecord) {
	if len(j.corrections) >= j.cfg.Queue {
		j.count.uncorrected.Add(1)
		return
	}
	e.record.PriorIncarnation, e.record.PriorConn = e.ticket.segment.incarnation, e.ticket.conn
	j.corrections = append(j.corrections, e.record)
}

// takeCorrections removes and returns as many queued corrections as fit in one batch. The
// caller must hold mu.
func (j *Journal) takeCorrections() []*clusterv1.JournalRecord {
	n := min(len(j.corrections), journalBatch)
	taken := j.corrections[:n:n]
	j.corrections = j.corrections[n:]
	if len(j.corrections) == 0 {
		j.corrections = nil // release the backing array
	}
	return taken
}

// connKey identifies a connection in the journal.
type connKey struct {
	Segment
	number uint64
}

// amendingRecords returns the records in a batch that supersede a node_lost record in an earlier
// segment. Each record is paired with the connection's key in the earlier segment.
func amendingRecords(b *clusterv1.JournalBatch) iter.Seq2[connKey, *clusterv1.JournalRecord] {
	return func(yield func(connKey, *clusterv1.JournalRecord) bool) {
		for _, records := range [][]*clusterv1.JournalRecord{b.GetRecords(), b.GetCorrections()} {
			for _, r := range records {
				if r.GetPriorConn() != 0 &&
					!yield(connKey{Segment{b.GetNode(), r.GetPriorIncarnation()}, r.GetPriorConn()}, r) {
					return
				}
			}
		}
	}
}

// amendHistory applies later corrections to the records of a session, so that a connection
// that was wrongly recorded as lost appears as a single connection. The connection's
// node_lost record and the record of its restoration are omitted. Its close record is
// changed to use the original segment and connection number. If the client had already left, the node_lost record
// stays, and the later records of that connection are omitted.
func amendHistory(found []SessionRecord, amended map[connKey]*clusterv1.JournalRecord) []SessionRecord {
	first, isLost := make(map[connKey]connKey), make(map[connKey]bool)
	resumedAt := make(map[uint64]int64) // by pairKey
	for _, h := range found {
		if r := h.Record; r.GetResumed() && !IsClose(h) && r.GetPriorConn() == 0 {
			resumedAt[pairKey(r, r.GetGeneration())] = r.GetTimeMs()
		}
	}
	kept := found[:0]
	for _, h := range found {
		r := h.Record
		key := connKey{h.Segment, r.GetConn()}
		if r.GetPriorConn() != 0 {
			prior := connKey{Segment{h.Node, r.GetPriorIncarnation()}, r.GetPriorConn()}
			if earlier, again := first[prior]; again {
				prior = earlier
			}
			first[key] = prior
			continue
		}
		original, restored := first[key]
		if restored && isLost[original] {
			continue
		}
		if a := amended[key]; a != nil && cause.Code(r.GetCause()) == cause.NodeLost {
			switch at, hasResumed := resumedAt[pairKey(r, r.GetGeneration()+1)]; {
			case hasResumed && confirmsLoss(a, at):
				isLost[cmp.Or(original, key)] = true
			case a.GetKind() == clusterv1.JournalKind_JOURNAL_KIND_OPEN:
				continue
			default:
				a.Conn = r.GetConn()
				h.Record, h.Writer, h.Corrected = a, h.Node, true
			}
		}
		if restored {
			h.Segment, h.Record.Conn = original.Segment, original.number
		}
		kept = append(kept, h)
	}
	return kept
}

// confirmsLoss reports whether a node_lost record stands despite its amendment, given that the session resumed at the
// given time. A node that wakes from a hang sees only that the client has gone, and does not know why.
func confirmsLoss(amendment *clusterv1.JournalRecord, resumedAt int64) bool {
	if amendment.GetKind() == clusterv1.JournalKind_JOURNAL_KIND_OPEN {
		return true
	}
	isDisconnect := cause.Code(amendment.GetCause()).IsDisconnect(cause.EndNumber(amendment.GetEnd()))
	return !isDisconnect && resumedAt <= amendment.GetTimeMs()
}

// restoredCause is the key in SegmentReport.Causes for connections that continue in a later
// segment.
const restoredCause = "restored"

// amendCauses corrects the counts of close causes. For each amended record, it counts the
// given cause instead of node_lost.
func (a *SegmentReport) amendCauses(amended []string) {
	lost := cause.NodeLost.String()
	for _, name := range amended[:min(uint64(len(amended)), a.Causes[lost])] {
		a.Causes[name]++
		a.Causes[lost]--
		if a.Causes[lost] == 0 {
			delete(a.Causes, lost)
		}
	}
}

// amendedCause returns the key in SegmentReport.Causes under which an amending record is
// counted.
func amendedCause(r *clusterv1.JournalRecord) string {
	if r.GetKind() == clusterv1.JournalKind_JOURNAL_KIND_OPEN {
		return restoredCause
	}
	return cause.Code(r.GetCause()).String()
}
