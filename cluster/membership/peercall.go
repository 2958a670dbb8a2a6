package membership

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
)

// maxCallBytes limits the request and the response of CallPeer.
const maxCallBytes = 1 << 20

// HandleCalls adds a POST route to the peer API for another component of the node. If the
// handler returns an error, CallPeer returns the error's text.
func (m *Member) HandleCalls(path string, handle func(request []byte) ([]byte, error)) {
	m.server.Handler.(*http.ServeMux).HandleFunc("POST "+path, func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxCallBytes))
		if err == nil {
			body, err = handle(body)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		w.Header().Set("Content-Type", "application/octet-stream")
		_, _ = w.Write(body) // if the write fails, the calling node retries
	})
}

// CallPeer sends a request to a route that another node has added with HandleCalls, and returns
// the response.
func (m *Member) CallPeer(ctx context.Context, node, path string, request []byte) ([]byte, error) {
	response, err := m.requestPeer(ctx, http.MethodPost, node, path, request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxCallBytes))
	switch {
	case err != nil:
		return nil, err
	case response.StatusCode == http.StatusNotFound:
		return nil, fmt.Errorf("the node does not serve %s; it has different settings or runs an older release", path)
	case response.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("the node responded with %s: %.200q", response.Status, bytes.TrimSpace(body))
	}
	return body, nil
}
