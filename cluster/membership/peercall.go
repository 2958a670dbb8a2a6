package membership

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	"hawser/cluster/nodecall"
	"hawser/cluster/ring"
)

// Limits of CallPeer. The largest request proposes settings with their files, and the largest response
// contains a whole table.
const (
	maxCallBytes     = ring.MaxAllSettingsBytes
	maxResponseBytes = 2 * ring.MaxAllTenantsBytes
)

var errNotMember = errors.New("the calling node is not a member of the cluster")

// HandleCalls adds a POST route to the peer API for another component of the node. Only nodes in
// the ring can call it. If the handler returns an error, CallPeer returns the error's text.
func (m *Member) HandleCalls(path string, handle func(request []byte) ([]byte, error)) {
	m.HandleCallsFrom(path, func(_ context.Context, _ string, request []byte) ([]byte, error) {
		return handle(request)
	})
}

// HandleCallsFrom is like HandleCalls, but also passes the request's context and the calling node.
func (m *Member) HandleCallsFrom(
	path string,
	handle func(ctx context.Context, caller string, request []byte) ([]byte, error),
) {
	m.server.Handler.(*http.ServeMux).HandleFunc("POST "+path, func(w http.ResponseWriter, r *http.Request) {
		caller := callingNode(r)
		if m.View().Node(caller) == nil {
			// A removed node may still have a valid certificate, but it must not receive new secrets.
			// The status is temporary, because this node's ring may not show a new member yet.
			http.Error(w, errNotMember.Error(), http.StatusServiceUnavailable)
			return
		}
		body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxCallBytes))
		if err == nil {
			body, err = handle(r.Context(), caller, body)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		w.Header().Set("Content-Type", "application/octet-stream")
		_, _ = w.Write(body) // if the write fails, the calling node retries
	})
}

// CallPeer sends a request to a route that another node has added with HandleCalls, and returns
// the response. It is a nodecall.Transport.
func (m *Member) CallPeer(ctx context.Context, node, path string, request []byte) ([]byte, error) {
	response, err := m.requestPeer(ctx, http.MethodPost, node, path, request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxResponseBytes))
	switch {
	case err != nil:
		return nil, err
	case response.StatusCode == http.StatusNotFound:
		return nil, fmt.Errorf("%s: %w", path, nodecall.ErrNotServed)
	case response.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("the node responded with %s: %.200q", response.Status, bytes.TrimSpace(body))
	}
	return body, nil
}
