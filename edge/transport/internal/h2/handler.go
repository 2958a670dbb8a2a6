package h2

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"hawser/edge/transport/admission"
	"hawser/edge/transport/message"
)

// Engine serves the connection behind a stream.
type Engine interface {
	// Route reads a request, and settles what it is for.
	Route(r *http.Request) (admission.Request, *admission.Refusal)
	// Serve takes a WebSocket whose handshake is done, and owns nc from then on. It may
	// wait for the client. remote is what admission counted, and what Serve counts out when
	// the connection has ended.
	Serve(nc net.Conn, r admission.Request, remote, client netip.Addr)
	// Health is the last that a balancer's WebSocket gets, or why the node is not healthy.
	Health() ([]byte, *admission.Refusal)
}

// Link is a connection that carries many requests.
type Link struct {
	Conn    Ends
	Counted *admission.Link

	firstRequest *time.Timer // closes a connection that sends no request in time; nil for HTTP/3
}

// Ends are the addresses of a connection, as net.Conn has them.
type Ends interface {
	LocalAddr() net.Addr
	RemoteAddr() net.Addr
}

// linkKey is for the Link in the context of a request.
type linkKey struct{}

// In returns ctx for the requests of the link.
func (l Link) In(ctx context.Context) context.Context { return context.WithValue(ctx, linkKey{}, &l) }

// Handler serves the requests of links, over HTTP/2 and HTTP/3 alike.
type Handler struct {
	// Immutable.
	engine         Engine
	pages          http.Handler
	maxHeaderBytes int

	requests sync.WaitGroup
	handling atomic.Int64 // of them
}

// NewHandler returns a Handler that gives WebSockets to an engine, and all else to pages.
// A request whose header would exceed maxHeaderBytes in HTTP/1.1 gets status 431.
func NewHandler(e Engine, pages http.Handler, maxHeaderBytes int) *Handler {
	return &Handler{engine: e, pages: pages, maxHeaderBytes: maxHeaderBytes}
}

// Handling is how many requests there are.
func (h *Handler) Handling() int { return int(h.handling.Load()) }

// Wait returns when all requests have ended.
func (h *Handler) Wait() { h.requests.Wait() }

// ServeHTTP implements http.Handler.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h.requests.Add(1)
	defer h.requests.Done()
	h.handling.Add(1)
	defer h.handling.Add(-1)
	answer := newResponse(w)
	defer answer.end()
	l := r.Context().Value(linkKey{}).(*Link)
	if l.firstRequest != nil {
		l.firstRequest.Stop()
	}
	if l.Counted.ViaProxy() {
		r = r.WithContext(admission.WithProxy(r.Context()))
	}
	var request admission.Request
	refusal := l.Counted.Check(answer, r)
	if refusal == nil && headerBytes(r) > h.maxHeaderBytes {
		refusal = admission.RefuseHeaderTooBig
	}
	if refusal == nil {
		request, refusal = h.engine.Route(r)
	}
	switch {
	case refusal != nil:
		l.Counted.Refuse(answer, r, refusal)
		clear(r.Header) // the request stays in memory until the client has read the response
	case request.Fallback:
		client := l.Counted.Client(r)
		r.RemoteAddr = netip.AddrPortFrom(client, 0).String()
		if refusal = l.Counted.Do(r, client, func() { h.pages.ServeHTTP(answer, r) }); refusal != nil {
			l.Counted.Refuse(answer, r, refusal)
		}
	case request.Health:
		h.answerHealth(answer, l, r)
	default:
		h.upgrade(answer, l, request)
	}
}

// headerBytes returns the size that the request line and header would have in HTTP/1.1.
func headerBytes(r *http.Request) int {
	n := len(r.Method) + len(r.RequestURI) + len(r.Host) + len("  HTTP/1.1\r\nHost: \r\n\r\n")
	for name, values := range r.Header {
		for _, value := range values {
			n += len(name) + len(value) + len(": \r\n")
		}
	}
	return n
}

// answerHealth is GET /ws/health over HTTP/1.1.
func (h *Handler) answerHealth(w *response, l *Link, r *http.Request) {
	last, refusal := h.engine.Health()
	if refusal != nil {
		l.Counted.Refuse(w, r, refusal)
		return
	}
	w.send(last) // an error means that the balancer has gone
}

// upgrade serves a WebSocket until it has ended.
func (h *Handler) upgrade(w *response, l *Link, request admission.Request) {
	r := request.HTTP
	client := l.Counted.Client(r)
	remote, refusal := l.Counted.Enter(client)
	if refusal != nil {
		l.Counted.Refuse(w, r, refusal)
		return
	}
	defer l.Counted.Exit()
	w.SetReadDeadline(time.Time{}) // those of pages
	w.SetWriteDeadline(time.Time{})
	header := w.Header()
	header.Set("Sec-WebSocket-Protocol", request.Protocol.Subprotocol())
	if request.Deflate {
		header.Set("Sec-WebSocket-Extensions", message.DeflateTerms)
	}
	header["Date"] = nil // not in a 101 either
	w.WriteHeader(http.StatusOK)
	w.FlushError() // an error comes back with the first read
	nc := newStream(l.Conn, w)
	var serving sync.WaitGroup
	serving.Go(func() { h.engine.Serve(nc, request, remote, client) })
	nc.carry(r)
	serving.Wait()
}
