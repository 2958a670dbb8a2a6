package transport

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/netip"
	"syscall"
	"time"

	"hawser/edge/transport/admission"
	"hawser/edge/transport/message"
	"hawser/edge/transport/tcp"
	"hawser/proto/support/proxyheader"
	"hawser/proto/support/stacks"
)

// accept applies the admission limits to a new socket, and starts a handshake goroutine
// unless the socket is refused immediately.
func (e *goroutineEngine) accept(nc net.Conn) {
	descriptor := admission.DescriptorOf(nc)
	in, ok := e.acquireSlot(peerAddr(nc.RemoteAddr()), descriptor)
	if !ok {
		if e.config.TLS == nil { // a TLS client could not read a plaintext response
			nc.SetWriteDeadline(time.Now().Add(time.Second))
			nc.Write(e.admission.RefuseImmediately(in, descriptor))
		}
		nc.Close()
		return
	}
	e.mu.Lock()
	e.pending[nc] = struct{}{}
	e.mu.Unlock()
	go e.handshake(nc, in) // tracked by e.conns
}

// handshake reads the PROXY header, performs the TLS handshake and handles the HTTP
// request. If ownership of the socket is not transferred, handshake closes the socket and
// frees its admission slot.
func (e *goroutineEngine) handshake(raw net.Conn, in admission.Entry) {
	taken := false
	defer func() {
		if reason := recover(); reason != nil {
			e.logPanic(reason)
		}
		e.mu.Lock()
		delete(e.pending, raw)
		e.mu.Unlock()
		switch {
		case taken:
		case in.Counted:
			raw.Close()
			e.releaseSlot(in.Remote)
		default:
			raw.Close()
			e.releaseRefusedSlot()
		}
	}()
	deadline := time.Now().Add(e.config.HeaderTimeout)
	raw.SetDeadline(deadline)
	var refusal *admission.Refusal
	var client netip.Addr
	if in.Proxied {
		header := &io.LimitedReader{R: raw, N: proxyheader.MaxBytes}
		var err error
		switch client, err = proxyheader.Read(header, make([]byte, proxyheader.MaxBytes)); {
		case err == nil:
			e.admission.ApplyProxyHeader(&in, client)
		case header.N == proxyheader.MaxBytes && time.Since(in.Accepted) < e.config.HeaderTimeout:
			return // the peer closed the socket without sending anything
		default:
			refusal = admission.RefuseNoProxyHeader
		}
	}
	nc := raw
	if e.config.TLS != nil {
		if refusal == nil && !e.awaitTLSTurn(raw, &in, deadline) {
			return
		}
		stacks.Grow() // to the size that a TLS handshake needs
		secure := e.newTLSServer(raw)
		defer tapOf(secure).stop()
		nc = secure
		if refusal == nil {
			var done bool
			if taken, done = e.handshakeTLS(secure, in); done {
				return
			}
		}
	}
	buf := e.takeHeadBuffer() // taken late, so that waiting TLS handshakes do not hold one
	defer e.headBuffers.Put(buf)
	var head, early []byte
	if refusal == nil {
		head, early, refusal = readHead(nc, *buf)
	}
	var req admission.Request
	if refusal == nil {
		req, refusal = e.route(head, &in)
		client = cmp.Or(req.Client, client)
	}
	if refusal == nil && !e.admission.TryTurn(&in, &req) {
		refusal = e.admission.AwaitTurn(&in, func() bool { return tcp.HasPeerLeft(raw) })
		nc.SetDeadline(time.Now().Add(e.config.HeaderTimeout))
	}
	if refusal == nil && req.Raw != nil {
		refusal = e.admission.AwaitApproval(&req, addrText(cmp.Or(client, peerAddr(raw.RemoteAddr()))))
		nc.SetDeadline(time.Now().Add(e.config.HeaderTimeout))
	}
	switch {
	case refusal == closedUnused, refusal == admission.RefuseAbandoned:
	case refusal != nil:
		e.refuse(nc, &in, req.HTTP, refusal)
	case req.Fallback:
		taken = true
		web := e.newWebConn(nc, req.HTTP, (*buf)[:len(head)+len(early)], in.Remote, client)
		if admission.OpensStream(req.HTTP) {
			e.handOverStream(web, *buf)
		}
		tapOf(nc).stop()
		e.web.Serve(web)
	case req.Health:
		e.serveHealth(nc, &in, req.HTTP)
	default:
		s := &pendingConn{Request: req, remote: in.Remote, client: client, early: bytes.Clone(early)}
		taken = e.completeUpgrade(nc, s, *buf, &in)
	}
}

// awaitTLSTurn waits for the start of the ClientHello, and then for the socket's turn, which does not count toward
// its deadline. It returns false if the socket must be closed. A peer that is silent or does not speak TLS needs no
// turn, because its handshake fails before any cryptography.
func (e *goroutineEngine) awaitTLSTurn(raw net.Conn, in *admission.Entry, deadline time.Time) bool {
	const handshakeRecord = 22 // the first byte of a ClientHello, RFC 8446 §5.1
	isHello := false
	err := tcp.Peek(raw, func(start []byte) {
		isHello = start[0] == handshakeRecord
		in.Identify(start)
	})
	if !isHello && !errors.Is(err, errors.ErrUnsupported) {
		return true
	}
	left := time.Until(deadline)
	if !e.admission.AwaitTLSTurn(in, func() bool { return tcp.HasPeerLeft(raw) }) {
		return false
	}
	raw.SetDeadline(time.Now().Add(left))
	return true
}

// newTLSServer returns the server side of a TLS connection. In the poll engine, the connection
// runs on a tlsTap, so that it can be handed over later.
func (e *goroutineEngine) newTLSServer(raw net.Conn) *tls.Conn {
	if e.handover == nil {
		return tls.Server(raw, e.config.TLS)
	}
	return tls.Server(newTLSTap(raw, e.handover.pool), e.handover.config)
}

// refuse sends a refusal to the client. r is nil if no request was parsed.
func (e *goroutineEngine) refuse(nc net.Conn, in *admission.Entry, r *http.Request, refusal *admission.Refusal) {
	response := e.admission.Refuse(in, r, refusal)
	if in.CloseAtOnce {
		nc.Write(response) // fails only if the client has disconnected
		return
	}
	e.sendFinal(nc, response)
}

// sendFinal writes a final response, half-closes the connection, and discards input until
// the client closes its side. Closing a socket with unread input would send a TCP reset,
// which could prevent the client from reading the response.
func (e *goroutineEngine) sendFinal(nc net.Conn, b []byte) {
	nc.SetDeadline(time.Now().Add(e.config.CloseTimeout))
	if _, err := nc.Write(b); err != nil {
		return
	}
	if half, ok := nc.(interface{ CloseWrite() error }); ok {
		half.CloseWrite()
	}
	io.CopyN(io.Discard, nc, message.MaxDiscardBytes)
}

// completeUpgrade sends the 101 response and starts serving the WebSocket. It reports
// whether ownership of nc was transferred.
func (e *goroutineEngine) completeUpgrade(nc net.Conn, s *pendingConn, buf []byte, in *admission.Entry) bool {
	if _, err := nc.Write(e.upgrade(&s.Request)); err != nil {
		return false
	}
	nc.SetDeadline(time.Time{})
	s.acceptedAt = in.Accepted
	e.recorder.Handshake(time.Since(in.Accepted), s.Early)
	if e.handOver(nc, s, buf) {
		return true
	}
	s.kind = blockingKind(nc)
	return e.startConn(nc, s, buf)
}

// startConn serves a WebSocket after its handshake, either locally or through its home
// node. It reports whether ownership of nc was transferred.
func (e *goroutineEngine) startConn(nc net.Conn, s *pendingConn, buf []byte) bool {
	s.HTTP = nil
	if e.needsFirstMessage(s) {
		return e.placeConn(nc, s, buf)
	}
	return e.adopt(nc, s) == nil
}

// serveHealth responds to a WebSocket handshake for /ws/health. This lets a load balancer
// test the same path that clients use.
func (e *goroutineEngine) serveHealth(nc net.Conn, in *admission.Entry, r *http.Request) {
	answer, refusal := e.healthResponse(r)
	if refusal != nil {
		e.refuse(nc, in, nil, refusal)
		return
	}
	e.sendFinal(nc, answer)
}

// closedUnused is returned by readHead if the peer closed or reset the socket without
// sending anything. This behavior is normal for TCP health checks and for port probes from
// other nodes, so it is neither counted nor logged.
var closedUnused = admission.NewRefusal(400, "closed_unused", "the connection was closed before a request arrived", 0)

// readHead reads an HTTP request head, up to and including the blank line. The second
// result contains any bytes that arrived after the head.
func readHead(nc net.Conn, buf []byte) (head, early []byte, refusal *admission.Refusal) {
	for n := 0; ; {
		if n == len(buf) {
			return nil, nil, admission.RefuseHeaderTooBig
		}
		k, err := nc.Read(buf[n:])
		from := max(n-3, 0)
		n += k
		if i := admission.IndexHeadEnd(buf[:n], from); i >= 0 {
			end := from + i + 4
			return buf[:end], buf[end:n], nil
		}
		if refusal := admission.CheckStart(buf[:n]); refusal != nil {
			return nil, nil, refusal
		}
		if err != nil {
			if isTimeout(err) {
				return nil, nil, admission.RefuseHeaderTimeout
			}
			if n == 0 && isClosed(err) {
				return nil, nil, closedUnused
			}
			return nil, nil, admission.RefuseBadRequest
		}
	}
}

// isClosed reports whether err means that the peer or the engine has closed the socket.
func isClosed(err error) bool {
	return err == io.EOF || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, net.ErrClosed)
}

func isTimeout(err error) bool {
	var timeout net.Error
	return errors.As(err, &timeout) && timeout.Timeout()
}
