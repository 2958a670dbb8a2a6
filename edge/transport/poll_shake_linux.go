package transport

import (
	"bytes"
	"cmp"
	"net/http"
	"net/netip"
	"syscall"
	"time"

	"hawser/edge/transport/admission"
	"hawser/edge/transport/message"
	"hawser/edge/transport/tcp"
)

// takeHead gathers the HTTP request, and acts on it when it is whole.
func (s *pollSocket) takeHead(b []byte) {
	head, from := b, 0 // mostly it comes whole, and is read where it lies
	if s.state.entry.Proxied || len(s.state.head) > 0 {
		from = max(len(s.state.head)-3, 0)
		head = append(s.state.head, b...)
		s.state.head = head
	}
	if s.state.entry.Proxied {
		if s.unwrap(head) {
			request := s.state.head
			s.state.head = nil // so that the search for its end starts at its start
			s.takeHead(request)
		}
		return
	}
	limit := s.loop.engine.config.MaxHeaderBytes
	i := bytes.Index(head[from:], []byte("\r\n\r\n"))
	if i < 0 && len(head) < limit {
		if len(s.state.head) == 0 {
			s.state.head = bytes.Clone(head)
		}
		return
	}
	end := from + i + 4
	if i < 0 || end > limit {
		s.refuse(nil, admission.RefuseHeaderTooBig)
		return
	}
	req, refusal := s.loop.engine.route(head[:end], s.state.entry)
	s.held = !s.state.entry.Counted // the request may have changed what admission counts
	if remote := s.state.entry.Remote; remote != s.counted() {
		s.countAs(remote)
	}
	st := s.state.pending
	if st == nil {
		st = new(pendingConn)
	}
	st.client = cmp.Or(req.Client, st.client)
	switch {
	case refusal != nil:
		s.refuse(req.HTTP, refusal)
	case req.Fallback:
		s.giveAway(head, st.client)
	case req.Health:
		s.answerHealth(req.HTTP)
	default:
		st.Request, st.remote, st.early = req, s.counted(), head[end:]
		s.upgrade(st)
	}
}

// countAs notes what admission counted. Only limits per address need it, so
// that without them a connection does not carry its address.
func (s *pollSocket) countAs(addr netip.Addr) {
	if addr.IsValid() {
		s.remote = &addr
	}
}

func (s *pollSocket) counted() netip.Addr {
	if s.remote == nil {
		return netip.Addr{}
	}
	return *s.remote
}

// unwrap takes the PROXY header of a balancer off. It reports whether it was
// whole and good.
func (s *pollSocket) unwrap(head []byte) bool {
	client, size, err := admission.ParseProxy(head)
	switch {
	case err != nil:
		s.refuse(nil, admission.RefuseBadRequest)
		return false
	case size == 0:
		return false
	}
	s.loop.engine.admission.Claim(s.state.entry, client)
	s.countAs(s.state.entry.Remote)
	s.state.pending = &pendingConn{client: client}
	s.state.head = head[size:]
	return true
}

// say writes to a socket that has no Conn: its buffer is empty, so all fits.
func (s *pollSocket) say(b []byte) bool {
	n, _, err := tcp.Send(uintptr(s.fd), b)
	return err == nil && n == len(b)
}

// refuse answers a request, or the lack of one, and waits for the client to end
// TCP: closing with bytes unread would reset the connection, and the answer
// with it.
func (s *pollSocket) refuse(r *http.Request, refusal *admission.Refusal) {
	e := s.loop.engine
	s.farewell(e.admission.Refuse(s.state.entry, r, refusal))
}

func (s *pollSocket) farewell(b []byte) {
	s.say(b)
	syscall.Shutdown(int(s.fd), syscall.SHUT_WR)
	s.stage = stageDeaf
	s.state = nil
	s.loop.closeBy(s)
}

// upgrade makes a WebSocket of it.
func (s *pollSocket) upgrade(st *pendingConn) {
	e, accepted := s.loop.engine, s.state.entry.Accepted
	if !s.say(e.upgrade(&st.Request)) {
		s.end()
		return
	}
	st.HTTP = nil
	s.state = nil
	e.recorder.Handshake(time.Since(accepted), st.Early)
	if e.waits(st) {
		s.startPeek(st)
		return
	}
	s.open(st)
}

func (s *pollSocket) answerHealth(r *http.Request) {
	answer, refusal := s.loop.engine.healthy(r)
	if refusal != nil {
		s.refuse(nil, refusal)
		return
	}
	s.farewell(answer)
}

// giveAway hands the socket to the HTTP server.
func (s *pollSocket) giveAway(head []byte, client netip.Addr) {
	e, remote := s.loop.engine, s.counted()
	nc, err := s.detach()
	if err != nil {
		return
	}
	web := &webConn{Conn: nc, client: client, early: bytes.Clone(head), gone: func() { e.leave(remote) }}
	go e.web.serve(web) // ends with web.close at the latest; counted by conns
}

// startPeek waits for the first message before the connection is open: it
// says where the session lives.
func (s *pollSocket) startPeek(st *pendingConn) {
	s.stage = stagePeeking
	st.shaken = time.Now()
	early := st.early
	st.early = nil
	s.state = &pollState{pending: st, peek: message.NewPeek(s.loop.engine.config.frameLimits(st.Deflate))}
	s.loop.peekBy(s)
	if len(early) > 0 {
		s.takePeek(early)
	}
}

// takePeek looks at bytes of the first message.
func (s *pollSocket) takePeek(b []byte) {
	e, rest := s.loop.engine, s.state
	token, first := rest.peek.Take(b, rest.pending.Protocol, e.inflows)
	switch first {
	case message.FirstOther:
		s.settleHere(DecideUnusual)
	case message.FirstConnect:
		switch to, how := e.place(rest.pending, token); how {
		case DecideRelay:
			s.relay(to)
		case DecideRedirect:
			s.farewell(redirection(rest.pending, to))
		default:
			s.open(s.peeked())
		}
	}
}

// settleHere opens the connection on this node, whatever comes.
func (s *pollSocket) settleHere(how Decision) {
	s.loop.engine.recorder.Placed(how)
	s.open(s.peeked())
}

// peeked is the pending connection with all that was looked at.
func (s *pollSocket) peeked() *pendingConn {
	st := s.state.pending
	st.early, st.first = s.state.peek.Seen, s.state.peek.Decoded
	return st
}
