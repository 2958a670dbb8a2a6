package transport

import (
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"hawser/edge/transport/admission"
)

const (
	// maxKept is the number of backend connections that stay open between requests. Further
	// connections are closed after each response.
	maxKept = 512
	// keptIdleTimeout is how long such a connection may be idle. It exceeds the idle timeouts of
	// common HTTP clients, so that the server rarely closes a connection as a request is sent.
	keptIdleTimeout = 2 * time.Minute
)

// webConnKey is the context key for a request's *webConn.
type webConnKey struct{}

// keepAlive decides which HTTP/1.1 connections stay open after a response. Only a backend's
// connection does. Any other connection is closed, because its next request would bypass the
// admission limits or might be a WebSocket handshake, which only the engine can handle. A proxy
// may send any client's request next, so its connections are closed as well.
type keepAlive struct {
	next      http.Handler
	admission *admission.Admission
	kept      atomic.Int64
}

// ServeHTTP implements http.Handler.
func (k *keepAlive) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	admission.MergeSlashes(r) // net/http has parsed the request again
	slot := &webConnOf(r).kept
	if slot.isHeld() && admission.NeedsEngine(r) {
		// The peer is a proxy that does not identify itself. Closing the connection without a
		// response makes it repeat the request on a new connection (RFC 9112 §9.3.1).
		panic(http.ErrAbortHandler)
	}
	if k.admission.Draining() || admission.HasForwardingHeader(r) || !k.admission.IsBackend(r) || !slot.acquire(&k.kept) {
		w.Header().Set("Connection", "close")
	}
	if r.RequestURI != "*" { // "OPTIONS *" gets an empty response, as it does from net/http
		k.next.ServeHTTP(w, r)
	}
}

// keptSlot is a connection's place among the maxKept connections that stay open.
type keptSlot struct {
	mu       sync.Mutex
	count    *atomic.Int64 // guarded by mu; the counter that includes this slot, if any
	released bool          // guarded by mu
}

func (s *keptSlot) isHeld() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.count != nil
}

// acquire reports whether the connection has a place, taking one if necessary.
func (s *keptSlot) acquire(count *atomic.Int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.count != nil || s.released {
		return !s.released
	}
	if count.Add(1) > maxKept {
		count.Add(-1)
		return false
	}
	s.count = count
	return true
}

// release frees the place for good. It may be called more than once.
func (s *keptSlot) release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.count != nil && !s.released {
		s.count.Add(-1)
	}
	s.released = true
}
