package transport

import (
	"slices"
	"syscall"

	"hawser/actors"
	"hawser/edge/transport/tcp"
	handoverv1 "hawser/proto/support/handover/v1"
)

var (
	_ Carrier = (*pollEngine)(nil)
	_ Carrier = (*tlsPollEngine)(nil)
)

// Listener implements Carrier.
func (e *pollEngine) Listener() syscall.Conn { return e.listeningSocket() }

// Listener implements Carrier.
func (e *tlsPollEngine) Listener() syscall.Conn { return e.listeningSocket() }

// Handshakes implements Carrier. Without TLS, incomplete handshakes are carried.
func (e *pollEngine) Handshakes() int { return 0 }

// Handshakes implements Carrier.
func (e *tlsPollEngine) Handshakes() int {
	e.front.mu.Lock()
	defer e.front.mu.Unlock()
	return len(e.front.pending)
}

// PauseAccepting implements Carrier.
func (e *pollEngine) PauseAccepting() (resume func()) {
	e.acceptPaused.Store(true)
	e.web.SetKeepAlivesEnabled(false)
	return func() {
		e.web.SetKeepAlivesEnabled(true)
		e.acceptPaused.Store(false)
	}
}

// PauseAccepting implements Carrier.
func (e *tlsPollEngine) PauseAccepting() (resume func()) {
	resumeHTTP := e.pollEngine.PauseAccepting()
	l, ok := e.listeningSocket().(*tcp.PausableListener)
	if !ok {
		return resumeHTTP
	}
	l.Pause()
	return func() {
		resumeHTTP()
		l.Resume()
	}
}

// Conns implements Carrier.
func (e *pollEngine) Conns() map[*actors.Conn]bool {
	conns := make(map[*actors.Conn]bool, e.admission.Count())
	for _, l := range e.loops {
		l.serving.Lock()
		l.collectConns(conns)
		l.serving.Unlock()
	}
	return conns
}

// Conns implements Frozen.
func (f *frozenLoops) Conns() map[*actors.Conn]bool {
	conns := make(map[*actors.Conn]bool, f.engine.admission.Count())
	for _, l := range f.engine.loops {
		l.collectConns(conns)
	}
	return conns
}

// collectConns adds the loop's connections to conns. The caller must hold l.serving.
func (l *pollLoop) collectConns(conns map[*actors.Conn]bool) {
	for _, s := range l.allSockets() {
		if c := s.actor(); c != nil {
			conns[c] = true
		}
	}
}

// actor returns the connection of an open socket. It returns nil for a client that another node
// relays, because the relay ends with this process.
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
	engine   *pollEngine
	exported []*pollSocket
}

func (e *pollEngine) lockLoops() *frozenLoops {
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
func (e *pollEngine) Freeze() Frozen {
	f := e.lockLoops()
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
	case s.stage != stageOpen:
	case s.hasReadError():
		s.endWithError(s.tls().records.Err())
	case s.closeCode != 0 || s.in.Failed():
		s.end()
	}
}

// Export implements Frozen.
func (f *frozenLoops) Export(carry func(*actors.Conn) (uint32, bool)) []*handoverv1.Socket {
	sockets := f.sockets()
	states := make([]*handoverv1.Socket, 0, len(sockets))
	for _, s := range sockets {
		var state *handoverv1.Socket
		switch c := s.actor(); {
		case s.stage == stageHandshake && !s.held:
			state = s.exportHandshake()
		case s.stage == stageOpen && c != nil:
			if record, ok := carry(c); ok {
				state = &handoverv1.Socket{Record: &record, Unread: s.in.Unread(), Deflate: c.Wire().Deflate}
				state.CountedAddr, _ = s.countedAddr().MarshalBinary() // never fails
			} else {
				s.end()
			}
		}
		if state != nil {
			state.Fd = s.fd
			f.exported, states = append(f.exported, s), append(states, state)
		}
	}
	f.engine.writesPaused.Store(true)
	for i, s := range f.exported {
		if s.stage == stageOpen {
			s.conn.Outbox().WhileOpen(func() { s.exportTLS(states[i]) }) // the lock also waits for a write in progress
		}
	}
	return states
}

// exportHandshake returns the state of a plain socket whose request is incomplete.
func (s *pollSocket) exportHandshake() *handoverv1.Socket {
	state := &handoverv1.Socket{Unread: s.state.head}
	if st := s.state.pending; st != nil { // the PROXY header has been read
		state.ProxiedAddr = append([]byte{}, st.client.AsSlice()...)
	}
	return state
}

// exportTLS adds the socket's record layer to its state. The caller must hold the outbox's lock.
func (s *pollSocket) exportTLS(state *handoverv1.Socket) {
	if !s.secure {
		return
	}
	if state.Tls = s.tls().records.Export(); state.Tls == nil {
		state.Tls = new(handoverv1.Records) // the next process rejects this, and never treats the socket as plain
	}
	state.Unsent = slices.Clone(s.tls().unsent)
}

// Thaw implements Frozen. It triggers an event for each socket, which makes the loop write any
// queued frames.
func (f *frozenLoops) Thaw() {
	f.engine.writesPaused.Store(false)
	for _, l := range f.engine.loops {
		l.mu.Lock()
		for _, s := range l.slots {
			if s != nil {
				l.triggerEvent(s)
			}
		}
		l.mu.Unlock()
	}
	f.unlock()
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
	for _, l := range f.engine.loops {
		l.closeAllSockets() // nothing may be read after the state has been exported
	}
	f.unlock()
}
