package journal

import (
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/wakeup"
)

// RecordSignIn records that an anonymous connection has gained the user and the claims in r. It
// does not block. It may be called once for a ticket, before RecordClose, so the number of
// sign-ins cannot exceed the number of opens.
//
// A sign-in is neither an open nor a close record, and it has no kind. It is stored in a separate
// field of the batch, which older nodes ignore.
func (j *Journal) RecordSignIn(t *Ticket, r *clusterv1.JournalRecord) {
	j.mu.Lock()
	j.queue = append(j.queue, &queuedRecord{ticket: t, record: r})
	j.mu.Unlock()
	wakeup.Send(j.kick)
}

// IsSignIn reports whether r records a sign-in.
func IsSignIn(r *clusterv1.JournalRecord) bool {
	return r.GetKind() == clusterv1.JournalKind_JOURNAL_KIND_UNSPECIFIED
}

// applySignIns gives the open records, which are keyed by connection number, the users of the
// sign-ins in b.
func applySignIns(open map[uint64]*clusterv1.JournalRecord, b *clusterv1.JournalBatch) {
	for _, in := range b.GetSignIns() {
		if r := open[in.GetConn()]; r != nil {
			r.User, r.AppClaims = in.GetUser(), in.GetAppClaims()
		}
	}
}
