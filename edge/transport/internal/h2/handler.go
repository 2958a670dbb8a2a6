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

// Engine serves the WebSockets that arrive on HTTP/2 and HTTP/3 streams.
type Engine interface {
	// Route validates and classifies a request.
	Route(r *http.Request) (admission.Request, *admission.Refusal)
	// Serve takes ownership of a WebSocket that has completed its handshake. It may block
	// while waiting for the client's first message. When the connection ends, the engine
	// must pass the "remote" argument to Admission.Leave.
	Serve(nc net.Conn, r admission.Request, remote, client netip.Addr)
	// Health returns the frames for a successful WebSocket health check, or a refusal if
	// the node is unhealthy.
	Health() ([]byte, *admission.Refusal)
}

// Link is an HTTP/2 or HTTP/3 connection together with its admission state.
type Link struct {
	Conn    Endpoints
	Counted *admission.Link

	firstRequest *time.Timer // closes the connection if no request arrives in time; nil for HTTP/3
}

// Endpoints provides the local and remote addresses of a connection.
type Endpoints interface {
	LocalAddr() net.Addr
	RemoteAddr() net.Addr
}

// linkKey is the context key for a request's Link.
type linkKey struct{}

// NewContext returns a context that carries l. Handler requires such a context in every
// request.
func (l Link) NewContext(ctx context.Context) context.Context {
	return context.WithValue(ctx, linkKey{}, &l)
}

// Handler serves the requests on HTTP/2 and HTTP/3 connections.
type Handler struct {
	// Immutable.
	engine         Engine
	pages          http.Handler
	maxHeaderBytes func() int

	requests sync.WaitGroup
	inFlight atomic.Int64 // number of requests in progress
}

// NewHandler returns a Handler that passes WebSockets to e and all other requests to the
// given http.Handler. A request is rejected with status 431 if its headers, formatted as
// HTTP/1.1, would exceed maxHeaderBytes.
func NewHandler(e Engine, pages http.Handler, maxHeaderBytes func() int) *Handler {
	return &Handler{engine: e, pages: pages, maxHeaderBytes: maxHeaderBytes}
}

// InFlight returns the number of requests in progress.
func (h *Handler) InFlight() int { return int(h.inFlight.Load()) }

// Wait blocks until all requests have finished.
func (h *Handler) Wait() { h.requests.Wait() }

// ServeHTTP implements http.Handler.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h.requests.Add(1)
	defer h.requests.Done()
	h.inFlight.Add(1)
	defer h.inFlight.Add(-1)
	resp := newResponse(w)
	defer resp.end()
	l := r.Context().Value(linkKey{}).(*Link)
	if l.firstRequest != nil {
		l.firstRequest.Stop()
	}
	if l.Counted.ViaProxy() {
		r = r.WithContext(admission.WithProxy(r.Context()))
	}
	admission.MergeSlashes(r)
	var request admission.Request
	refusal := l.Counted.Check(resp, r)
	if refusal == nil && headerBytes(r) > h.maxHeaderBytes() {
		refusal = admission.RefuseHeaderTooBig
	}
	if refusal == nil {
		request, refusal = h.engine.Route(r)
	}
	switch {
	case refusal != nil:
		l.Counted.Refuse(resp, r, refusal)
		clear(r.Header) // free the headers, because the request stays in memory until the client has read the response
	case request.Fallback:
		client := l.Counted.Client(r)
		r.RemoteAddr = netip.AddrPortFrom(client, 0).String()
		if refusal = l.Counted.Do(r, client, func() { h.pages.ServeHTTP(resp, r) }); refusal != nil {
			l.Counted.Refuse(resp, r, refusal)
		}
	case request.Health:
		h.serveHealth(resp, l, r)
	default:
		h.upgrade(resp, l, request)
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

// serveHealth responds to a WebSocket handshake for /ws/health.
func (h *Handler) serveHealth(w *response, l *Link, r *http.Request) {
	last, refusal := h.engine.Health()
	if refusal != nil {
		l.Counted.Refuse(w, r, refusal)
		return
	}
	w.send(last) // fails only if the client has disconnected
}

// refusalTimeout limits the time for writing the response to a failed login.
const refusalTimeout = 10 * time.Second

// upgrade serves a WebSocket until it has ended.
func (h *Handler) upgrade(w *response, l *Link, request admission.Request) {
	r := request.HTTP
	client := l.Counted.Client(r)
	remote, refusal := l.Counted.Enter(&request, client)
	if refusal != nil {
		l.Counted.Refuse(w, r, refusal)
		return
	}
	defer l.Counted.Exit()
	w.SetReadDeadline(time.Time{}) // clear the timeouts meant for ordinary requests
	w.SetWriteDeadline(time.Time{})
	if refusal := l.Counted.AwaitApproval(&request, remote, client); refusal != nil {
		w.SetWriteDeadline(time.Now().Add(refusalTimeout))
		l.Counted.Refuse(w, r, refusal)
		return
	}
	header := w.Header()
	request.SetSubprotocol(header)
	if request.Deflate {
		header.Set("Sec-WebSocket-Extensions", message.DeflateExtension)
	}
	header["Date"] = nil // omit Date, as the HTTP/1.1 handshake does
	w.WriteHeader(http.StatusOK)
	w.FlushError() // any error is reported by the first read
	nc := newStream(l.Conn, w)
	var serving sync.WaitGroup
	serving.Go(func() { h.engine.Serve(nc, request, remote, client) })
	nc.copyRequestBody(r)
	serving.Wait()
}
