package admission

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"hawser/proto/cause"
)

const (
	// An EventSource reconnects after minRetry plus a random part of retrySpread, so that
	// the clients of a lost node do not all return at once.
	minRetry    = time.Second
	retrySpread = 2 * time.Second
)

// AppendRetry appends the line that tells an EventSource to wait at least floor before it
// reconnects.
func AppendRetry(b []byte, floor time.Duration) []byte {
	return fmt.Appendf(b, "retry: %d\n", (floor + minRetry + rand.N(retrySpread)).Milliseconds())
}

// SetStreamHeaders sets the response headers of an event stream.
func SetStreamHeaders(h http.Header, mediaType string) {
	h.Set("Content-Type", mediaType)
	h.Set("Cache-Control", "no-store, no-transform") // a compressing proxy would buffer the events
	h.Set("X-Accel-Buffering", "no")                 // nginx buffers responses by default
	h.Set("X-Content-Type-Options", "nosniff")
}

// RefuseStream responds to a request of an event stream with a refusal.
//
// An EventSource never reconnects after a status other than 200 (WHATWG HTML §9.2.3). If the
// refusal is temporary, it therefore gets a stream that has only a delay and the reason.
func (a *Admission) RefuseStream(w http.ResponseWriter, r *http.Request, refusal *Refusal) {
	allowed := a.setCORS(w.Header(), r)
	switch {
	case allowed && r.Method == http.MethodOptions: // the request that follows learns the reason
		AnswerPreflight(w, r)
	case allowed && refusal.RetryAfter > 0 && r.Method == http.MethodGet && StreamType(r) == TypeEvents:
		SetStreamHeaders(w.Header(), TypeEvents)
		w.WriteHeader(http.StatusOK)
		w.Write(fmt.Appendf(AppendRetry(nil, refusal.delay()), "event: close\ndata: {\"code\":%d,\"reason\":%q}\n\n", cause.Overload, refusal.Reason))
	default:
		refusal.Answer(w)
	}
}

// farewell returns the last bytes for a refused client. r is nil if no request arrived.
func (a *Admission) farewell(r *http.Request, refusal *Refusal) []byte {
	if r == nil || !wantsStream(r) {
		return refusal.farewell(r)
	}
	w := &bufferedResponse{header: make(http.Header)}
	a.RefuseStream(w, r, refusal)
	response := http.Response{ProtoMajor: 1, ProtoMinor: 1, StatusCode: cmp.Or(w.status, http.StatusOK), Header: w.header,
		ContentLength: int64(w.Len()), Body: io.NopCloser(&w.Buffer), Close: true}
	var b bytes.Buffer
	response.Write(&b) // writing to a buffer cannot fail
	return b.Bytes()
}

// bufferedResponse is an http.ResponseWriter for a socket that net/http does not serve.
type bufferedResponse struct {
	bytes.Buffer
	header http.Header
	status int
}

// Header implements http.ResponseWriter.
func (b *bufferedResponse) Header() http.Header { return b.header }

// WriteHeader implements http.ResponseWriter.
func (b *bufferedResponse) WriteHeader(status int) { b.status = status }

// arrivedBytes is how much of a request RefuseAtOnce reads: the default limit of a header.
const arrivedBytes = 24 << 10

var arrivedBuffers = sync.Pool{New: func() any { return new([arrivedBytes]byte) }}

// RefuseAtOnce returns the response for a plain TCP socket that Enter neither counted nor
// held. It never waits for the request. During a flood the request has usually arrived while
// the socket waited to be accepted, so most EventSources are still told to reconnect.
func (a *Admission) RefuseAtOnce(in Entry, descriptor int) []byte {
	buf := arrivedBuffers.Get().(*[arrivedBytes]byte)
	defer arrivedBuffers.Put(buf)
	head := readArrived(descriptor, buf[:])
	if in.Proxied {
		_, size, _ := ParseProxy(head) // after an error, head is not a request either
		head = head[size:]
	}
	if bytes.Contains(head, []byte(TypeEvents)) {
		if r, refusal := parseRequest(head); refusal == nil && wantsStream(r) {
			return a.farewell(r, in.refusal)
		}
	}
	return in.refusal.response("")
}
