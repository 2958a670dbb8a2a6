package journal

import (
	"context"
	"slices"

	"hawser/proto/cause"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/wakeup"
)

// When all nodes stop, the stream loses its quorum before the last of them have written their close records.
// Those connections are later recorded as node_lost. Each node therefore keeps its unwritten close records,
// and its next run writes them as corrections.

// Unwritten returns the close records that Close could not write, as the corrections of a batch. It returns
// nil if there are none. It must be called after Close.
func (j *Journal) Unwritten() *clusterv1.JournalBatch {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.suspended { // the next process writes them
		return nil
	}
	records := slices.Clone(j.corrections)
	for _, e := range j.queue {
		c := e.ticket.segment
		if e.record.GetKind() == clusterv1.JournalKind_JOURNAL_KIND_CLOSE && c != nil && !c.discarded {
			e.record.PriorIncarnation, e.record.PriorConn = c.incarnation, e.ticket.conn
			records = append(records, e.record)
		}
	}
	if len(records) == 0 {
		return nil
	}
	return &clusterv1.JournalBatch{Node: j.node, Corrections: records}
}

// Correct queues the result of Unwritten from an earlier run of this node. It first seals that run's
// segments, and skips the records that have no node_lost record to correct. If it fails, it has queued nothing.
func (j *Journal) Correct(ctx context.Context, unwritten *clusterv1.JournalBatch) error {
	j.mu.Lock()
	current := j.current.incarnation
	j.mu.Unlock()
	wanted := make(map[uint64]map[uint64]*clusterv1.JournalRecord) // by incarnation and connection
	for prior, r := range amendingRecords(unwritten) {
		if prior.Node != j.node || prior.Incarnation >= current {
			continue
		}
		if wanted[prior.Incarnation] == nil {
			wanted[prior.Incarnation] = make(map[uint64]*clusterv1.JournalRecord)
		}
		wanted[prior.Incarnation][prior.number] = r
	}
	var corrections []*clusterv1.JournalRecord
	for incarnation, byConn := range wanted {
		lost, err := j.sealAndListLost(ctx, Segment{j.node, incarnation})
		if err != nil {
			return err
		}
		for _, l := range lost {
			if r := byConn[l.GetConn()]; r != nil && r.GetSession() == l.GetSession() {
				corrections = append(corrections, r)
			}
		}
	}
	j.mu.Lock()
	j.corrections = append(j.corrections, corrections...)
	j.mu.Unlock()
	wakeup.Send(j.kick)
	return nil
}

// sealAndListLost seals a segment and returns its node_lost records.
func (j *Journal) sealAndListLost(ctx context.Context, c Segment) (lost []*clusterv1.JournalRecord, err error) {
	if _, err := j.Seal(ctx, c); err != nil {
		return nil, err
	}
	subject := j.subjectOf(c.Node, c.Incarnation)
	last, err := j.lastBatch(ctx, subject)
	if err != nil || last == nil {
		return nil, err
	}
	var seen uint64
	err = j.scan(ctx, subject, 1, func(b *storedBatch) error {
		seen = b.seq
		for _, r := range b.batch.GetRecords() {
			if cause.Code(r.GetCause()) == cause.NodeLost {
				lost = append(lost, r)
			}
		}
		return nil
	})
	if err == nil && seen < last.seq {
		err = j.lagError()
	}
	return lost, err
}
