package transport

import (
	"crypto/tls"
	"net"
	"net/http"
	"net/netip"
	"time"

	"hawser/edge/transport/admission"
	"hawser/edge/transport/internal/h2"
	"hawser/edge/transport/internal/h3"
)

// secure does the TLS handshake. It reports whether the client chose HTTP/2, and the
// connection has a new owner.
func (e *goroutineEngine) secure(nc *tls.Conn, in admission.Entry) bool {
	if nc.Handshake() != nil {
		return false // reading the request returns the same error
	}
	state := nc.ConnectionState()
	e.recorder.Secured(state.DidResume)
	if e.http2 == nil || state.NegotiatedProtocol != h2.Protocol {
		return false
	}
	nc.SetDeadline(time.Time{})
	e.http2.Serve(nc, e.admission.NewLink(in), e.conns.Done)
	return true
}

// ServeHTTP3 serves clients that send packets to pc, until Close; it returns nil then. It
// needs Config.HTTP3.
func (s *Server) ServeHTTP3(pc net.PacketConn) error {
	return s.engine.(*goroutineEngine).http3.Serve(pc)
}

// streams serves the WebSockets in connections of HTTP/2 and HTTP/3.
type streams struct{ *goroutineEngine }

var (
	_ h2.Engine = streams{}
	_ h3.Gate   = streams{}
)

// Enter implements h3.Gate.
func (e streams) Enter(from netip.Addr) (counted *admission.Link, gone func()) {
	in, ok := e.enter(from, 0)
	if !ok {
		return nil, nil
	}
	if in.NodeUnavailable() { // QUIC refuses a connection without any cryptography
		e.admission.Refuse(&in, nil, nil)
		e.release()
		return nil, nil
	}
	return e.admission.NewLink(in), e.conns.Done
}

// Secured implements h3.Gate.
func (e streams) Secured(resumed bool) { e.recorder.Secured(resumed) }

// Route implements h2.Engine.
func (e streams) Route(r *http.Request) (admission.Request, *admission.Refusal) {
	request, refusal := e.admission.RouteStream(r)
	if refusal == nil && !request.Fallback && !request.Health {
		e.agree(&request)
		refusal = e.elsewhere(&request)
	}
	return request, refusal
}

// Serve implements h2.Engine.
func (e streams) Serve(nc net.Conn, r admission.Request, remote, client netip.Addr) {
	e.conns.Add(1)
	e.recorder.Handshake(0, r.Early)
	buf := e.heads.Get().(*[]byte)
	defer e.heads.Put(buf)
	taken := false
	defer func() {
		if reason := recover(); reason != nil {
			e.logPanic(reason)
		}
		if !taken {
			nc.Close()
			e.leave(remote)
		}
	}()
	taken = e.begin(nc, &pendingConn{Request: r, remote: remote, client: client}, *buf)
}

// Health implements h2.Engine.
func (e streams) Health() ([]byte, *admission.Refusal) {
	if refusal := e.healthRefusal(); refusal != nil {
		return nil, refusal
	}
	return appendHealthy(nil), nil
}
