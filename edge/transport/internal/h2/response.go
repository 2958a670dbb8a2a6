package h2

import (
	"net/http"
	"sync"
	"time"
)

// response is an http.ResponseWriter that is safe to use after its handler has returned,
// unlike the writer from net/http, which panics. The wrapper is needed because the engine
// may close a connection from another goroutine at any time.
type response struct {
	http.ResponseWriter
	control *http.ResponseController

	writing sync.Mutex // held during each write
	closed  bool       // guarded by the writing mutex

	mu       sync.Mutex // held while setting a deadline, which never blocks
	finished bool       // guarded by mu
}

func newResponse(w http.ResponseWriter) *response {
	return &response{ResponseWriter: w, control: http.NewResponseController(w)}
}

// Write implements http.ResponseWriter.
func (r *response) Write(b []byte) (int, error) {
	r.writing.Lock()
	defer r.writing.Unlock()
	if r.closed {
		return 0, http.ErrHandlerTimeout
	}
	return r.ResponseWriter.Write(b)
}

// send writes b and flushes it.
func (r *response) send(b []byte) (int, error) {
	r.writing.Lock()
	defer r.writing.Unlock()
	if r.closed {
		return 0, http.ErrHandlerTimeout
	}
	n, err := r.ResponseWriter.Write(b)
	if err == nil {
		err = r.control.Flush()
	}
	return n, err
}

// FlushError supports http.ResponseController.
func (r *response) FlushError() error {
	r.writing.Lock()
	defer r.writing.Unlock()
	if r.closed {
		return http.ErrHandlerTimeout
	}
	return r.control.Flush()
}

// SetReadDeadline supports http.ResponseController.
func (r *response) SetReadDeadline(t time.Time) error {
	return r.set(func() error { return r.control.SetReadDeadline(t) })
}

// SetWriteDeadline supports http.ResponseController. In net/http, a deadline in the past
// always resets the stream. Here, it resets the stream only if a write is in progress.
// Otherwise it just prevents further writes.
func (r *response) SetWriteDeadline(t time.Time) error {
	if !t.IsZero() && t.Before(time.Now()) && r.writing.TryLock() {
		r.closed = true
		r.writing.Unlock()
		return nil
	}
	return r.set(func() error { return r.control.SetWriteDeadline(t) })
}

func (r *response) set(deadline func() error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.finished {
		return http.ErrHandlerTimeout
	}
	return deadline()
}

// stopWrites prevents further writes. If a write is blocked, the stream is reset. Otherwise the
// client receives all data written so far.
func (r *response) stopWrites() {
	r.SetWriteDeadline(past)
	r.writing.Lock()
	defer r.writing.Unlock()
	r.closed = true
}

// end is called when the HTTP handler returns.
func (r *response) end() {
	r.stopWrites()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.finished = true
}

// past is a deadline that has already expired.
var past = time.Unix(1, 0)
