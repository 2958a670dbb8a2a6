package message

import (
	"bytes"
	"sync/atomic"
	"unicode/utf8"

	"hawser/edge/frame"
	"hawser/proto/cause"
)

// MaxDiscardBytes is the maximum number of bytes that the server reads and discards after a
// protocol violation. Discarding input lets the client receive the close frame instead of a
// TCP reset.
const MaxDiscardBytes = 1 << 20

// Reader parses the bytes from one client and calls the methods of its Conn. All engines
// use it. A Reader occupies 64 bytes, and allocates only while a frame or message is
// incomplete. Except for Failed, its methods must be called only by the goroutine that
// reads the socket.
type Reader struct {
	guard     frame.Guard
	rest      *remainder  // nil unless a frame or message is incomplete
	discarded int32       // total number of bytes passed to Discard
	failed    atomic.Bool // the client violated the protocol
}

// remainder buffers an incomplete frame or a fragmented message.
type remainder struct {
	tail    []byte // the received part of an incomplete frame
	message []byte // the raw frames received so far for a fragmented message
}

// Init sets the connection's limits. Call it after the handshake and before any other
// method.
func (in *Reader) Init(l frame.Limits) { in.guard = frame.NewGuard(l) }

// Release frees any buffered input. Call it when the connection has ended.
func (in *Reader) Release() { in.rest = nil }

// Failed reports whether the client has violated the protocol. After a violation, all input
// is discarded. The result becomes true before Conn.Fail is called. Failed may be called
// from any goroutine.
func (in *Reader) Failed() bool { return in.failed.Load() }

// Discard records that the given number of input bytes were ignored. It returns false once
// the total exceeds MaxDiscardBytes.
func (in *Reader) Discard(bytes int) bool {
	in.discarded += int32(bytes)
	return in.discarded <= MaxDiscardBytes
}

// FeedEarly is like Feed, but processes the bytes that arrived before the connection was
// opened. If a Peek has already decoded the message at the start of those bytes, pass the
// decoded message as the second argument. Otherwise pass nil.
func (in *Reader) FeedEarly(early []byte, first *Decoded, h Host, conn Conn) bool {
	if first != nil {
		in.guard.Scan(early[:first.frame]) // cannot fail, because the Peek has validated these bytes
		h.CountRead(first.payload)
		conn.Receive(first.commands, first.payload)
		early = early[first.frame:]
	}
	return len(early) == 0 || in.Feed(early, h, conn)
}

// Feed processes the next bytes from the client, and may modify b. It returns false if the
// caller should close the socket immediately.
func (in *Reader) Feed(b []byte, h Host, conn Conn) bool {
	if in.failed.Load() {
		return in.Discard(len(b))
	}
	ok, violation := in.guard.Scan(b)
	left := b[:ok]
	if in.rest != nil && len(in.rest.tail) > 0 {
		in.rest.tail = append(in.rest.tail, left...)
		left = in.rest.tail
	}
	left = in.handleFrames(left, h, conn)
	if in.failed.Load() {
		return true
	}
	in.bufferPartial(left)
	// Report the violation only after delivering the valid frames that preceded it.
	if violation != nil {
		in.fail(conn, violation.Code)
	}
	return true
}

func (in *Reader) fail(conn Conn, code cause.Code) {
	in.failed.Store(true)
	in.rest = nil
	conn.Fail(code)
}

// bufferPartial stores an incomplete frame. Memory use depends on the number of bytes
// received, never on the length declared in the frame's header.
func (in *Reader) bufferPartial(left []byte) {
	switch {
	case len(left) == 0 && (in.rest == nil || in.rest.message == nil):
		in.rest = nil
	case len(left) == 0:
		in.rest.tail = nil
	case in.rest == nil:
		in.rest = &remainder{tail: bytes.Clone(left)}
	case len(in.rest.tail) == 0:
		in.rest.tail = bytes.Clone(left)
	case len(left) == len(in.rest.tail): // no frame was consumed, so the buffer is unchanged
	default: // the remaining bytes are a suffix of the buffer
		in.rest.tail = in.rest.tail[:copy(in.rest.tail, left)]
	}
}

// handleFrames processes the complete frames at the start of b and returns the remaining
// bytes.
func (in *Reader) handleFrames(b []byte, h Host, conn Conn) []byte {
	for !in.failed.Load() {
		head, size := frame.Next(b)
		if size == 0 || size > len(b) {
			break
		}
		in.handleFrame(head, b[:size], h, conn)
		b = b[size:]
	}
	return b
}

// handleFrame processes one frame that the guard has validated. Control frames and
// unfragmented, uncompressed messages only need to be unmasked. Other frames are buffered
// until their message is complete.
func (in *Reader) handleFrame(head frame.Header, raw []byte, h Host, conn Conn) {
	payload := raw[head.Offset:]
	switch {
	case head.Op == frame.Close:
		if code, ok := in.guard.CloseSeen(); ok {
			h.Closed(code)
		}
	case h.Closing(): // ignore all frames except the client's close frame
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
		in.collectFragment(head, raw, h, conn)
	}
}

// collectFragment buffers one frame of a fragmented or compressed message. After the final
// frame, it assembles and delivers the message.
func (in *Reader) collectFragment(head frame.Header, raw []byte, h Host, conn Conn) {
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
	bad := h.Assemblers().Assemble(message, in.guard.MaxMessageBytes(), func(text bool, payload []byte) {
		if notUTF8 = text && first.RSV1 && !utf8.Valid(payload); notUTF8 { // frame.Guard cannot check that compressed text is valid UTF-8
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
