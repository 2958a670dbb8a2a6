package sse

import (
	"bytes"
	"fmt"
	"net/http"
	"strconv"
	"time"
)

// StatusPrefix is the start of every HTTP/1 response.
const StatusPrefix = "HTTP/1."

// response is an http.ResponseWriter that encodes an HTTP/1 response into a buffer. The connection
// closes after the response.
type response struct {
	header     http.Header // nil once the head has been written
	unsent     []byte
	chunked    bool // false for HTTP/1.0, where the body ends with the connection
	prefixSent bool // the client has already received StatusPrefix
	finished   bool
}

// Header implements http.ResponseWriter.
func (r *response) Header() http.Header { return r.header }

// WriteHeader implements http.ResponseWriter.
func (r *response) WriteHeader(status int) {
	if r.header == nil {
		return
	}
	minor := 0
	if r.chunked {
		minor = 1
		r.header.Set("Transfer-Encoding", "chunked")
	}
	r.header.Set("Connection", "close")
	r.header.Set("Date", time.Now().UTC().Format(http.TimeFormat))
	b := bytes.NewBuffer(r.unsent)
	fmt.Fprintf(b, "%s%d %d %s\r\n", StatusPrefix, minor, status, http.StatusText(status))
	r.header.Write(b) // writing to a buffer cannot fail
	r.header, r.unsent = nil, append(b.Bytes(), "\r\n"...)
}

// Write implements http.ResponseWriter.
func (r *response) Write(b []byte) (int, error) {
	r.WriteHeader(http.StatusOK)
	switch {
	case r.finished, len(b) == 0:
	case r.chunked:
		r.unsent = append(strconv.AppendInt(r.unsent, int64(len(b)), 16), "\r\n"...)
		r.unsent = append(append(r.unsent, b...), "\r\n"...)
	default:
		r.unsent = append(r.unsent, b...)
	}
	return len(b), nil
}

// finish ends the body.
func (r *response) finish() {
	if r.chunked && !r.finished {
		r.unsent = append(r.unsent, "0\r\n\r\n"...)
	}
	r.finished = true
}

// sendTo writes as much as the socket accepts, and reports whether nothing is left.
func (r *response) sendTo(s Socket) (complete bool) {
	if len(r.unsent) > 0 && r.prefixSent {
		r.unsent, r.prefixSent = r.unsent[len(StatusPrefix):], false
	}
	if len(r.unsent) > 0 {
		r.unsent = r.unsent[s.Send(r.unsent):]
	}
	if len(r.unsent) == 0 {
		r.unsent = nil
	}
	return r.unsent == nil
}
