package ebpf

import (
	"time"

	"hawser/proto/cause"
)

// maxSockets bounds a table: 6 MB, for as long as a crowd leaves.
const maxSockets = 1 << 16

// event is a break of one socket.
type event struct {
	socket uint64
	how    cause.Break
}

// waiting is a socket whose break, or whose account, is still to come.
type waiting struct {
	account any // nil: not known
	how     cause.Break
}

// turn is when a socket has waited long enough.
type turn struct {
	socket uint64
	due    time.Time
}

// table joins breaks with accounts by socket, whichever comes first. The zero value is
// ready.
type table struct {
	sockets map[uint64]waiting
	turns   []turn // one for each of sockets, in the order of time
}

// watch notes the account of a socket. It reports whether there was room.
func (t *table) watch(socket uint64, account any, now time.Time) bool {
	w, known := t.sockets[socket]
	w.account = account
	return t.put(socket, w, known, now)
}

// broke notes a break. It reports whether there was room.
func (t *table) broke(e event, now time.Time) bool {
	w, known := t.sockets[e.socket]
	w.how = decisive(w.how, e.how)
	return t.put(e.socket, w, known, now)
}

func (t *table) put(socket uint64, w waiting, known bool, now time.Time) bool {
	if !known {
		if len(t.sockets) >= maxSockets {
			return false
		}
		if t.sockets == nil {
			t.sockets = make(map[uint64]waiting)
		}
		t.turns = append(t.turns, turn{socket, now.Add(patience)})
	}
	t.sockets[socket] = w
	return true
}

// settle removes sockets that have waited long enough and appends those that broke to
// list, at most atOnce at a time. more reports that there are others.
func (t *table) settle(now time.Time, list []waiting) (broken []waiting, more bool) {
	for range atOnce {
		if len(t.turns) == 0 {
			*t = table{} // a crowd has left: let its memory go
			return list, false
		}
		next := t.turns[0]
		if next.due.After(now) {
			return list, false
		}
		t.turns = t.turns[1:]
		if w := t.sockets[next.socket]; w.how != cause.BreakNone {
			list = append(list, w)
		}
		delete(t.sockets, next.socket)
	}
	return list, true
}

// decisive returns which of two breaks of one socket, in their order, says what broke it:
// the first, unless that is a reset that the kernel sent for a reason of which only the
// error behind it tells.
func decisive(first, second cause.Break) cause.Break {
	switch {
	case first == cause.BreakNone, first == cause.BreakAborted && second == cause.BreakDestroyed:
		return second
	case first == cause.BreakAborted && second == cause.BreakUnacked: // no reset goes before that of data
		return cause.BreakKeepalive
	}
	return first
}
