package transport

import (
	"bytes"
	"errors"
	"net"
	"sync"
	"syscall"
	"time"

	"hawser/edge/transport/internal/relay"
	"hawser/edge/transport/message"
	"hawser/edge/transport/tcp"
	"hawser/proto/cause"
)

// tunnelBufferBytes is the most that one read takes from a relayed client.
const tunnelBufferBytes = relay.MaxFrame

// homing is the look for the home of a client, which leaves the loop.
type homing struct {
	to    Placement
	key   relay.TrunkKey
	trunk *relay.Trunk // owned by the loop; the home was asked in a line of it

	found *foundHome // guarded by pollLoop.mu; nil until there is news
	over  bool       // guarded by pollLoop.mu; no news is wanted
}

// foundHome is news of that: one of the fields is set, or none when the home has
// taken the client in its line.
type foundHome struct {
	trunk *relay.Trunk // to the home
	nc    net.Conn     // a stream of the client's own, which the home has taken
	err   error
}

// pollTunnel is a relayed client in the poll engine: its socket, which stays in
// the loop, and a line to its home.
type pollTunnel struct {
	// Immutable after openLine.
	socket *pollSocket
	line   *relay.Line

	// Owned by the loop.
	early []byte // what the client had sent before, and the line has not taken
	over  bool   // the client has ended its side
	told  bool   // the client knows that its home has ended
	drops int    // bytes that came after that

	mu     sync.Mutex
	homing *homing       // guarded by mu; nil when the home has answered
	open   bool          // guarded by mu; the socket may be written to
	closed bool          // guarded by mu; it never may again
	ended  bool          // guarded by mu; the home sends nothing more
	late   bool          // guarded by mu; in loop.stalled
	owed   []byte        // guarded by mu; from the home, not taken yet
	since  time.Duration // guarded by mu; when the client last took some of it, since pollEngine.start
}

var _ relay.LineUser = (*pollTunnel)(nil)

// relay asks the home of a client to take it. What the client sends meanwhile
// waits in the kernel.
func (s *pollSocket) relay(to Placement) {
	l, st := s.loop, s.peeked()
	if !l.engine.relays.AddPolled() {
		s.end()
		return
	}
	if !st.client.IsValid() {
		st.client = s.peerAddr()
	}
	h := &homing{to: to, key: relay.NewTrunkKey(to.Node, to.PeerAddr, l.number)}
	s.stage = stageHoming
	s.state = &pollState{pending: st, homing: h}
	l.homeBy(s)
	if t := l.engine.relays.LookupTrunk(h.key); t != nil {
		s.askIn(t)
		return
	}
	s.lookAway(true)
}

// lookAway has a goroutine open a connection to the client's home, which is
// shared or not.
func (s *pollSocket) lookAway(shared bool) {
	e, h, st := s.loop.engine, s.state.homing, *s.state.pending
	st.early = bytes.Clone(st.early) // the loop may be tired of waiting, and run them here
	e.conns.Go(func() {
		found := e.findHome(h, &st, shared)
		if !s.loop.tell(s, h, found) && found.nc != nil {
			found.nc.Close()
		}
	})
}

func (e *pollEngine) findHome(h *homing, st *pendingConn, shared bool) *foundHome {
	if shared {
		if t, err := e.relays.DialTrunk(h.key); !errors.Is(err, relay.ErrNeedsDedicated) {
			return &foundHome{trunk: t, err: err}
		}
	}
	nc, err := e.relays.DialDedicated(e.relayRequest(st, h.to))
	return &foundHome{nc: nc, err: err}
}

// askIn asks the home in a line of a trunk.
func (s *pollSocket) askIn(t *relay.Trunk) {
	e, h, st := s.loop.engine, s.state.homing, s.state.pending
	first, err := e.relayRequest(st, h.to).Encode()
	switch {
	case errors.Is(err, relay.ErrNeedsDedicated):
		s.lookAway(false)
		return
	case err != nil:
		s.stay(err)
		return
	}
	p := &pollTunnel{socket: s, homing: h, early: st.early}
	p.mu.Lock()
	p.line = t.Open(p, first)
	p.mu.Unlock()
	if p.line == nil { // it has just ended, or has no more numbers
		e.relays.RetireTrunk(h.key, t)
		s.lookAway(true)
		return
	}
	h.trunk, s.state.tunnel = t, p
}

// tell gives a client's loop news of its home, and an event for them. It
// reports false when they are not wanted any more. Any goroutine.
func (l *pollLoop) tell(s *pollSocket, h *homing, found *foundHome) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if h.over {
		return false
	}
	h.found = found
	l.rouse(s)
	return true
}

// rouse makes an event for a socket: one that can be written to has it at once
// when its registration changes. mu is held.
func (l *pollLoop) rouse(s *pollSocket) {
	if l.slots[s.slot] == s {
		ev := s.event()
		syscall.EpollCtl(l.epoll, syscall.EPOLL_CTL_MOD, int(s.fd), &ev)
	}
}

// news takes what tell has left; nil when there is nothing.
func (l *pollLoop) news(h *homing) *foundHome {
	l.mu.Lock()
	defer l.mu.Unlock()
	found := h.found
	h.found = nil
	return found
}

// homeBy sets the deadline of the look for a home. Only the loop calls it.
func (l *pollLoop) homeBy(s *pollSocket) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.homings = append(l.homings, l.deadlineOf(s, l.engine.config.RelayTimeout))
	l.tick()
}

// settleRelay acts on news of the client's home. It reports false when that
// goes on.
func (s *pollSocket) settleRelay() (settled bool) {
	found := s.loop.news(s.state.homing)
	switch {
	case found == nil:
		return false
	case found.err != nil:
		s.stay(found.err)
	case found.trunk != nil:
		s.askIn(found.trunk)
	case found.nc != nil:
		s.carry(found.nc)
	default:
		s.join()
	}
	return s.stage != stageHoming
}

// stay serves the client here, as its home could not take it.
func (s *pollSocket) stay(why error) {
	h, st := s.state.homing, s.state.pending
	s.endHoming()
	s.loop.engine.recordRelayFailure(h.to, why)
	s.open(st)
}

// endHoming ends the look for a home without one.
func (s *pollSocket) endHoming() {
	l, rest := s.loop, s.state
	l.mu.Lock()
	rest.homing.over = true
	found := rest.homing.found
	l.mu.Unlock()
	if found != nil && found.nc != nil {
		found.nc.Close()
	}
	if rest.tunnel != nil {
		rest.tunnel.close()
	}
	l.engine.relays.RemovePolled()
}

// expireHoming ends the look for a home that says nothing. A trunk in which no
// answer comes gets no more clients: its other side may be gone.
func (s *pollSocket) expireHoming() {
	if h := s.state.homing; h.trunk != nil {
		s.loop.engine.relays.RetireTrunk(h.key, h.trunk)
	}
	s.stay(relay.ErrTimeout)
}

// carry leaves the client, and a stream of its own, to goroutines: its home is
// older.
func (s *pollSocket) carry(home net.Conn) {
	e, remote := s.loop.engine, s.counted()
	s.endHoming()
	nc, err := s.detach()
	if err != nil {
		home.Close()
		return
	}
	e.relays.StartDedicated(nc, home, remote)
}

// join begins the tunnel.
func (s *pollSocket) join() {
	l, p := s.loop, s.state.tunnel
	s.stage = stageRelayed
	s.state = &pollState{tunnel: p}
	p.mu.Lock()
	p.open = true
	p.mu.Unlock()
	relayRecorder{l.engine.recorder}.TunnelOpened()
	s.readSoon()
}

// readSoon has the loop read a socket without an event.
func (s *pollSocket) readSoon() {
	if !s.again {
		s.again = true
		s.loop.again = append(s.loop.again, s)
	}
}

// pass carries what the client has to its home, one buffer of it. It reports
// whether there may be more. While the line has no room nothing is read: then
// the kernel pushes back.
func (s *pollSocket) pass() (more bool) {
	p, b := s.state.tunnel, s.loop.buf[:tunnelBufferBytes]
	if !p.told {
		room := p.line.Room(len(b))
		if p.over || room == 0 {
			return false
		}
		if len(p.early) > 0 {
			s.send(p.early[:min(room, len(p.early))])
			return true
		}
		b = b[:room]
	}
	n, err := tcp.Read(int(s.fd), b)
	switch {
	case err == syscall.EAGAIN:
		return false
	case err == syscall.EINTR:
		return true
	case err != nil, n == 0 && p.told:
		s.endAfter(err)
		return false
	case n == 0:
		p.over = true
		p.line.Because(byte(cause.EndFIN))
		p.line.End()
		s.loop.closeBy(s)
		return false
	case !p.told:
		s.send(b[:n])
	default: // its home has gone, and the client talks on
		if p.drops += n; p.drops > message.MaxDiscardBytes {
			s.end()
			return false
		}
	}
	return n == len(b) || s.hangup
}

// send gives the line what it has room for.
func (s *pollSocket) send(b []byte) {
	p := s.state.tunnel
	n := p.line.Write(b)
	s.loop.engine.recorder.Relayed(n)
	if len(p.early) > 0 {
		if p.early = p.early[n:]; len(p.early) == 0 {
			p.early = nil
		}
		return
	}
	if n < len(b) { // others were faster, and the trunk is full
		p.early = append(p.early, b[n:]...)
	}
}

// repay writes what the client has not taken, and behind the last of it the end
// of TCP when its home has gone.
func (s *pollSocket) repay() {
	p := s.state.tunnel
	if !p.repay() || p.told {
		return
	}
	p.told = true
	if p.over || syscall.Shutdown(int(s.fd), syscall.SHUT_WR) != nil {
		s.end()
		return
	}
	s.loop.closeBy(s)
	s.readSoon()
}

// repay reports whether all has come that will ever.
func (p *pollTunnel) repay() (complete bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.owed) > 0 {
		n := p.write(p.owed)
		if n > 0 {
			p.since = time.Since(p.socket.loop.engine.start)
		}
		if p.owed = p.owed[n:]; len(p.owed) == 0 {
			p.owed = nil
		}
	}
	return p.ended && len(p.owed) == 0
}

// write gives the client what its socket has room for. An error comes again as
// an event. mu is held.
func (p *pollTunnel) write(b []byte) int {
	n, _, err := tcp.Send(uintptr(p.socket.fd), b)
	if err != nil || n == 0 {
		return 0
	}
	p.socket.loop.engine.recorder.Relayed(n)
	p.line.Took(n)
	return n
}

// Data implements trunk.User.
func (p *pollTunnel) Data(b []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.homing != nil:
		p.line.Took(len(b))
		p.socket.loop.tell(p.socket, p.homing, &foundHome{err: relay.ParseAnswer(b)})
		p.homing = nil
		return
	case p.closed:
		return
	case p.open && len(p.owed) == 0:
		b = b[p.write(b):]
	}
	if len(b) == 0 {
		return
	}
	l := p.socket.loop
	if len(p.owed) == 0 {
		p.since = time.Since(l.engine.start)
	}
	p.owed = append(p.owed, b...)
	if !p.late {
		p.late = true
		l.mu.Lock()
		l.stalled = append(l.stalled, p)
		l.tick()
		l.mu.Unlock()
	}
}

// Ready implements trunk.User.
func (p *pollTunnel) Ready() {
	l := p.socket.loop
	l.mu.Lock()
	defer l.mu.Unlock()
	l.rouse(p.socket)
}

// Ended implements trunk.User.
func (p *pollTunnel) Ended() {
	p.mu.Lock()
	h := p.homing
	p.homing, p.ended = nil, true
	p.mu.Unlock()
	if h != nil {
		p.socket.loop.tell(p.socket, h, &foundHome{err: net.ErrClosed})
		return
	}
	p.Ready()
}

// close ends the line. After it nothing writes to the client's descriptor.
func (p *pollTunnel) close() {
	p.mu.Lock()
	p.open, p.closed, p.owed = false, true, nil
	p.mu.Unlock()
	p.line.Close()
}

// endRelay lets go of what a client that ends has on the way, or at its home, which
// learns how. err is of endAfter.
func (s *pollSocket) endRelay(stage pollStage, err error) {
	switch stage {
	case stageHoming:
		s.endHoming()
	case stageRelayed:
		if p := s.state.tunnel; !p.over && !p.told {
			p.line.Because(byte(tcp.EndOf(int(s.fd), err)))
		}
		s.state.tunnel.close()
		s.loop.engine.relays.RemovePolled()
		s.loop.engine.recorder.RelayClosed(RelayEntry)
	}
}

// expireStalled ends the clients that have taken nothing for RelayStall: they
// are gone, or read nothing, which their homes see later.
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
		switch waits, since := p.waits(); {
		case !waits:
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

// waits reports whether the client is owed something, and since when it takes
// nothing. Otherwise it is off the list.
func (p *pollTunnel) waits() (waits bool, since time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.late = len(p.owed) > 0
	return p.late, p.since
}
