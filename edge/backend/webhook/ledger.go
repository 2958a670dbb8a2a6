package webhook

import (
	"hash/maphash"
	"math/bits"

	clusterv1 "hawser/proto/cluster/v1"
)

// ledger knows which connection of each session is the newest, and so what a record
// means for its session. It belongs to one goroutine, and must get the journal from its
// begin.
type ledger struct {
	seed     maphash.Seed
	sessions map[uint64]seat // by a hash of tenant and session: there may be millions
}

// seat is a session with a connection.
type seat struct {
	newest     uint64 // hash of the connection; 0: it has ended
	generation uint64 // of newest
	open       int    // connections without an end
}

func newLedger() *ledger {
	return &ledger{seed: maphash.MakeSeed(), sessions: make(map[uint64]seat)}
}

// add notes one record, and returns the type of its event. The client of a node that
// died is back long before the node's records are closed: that ends no session.
func (l *ledger) add(b *clusterv1.JournalBatch, r *clusterv1.JournalRecord) (kind string) {
	key, conn := l.sessionOf(r), l.connOf(b, r)
	s := l.sessions[key]
	if r.GetKind() != clusterv1.JournalKind_JOURNAL_KIND_CLOSE {
		if s.open++; s.newest == 0 || r.GetGeneration() >= s.generation {
			s.newest, s.generation = conn, r.GetGeneration()
		}
		l.sessions[key] = s
		if r.GetResumed() && r.GetFrom() != "" && r.GetFrom() != b.GetNode() {
			return SessionMoved
		}
		return SessionOpened
	}
	kind = SessionClosed
	switch {
	case s.open == 0: // it opened before all that the journal has
		return kind
	case s.newest != conn:
		kind = SessionReplaced
	default:
		s.newest = 0
	}
	if s.open--; s.open == 0 {
		delete(l.sessions, key)
		return kind
	}
	l.sessions[key] = s
	return kind
}

// sessionOf is a hash of the session of a record.
func (l *ledger) sessionOf(r *clusterv1.JournalRecord) uint64 {
	return maphash.String(l.seed, r.GetSession()) ^ bits.RotateLeft64(maphash.String(l.seed, r.GetTenant()), 1)
}

// connOf is a hash of the connection of a record, above 0.
func (l *ledger) connOf(b *clusterv1.JournalBatch, r *clusterv1.JournalRecord) uint64 {
	const odd = 0x9e3779b97f4a7c15 // spreads small numbers
	return max(1, maphash.String(l.seed, b.GetNode())^b.GetIncarnation()*odd^bits.RotateLeft64(r.GetConn()*odd, 32))
}
