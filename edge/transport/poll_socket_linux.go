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
	"hawser/edge/transport/sse"
	"hawser/edge/transport/tcp"
	"hawser/edge/transport/tlsrecord"
	"hawser/proto/cause"
)

// pollStage is the lifecycle stage of a pollSocket. A socket never returns to an earlier
// stage.
type pollStage uint8

const (
	stageHandshake    pollStage = iota // reading the HTTP request
	stagePeeking                       // waiting for the first message, which determines placement
	stageRelayPending                  // waiting for the home node to accept the relay request
	stageRelayed                       // forwarding bytes to and from the home node
	stageAdopted                       // accepted outside the loop; opened on its first event
	stageOpen                          // serving a WebSocket or an event stream on this node
	stageDiscarding                    // response sent; discarding input until the client closes
	stageEnded                         // the descriptor was closed or handed off
)

// pollSocket is one connection of the poll engine. An idle connection consists only of this
// struct and its actor. All methods run on the loop's goroutine, except for the
// ports.Transport methods.
type pollSocket struct {
	// Immutable after add.
	loop       *pollLoop
	fd         int32
	slot       uint32
	generation uint32

	// Only the loop's goroutine may use these fields, except that other goroutines may call
	// the Failed method of the message.Reader. The fields are ordered to avoid padding, so
	// that the struct fits in 128 bytes.
	stage     pollStage
	hangup    bool         // the client has closed its side, so read until EOF
	held      bool         // the socket was refused and stays open only for the response; it does not count as a connection
	inBacklog bool         // the socket is in loop.backlog
	remote    *netip.Addr  // the address to which the per-IP connection limit applies; nil if there is no limit
	state     *pollState   // in stageOpen, immutable, and nil unless this is an event stream
	conn      message.Conn // set when the socket enters stageOpen
	in        message.Reader
	closeCode cause.Code // the client's close code, or 0 if it has not sent a close frame

	secure bool // immutable; the socket is part of a tlsSocket

	closeQueued atomic.Bool // set by any goroutine once the server's close frame is queued
}

// pollState holds the fields that a WebSocket does not need in stageOpen. Storing these fields
// separately saves memory for each open connection.
type pollState struct {
	entry   *admission.Entry // set in stageHandshake
	head    []byte           // the partial request head, in stageHandshake
	pending *pendingConn     // the result of the handshake, until the connection opens
	wait    *pollWait        // set in stageHandshake once a complete request has to wait
	peek    *message.Peek    // set in stagePeeking
	attempt *relayAttempt    // set in stageRelayPending
	tunnel  *pollTunnel      // set once a relay.Line to the home node has been opened
	stream  *sse.Direct      // set in stageOpen
}

var (
	_ ports.Transport = (*pollSocket)(nil)
	_ outbox.Writer   = (*pollSocket)(nil)
	_ message.Host    = (*pollSocket)(nil)
)

// Flush implements ports.Transport. Data that does not fit in the socket's send buffer is
// sent on the next EPOLLOUT event. That event cannot be missed, because the loop cannot
// handle it until Drain has unlocked the outbox.
func (s *pollSocket) Flush() {
	if blocked, err := s.conn.Outbox().Drain(s); err == nil && !blocked {
		s.halfCloseIfFailed()
	} // a write error also raises EPOLLERR or EPOLLHUP, which ends the socket
}

// WriteBatch implements outbox.Writer. Drain calls it while the outbox is locked, and never
// calls it after SocketEnded. The descriptor therefore cannot have been closed or reused.
func (s *pollSocket) WriteBatch(bufs [][]byte) (n int, err error) {
	if s.loop.engine.writesPaused.Load() {
		return 0, nil
	}
	var blocked bool
	switch {
	case s.state != nil:
		n, blocked = s.state.stream.Write(bufs)
	case s.secure:
		n, blocked, err = s.tls().write(bufs)
	default:
		n, blocked, err = tcp.Writev(uintptr(s.fd), bufs)
	}
	s.loop.engine.recorder.Wrote(len(bufs), n, blocked)
	return n, err
}

// send writes as much of b as the socket accepts without blocking. The next write must start
// with the bytes that were not written.
func (s *pollSocket) send(b []byte) (n int, err error) {
	if s.secure {
		n, _, err = s.tls().write([][]byte{b})
	} else {
		n, _, err = tcp.Send(uintptr(s.fd), b)
	}
	return n, err
}

// closeWrite half-closes the socket. The caller must have exclusive access for writing.
func (s *pollSocket) closeWrite() error {
	if s.secure {
		s.tls().sendAlert(tlsrecord.CloseNotify)
	}
	return syscall.Shutdown(int(s.fd), syscall.SHUT_WR)
}

// halfCloseIfFailed sends a FIN after a protocol violation, once our close frame has been
// written. It checks the outbox again, because the close frame may have been queued after
// the caller found the outbox empty.
func (s *pollSocket) halfCloseIfFailed() {
	if s.closeQueued.Load() && s.in.Failed() && s.conn.Outbox().Queued() == 0 {
		s.conn.Outbox().WhileOpen(func() { s.closeWrite() })
	}
}

// Finish implements ports.Transport.
func (s *pollSocket) Finish() {
	s.closeQueued.Store(true)
	s.loop.setCloseDeadline(s)
	s.Flush()
}

// handleWritable resumes a blocked write. It closes the socket if that write completes the
// closing handshake.
func (s *pollSocket) handleWritable() {
	if s.stage == stageRelayed {
		s.flushToClient()
		s.resumeForwarding()
		return
	}
	if s.conn == nil || s.stage == stageEnded {
		return
	}
	defer s.recoverPanic()
	s.Flush()
	s.handleReplies()
	s.endIfDone()
}

// endIfDone closes the socket if the client's close frame has arrived and the server's
// close frame has been sent.
func (s *pollSocket) endIfDone() {
	if s.closeCode != 0 && s.conn.Outbox().Queued() == 0 {
		s.end()
	}
}

// end closes the socket.
func (s *pollSocket) end() { s.endWithError(nil) }

// endWithError closes the socket. err is the result of the last read, which is io.EOF if
// the client closed its side.
//
// SocketEnded must be called before the descriptor is closed. That call stops other
// goroutines from writing to the descriptor, which matters because the kernel may reuse the
// descriptor's number.
func (s *pollSocket) endWithError(err error) {
	stage := s.stage
	if stage == stageEnded {
		return
	}
	s.stage = stageEnded
	s.loop.remove(s)
	s.endRelay(stage, err)
	switch {
	case s.conn == nil:
	case s.closeCode == 0:
		s.conn.SocketEnded(cause.PeerLost, tcp.ClassifyEnd(int(s.fd), err), s.cookie())
	default:
		s.conn.SocketEnded(s.closeCode, cause.EndUnknown, s.cookie())
	}
	if s.conn != nil {
		s.loop.engine.kinds[s.kind()].Add(-1)
	}
	if d := s.stream(); d != nil {
		s.loop.engine.events.End(d)
	}
	s.closeDescriptor(err)
}

// closeDescriptor closes a socket that is not registered with its loop, and frees its admission
// slot. err is the result of the last read.
func (s *pollSocket) closeDescriptor(err error) {
	if s.secure {
		s.tls().close(err)
	}
	syscall.Close(int(s.fd))
	s.state = nil
	s.in.Release()
	if s.held {
		s.loop.engine.releaseRefusedSlot()
		return
	}
	s.loop.engine.releaseSlot(s.countedAddr())
}

// cookie returns the socket's kernel cookie, or 0 unless Config.SocketCookies is set.
func (s *pollSocket) cookie() uint64 {
	if !s.loop.engine.config.SocketCookies {
		return 0
	}
	return tcp.Cookie(int(s.fd))
}

// read reads from the socket and processes the data. The "turns" argument limits the number
// of reads. The result reports whether more data may be available.
func (s *pollSocket) read(turns int) (more bool) {
	defer s.recoverPanic()
	if s.stage == stageRelayed {
		return s.forwardToHome()
	}
	for ; turns > 0 && s.stage != stageEnded; turns-- {
		if s.stage == stageRelayPending {
			return false // reading resumes when the relay attempt has finished
		}
		if s.stage == stageHandshake && !s.held && s.loop.engine.acceptPaused.Load() {
			return false // an unread request can be carried, but one that net/http has taken cannot
		}
		if s.isReadPaused() {
			return false // the socket gets another event when the pause ends
		}
		data, more, err := s.receive(s.loop.buf)
		switch {
		case err == syscall.EAGAIN:
			return false
		case err == syscall.EINTR:
			continue
		case err != nil:
			s.recordIncompleteHead()
			s.endWithError(err)
			return false
		case len(data) > 0:
			s.handleInput(data)
		}
		if !more {
			return false // no data is left to read; epoll reports a new event when more arrives
		}
	}
	return s.stage != stageEnded
}

// receive reads once into buf and returns the client's data, which is valid until the loop's next
// read. With TLS, the data may be empty or larger than buf. The "more" result reports whether
// another read may succeed without a new event. The error is io.EOF if the client has closed
// its side.
func (s *pollSocket) receive(buf []byte) (data []byte, more bool, err error) {
	if s.secure {
		return s.tls().receive(buf)
	}
	return s.receiveRaw(buf)
}

// receiveRaw is like receive, but does not decrypt.
func (s *pollSocket) receiveRaw(buf []byte) (data []byte, more bool, err error) {
	n, err := tcp.Read(int(s.fd), buf)
	switch {
	case err != nil:
		return nil, false, err
	case n == 0:
		return nil, false, io.EOF
	}
	return buf[:n], n == len(buf) || s.hangup, nil
}

// recoverPanic recovers from a panic in the read path and closes only the affected
// connection. It must be deferred.
func (s *pollSocket) recoverPanic() {
	if reason := recover(); reason != nil {
		s.loop.engine.logPanic(reason)
		if s.conn != nil {
			s.conn.Fail(cause.Internal)
		}
		s.end()
	}
}

// handleInput processes received bytes according to the socket's stage.
func (s *pollSocket) handleInput(b []byte) {
	switch s.stage {
	case stageHandshake:
		s.handleHead(b)
	case stagePeeking:
		s.handlePeek(b)
	case stageOpen, stageDiscarding: // after a final response, and on an event stream, input means nothing
		if s.stage == stageOpen && s.state == nil {
			s.handleFrames(b)
		} else if !s.in.Discard(len(b)) {
			s.end()
		}
	}
}

func (s *pollSocket) handleFrames(b []byte) {
	if !s.in.Feed(b, s, s.conn) {
		s.end()
	}
}

// Closing implements message.Host.
func (s *pollSocket) Closing() bool { return s.closeQueued.Load() }

// CountRead implements message.Host.
func (s *pollSocket) CountRead(bytes int) { s.loop.engine.recorder.Read(bytes) }

// Assemblers implements message.Host.
func (s *pollSocket) Assemblers() *message.Assemblers { return s.loop.engine.assemblers }

// Closed implements message.Host. Unless a close frame is already queued, it responds with
// a close frame that echoes the client's code (RFC 6455 §5.5.1).
func (s *pollSocket) Closed(code cause.Code) {
	s.closeCode = code
	if !s.closeQueued.Swap(true) {
		s.conn.Outbox().Seal(false, outbox.NewFrame(frame.AppendClose(nil, s.closeCode, "")))
		s.loop.setCloseDeadline(s)
		s.Flush()
	}
	s.endIfDone()
}

// open attaches the connection to its actor and processes any bytes that the client has
// already sent.
func (s *pollSocket) open(st *pendingConn) {
	e := s.loop.engine
	s.stage = stageOpen
	s.state = nil
	s.in.Init(e.config.frameLimits(st.Deflate))
	if st.stream != nil {
		if s.bindStream(st.stream); !st.stream.Start() {
			s.end()
			return
		}
	}
	e.attach(s, st, s.bind)
	if !s.in.FeedEarly(st.early, st.first, s, s.conn) {
		s.end()
	}
}

// bind connects an open socket to its connection.
func (s *pollSocket) bind(c message.Conn) {
	s.conn = c
	s.loop.engine.kinds[s.kind()].Add(1)
}

// kind classifies a socket that has a connection.
func (s *pollSocket) kind() connKind {
	switch {
	case s.stream() != nil:
		return kindEventStream
	case s.actor() == nil:
		return kindGuest
	}
	return kindWebSocket
}

// openAdopted starts serving a socket that is in stageAdopted. A relayed client is opened
// immediately, because it is never relayed a second time.
func (s *pollSocket) openAdopted() {
	defer s.recoverPanic()
	if st := s.state.pending; s.secure && s.loop.engine.needsFirstMessage(st) {
		s.startPeek(st)
	} else {
		s.open(st)
	}
	if s.hasReadError() {
		s.scheduleRead()
	}
}

// hasReadError reports whether the TLS record layer holds an error or close_notify for the next
// read. epoll reports no event for it.
func (s *pollSocket) hasReadError() bool {
	return s.secure && s.tls().records.Err() != nil
}

// detach removes the socket from the loop and returns it as a net.Conn. On error, the
// socket is closed and its admission slot is freed.
func (s *pollSocket) detach() (net.Conn, error) {
	e := s.loop.engine
	syscall.EpollCtl(s.loop.epoll, syscall.EPOLL_CTL_DEL, int(s.fd), nil)
	s.stage = stageEnded
	s.loop.remove(s)
	file := os.NewFile(uintptr(s.fd), "socket")
	nc, err := net.FileConn(file) // duplicates the descriptor
	file.Close()
	if err != nil {
		e.releaseSlot(s.countedAddr())
	}
	if s.secure {
		nc = s.tls().detach(nc)
	}
	return nc, err
}

// peerAddr implements peerAddresser. It queries the kernel, so that pollSocket does not
// have to store an address that is needed only once.
func (s *pollSocket) peerAddr() netip.Addr {
	name, err := syscall.Getpeername(int(s.fd))
	if err != nil {
		return netip.Addr{} // the client has disconnected
	}
	switch name := name.(type) {
	case *syscall.SockaddrInet4:
		return netip.AddrFrom4(name.Addr)
	case *syscall.SockaddrInet6:
		return netip.AddrFrom16(name.Addr).Unmap()
	}
	return netip.Addr{}
}
