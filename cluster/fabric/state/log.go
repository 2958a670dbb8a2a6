package state

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/fabric/streams"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/statemap"
	statev1 "hawser/proto/support/statemap/v1"
)

const (
	maxReceipts  = 128
	receiptBytes = 48  // upper bound on the stored size of a receipt
	recordBytes  = 160 // typical size of a record's subject, headers and framing in the stream
	// slackBytes is how much a log may exceed twice its state. It keeps small channels from
	// being compacted after every few writes.
	slackBytes = 16 << 10
	// patchWeight is the number of patched bytes that count as one byte of log. Small patches
	// of a large value are slow to load although their records are short.
	patchWeight = 8
)

var errDamaged = errors.New("the log is damaged")

// A record is a stored statev1.Record.
type record struct {
	*statev1.Record
	seq   uint64
	bytes int
	// time is when the record was written, which a relocation preserves. stored is when the stream received it.
	time, stored time.Time
}

func decodeRecord(seq uint64, stored time.Time, data []byte) (*record, error) {
	r := &record{Record: new(statev1.Record), seq: seq, bytes: len(data) + recordBytes, time: stored, stored: stored}
	if proto.Unmarshal(data, r.Record) != nil || r.Writer == 0 {
		return nil, errDamaged
	}
	if r.WrittenMs != 0 {
		r.time = time.UnixMilli(r.WrittenMs)
	}
	return r, nil
}

func decodeMessage(m *streams.Message) (*record, error) {
	stored, _ := time.Parse(time.RFC3339Nano, m.Time) // the zero time only causes an early compaction
	return decodeRecord(m.Seq, stored, m.Data)
}

// lastSharedChange returns the sequence number of the last record, up to r, that changed a key that is
// not ephemeral. It returns 0 if there has been none since the channel was created or purged.
func (r *record) lastSharedChange() uint64 {
	if r.SharedSeq == nil && !r.Purge {
		return r.seq
	}
	return r.GetSharedSeq()
}

// floor returns the sequence number that a channel's purge had before any relocation.
func (r *record) floor() uint64 { return cmp.Or(r.Floor, r.seq) }

// A channelLog is the result of applying the records of a channel.
type channelLog struct {
	keys *statemap.Map
	// These fields describe the last record. They are zero if there is none.
	seq, writer, number uint64
	written, stored     time.Time
	purged              bool
	sharedSeq           uint64 // see record.lastSharedChange

	bytes         int // size of the records since the last base, including the base
	baseBytes     int // size of the last base
	receipts      map[uint64]*statev1.Receipt
	receiptsAfter uint64
}

func emptyLog() *channelLog {
	return &channelLog{keys: statemap.New(nil), receipts: map[uint64]*statev1.Receipt{}}
}

// newLog returns the log that starts with a base.
func newLog(base *record) *channelLog {
	l, snapshot := emptyLog(), base.Snapshot
	if base.Purge {
		snapshot = &statev1.Snapshot{Version: base.floor(), StartSeq: base.floor(), Purged: true, ReceiptsAfter: base.seq}
	}
	l.keys, l.receiptsAfter = statemap.New(snapshot), snapshot.GetReceiptsAfter()
	for _, r := range snapshot.GetReceipts() {
		l.receipts[r.Writer] = r
	}
	l.apply(base)
	return l
}

// isFollowedBy reports whether r was written directly after the last record. It compares
// more than the sequence number, which a stream can reuse after it has lost messages.
func (l *channelLog) isFollowedBy(r *record) bool {
	return !r.Purge && r.seq > l.seq && r.PreviousSeq == l.seq && r.PreviousWriter == l.writer && r.PreviousNumber == l.number
}

// includes reports whether r is known to have no effect that the log lacks.
func (l *channelLog) includes(r *record) bool {
	if r.seq == l.seq {
		return r.Writer == l.writer && r.Number == l.number
	}
	return r.seq < l.seq && (len(r.Changes) == 0 && !r.Purge || l.receipts[r.Writer].GetNumber() >= r.Number)
}

// isContradictedBy reports whether the stream lacks the last record of the log. The argument
// is the channel's last record in the stream, or nil if there is none.
func (l *channelLog) isContradictedBy(last *record) bool {
	if last == nil {
		return l.seq > 0
	}
	return last.seq < l.seq || last.seq == l.seq && !l.includes(last)
}

// apply applies the changes of the next record and returns the operations for clients.
func (l *channelLog) apply(r *record) []*clientv1.Operation {
	if l.keys.Version() == 0 {
		// The channel may have had an earlier log, which was purged. Its positions are in the same
		// epoch, and a client that has one of them must receive a snapshot.
		l.keys.ForgetBefore(r.seq)
	}
	if r.PreviousSeq == 0 && !r.Purge {
		l.keys.StartAt(r.seq)
	}
	ops, patched := l.keys.Apply(r.seq, r.Changes)
	if r.Snapshot != nil {
		l.bytes, l.baseBytes = 0, r.bytes
	}
	l.bytes += r.bytes + patched/patchWeight
	l.seq, l.writer, l.number, l.written, l.purged = r.seq, r.Writer, r.Number, r.time, r.Purge
	l.sharedSeq, l.stored = r.lastSharedChange(), r.stored
	if len(r.Changes) > 0 {
		l.receipts[r.Writer] = &statev1.Receipt{Writer: r.Writer, Number: r.Number, Seq: r.seq, Version: l.keys.Version()}
	}
	if len(l.receipts) > maxReceipts {
		oldest := l.sortedReceipts()[0]
		l.receiptsAfter = max(l.receiptsAfter, oldest.Seq)
		delete(l.receipts, oldest.Writer)
	}
	return ops
}

func (l *channelLog) sortedReceipts() []*statev1.Receipt {
	return slices.SortedFunc(maps.Values(l.receipts), func(a, b *statev1.Receipt) int { return cmp.Compare(a.Seq, b.Seq) })
}

// isLong reports whether the log takes more than twice the space of its state, plus slack.
func (l *channelLog) isLong(slack int) bool {
	return l.bytes > 2*(l.keys.Bytes()+l.keys.ProgressBytes()+len(l.receipts)*receiptBytes+recordBytes)+slack
}

// exceedsBase reports whether the records after the base take more than an eighth of its space.
func (l *channelLog) exceedsBase() bool { return l.bytes > l.baseBytes+l.baseBytes/8 }

// next returns a record that follows the log. It is a base if the caller asks for one or
// the log is empty or purged. The caller must clear SharedSeq if the changes affect shared keys.
func (l *channelLog) next(writer, number uint64, changes []*statev1.Change, base bool) *statev1.Record {
	r := &statev1.Record{Writer: writer, Number: number, PreviousSeq: l.seq, PreviousWriter: l.writer, PreviousNumber: l.number, Changes: changes, SharedSeq: new(l.sharedSeq)}
	if base || l.seq == 0 || l.purged {
		r.Snapshot = l.keys.Snapshot()
		r.Snapshot.Receipts, r.Snapshot.ReceiptsAfter = l.sortedReceipts(), l.receiptsAfter
	}
	return r
}
