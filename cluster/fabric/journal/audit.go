package journal

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
	"hawser/proto/cause"
	clusterv1 "hawser/proto/cluster/v1"
)

// SegmentReport summarizes one segment of the journal, as found by Audit.
type SegmentReport struct {
	Segment
	State     string            // open, fenced or sealed
	Opened    uint64            // connections opened, according to the last batch
	Closed    uint64            // connections closed, according to the last batch
	Forgotten uint64            // connections whose open record had already expired when the node failed
	Causes    map[string]uint64 // number of retained close records, by cause
	First     time.Time         // time of the oldest retained batch
	Last      time.Time         // time of the newest batch
	Trimmed   bool              // true if the stream's retention limits have removed the oldest batches
	Faults    []string          // inconsistencies found; at most maxFaults
}

// maxFaults is the maximum number of inconsistencies that Audit reports per segment.
const maxFaults = 10

// Open returns the number of connections that are still open.
func (a *SegmentReport) Open() uint64 { return a.Opened - a.Closed - a.Forgotten }

// Audit reads the entire stream and verifies that each connection was opened once and
// closed at most once. It blocks until it has finished or a read has failed. It fails with
// code 503 if too many scans are already running.
func (j *Journal) Audit(ctx context.Context) ([]*SegmentReport, error) {
	books, amended := make(map[Segment]*auditor), make(map[Segment][]string)
	err := j.scanAll(ctx, func(b *storedBatch) error {
		c := Segment{b.batch.GetNode(), b.batch.GetIncarnation()}
		if books[c] == nil {
			books[c] = newAuditor(c, b.batch)
		}
		books[c].addBatch(b.batch)
		for prior, r := range amendingRecords(b.batch) {
			amended[prior.Segment] = append(amended[prior.Segment], amendedCause(r))
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	var all []*SegmentReport
	for _, b := range books {
		b.verifyTotals()
		b.amendCauses(amended[b.Segment])
		all = append(all, &b.SegmentReport)
	}
	slices.SortFunc(all, func(a, b *SegmentReport) int {
		return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Incarnation, b.Incarnation))
	})
	return all, nil
}

// errTooManyScans is shared and must not be modified.
var errTooManyScans = status.Unavailable("too many journal scans are running on this node; try again later or use another node")

// scanAll calls fn for every batch in the stream. At most maxScans scans can run
// concurrently.
func (j *Journal) scanAll(ctx context.Context, fn func(*storedBatch) error) error {
	return j.scanLimited(ctx, streams.Query{Seq: 1}, fn)
}

// scanLimited is like scanAll, but starts at the position in the given query.
func (j *Journal) scanLimited(ctx context.Context, from streams.Query, fn func(*storedBatch) error) error {
	select {
	case j.scans <- struct{}{}:
		defer func() { <-j.scans }()
	default:
		return errTooManyScans
	}
	return j.scanUntilClosed(ctx, from, fn)
}

// scanUntilClosed calls fn for the batches of all nodes from the position in the given query. It fails when
// the journal is closed.
func (j *Journal) scanUntilClosed(ctx context.Context, from streams.Query, fn func(*storedBatch) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stop := context.AfterFunc(j.ctx, func() { cancel(status.ErrStopping) })
	defer stop()
	from.NextFor = j.subject + ">"
	return j.scanFrom(ctx, from, fn)
}

// An auditor verifies one segment, record by record.
type auditor struct {
	SegmentReport
	baseOpened uint64 // connections opened in batches that have been removed from the stream
	baseClosed uint64 // connections closed in batches that have been removed from the stream
	next       uint64 // expected number of the next batch
	opened     uint64 // number assigned to the most recently opened connection
	closed     uint64
	closedBits []uint64 // bitmap of closed connections
}

func newAuditor(c Segment, first *clusterv1.JournalBatch) *auditor {
	b := &auditor{SegmentReport: SegmentReport{Segment: c, Causes: make(map[string]uint64), First: time.UnixMilli(first.GetTimeMs())}, next: first.GetNumber()}
	b.Trimmed = first.GetNumber() > 1
	var opens, closes uint64
	for _, r := range first.GetRecords() {
		if r.GetKind() == clusterv1.JournalKind_JOURNAL_KIND_OPEN {
			opens++
		} else {
			closes++
		}
	}
	b.baseOpened, b.baseClosed = first.GetOpened()-opens, first.GetClosed()-closes
	b.opened, b.closed = b.baseOpened, b.baseClosed
	return b
}

func (b *auditor) addBatch(m *clusterv1.JournalBatch) {
	if m.GetNumber() != b.next {
		b.addFault("batch %d is out of order; the previous batch was %d", m.GetNumber(), b.next-1)
	}
	if b.State == stateName(clusterv1.JournalState_JOURNAL_STATE_SEALED) {
		b.addFault("batch %d was written after the segment was sealed", m.GetNumber())
	}
	b.next = m.GetNumber() + 1
	for _, r := range m.GetRecords() {
		b.addRecord(r)
	}
	b.Opened, b.Closed, b.Forgotten = m.GetOpened(), m.GetClosed(), m.GetForgotten()
	b.State, b.Last = stateName(m.GetState()), time.UnixMilli(m.GetTimeMs())
	if b.opened != b.Opened || b.closed != b.Closed {
		b.addFault("batch %d reports %d opened and %d closed connections, but the records show %d and %d", m.GetNumber(), b.Opened, b.Closed, b.opened, b.closed)
	}
}

func (b *auditor) addRecord(r *clusterv1.JournalRecord) {
	if r.GetKind() == clusterv1.JournalKind_JOURNAL_KIND_OPEN {
		if b.opened++; r.GetConn() != b.opened {
			b.addFault("connection %d was opened out of order; expected connection %d", r.GetConn(), b.opened)
		}
		return
	}
	b.closed++
	row := cause.Of(cause.Code(r.GetCause()))
	b.Causes[row.Name]++
	switch conn := r.GetConn(); {
	case conn == 0 || conn > b.opened:
		b.addFault("connection %d was closed but never opened", conn)
	case b.markClosed(conn):
		b.addFault("connection %d was closed twice, the second time with cause %s", conn, row.Name)
	}
}

// markClosed marks a connection as closed and reports whether it was already marked.
func (b *auditor) markClosed(conn uint64) (before bool) {
	word, bit := conn/64, uint64(1)<<(conn%64)
	for uint64(len(b.closedBits)) <= word {
		b.closedBits = append(b.closedBits, 0)
	}
	before = b.closedBits[word]&bit != 0
	b.closedBits[word] |= bit
	return before
}

// verifyTotals checks that the segment's counts of opened, closed and expired connections
// are consistent.
func (b *auditor) verifyTotals() {
	if b.Closed+b.Forgotten > b.Opened {
		b.addFault("only %d connections were opened, but %d were closed and another %d expired from the journal", b.Opened, b.Closed, b.Forgotten)
	}
	if b.State == stateName(clusterv1.JournalState_JOURNAL_STATE_SEALED) && b.Closed+b.Forgotten != b.Opened {
		b.addFault("the segment was sealed while %d connections were still open", b.Open())
	}
	if b.Forgotten > 0 && !b.Trimmed {
		b.addFault("%d connections are reported as expired from the journal, although no batches have been removed", b.Forgotten)
	}
}

func (b *auditor) addFault(format string, args ...any) {
	if len(b.Faults) < maxFaults {
		b.Faults = append(b.Faults, fmt.Sprintf(format, args...))
	}
}

func stateName(s clusterv1.JournalState) string {
	switch s {
	case clusterv1.JournalState_JOURNAL_STATE_FENCED:
		return "fenced"
	case clusterv1.JournalState_JOURNAL_STATE_SEALED:
		return "sealed"
	}
	return "open"
}
