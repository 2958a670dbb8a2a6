package embedded

import (
	"cmp"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/cluster/fabric/streams"
)

// nats-server searches for a channel's next message in every block up to the one that has it, and counts the later ones in
// the same way. This file reads a channel by the sequence numbers in the replica's table of ends instead.

// UseTable makes the replica's reads use a table of ends, until it is called with nil.
func (r JudgedReplica) UseTable(locate streams.Locator) { r.verdict.locate.Store(&locate) }

// read responds to a query. It searches only if the table cannot help.
func (v *verdict) read(q *streams.Query) (streams.Page, error) {
	locate := v.locate.Load()
	if locate == nil || *locate == nil || q.From != nil || len(q.MultiLast) > 0 || !server.IsValidLiteralSubject(q.NextFor) {
		return v.replica.read(q)
	}
	limitQuery(q)
	for range readTries {
		if page, err := v.replica.readLocated(q, *locate); err != errOvertaken {
			return page, cmp.Or(v.replica.awaitTotals(), err)
		}
	}
	return v.replica.read(q)
}

// readLocated returns the channel as it was at one moment, or errOvertaken if it has changed in a way that prevents this.
// A channel loses its oldest messages first, so the store's count tells which of the table's numbers it still has.
func (r Replica) readLocated(q *streams.Query, locate streams.Locator) (page streams.Page, err error) {
	count, at, err := r.store.NumPending(0, q.NextFor, false) // loads no block
	if err != nil {
		return page, r.explain(err)
	}
	seqs, later, ok := locate(q.NextFor, count, at, q.Seq, q.Batch)
	if again, _, err := r.store.NumPending(0, q.NextFor, false); !ok || err != nil || again != count {
		return page, errOvertaken // the table may not have seen a message that has just been removed
	}
	for size := 0; len(seqs) > 0 && size < q.MaxBytes; seqs = seqs[1:] {
		stored := streams.StoredMessage{Seq: seqs[0], Subject: q.NextFor}
		if !q.IsAnchored || seqs[0] != q.Seq {
			m := new(server.StoreMsg)
			if err := r.load(seqs[0], m); err != nil && !isAbsent(err) {
				return page, r.explain(err)
			} else if stored = storedMessageOf(m); err != nil || stored.Subject != q.NextFor {
				return page, errOvertaken
			}
		}
		page.Messages, size = append(page.Messages, stored), size+stored.Size()
	}
	page.Pending = later + uint64(len(seqs))
	return page, nil
}
