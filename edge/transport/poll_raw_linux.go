package transport

import (
	"bytes"
	"sync/atomic"

	"hawser/actors/ports"
	"hawser/edge/transport/admission"
)

// pollLogin is a handshake on a raw path that is waiting for the connect hook. The socket stays in
// stageHandshake and keeps its request, so that a handover carries it and the next process asks again.
type pollLogin struct {
	pending   *pendingConn
	refusal   *admission.Refusal // written before isDecided
	isDecided atomic.Bool
}

var _ ports.ReadResumer = (*pollSocket)(nil)

// ResumeReading implements ports.ReadResumer.
func (s *pollSocket) ResumeReading() { s.wake() }

func (s *pollSocket) isReadPaused() bool {
	if c := s.actor(); c != nil {
		return c.IsReadPaused(s.hangup)
	}
	return s.awaitsLogin()
}

func (s *pollSocket) awaitsLogin() bool { return s.stage == stageHandshake && s.state.login != nil }

// startLogin asks for the approval of a raw client. The head includes st.early.
func (s *pollSocket) startLogin(st *pendingConn, head []byte) {
	login := &pollLogin{pending: st}
	s.state.login, s.state.head, st.early = login, bytes.Clone(head), bytes.Clone(st.early)
	s.loop.engine.admission.Approve(&st.Request, addrText(st.clientAddr(s)), func(refusal *admission.Refusal) {
		login.refusal = refusal
		login.isDecided.Store(true)
		s.wake()
	})
}

// advanceLogin responds to the handshake if the decision has arrived.
func (s *pollSocket) advanceLogin() {
	defer s.recoverPanic()
	switch login := s.state.login; {
	case s.hangup:
		s.end()
	case !login.isDecided.Load(), s.loop.engine.acceptPaused.Load():
	case login.refusal != nil:
		s.refuse(login.pending.HTTP, login.refusal)
	default:
		s.upgrade(login.pending)
	}
}

// repeatLogin handles an inherited request that is complete, because no further input will arrive.
func (s *pollSocket) repeatLogin() {
	if s.stage != stageHandshake || s.awaitsLogin() || !bytes.Contains(s.state.head, []byte("\r\n\r\n")) {
		return
	}
	defer s.recoverPanic()
	head := s.state.head
	s.state.head = nil
	s.handleHead(head)
}
