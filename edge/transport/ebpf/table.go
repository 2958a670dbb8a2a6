package ebpf

import (
	"time"

	"hawser/proto/cause"
)

// maxSockets limits the size of a table. A full table uses 6 MB, which happens only during
// a mass disconnect.
const maxSockets = 1 << 16

// event is a failure that the kernel reported for a socket.
type event struct {
	socket uint64
	how    cause.Break
}

// match pairs a socket's failure with the value that was passed to Watch to identify the
// connection. The failure or the value may still be missing.
type match struct {
	account any // nil if Watch has not been called
	how     cause.Break
}

// expiry records when a socket's matchWindow ends.
type expiry struct {
	socket uint64
	due    time.Time
}

// table matches kernel failure events to Watch calls by socket cookie. The event may arrive
// before or after the Watch call. The zero value is ready to use.
type table struct {
	sockets  map[uint64]match
	expiries []expiry // one per socket, earliest first
}

// watch stores the value that was passed to Probe.Watch to identify a socket's connection.
// It returns false if the table is full.
func (t *table) watch(socket uint64, account any, now time.Time) bool {
	w, known := t.sockets[socket]
	w.account = account
	return t.put(socket, w, known, now)
}

// recordFailure records a kernel event. It returns false if the table is full.
func (t *table) recordFailure(e event, now time.Time) bool {
	w, known := t.sockets[e.socket]
	w.how = rootCause(w.how, e.how)
	return t.put(e.socket, w, known, now)
}

func (t *table) put(socket uint64, w match, known bool, now time.Time) bool {
	if !known {
		if len(t.sockets) >= maxSockets {
			return false
		}
		if t.sockets == nil {
			t.sockets = make(map[uint64]match)
		}
		t.expiries = append(t.expiries, expiry{socket, now.Add(matchWindow)})
	}
	t.sockets[socket] = w
	return true
}

// removeExpired removes up to batchSize expired sockets and appends the failed sockets to
// the given list. The boolean result is true if the caller should call removeExpired again.
func (t *table) removeExpired(now time.Time, list []match) (broken []match, more bool) {
	for range batchSize {
		if len(t.expiries) == 0 {
			*t = table{} // free the memory, which can be large after a mass disconnect
			return list, false
		}
		next := t.expiries[0]
		if next.due.After(now) {
			return list, false
		}
		t.expiries = t.expiries[1:]
		if w := t.sockets[next.socket]; w.how != cause.BreakNone {
			list = append(list, w)
		}
		delete(t.sockets, next.socket)
	}
	return list, true
}

// rootCause returns the underlying cause of two consecutive failures on one socket. This is
// usually the first failure. However, if the kernel sent a reset for an unspecified reason,
// the subsequent socket error identifies the cause.
func rootCause(first, second cause.Break) cause.Break {
	switch {
	case first == cause.BreakNone, first == cause.BreakAborted && second == cause.BreakDestroyed:
		return second
	case first == cause.BreakAborted && second == cause.BreakUnacked: // among timeouts, only a keepalive timeout sends a reset before it reports the error
		return cause.BreakKeepalive
	}
	return first
}
