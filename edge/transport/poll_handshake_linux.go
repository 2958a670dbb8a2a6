package transport

import (
	"bytes"
	"cmp"
	"net/http"
	"net/netip"
	"time"

	"hawser/edge/transport/admission"
	"hawser/edge/transport/message"
	"hawser/proto/support/proxyheader"
)

// handleHead buffers the HTTP request head and handles the request once the head is
// complete.
func (s *pollSocket) handleHead(b []byte) {
	head, from := b, 0 // the head usually arrives in one read and is parsed in place
	if s.state.entry.Proxied || len(s.state.head) > 0 {
		from = max(len(s.state.head)-3, 0)
		head = append(s.state.head, b...)
		s.state.head = head
	}
	if s.state.entry.Proxied {
		if s.stripProxyHeader(head) {
			request := s.state.head
			s.state.head = nil // restart the search for the blank line that ends the request head
			s.handleHead(request)
		}
		return
	}
	limit := s.loop.engine.config.headerLimit()
	i := admission.IndexHeadEnd(head, from)
	if i < 0 && len(head) < limit {
		if refusal := admission.CheckStart(head); refusal != nil {
			s.refuse(nil, refusal)
		} else if len(s.state.head) == 0 {
			s.state.head = bytes.Clone(head)
		}
		return
	}
	end := from + i + 4
	if i < 0 || end > limit {
		s.refuse(nil, cmp.Or(admission.CheckStart(head), admission.RefuseHeaderTooBig))
		return
	}
	req, refusal := s.loop.engine.route(head[:end], s.state.entry)
	s.held = !s.state.entry.Counted // routing the request may have changed whether the socket is admitted
	if remote := s.state.entry.Remote; remote != s.countedAddr() {
		s.setCountedAddr(remote)
	}
	st := s.state.pending
	if st == nil {
		st = new(pendingConn)
	}
	st.client = cmp.Or(req.Client, st.client)
	st.Request, st.remote, st.early = req, s.countedAddr(), head[end:]
	switch {
	case refusal != nil:
		s.refuse(req.HTTP, refusal)
	case s.loop.engine.admission.TryTurn(s.state.entry, &st.Request):
		s.serveRequest(st, head)
	default:
		s.awaitTurn(st, head)
	}
}

// serveRequest handles a request that has been admitted. The head includes st.early.
func (s *pollSocket) serveRequest(st *pendingConn, head []byte) {
	switch {
	case st.Fallback:
		s.handOffToHTTP(st.HTTP, head, st.client)
	case st.Health:
		s.serveHealth(st.HTTP)
	case st.Raw != nil:
		s.awaitLogin(st, head)
	default:
		s.upgrade(st)
	}
}

// recordIncompleteHead records a refusal if the client has closed its socket in the middle of a request.
func (s *pollSocket) recordIncompleteHead() {
	if s.stage == stageHandshake && !s.isWaiting() && len(s.state.head) > 0 {
		s.loop.engine.admission.Refuse(s.state.entry, nil, admission.RefuseBadRequest)
	}
}

// setCountedAddr stores the address to which the per-IP connection limit applies. If no
// per-IP limit is configured, addr is invalid and the call does not allocate.
func (s *pollSocket) setCountedAddr(addr netip.Addr) {
	if s.remote = nil; addr.IsValid() {
		counted := addr // taking the address of the parameter would allocate in every call
		s.remote = &counted
	}
}

func (s *pollSocket) countedAddr() netip.Addr {
	if s.remote == nil {
		return netip.Addr{}
	}
	return *s.remote
}

// stripProxyHeader parses and removes the PROXY protocol header. It returns false if the
// header is incomplete or invalid. If the header is invalid, it also refuses the socket.
func (s *pollSocket) stripProxyHeader(head []byte) bool {
	client, size, err := proxyheader.Parse(head)
	switch {
	case err != nil:
		s.refuse(nil, admission.RefuseNoProxyHeader)
		return false
	case size == 0:
		return false
	}
	s.applyProxyHeader(client)
	s.state.head = head[size:]
	return true
}

// applyProxyHeader records the client's address from a PROXY header.
func (s *pollSocket) applyProxyHeader(client netip.Addr) {
	s.loop.engine.admission.ApplyProxyHeader(s.state.entry, client)
	s.setCountedAddr(s.state.entry.Remote)
	s.state.pending = &pendingConn{client: client}
}

// writeDirect writes b to a socket that does not have an outbox yet, and reports whether
// all of b was written. The send buffer is empty at this stage, so a short response always
// fits.
func (s *pollSocket) writeDirect(b []byte) bool {
	n, err := s.send(b)
	return err == nil && n == len(b)
}

// refuse sends a refusal and waits for the client to close the connection. Closing a socket
// with unread input would send a TCP reset, which could prevent the client from reading the
// response. r is nil if no request was parsed.
func (s *pollSocket) refuse(r *http.Request, refusal *admission.Refusal) {
	e := s.loop.engine
	response := e.admission.Refuse(s.state.entry, r, refusal)
	if s.state.entry.CloseAtOnce {
		s.writeDirect(response)
		s.end()
		return
	}
	s.sendFinal(response)
}

func (s *pollSocket) sendFinal(b []byte) {
	s.writeDirect(b)
	s.closeWrite()
	s.stage = stageDiscarding
	s.state = nil
	s.loop.setCloseDeadline(s)
}

// upgrade sends the 101 response, and then either opens the connection or waits for its
// first message.
func (s *pollSocket) upgrade(st *pendingConn) {
	e, accepted := s.loop.engine, s.state.entry.Accepted
	if !s.writeDirect(e.upgrade(&st.Request)) {
		s.end()
		return
	}
	st.HTTP, st.acceptedAt = nil, accepted
	s.state = nil
	e.recorder.Handshake(time.Since(accepted), st.Early)
	if e.needsFirstMessage(st) {
		s.startPeek(st)
		return
	}
	s.open(st)
}

func (s *pollSocket) serveHealth(r *http.Request) {
	answer, refusal := s.loop.engine.healthResponse(r)
	if refusal != nil {
		s.refuse(nil, refusal)
		return
	}
	s.sendFinal(answer)
}

// handOffToHTTP removes the socket from the loop and passes it to the HTTP server.
func (s *pollSocket) handOffToHTTP(r *http.Request, head []byte, client netip.Addr) {
	e, remote := s.loop.engine, s.countedAddr()
	nc, err := s.detach()
	if err != nil {
		return
	}
	web := e.newWebConn(nc, r, head, remote, client)
	web.poller = e
	go e.web.Serve(web) // tracked by e.conns; returns early if e.web is closed
}

// startPeek starts waiting for the client's first message, which determines where the
// connection is served.
func (s *pollSocket) startPeek(st *pendingConn) {
	s.stage = stagePeeking
	st.handshakeAt = time.Now()
	early := st.early
	st.early = nil
	s.state = &pollState{pending: st, peek: message.NewPeek(s.loop.engine.config.frameLimits(st.Deflate))}
	s.loop.setPeekDeadline(s)
	if len(early) > 0 {
		s.handlePeek(early)
	}
}

// handlePeek processes bytes of the first message. Once the message can be classified, it
// opens, relays or redirects the connection.
func (s *pollSocket) handlePeek(b []byte) {
	e, state := s.loop.engine, s.state
	token, first := state.peek.Feed(b, state.pending.Protocol, e.assemblers)
	switch first {
	case message.FirstOther:
		s.openLocally(DecideUnusual)
	case message.FirstConnect:
		switch to, how := e.decidePlacement(state.pending, token); how {
		case DecideRelay:
			s.startRelay(to)
		case DecideRedirect:
			s.sendFinal(redirectFrames(state.pending, to))
		default:
			s.open(s.finishPeek())
		}
	}
}

// expirePeek stops waiting for the first message.
func (s *pollSocket) expirePeek() {
	if s.state.pending.Early && len(s.state.peek.Seen) == 0 {
		s.end() // probably a replay of TLS early data
		return
	}
	s.openLocally(DecideUnusual)
}

// openLocally records a placement decision and opens the connection on this node.
func (s *pollSocket) openLocally(how Decision) {
	s.loop.engine.recorder.Placed(how)
	s.open(s.finishPeek())
}

// finishPeek stores the bytes that were read so far in the socket's pendingConn, and
// returns that pendingConn.
func (s *pollSocket) finishPeek() *pendingConn {
	st := s.state.pending
	st.early, st.first = s.state.peek.Seen, s.state.peek.Decoded
	return st
}
