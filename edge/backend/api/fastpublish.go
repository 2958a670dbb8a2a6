package api

import (
	"context"
	"io"
	"net/http"

	appv1 "hawser/proto/app/v1"
)

// maxSimpleBytes is the size limit for a request that servePublish handles. The buffer for
// such a request is allocated before the body arrives.
const maxSimpleBytes = 16 << 10

// Header values that all responses share. They must not be modified.
var (
	acceptedEncodings = []string{"gzip"}
	jsonContentType   = []string{jsonType}
)

// isSimplePublish reports whether r is a small, uncompressed JSON request to /v1/publish
// that does not use any feature of the Connect protocol.
func isSimplePublish(r *http.Request) bool {
	isSmall := r.ContentLength > 0 && r.ContentLength <= maxSimpleBytes
	if r.URL.Path != shortPath+"publish" || !isSmall {
		return false
	}
	return !isRPCClient(r) && r.Header["Content-Encoding"] == nil && r.Header["Connect-Timeout-Ms"] == nil
}

// servePublish serves a request for which isSimplePublish is true. It sends the same
// response as package connect, without the allocations that the other protocols need.
//
// If the body cannot be read, servePublish returns false without responding. The caller
// must then pass r to package connect, which receives the same error and reports it.
func (s *Server) servePublish(ctx context.Context, x *exchange, r *http.Request) (served bool) {
	raw := make([]byte, r.ContentLength)
	if err := readBody(r.Body, raw); err != nil {
		r.Body = failedBody{r.Body, err}
		return false
	}
	x.received = true
	header := x.Header()
	header["Accept-Encoding"] = acceptedEncodings
	response, err := s.execute(ctx, x, raw)
	if err != nil {
		s.recordFailure(&x.caller, err)
		s.reject(x, r, err)
		return true
	}
	header["Content-Type"] = jsonContentType
	text := appendPublishResponse(make([]byte, 0, 64), response.message.(*appv1.PublishResponse))
	_, _ = x.Write(text) // fails if the caller has disconnected
	return true
}

// readBody fills raw and then waits for the end of the body, because HTTP/2 reports there
// that a body is longer than its Content-Length.
func readBody(body io.Reader, raw []byte) error {
	if _, err := io.ReadFull(body, raw); err == io.EOF {
		return io.ErrUnexpectedEOF
	} else if err != nil {
		return err
	}
	_, err := io.Copy(io.Discard, body)
	return err
}

// failedBody is a request body that repeats a read error.
type failedBody struct {
	io.Closer
	err error
}

// Read implements io.Reader.
func (b failedBody) Read([]byte) (int, error) { return 0, b.err }
