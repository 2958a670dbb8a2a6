package transport

import (
	"context"
	"slices"
	"sync"
	"syscall"

	"hawser/actors"
	"hawser/edge/transport/message"
	"hawser/edge/transport/tcp"
	handoverv1 "hawser/proto/support/handover/v1"
)

// pollCarrier implements Carrier.
type pollCarrier struct {
	*pollEngine
	front *goroutineEngine // performs the TLS handshakes; nil without TLS
}

func (e *pollEngine) carrier() Carrier { return pollCarrier{pollEngine: e} }

func (e *tlsPollEngine) carrier() Carrier {
	return pollCarrier{pollEngine: e.pollEngine, front: e.front}
}

// Listener implements Carrier.
func (e pollCarrier) Listener() syscall.Conn {
	if e.front != nil {
		return e.front.listeningSocket()
	}
	return e.listeningSocket()
}

// Handshakes implements Carrier. Without TLS, incomplete handshakes are carried.
func (e pollCarrier) Handshakes() (n int) {
	if e.front != nil {
		e.front.mu.Lock()
		defer e.front.mu.Unlock()
		n = len(e.front.pending)
	}
	return n + int(e.streamRequests.Load())
}

// Tunnels implements Carrier.
func (e pollCarrier) Tunnels() int { return int(e.kinds[kindTunnel].Load()) }

func (s *pollSocket) isResumableTunnel() bool {
	return s.stage == stageRelayed && s.state.tunnel.line.IsResumable()
}

// PauseAccepting implements Carrier.
func (e pollCarrier) PauseAccepting() (resume func()) {
	e.acceptPaused.Store(true)
	e.web.SetKeepAlivesEnabled(false)
	l, pausable := e.Listener().(*tcp.PausableListener)
	if pausable {
		l.Pause()
	}
	if e.front != nil { // without TLS, the sockets that wait for a turn are carried
		e.admission.Turnstile().Flush()
	}
	return func() {
		e.web.SetKeepAlivesEnabled(true)
		e.acceptPaused.Store(false)
		e.wakeAll() // requests have been left unread
		if pausable {
			l.Resume()
		}
	}
}

// wakeAll triggers an event for each socket.
func (e *pollEngine) wakeAll() {
	for _, l := range e.loops {
		for _, s := range l.allSockets() {
			s.wake()
		}
	}
}

// Conns implements Carrier.
func (e pollCarrier) Conns() map[*actors.Conn]bool {
	f := e.lockLoops()
	defer f.unlock()
	return f.Conns()
}

// Conns implements Frozen.
func (f *frozenLoops) Conns() map[*actors.Conn]bool {
	e := f.engine
	conns := make(map[*actors.Conn]bool, e.admission.Count())
	for _, s := range f.sockets() {
		if c := s.actor(); c != nil {
			conns[c] = true
		}
	}
	for c := range e.guests.Carriable() {
		conns[c.(*actors.Conn)] = true
	}
	return conns
}

// actor returns the connection of an open socket. It returns nil for a client that another node
// relays over a dedicated connection, which ends with this process.
func (s *pollSocket) actor() *actors.Conn {
	c, _ := s.conn.(*actors.Conn)
	return c
}

// allSockets returns the loop's registered sockets.
func (l *pollLoop) allSockets() []*pollSocket {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(l.slots), func(s *pollSocket) bool { return s == nil })
}

// frozenLoops holds the "serving" lock of every loop. Its user may therefore call the methods
// that otherwise run only on a loop's goroutine.
type frozenLoops struct {
	engine        pollCarrier
	exported      []*pollSocket
	lostRelays    int    // number of clients on the trunks that could not be suspended
	releaseGuests func() // set by Export
}

func (e pollCarrier) lockLoops() *frozenLoops {
	for _, l := range e.loops {
		l.serving.Lock()
	}
	return &frozenLoops{engine: e}
}

func (f *frozenLoops) unlock() {
	for _, l := range f.engine.loops {
		l.serving.Unlock()
	}
}

func (f *frozenLoops) sockets() (all []*pollSocket) {
	for _, l := range f.engine.loops {
		all = append(all, l.allSockets()...)
	}
	return all
}

// Freeze implements Carrier.
func (e pollCarrier) Freeze(ctx context.Context) Frozen {
	var lostTunnels int
	var suspending sync.WaitGroup
	suspending.Go(func() { lostTunnels = e.relays.Trunks().Suspend(ctx) })
	lostGuests := e.relayHome.Trunks().Suspend(ctx)
	suspending.Wait()
	e.relayHome.Settle()
	f := e.lockLoops()
	f.lostRelays = lostTunnels + lostGuests
	if f.lostRelays > 0 {
		e.log.Warn("closing relayed clients because their other node has not responded before the pause",
			"connections", f.lostRelays)
	}
	for _, s := range f.sockets() {
		s.settle()
	}
	return f
}

// settle brings a socket into a state that can be exported. It opens a connection that has
// completed its handshake, and closes a socket from which nothing more can be read.
func (s *pollSocket) settle() {
	defer s.recoverPanic()
	switch s.stage {
	case stageAdopted:
		s.open(s.state.pending)
	case stagePeeking:
		s.expirePeek()
	case stageRelayPending:
		st := s.state.pending
		s.abandonRelayAttempt()
		s.loop.engine.recorder.Placed(DecideUnreachable)
		s.open(st)
	}
	switch {
	case s.stage == stageRelayed:
		isHalfClosed := s.state.tunnel.clientEOF || s.state.tunnel.finSent
		if isHalfClosed || s.hasReadError() {
			s.end()
		}
	case s.stage != stageOpen:
	case s.hasReadError():
		s.endWithError(s.tls().records.Err())
	case s.closeCode != 0 || s.in.Failed():
		s.end()
	}
}

// Export implements Frozen.
func (f *frozenLoops) Export(into *handoverv1.Process, carry func(*actors.Conn) (uint32, bool)) (closed int) {
	e, sockets, tunnels := f.engine, f.sockets(), 0
	carryConn := func(c message.Conn) *handoverv1.Socket {
		if record, ok := carry(c.(*actors.Conn)); ok {
			return &handoverv1.Socket{Record: &record, Deflate: c.(*actors.Conn).Wire().Deflate}
		}
		return nil
	}
	states := make([]*handoverv1.Socket, 0, len(sockets))
	for _, s := range sockets {
		var state *handoverv1.Socket
		switch {
		case s.stage == stageHandshake && !s.held:
			state = s.exportHandshake()
		case s.isResumableTunnel():
			state = s.exportTunnel()
			if state != nil {
				tunnels++
			}
		case s.actor() != nil:
			state = carryConn(s.conn)
			if state != nil {
				state.Unread = s.in.Unread()
			}
		default:
			continue
		}
		if state == nil {
			s.end()
			continue
		}
		state.Fd = s.fd
		state.CountedAddr, _ = s.countedAddr().MarshalBinary() // never fails
		f.exported, states = append(f.exported, s), append(states, state)
	}
	into.Sockets, into.EntryTrunks = states, e.relays.Export()
	into.HomeTrunks, f.releaseGuests = e.relayHome.Export(carryConn)
	e.writesPaused.Store(true)
	for i, s := range f.exported {
		if s.stage == stageOpen {
			s.conn.Outbox().WhileOpen(func() { s.exportTLS(states[i]) }) // the lock also waits for a write in progress
		}
		if d := s.stream(); d != nil {
			states[i].Stream = d.Export()
		}
	}
	return f.lostRelays + e.relays.Tunnels() - tunnels
}

// exportTunnel returns the state of a relayed client, or nil if its trunk has closed.
func (s *pollSocket) exportTunnel() *handoverv1.Socket {
	p := s.state.tunnel
	key, suspended := p.line.Key()
	if !suspended {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	state := &handoverv1.Socket{
		Tunnel: &handoverv1.Tunnel{Trunk: key.Trunk, Line: key.Line, ToHome: p.unsent, ToClient: p.pending},
	}
	s.exportTLS(state)
	return state
}

// exportHandshake returns the state of a plain socket whose request is incomplete.
func (s *pollSocket) exportHandshake() *handoverv1.Socket {
	state := &handoverv1.Socket{Unread: s.state.head}
	if st := s.state.pending; st != nil { // the PROXY header has been read
		state.ProxiedAddr = append([]byte{}, st.client.AsSlice()...)
	}
	return state
}

// exportTLS adds the socket's record layer to its state. The caller must hold the lock for writing.
func (s *pollSocket) exportTLS(state *handoverv1.Socket) {
	if !s.secure {
		return
	}
	state.Tls = s.tls().records.Export()
	if state.Tls == nil {
		state.Tls = new(handoverv1.Records) // the next process rejects this, and never treats the socket as plain
	}
	state.Unsent = slices.Clone(s.tls().unsent)
}

// Thaw implements Frozen. It triggers an event for each socket, which makes the loop write any
// queued frames.
func (f *frozenLoops) Thaw() {
	f.engine.writesPaused.Store(false)
	f.engine.wakeAll()
	f.resume()
}

// resume restarts the loops and the trunks.
func (f *frozenLoops) resume() {
	f.unlock()
	f.engine.relays.Trunks().Resume()
	f.engine.relayHome.Trunks().Resume()
}

// Release implements Frozen.
func (f *frozenLoops) Release() {
	for _, s := range f.exported {
		s.stage = stageEnded
		s.loop.remove(s)
		f.engine.releaseSlot(s.countedAddr())
		if s.secure {
			s.tls().records.Clear()
		}
	}
	f.releaseGuests()
	for _, l := range f.engine.loops {
		l.closeAllSockets() // nothing may be read after the state has been exported
	}
	f.unlock()
}
