package transport

import (
	"bytes"
	"errors"
	"io"
	"net"
	"sync"
	"syscall"
	"time"

	"hawser/edge/transport/internal/relay"
	"hawser/edge/transport/message"
	"hawser/edge/transport/tcp"
	"hawser/proto/cause"
)

// tunnelBufferBytes is the maximum size of one read from a relayed client.
const tunnelBufferBytes = relay.MaxFrame

// relayAttempt tracks a relay request that the home node has not accepted yet. Other
// goroutines use it to report their progress to the loop.
type relayAttempt struct {
	to    Placement
	key   relay.TrunkKey
	trunk *relay.Trunk // owned by the loop; the shared connection that carried the relay request

	update    *relayUpdate // guarded by pollLoop.mu; nil if no update is pending
	abandoned bool         // guarded by pollLoop.mu; further updates are discarded
}

// relayUpdate reports the progress of a relayAttempt. At most one field is set. If none is
// set, the home node has accepted the client over a trunk (a shared relay connection).
type relayUpdate struct {
	trunk *relay.Trunk // a shared connection to the home node that is ready for use
	nc    net.Conn     // the home node accepted the client on this dedicated connection
	err   error
}

// pollTunnel connects a relayed client's socket to a relay.Line, which carries the client's
// data over a shared connection to the home node. The socket stays in its epoll loop, so
// the tunnel does not need its own goroutine.
type pollTunnel struct {
	// Immutable after requestLine.
	socket *pollSocket
	line   *relay.Line

	// Owned by the loop.
	unsent    []byte // client data that the relay line has not accepted yet
	clientEOF bool   // the client has closed its side
	finSent   bool   // the home node's half-close was forwarded to the client
	discarded int    // bytes received from the client since finSent was set

	mu           sync.Mutex
	attempt      *relayAttempt // guarded by mu; nil once the home node has responded
	writable     bool          // guarded by mu; writes to the socket are allowed
	closed       bool          // guarded by mu; writes are permanently disallowed
	homeEOF      bool          // guarded by mu; the home node has finished sending
	stalled      bool          // guarded by mu; the tunnel is in loop.stalled
	pending      []byte        // guarded by mu; data waiting to be written to the client
	stalledSince time.Duration // guarded by mu; start of the current stall, measured from pollEngine.start
}

var _ relay.LineHandler = (*pollTunnel)(nil)

// startRelay starts a relay request to the client's home node. The socket is not read until
// the request completes, so new data from the client stays in the kernel's receive buffer.
func (s *pollSocket) startRelay(to Placement) {
	l, st := s.loop, s.finishPeek()
	if !l.engine.relays.AddPolled() {
		s.end()
		return
	}
	if !st.client.IsValid() {
		st.client = s.peerAddr()
	}
	h := &relayAttempt{to: to, key: relay.NewTrunkKey(to.Node, to.PeerAddr, l.number)}
	s.stage = stageRelayPending
	s.state = &pollState{pending: st, attempt: h}
	l.setRelayDeadline(s)
	if t := l.engine.relays.LookupTrunk(h.key); t != nil {
		s.requestLine(t)
		return
	}
	s.dialHomeAsync(true)
}

// dialHomeAsync connects to the client's home node on a new goroutine and posts the result
// to the loop. If the "shared" argument is true, it tries a shared connection (a trunk)
// before falling back to a dedicated connection.
func (s *pollSocket) dialHomeAsync(shared bool) {
	e, h, st := s.loop.engine, s.state.attempt, *s.state.pending
	st.early = bytes.Clone(st.early) // copy the bytes, because the loop processes the original in place after a timeout
	e.conns.Go(func() {
		update := e.dialHome(h, &st, shared)
		if !s.loop.postRelayUpdate(s, h, update) && update.nc != nil {
			update.nc.Close()
		}
	})
}

func (e *pollEngine) dialHome(h *relayAttempt, st *pendingConn, shared bool) *relayUpdate {
	if shared {
		t, err := e.relays.DialTrunk(h.key)
		return &relayUpdate{trunk: t, err: err}
	}
	nc, err := e.relays.DialDedicated(e.relayRequest(st, h.to))
	return &relayUpdate{nc: nc, err: err}
}

// requestLine sends the relay request on trunk t, which opens a relay.Line for the client.
func (s *pollSocket) requestLine(t *relay.Trunk) {
	e, h, st := s.loop.engine, s.state.attempt, s.state.pending
	first, err := e.relayRequest(st, h.to).Encode()
	switch {
	case errors.Is(err, relay.ErrNeedsDedicated):
		s.dialHomeAsync(false)
		return
	case err != nil:
		s.fallBackToLocal(err)
		return
	}
	p := &pollTunnel{socket: s, attempt: h, unsent: st.early}
	p.mu.Lock()
	p.line = t.Open(p, first)
	p.mu.Unlock()
	if p.line == nil { // the trunk has just closed or has run out of line IDs
		e.relays.RetireTrunk(h.key, t)
		s.dialHomeAsync(true)
		return
	}
	h.trunk, s.state.tunnel = t, p
}

// postRelayUpdate stores an update for the loop and triggers an event for s. It returns
// false if the attempt was abandoned. It may be called from any goroutine.
func (l *pollLoop) postRelayUpdate(s *pollSocket, h *relayAttempt, update *relayUpdate) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if h.abandoned {
		return false
	}
	h.update = update
	l.triggerEvent(s)
	return true
}

// triggerEvent makes epoll report s again. It modifies the socket's registration, which
// immediately produces an event if the socket is writable. The caller must hold l.mu.
func (l *pollLoop) triggerEvent(s *pollSocket) {
	if l.slots[s.slot] == s {
		ev := s.event()
		syscall.EpollCtl(l.epoll, syscall.EPOLL_CTL_MOD, int(s.fd), &ev)
	}
}

// wake triggers an event for s, unless it has ended. It may be called from any goroutine.
func (s *pollSocket) wake() {
	s.loop.mu.Lock()
	defer s.loop.mu.Unlock()
	s.loop.triggerEvent(s)
}

// takeRelayUpdate removes and returns the pending update, or returns nil if there is none.
func (l *pollLoop) takeRelayUpdate(h *relayAttempt) *relayUpdate {
	l.mu.Lock()
	defer l.mu.Unlock()
	update := h.update
	h.update = nil
	return update
}

// setRelayDeadline starts the RelayTimeout timer for a socket. It is called only on the
// loop's goroutine.
func (l *pollLoop) setRelayDeadline(s *pollSocket) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.relayDeadlines = append(l.relayDeadlines, l.deadlineOf(s, l.engine.config.RelayTimeout))
	l.startTicking()
}

// advanceRelay applies the pending update to the socket's relay attempt. It reports whether
// the attempt has finished.
func (s *pollSocket) advanceRelay() (done bool) {
	update := s.loop.takeRelayUpdate(s.state.attempt)
	switch {
	case update == nil:
		return false
	case update.err != nil:
		s.fallBackToLocal(update.err)
	case update.trunk != nil:
		s.requestLine(update.trunk)
	case update.nc != nil:
		s.startDedicatedTunnel(update.nc)
	default:
		s.loop.engine.recorder.Placed(DecideRelay)
		s.startTunnel(s.state.tunnel)
	}
	return s.stage != stageRelayPending
}

// fallBackToLocal serves the client on this node after its relay attempt has failed.
func (s *pollSocket) fallBackToLocal(err error) {
	h, st := s.state.attempt, s.state.pending
	s.abandonRelayAttempt()
	s.loop.engine.recordRelayFailure(h.to, err)
	s.open(st)
	s.scheduleRead() // events were ignored during the attempt
}

// abandonRelayAttempt stops a relay attempt. It closes the attempt's relay.Line, or any
// connection to the home node that the loop has not started using yet.
func (s *pollSocket) abandonRelayAttempt() {
	l, state := s.loop, s.state
	l.mu.Lock()
	state.attempt.abandoned = true
	update := state.attempt.update
	l.mu.Unlock()
	if update != nil && update.nc != nil {
		update.nc.Close()
	}
	if state.tunnel != nil {
		state.tunnel.close()
	}
	l.engine.relays.RemovePolled()
}

// expireRelayAttempt serves the client locally if the home node has not responded in time.
// It also stops using the trunk for new clients, because the home node may be down.
func (s *pollSocket) expireRelayAttempt() {
	if h := s.state.attempt; h.trunk != nil {
		s.loop.engine.relays.RetireTrunk(h.key, h.trunk)
	}
	s.fallBackToLocal(relay.ErrTimeout)
}

// startDedicatedTunnel removes the socket from the loop and relays it over a dedicated
// connection, using goroutines.
func (s *pollSocket) startDedicatedTunnel(home net.Conn) {
	e, node, remote := s.loop.engine, s.state.attempt.to.Node, s.countedAddr()
	s.abandonRelayAttempt()
	nc, err := s.detach()
	if err != nil {
		home.Close()
		return
	}
	e.relays.StartDedicated(nc, home, node, remote)
}

// startTunnel starts forwarding data after the home node has accepted the relay line.
func (s *pollSocket) startTunnel(p *pollTunnel) {
	s.stage = stageRelayed
	s.state = &pollState{tunnel: p}
	p.mu.Lock()
	p.writable = true
	p.mu.Unlock()
	s.loop.engine.recorder.RelayOpened(RelayEntry)
	p.count(1)
	s.scheduleRead()
}

// count adjusts the number of tunnels that an upgrade can carry.
func (p *pollTunnel) count(delta int64) {
	if p.line.IsResumable() {
		p.socket.loop.engine.kinds[kindTunnel].Add(delta)
	}
}

// scheduleRead makes the loop read the socket without waiting for an event.
func (s *pollSocket) scheduleRead() {
	if !s.inBacklog {
		s.inBacklog = true
		s.loop.backlog = append(s.loop.backlog, s)
	}
}

// forwardToHome forwards at most one buffer from the client to its home node, and reports
// whether more data may be available. It does not read while the relay line's window is full, so
// TCP applies backpressure to the client.
func (s *pollSocket) forwardToHome() (more bool) {
	p, b := s.state.tunnel, s.loop.buf[:tunnelBufferBytes]
	if !p.finSent {
		room := p.line.Available(len(b))
		if p.clientEOF || room == 0 {
			return false
		}
		if len(p.unsent) > 0 {
			s.writeToLine(p.unsent[:min(room, len(p.unsent))])
			return true
		}
		b = b[:room]
	}
	data, more, err := s.receive(b)
	switch {
	case err == syscall.EAGAIN:
		return false
	case err == syscall.EINTR:
		return true
	case err == io.EOF && !p.finSent:
		p.clientEOF = true
		p.line.SetEndReason(byte(cause.EndFIN))
		p.line.CloseWrite()
		s.loop.setCloseDeadline(s)
		return false
	case err != nil:
		s.endWithError(err)
		return false
	case !p.finSent:
		s.writeToLine(data)
	default: // the client is still sending after the home node closed the relay line
		p.discarded += len(data)
		if p.discarded > message.MaxDiscardBytes {
			s.end()
			return false
		}
	}
	return more
}

// resumeForwarding schedules a read if input that has already left the socket is waiting for room
// in the relay line. epoll reports no read event for such input.
func (s *pollSocket) resumeForwarding() {
	if s.stage != stageRelayed {
		return
	}
	if len(s.state.tunnel.unsent) > 0 || s.hasReadError() {
		s.scheduleRead()
	}
}

// writeToLine writes b to the relay line. Any bytes that do not fit are kept in the tunnel's
// unsent buffer.
func (s *pollSocket) writeToLine(b []byte) {
	p := s.state.tunnel
	n := p.line.Write(b)
	s.loop.engine.recorder.Relayed(n)
	if len(p.unsent) > 0 {
		p.unsent = p.unsent[n:]
		if len(p.unsent) == 0 {
			p.unsent = nil
		}
		return
	}
	if n < len(b) { // other clients filled the trunk's send queue, or a TLS record exceeds the window
		p.unsent = append(p.unsent, b[n:]...)
	}
}

// flushToClient writes buffered data to a relayed client. Once the home node has closed the
// relay line and all data is written, it half-closes the socket.
func (s *pollSocket) flushToClient() {
	p := s.state.tunnel
	isComplete := p.flush()
	if !isComplete || p.finSent {
		return
	}
	p.finSent = true
	if p.clientEOF || p.closeWrite() != nil {
		s.end()
		return
	}
	s.loop.setCloseDeadline(s)
	s.scheduleRead()
}

// closeWrite half-closes the client's socket.
func (p *pollTunnel) closeWrite() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.socket.closeWrite()
}

// flush writes as much buffered data as the socket accepts. It reports whether the buffer
// is empty and the home node has finished sending.
func (p *pollTunnel) flush() (complete bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.pending) > 0 {
		n := p.write(p.pending)
		if n > 0 {
			p.stalledSince = time.Since(p.socket.loop.engine.start)
		}
		p.pending = p.pending[n:]
		if len(p.pending) == 0 {
			p.pending = nil
		}
	}
	return p.homeEOF && len(p.pending) == 0
}

// write writes to the client without blocking and returns the number of bytes written. It
// ignores errors, because epoll also reports them as events. The caller must hold p.mu.
func (p *pollTunnel) write(b []byte) int {
	n, err := p.socket.send(b)
	if err != nil || n == 0 {
		return 0
	}
	p.socket.loop.engine.recorder.Relayed(n)
	p.line.Consume(n)
	return n
}

// HandleData implements relay.LineHandler. The first frame is the home node's response to
// the relay request.
func (p *pollTunnel) HandleData(b []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.attempt != nil:
		p.line.Consume(len(b))
		p.socket.loop.postRelayUpdate(p.socket, p.attempt, &relayUpdate{err: relay.ParseAnswer(b)})
		p.attempt = nil
		return
	case p.closed:
		return
	case p.writable && len(p.pending) == 0:
		b = b[p.write(b):]
	}
	if len(b) == 0 {
		return
	}
	l := p.socket.loop
	if len(p.pending) == 0 {
		p.stalledSince = time.Since(l.engine.start)
	}
	p.pending = append(p.pending, b...)
	if !p.stalled {
		p.stalled = true
		l.mu.Lock()
		l.stalled = append(l.stalled, p)
		l.startTicking()
		l.mu.Unlock()
	}
}

// HandleWritable implements relay.LineHandler.
func (p *pollTunnel) HandleWritable() { p.socket.wake() }

// HandleEnd implements relay.LineHandler.
func (p *pollTunnel) HandleEnd() {
	p.mu.Lock()
	h := p.attempt
	p.attempt, p.homeEOF = nil, true
	p.mu.Unlock()
	if h != nil {
		p.socket.loop.postRelayUpdate(p.socket, h, &relayUpdate{err: net.ErrClosed})
		return
	}
	p.HandleWritable()
}

// close closes the relay line. After close returns, the tunnel does not write to the
// client's descriptor again.
func (p *pollTunnel) close() {
	p.mu.Lock()
	p.writable, p.closed, p.pending = false, true, nil
	p.mu.Unlock()
	p.line.Close()
}

// endRelay cleans up the relay attempt or tunnel of a socket that is closing, and reports
// to the home node how the socket ended. The err argument is the result of the last read.
func (s *pollSocket) endRelay(stage pollStage, err error) {
	switch stage {
	case stageRelayPending:
		s.abandonRelayAttempt()
	case stageRelayed:
		if p := s.state.tunnel; !p.clientEOF && !p.finSent {
			p.line.SetEndReason(byte(tcp.ClassifyEnd(int(s.fd), err)))
		}
		s.state.tunnel.close()
		s.state.tunnel.count(-1)
		s.loop.engine.relays.RemovePolled()
		s.loop.engine.recorder.RelayClosed(RelayEntry)
	}
}

// expireStalled disconnects relayed clients that have not read any pending data within
// RelayStall. The entry node performs this check because the home node would take longer to
// detect the stall.
func (l *pollLoop) expireStalled(now time.Time) {
	l.mu.Lock()
	all := l.stalled
	l.stalled = nil
	l.mu.Unlock()
	if len(all) == 0 {
		return
	}
	oldest := now.Sub(l.engine.start) - l.engine.config.RelayStall
	left := all[:0]
	for _, p := range all {
		switch stalled, since := p.checkStalled(); {
		case !stalled:
		case since < oldest && p.socket.stage == stageRelayed:
			p.socket.end()
		default:
			left = append(left, p)
		}
	}
	l.mu.Lock()
	l.stalled = append(left, l.stalled...)
	l.mu.Unlock()
}

// checkStalled reports whether data is waiting for the client, and when the stall began. If
// no data is waiting, the caller must remove the tunnel from loop.stalled.
func (p *pollTunnel) checkStalled() (stalled bool, since time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stalled = len(p.pending) > 0
	return p.stalled, p.stalledSince
}
