package transport

import (
	"io"
	"net"
	"net/netip"
	"os"
	"sync/atomic"
	"syscall"

	"hawser/actors/outbox"
	"hawser/actors/ports"
	"hawser/edge/frame"
	"hawser/edge/transport/admission"
	"hawser/edge/transport/message"
	"hawser/edge/transport/tcp"
	"hawser/proto/cause"
)

// pollStage is where a pollSocket stands. It only goes forward.
type pollStage uint8

const (
	stageShaking pollStage = iota // reading the HTTP request
	stagePeeking                  // reading the first message, for where the session lives
	stageHoming                   // its home on another node is asked to take it
	stageRelayed                  // served there
	stageAdopted                  // from elsewhere, its handshake done; its first event opens it
	stageOpen                     // a WebSocket
	stageDeaf                     // what comes is read and dropped until the client ends TCP
	stageEnded                    // the descriptor is closed or given away
)

// pollSocket is one connection of the poll engine: idle, it is this struct and
// its actor. Its loop's goroutine does everything but the Transport's methods.
type pollSocket struct {
	// Immutable after add.
	loop       *pollLoop
	fd         int32
	slot       uint32
	generation uint32

	// Owned by the loop, but for in.Deaf. The order leaves no gaps: 128 bytes.
	stage  pollStage
	hangup bool         // the client has ended its side: read to the end
	held   bool         // admission has refused it, and does not count it
	again  bool         // in loop.again
	remote *netip.Addr  // what admission counted; nil while it counts no addresses
	state  *pollState   // nil in stageOpen
	conn   message.Conn // from stageOpen on
	in     message.Reader
	code   cause.Code // of the client's close frame; 0: none yet

	ending atomic.Bool // any goroutine: a close frame is queued
}

// pollState is what a socket owns in the stages in which it is no connection of this
// node.
type pollState struct {
	entry   *admission.Entry // in stageShaking
	head    []byte           // in stageShaking; what has come of the request
	pending *pendingConn     // from the handshake on: what the connection will be
	peek    *message.Peek    // in stagePeeking
	homing  *homing          // in stageHoming
	tunnel  *pollTunnel      // in stageHoming, from when the home is asked in a line, and stageRelayed
}

var (
	_ ports.Transport = (*pollSocket)(nil)
	_ outbox.Writer   = (*pollSocket)(nil)
	_ message.Host    = (*pollSocket)(nil)
)

// Flush implements actors.Transport. What the socket does not take waits for
// EPOLLOUT, whose edge can only come after Drain has let go of the outbox.
func (s *pollSocket) Flush() {
	if blocked, err := s.conn.Outbox().Drain(s); err == nil && !blocked {
		s.drained()
	} // an error comes again as EPOLLERR or EPOLLHUP, which ends the socket
}

// WriteBatch implements outbox.Writer. Drain calls it under the outbox's lock
// and never after SocketEnded, so the descriptor is still ours.
func (s *pollSocket) WriteBatch(bufs [][]byte) (n int, err error) {
	n, blocked, err := tcp.Writev(uintptr(s.fd), bufs)
	s.loop.engine.recorder.Wrote(len(bufs), n, blocked)
	return n, err
}

// drained half-closes behind the close frame to a client that broke the
// protocol: from it, only the end of TCP is of interest. The close frame is
// queued before ending is set, and perhaps after the caller found the outbox
// empty, so look again.
func (s *pollSocket) drained() {
	if s.ending.Load() && s.in.Deaf() && s.conn.Outbox().Queued() == 0 {
		s.conn.Outbox().WhileOpen(func() { syscall.Shutdown(int(s.fd), syscall.SHUT_WR) })
	}
}

// Finish implements actors.Transport.
func (s *pollSocket) Finish() {
	s.ending.Store(true)
	s.loop.closeBy(s)
	s.Flush()
}

// writable continues a blocked write, and ends a socket whose closing
// handshake waited for it.
func (s *pollSocket) writable() {
	if s.stage == stageRelayed {
		s.repay()
		return
	}
	if s.conn == nil || s.stage == stageEnded {
		return
	}
	s.Flush()
	s.endIfDone()
}

// endIfDone ends a socket once both close frames have passed.
func (s *pollSocket) endIfDone() {
	if s.code != 0 && s.conn.Outbox().Queued() == 0 {
		s.end()
	}
}

// end closes the socket.
func (s *pollSocket) end() { s.endAfter(nil) }

// endAfter is end when the last read returned err; io.EOF: the client has ended its
// side. The order matters: after SocketEnded no other goroutine writes to the
// descriptor, and it may be reused.
func (s *pollSocket) endAfter(err error) {
	stage := s.stage
	if stage == stageEnded {
		return
	}
	s.stage = stageEnded
	s.loop.remove(s)
	s.endRelay(stage, err)
	switch {
	case s.conn == nil:
	case s.code == 0:
		s.conn.SocketEnded(cause.PeerLost, tcp.EndOf(int(s.fd), err), s.name())
	default:
		s.conn.SocketEnded(s.code, cause.EndUnknown, s.name())
	}
	syscall.Close(int(s.fd))
	s.state = nil
	s.in.Drop()
	if s.held {
		s.loop.engine.release()
		return
	}
	s.loop.engine.leave(s.counted())
}

// name is what the kernel calls the socket, where that is of use.
func (s *pollSocket) name() uint64 {
	if !s.loop.engine.config.NameSockets {
		return 0
	}
	return tcp.EndName(int(s.fd))
}

// read takes what the socket has, at most turns buffers of it. It reports
// whether there may be more.
func (s *pollSocket) read(turns int) (more bool) {
	defer s.survive()
	if s.stage == stageRelayed {
		return s.pass()
	}
	for ; turns > 0 && s.stage != stageEnded; turns-- {
		n, err := tcp.Read(int(s.fd), s.loop.buf)
		switch {
		case err == syscall.EAGAIN:
			return false
		case err == syscall.EINTR:
			continue
		case err != nil:
			s.endAfter(err)
			return false
		case n == 0:
			s.endAfter(io.EOF)
			return false
		}
		s.take(s.loop.buf[:n])
		if n < len(s.loop.buf) && !s.hangup {
			return false // edge-triggered: what comes later is a new event
		}
	}
	return s.stage != stageEnded
}

// survive keeps a defect in the read path to its own connection.
func (s *pollSocket) survive() {
	if reason := recover(); reason != nil {
		s.loop.engine.logPanic(reason)
		if s.conn != nil {
			s.conn.Violate(cause.Internal)
		}
		s.end()
	}
}

// take handles bytes in the order in which they came.
func (s *pollSocket) take(b []byte) {
	switch s.stage {
	case stageShaking:
		s.takeHead(b)
	case stagePeeking:
		s.takePeek(b)
	case stageOpen:
		s.takeFrames(b)
	case stageDeaf: // an answer in HTTP was sent, and the client talks on
		if !s.in.Discard(len(b)) {
			s.end()
		}
	}
}

func (s *pollSocket) takeFrames(b []byte) {
	if !s.in.Take(b, s, s.conn) {
		s.end()
	}
}

// Closing implements message.Host.
func (s *pollSocket) Closing() bool { return s.ending.Load() }

// CountRead implements message.Host.
func (s *pollSocket) CountRead(bytes int) { s.loop.engine.recorder.Read(bytes) }

// Inflows implements message.Host.
func (s *pollSocket) Inflows() *message.Inflows { return s.loop.engine.inflows }

// Closed implements message.Host: it answers the client's close frame with its own
// code, RFC 6455 §5.5.1, unless ours is queued already.
func (s *pollSocket) Closed(code cause.Code) {
	s.code = code
	if !s.ending.Swap(true) {
		s.conn.Outbox().Seal(false, outbox.NewFrame(frame.AppendClose(nil, s.code, "")))
		s.loop.closeBy(s)
		s.Flush()
	}
	s.endIfDone()
}

// open attaches the connection and runs what the client has sent.
func (s *pollSocket) open(st *pendingConn) {
	e := s.loop.engine
	s.stage = stageOpen
	s.state = nil
	s.in.Start(e.config.frameLimits(st.Deflate))
	e.attach(s, st, func(c message.Conn) { s.conn = c })
	if !s.in.Begin(st.early, st.first, s, s.conn) {
		s.end()
	}
}

// begin opens an adopted socket.
func (s *pollSocket) begin() {
	defer s.survive()
	s.open(s.state.pending)
}

// detach takes the socket out of the loop, as a net.Conn of its own. After an
// error it has ended.
func (s *pollSocket) detach() (net.Conn, error) {
	e := s.loop.engine
	syscall.EpollCtl(s.loop.epoll, syscall.EPOLL_CTL_DEL, int(s.fd), nil)
	s.stage = stageEnded
	s.loop.remove(s)
	file := os.NewFile(uintptr(s.fd), "socket")
	nc, err := net.FileConn(file) // duplicates
	file.Close()
	if err != nil {
		e.leave(s.counted())
	}
	return nc, err
}
