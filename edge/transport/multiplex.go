package transport

import (
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"time"

	"hawser/edge/transport/admission"
	"hawser/edge/transport/internal/h2"
	"hawser/edge/transport/internal/h3"
)

// acmeProtocol is the ALPN name of a TLS-ALPN-01 challenge. Such a connection carries no data
// after its handshake (RFC 8737 §4).
const acmeProtocol = "acme-tls/1"

// handshakeTLS performs the TLS handshake. The result "done" is true if the caller must not read
// an HTTP/1.1 request. The result "taken" is true if the HTTP/2 server now owns the connection.
func (e *goroutineEngine) handshakeTLS(nc *tls.Conn, in admission.Entry) (taken, done bool) {
	err := nc.Handshake()
	tapOf(nc).handshakeEnded()
	if err != nil {
		e.refuseTLS(nc, &in, err)
		return false, true
	}
	state := nc.ConnectionState()
	e.recorder.Secured(state.DidResume)
	switch {
	case state.NegotiatedProtocol == acmeProtocol:
		nc.Close()
		return false, true
	case e.http2 == nil || state.NegotiatedProtocol != h2.Protocol:
		return false, false
	}
	tapOf(nc).stop()
	nc.SetDeadline(time.Time{})
	e.http2.Serve(nc, e.admission.NewLink(in), e.conns.Done)
	return true, true
}

// refuseTLS records why a TLS handshake has failed. Only a client that speaks plain HTTP gets a response.
func (e *goroutineEngine) refuseTLS(nc *tls.Conn, in *admission.Entry, err error) {
	if isClosed(err) {
		if hasSentHello := nc.ConnectionState().Version != 0; hasSentHello && !errors.Is(err, net.ErrClosed) {
			e.admission.LogAbandonedTLS(in)
		}
		return
	}
	refusal := admission.RefuseHeaderTimeout
	if !isTimeout(err) {
		refusal = admission.TLSRefusal(err)
	}
	if refusal != admission.RefusePlaintext {
		e.admission.Refuse(in, nil, refusal)
		return
	}
	raw := nc.NetConn()
	if tap := tapOf(nc); tap != nil {
		raw = tap.NetConn()
	}
	e.refuse(raw, in, nil, refusal)
}

// ServeHTTP3 serves HTTP/3 on pc until Close is called, and then returns nil. Config.HTTP3
// must be set.
func (s *Server) ServeHTTP3(pc net.PacketConn) error {
	return s.blockingEngine.(*goroutineEngine).http3.Serve(pc)
}

// multiplexEngine adapts the goroutine engine to WebSockets that run on HTTP/2 and HTTP/3
// streams.
type multiplexEngine struct{ *goroutineEngine }

var (
	_ h2.Engine = multiplexEngine{}
	_ h3.Gate   = multiplexEngine{}
)

// Enter implements h3.Gate.
func (e multiplexEngine) Enter(from netip.Addr) (counted *admission.Link, onClose func()) {
	in, ok := e.acquireSlot(from, 0)
	if !ok {
		return nil, nil
	}
	// A QUIC handshake cannot wait at the turnstile, so an overloaded node refuses it before any cryptography.
	isRefused := in.NodeUnavailable() || e.admission.Turnstile().IsOverloaded()
	counted = e.admission.NewLink(in)
	if isRefused {
		e.admission.Refuse(&in, nil, admission.RefuseOverloaded)
		counted.Close()
		e.conns.Done()
		return nil, nil
	}
	return counted, e.conns.Done
}

// Secured implements h3.Gate.
func (e multiplexEngine) Secured(resumed bool) { e.recorder.Secured(resumed) }

// Route implements h2.Engine.
func (e multiplexEngine) Route(r *http.Request) (admission.Request, *admission.Refusal) {
	request, refusal := e.admission.RouteStream(r)
	if refusal == nil && !request.Fallback && !request.Health {
		e.negotiate(&request)
		refusal = e.redirectHandshake(&request)
	}
	return request, refusal
}

// Serve implements h2.Engine.
func (e multiplexEngine) Serve(nc net.Conn, r admission.Request, remote, client netip.Addr) {
	e.conns.Add(1)
	e.recorder.Handshake(0, r.Early)
	e.handover.countPath(TLSMultiplexed)
	buf := e.takeHeadBuffer()
	defer e.headBuffers.Put(buf)
	taken := false
	defer func() {
		if reason := recover(); reason != nil {
			e.logPanic(reason)
		}
		if !taken {
			nc.Close()
			e.releaseSlot(remote)
		}
	}()
	taken = e.startConn(nc, &pendingConn{Request: r, remote: remote, client: client, kind: kindMultiplexed}, *buf)
}

// Health implements h2.Engine.
func (e multiplexEngine) Health() ([]byte, *admission.Refusal) {
	if refusal := e.healthRefusal(); refusal != nil {
		return nil, refusal
	}
	return appendHealthy(nil), nil
}
