package transport

import (
	"bytes"
	"sync/atomic"

	"hawser/edge/transport/admission"
)

// pollWait is a complete request that is waiting for its turn, or for the connect hook of its raw path. The socket stays
// in stageHandshake and keeps its request, so that a handover carries it and the next process asks again.
type pollWait struct {
	pending   *pendingConn
	proceed   func(s *pollSocket, st *pendingConn, head []byte) // continues the handshake unless it is refused
	refusal   *admission.Refusal                                // written before isDecided
	isDecided atomic.Bool
	hasLeft   atomic.Bool // the client has closed the socket
}

func (s *pollSocket) isWaiting() bool { return s.stage == stageHandshake && s.state.wait != nil }

// startWait suspends a handshake until the returned function is called, which any goroutine may do. The head
// includes st.early.
func (s *pollSocket) startWait(w *pollWait, head []byte) (decide func(*admission.Refusal)) {
	s.state.wait, s.state.head, w.pending.early = w, bytes.Clone(head), bytes.Clone(w.pending.early)
	return func(refusal *admission.Refusal) {
		w.refusal = refusal
		w.isDecided.Store(true)
		s.wake()
	}
}

// awaitTurn lets a request wait at the turnstile.
func (s *pollSocket) awaitTurn(st *pendingConn, head []byte) {
	w := &pollWait{pending: st, proceed: (*pollSocket).serveRequest}
	s.loop.engine.admission.RequestTurn(s.state.entry, w.hasLeft.Load, s.startWait(w, head))
}

// awaitLogin asks for the approval of a raw client.
func (s *pollSocket) awaitLogin(st *pendingConn, head []byte) {
	w := &pollWait{pending: st, proceed: func(s *pollSocket, st *pendingConn, _ []byte) { s.upgrade(st) }}
	s.loop.engine.admission.Approve(&st.Request, addrText(st.clientAddr(s)), s.startWait(w, head))
}

// advanceWait continues the handshake if the decision has arrived.
func (s *pollSocket) advanceWait() {
	defer s.recoverPanic()
	switch w := s.state.wait; {
	case s.hangup:
		w.hasLeft.Store(true)
		s.end()
	case !w.isDecided.Load(), s.loop.engine.acceptPaused.Load():
	case w.refusal != nil:
		s.refuse(w.pending.HTTP, w.refusal)
	default:
		w.proceed(s, w.pending, s.state.head)
	}
}

// repeatRequest handles an inherited request that is complete, because no further input will arrive.
func (s *pollSocket) repeatRequest() {
	if s.stage != stageHandshake || s.isWaiting() || !bytes.Contains(s.state.head, []byte("\r\n\r\n")) {
		return
	}
	defer s.recoverPanic()
	head := s.state.head
	s.state.head = nil
	s.handleHead(head)
}
