package journal

import (
	"context"
	"time"

	"hawser/cluster/fabric/journal/losses"
	"hawser/cluster/fabric/streams"
	"hawser/proto/cause"
	clusterv1 "hawser/proto/cluster/v1"
)

// A Cursor is a position in the journal, given either as a sequence number or as a time.
type Cursor struct {
	seq  uint64
	time time.Time
}

// At returns a Cursor for the given time.
func At(t time.Time) Cursor { return Cursor{time: t} }

// Losses returns the connections that were lost on any node after the given cursor. The
// result is limited to the newest 2*losses.MaxLosses connections. Losses also returns the
// total number of lost connections and the cursor for the following call. A node_lost
// record is omitted if a later record in the same read shows that the connection was not
// actually lost.
//
// Losses blocks like Audit and returns the same errors. The returned cursor is valid even
// after an error.
func (j *Journal) Losses(ctx context.Context, from Cursor) (lost []losses.Loss, total int, next Cursor, err error) {
	return j.readLosses(ctx, from, func(string) {})
}

// LossesAndReplaced is like Losses, but also returns the number of replaced connections on
// each node. A connection is replaced when its client resumes the session on a new
// connection.
func (j *Journal) LossesAndReplaced(ctx context.Context, from Cursor) (lost []losses.Loss, total int, replaced map[string]int, err error) {
	replaced = make(map[string]int)
	lost, total, _, err = j.readLosses(ctx, from, func(node string) { replaced[node]++ })
	return lost, total, replaced, err
}

func (j *Journal) readLosses(ctx context.Context, from Cursor, onReplaced func(node string)) (lost []losses.Loss, total int, next Cursor, err error) {
	q := streams.Query{Seq: from.seq}
	if q.Seq == 0 {
		q.From = &from.time
	}
	next = from
	var keys []connKey // keys[i] identifies the connection in lost[i]
	survived := make(map[connKey]bool)
	err = j.scanLimited(ctx, q, func(b *storedBatch) error {
		next = Cursor{seq: b.seq + 1}
		for prior, r := range amendingRecords(b.batch) {
			if !isLossRecord(r) {
				survived[prior] = true
			}
		}
		for _, records := range [][]*clusterv1.JournalRecord{b.batch.GetRecords(), b.batch.GetCorrections()} {
			for _, r := range records {
				if r.GetKind() == clusterv1.JournalKind_JOURNAL_KIND_CLOSE && cause.Code(r.GetCause()) == cause.Replaced {
					onReplaced(b.batch.GetNode())
				}
			}
		}
		for _, r := range b.batch.GetRecords() {
			if !isLossRecord(r) {
				continue
			}
			total++
			if len(lost) == 2*losses.MaxLosses {
				lost, keys = append(lost[:0], lost[losses.MaxLosses:]...), append(keys[:0], keys[losses.MaxLosses:]...)
			}
			keys = append(keys, connKey{Segment{b.batch.GetNode(), b.batch.GetIncarnation()}, r.GetConn()})
			lost = append(lost, lossOf(b.batch, r))
		}
		return nil
	})
	kept := lost[:0]
	for i, loss := range lost {
		if !survived[keys[i]] {
			kept = append(kept, loss)
		}
	}
	return kept, total - (len(lost) - len(kept)), next, err
}

func isLossRecord(r *clusterv1.JournalRecord) bool {
	return r.GetKind() == clusterv1.JournalKind_JOURNAL_KIND_CLOSE && losses.IsLoss(cause.Code(r.GetCause()))
}

func lossOf(b *clusterv1.JournalBatch, r *clusterv1.JournalRecord) losses.Loss {
	return losses.Loss{Node: b.GetNode(), Network: losses.Network(r.GetNetwork()), Code: cause.Code(r.GetCause()),
		Protocol: r.GetProtocol(), End: cause.EndNumber(r.GetEnd()), Time: time.UnixMilli(r.GetTimeMs()),
		Lifetime: time.Duration(r.GetLivedMs()) * time.Millisecond}
}
