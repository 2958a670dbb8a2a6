package sse

import (
	"bytes"
	"slices"
	"sync"
	"time"

	"hawser/edge/frame"
)

// Socket is the engine's side of a Direct. Its methods are called from any goroutine.
type Socket interface {
	Receiver
	// Send writes as much of b as possible without blocking. The next call starts with the rest.
	Send(b []byte) (n int)
	// Wake makes the engine call TakeReplies soon. It must not block, and does nothing once the
	// socket has ended.
	Wake()
}

// Direct is an event stream that the engine writes directly to an HTTP/1 socket. It has neither a
// goroutine nor a buffer while it is idle, and an in-place upgrade can carry it.
type Direct struct {
	stream
	socket Socket // immutable after Server.Bind

	response response // guarded by mu
	replies  []reply  // guarded by mu; at most a pong, a close frame and a retry for each channel
}

// reply is a frame that the node sends to itself on the client's behalf.
type reply struct {
	due   time.Time
	frame []byte
}

// batchBytes is the size from which events are sent before more frames are translated. It limits
// the data that has left the outbox but is still waiting for a slow client.
const batchBytes = 16 << 10

var batches = sync.Pool{New: func() any { return new([2 * batchBytes]byte) }}

// Bind connects d to its socket, and makes it accept commands. The engine must later call End.
func (s *Server) Bind(d *Direct, socket Socket) {
	d.socket = socket
	s.register(d.inbox, socket)
}

// End stops accepting commands for d, and completes its response if the socket has room. If the
// status is undecided, it is 200, so that an EventSource reconnects.
func (s *Server) End(d *Direct) {
	s.unregister(d.inbox)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.out.start()
	d.response.finish()
	d.response.sendTo(d.socket)
}

// OmitPrefix records that the client has already received StatusPrefix. It must precede Start.
func (d *Direct) OmitPrefix() { d.response.prefixSent = true }

// Start sends the beginning of a new response, which fits in the socket's empty buffer. It returns
// false if the socket has failed.
func (d *Direct) Start() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.response.sendTo(d.socket)
}

// Write sends complete WebSocket frames as events, and returns the number of bytes that it has taken.
//
// A frame can be translated only once. If the socket does not accept all of its event, Write keeps
// the rest and takes all but the frame's last byte. The caller must offer that byte again when the
// socket is writable. To the outbox, this looks like any partly written frame.
func (d *Direct) Write(frames [][]byte) (n int, blocked bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	r := &d.response
	if len(r.unsent) > 0 {
		if !r.sendTo(d.socket) {
			return 0, true
		}
		n, frames = 1, frames[1:]
	}
	batch := batches.Get().(*[2 * batchBytes]byte)
	for len(frames) > 0 && !blocked {
		for r.unsent = batch[:0]; len(frames) > 0 && len(r.unsent) < batchBytes; frames = frames[1:] {
			if n += len(frames[0]); d.translate(frames[0], d) {
				r.finish()
			}
		}
		if blocked = !r.sendTo(d.socket); blocked {
			n, r.unsent = n-1, bytes.Clone(r.unsent)
		}
	}
	batches.Put(batch) // not deferred, because the response still refers to it after a panic
	return n, blocked
}

// sendAfter implements sender. The caller must hold d.mu.
func (d *Direct) sendAfter(delay time.Duration, op frame.Opcode, payload []byte) {
	b := clientFrame(op, payload)
	if slices.ContainsFunc(d.replies, func(r reply) bool { return bytes.Equal(r.frame, b) }) {
		return
	}
	d.replies = append(d.replies, reply{time.Now().Add(delay), b})
	if delay == 0 {
		d.socket.Wake()
	} else {
		time.AfterFunc(delay, d.socket.Wake)
	}
}

// TakeReplies returns the frames that the engine must now handle as if the client had sent them.
func (d *Direct) TakeReplies() (frames []byte) {
	d.mu.Lock()
	defer d.mu.Unlock()
	var later []reply
	for _, r := range d.replies {
		if time.Until(r.due) > 0 {
			later = append(later, r)
		} else {
			frames = append(frames, r.frame...)
		}
	}
	d.replies = later
	return frames
}
