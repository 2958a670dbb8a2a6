package h2

import (
	"net/http"
	"sync"
	"time"
)

// response is an answer that may be used after its handler has returned: what net/http
// gives panics then, and connections end on other goroutines than they are served on.
type response struct {
	http.ResponseWriter
	control *http.ResponseController

	writing sync.Mutex // held during each write
	closed  bool       // guarded by writing

	mu   sync.Mutex // held to set deadlines, which never blocks
	over bool       // guarded by mu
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

// send writes b at once.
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

// FlushError is for http.ResponseController.
func (r *response) FlushError() error {
	r.writing.Lock()
	defer r.writing.Unlock()
	if r.closed {
		return http.ErrHandlerTimeout
	}
	return r.control.Flush()
}

// SetReadDeadline is for http.ResponseController.
func (r *response) SetReadDeadline(t time.Time) error {
	return r.set(func() error { return r.control.SetReadDeadline(t) })
}

// SetWriteDeadline is for http.ResponseController. One that is over ends the stream only
// while a write waits for the client: net/http would do it always.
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
	if r.over {
		return http.ErrHandlerTimeout
	}
	return deadline()
}

// seal lets no more be written. A write that waits for the client ends the stream; without
// one, the client gets all that was written.
func (r *response) seal() {
	r.SetWriteDeadline(past)
	r.writing.Lock()
	defer r.writing.Unlock()
	r.closed = true
}

// end is called when the handler returns.
func (r *response) end() {
	r.seal()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.over = true
}

// past is a deadline that is over.
var past = time.Unix(1, 0)
