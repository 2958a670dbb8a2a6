package message

import (
	"bytes"
	"sync/atomic"
	"unicode/utf8"

	"hawser/edge/frame"
	"hawser/proto/cause"
)

// MaxDiscardBytes is how much is read from a client that broke the protocol,
// so that it sees our close frame rather than a reset.
const MaxDiscardBytes = 1 << 20

// Reader turns the bytes of one client into calls of its Conn, the same way
// in all engines. It is 64 bytes without anything allocated while no frame or
// message is incomplete. Only the goroutine that reads the socket uses it, apart
// from Deaf.
type Reader struct {
	guard frame.Guard
	rest  *remainder  // nil unless something is incomplete
	drops int32       // bytes that Discard has counted
	deaf  atomic.Bool // the client broke the protocol
}

// remainder is what a connection owns while something is incomplete: a frame, or
// a fragmented message.
type remainder struct {
	tail    []byte // bytes from the start of the frame
	message []byte // complete frames of the open message, raw
}

// Start comes first, when the handshake has settled the extension.
func (in *Reader) Start(l frame.Limits) { in.guard = frame.NewGuard(l) }

// Drop lets go of what is incomplete, as the connection has ended.
func (in *Reader) Drop() { in.rest = nil }

// Deaf reports whether the client broke the protocol: nothing that it sends means
// anything any more. It is so before the Conn is told. Any goroutine.
func (in *Reader) Deaf() bool { return in.deaf.Load() }

// Discard counts bytes that mean nothing. It reports false when there were too many.
func (in *Reader) Discard(bytes int) bool {
	in.drops += int32(bytes)
	return in.drops <= MaxDiscardBytes
}

// Begin takes what the client sent before its connection was open, as Take does.
// first is the message at the start of early, if a Peek has decoded it.
func (in *Reader) Begin(early []byte, first *Decoded, h Host, conn Conn) bool {
	if first != nil {
		in.guard.Scan(early[:first.frame]) // without a violation, as the peek's guard has seen it
		h.CountRead(first.payload)
		conn.Receive(first.commands, first.payload)
		early = early[first.frame:]
	}
	return len(early) == 0 || in.Take(early, h, conn)
}

// Take handles bytes in the order in which they came; it may change b. It
// reports false when the socket is to be closed without further ado.
func (in *Reader) Take(b []byte, h Host, conn Conn) bool {
	if in.deaf.Load() {
		return in.Discard(len(b))
	}
	ok, violation := in.guard.Scan(b)
	left := b[:ok]
	if in.rest != nil && len(in.rest.tail) > 0 {
		in.rest.tail = append(in.rest.tail, left...)
		left = in.rest.tail
	}
	left = in.run(left, h, conn)
	if in.deaf.Load() {
		return true
	}
	in.keep(left)
	// The good frames before a violation count; only now it takes effect.
	if violation != nil {
		in.fail(conn, violation.Code)
	}
	return true
}

func (in *Reader) fail(conn Conn, code cause.Code) {
	in.deaf.Store(true)
	in.rest = nil
	conn.Violate(code)
}

// keep stores an incomplete frame; memory follows the bytes that came, never
// a length that was announced.
func (in *Reader) keep(left []byte) {
	switch {
	case len(left) == 0 && (in.rest == nil || in.rest.message == nil):
		in.rest = nil
	case len(left) == 0:
		in.rest.tail = nil
	case in.rest == nil:
		in.rest = &remainder{tail: bytes.Clone(left)}
	case len(in.rest.tail) == 0:
		in.rest.tail = bytes.Clone(left)
	case len(left) == len(in.rest.tail): // nothing was complete: it is the tail itself
	default: // left is the end of the tail
		in.rest.tail = in.rest.tail[:copy(in.rest.tail, left)]
	}
}

// run runs the complete frames at the start of b and returns the rest.
func (in *Reader) run(b []byte, h Host, conn Conn) []byte {
	for !in.deaf.Load() {
		head, size := frame.Next(b)
		if size == 0 || size > len(b) {
			break
		}
		in.runFrame(head, b[:size], h, conn)
		b = b[size:]
	}
	return b
}

// runFrame is the fast path: control frames and whole uncompressed messages
// need nothing but their mask taken off, and the guard has checked the rest.
// Everything else goes to gws once its message is complete.
func (in *Reader) runFrame(head frame.Header, raw []byte, h Host, conn Conn) {
	payload := raw[head.Offset:]
	switch {
	case head.Op == frame.Close:
		if code, ok := in.guard.CloseSeen(); ok {
			h.Closed(code)
		}
	case h.Closing(): // only the close frame is of interest
	case head.Op == frame.Ping:
		frame.Mask(payload, head.Key)
		conn.Ping(payload)
	case head.Op == frame.Pong:
		frame.Mask(payload, head.Key)
		conn.Pong(payload)
	case head.FIN && head.Op.Data() && !head.RSV1:
		frame.Mask(payload, head.Key)
		h.CountRead(len(payload))
		conn.Message(head.Op == frame.Text, payload)
	default:
		in.collect(head, raw, h, conn)
	}
}

// collect gathers the frames of a message and gives gws the whole.
func (in *Reader) collect(head frame.Header, raw []byte, h Host, conn Conn) {
	if in.rest == nil {
		in.rest = new(remainder)
	}
	in.rest.message = append(in.rest.message, raw...)
	if !head.FIN {
		return
	}
	message := in.rest.message
	in.rest.message = nil
	first, _ := frame.Next(message)
	notUTF8 := false
	bad := h.Inflows().Unfold(message, func(text bool, payload []byte) {
		if notUTF8 = text && first.RSV1 && !utf8.Valid(payload); notUTF8 { // the guard cannot see inside
			return
		}
		h.CountRead(len(payload))
		conn.Message(text, payload)
	})
	if notUTF8 {
		bad = cause.BadUTF8
	}
	if bad != 0 {
		in.fail(conn, bad)
	}
}
