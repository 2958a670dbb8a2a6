package webhook

import (
	"hash/maphash"
	"math/bits"

	clusterv1 "hawser/proto/cluster/v1"
)

// ledger tracks the newest connection of each session in order to determine which event
// type each journal record produces. It must be fed all records from the beginning of the
// journal. It is not safe for concurrent use.
type ledger struct {
	seed     maphash.Seed
	sessions map[uint64]sessionState // keyed by a hash of tenant and session to save memory, as there may be millions of sessions
}

// sessionState is the state of a session that has at least one open connection.
type sessionState struct {
	newest     uint64 // hash that identifies the session's newest connection, or 0 if that connection has ended
	generation uint64 // generation of the newest connection
	open       int32  // number of connections whose close record has not been read yet
	// endsWithLast is true if the newest connection has ended before it was established. Any of the
	// remaining connections may be in use, so the session lasts until all of them have ended.
	endsWithLast bool
}

func newLedger() *ledger {
	return &ledger{seed: maphash.MakeSeed(), sessions: make(map[uint64]sessionState)}
}

// add applies one record and returns its event type. When a node crashes, its clients
// reconnect long before its connections are recorded as closed. Such a late close record
// produces SessionReplaced instead of SessionClosed. So does a connection attempt that the
// client has abandoned, if the session has another connection.
func (l *ledger) add(b *clusterv1.JournalBatch, r *clusterv1.JournalRecord) (kind string) {
	key, conn := l.sessionOf(r), l.connOf(b, r)
	s := l.sessions[key]
	if r.GetKind() != clusterv1.JournalKind_JOURNAL_KIND_CLOSE {
		if s.open++; s.newest == 0 || r.GetGeneration() >= s.generation {
			s.newest, s.generation, s.endsWithLast = conn, r.GetGeneration(), false
		}
		l.sessions[key] = s
		if r.GetResumed() && r.GetFrom() != "" && r.GetFrom() != b.GetNode() {
			return SessionMoved
		}
		return SessionOpened
	}
	kind = SessionClosed
	switch {
	case s.open == 0: // the connection opened before the oldest record in the journal
		return kind
	case s.endsWithLast && s.open == 1: // the session's last connection has closed
	case s.newest != conn:
		kind = SessionReplaced
	case r.GetUnestablished() && s.open > 1:
		kind, s.newest, s.endsWithLast = SessionReplaced, 0, true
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

// sessionOf returns a hash that identifies the session of a record.
func (l *ledger) sessionOf(r *clusterv1.JournalRecord) uint64 {
	return maphash.String(l.seed, r.GetSession()) ^ bits.RotateLeft64(maphash.String(l.seed, r.GetTenant()), 1)
}

// connOf returns a nonzero hash that identifies the connection of a record.
func (l *ledger) connOf(b *clusterv1.JournalBatch, r *clusterv1.JournalRecord) uint64 {
	const odd = 0x9e3779b97f4a7c15 // an odd multiplier that spreads small numbers over all 64 bits
	return max(1, maphash.String(l.seed, b.GetNode())^b.GetIncarnation()*odd^bits.RotateLeft64(r.GetConn()*odd, 32))
}
