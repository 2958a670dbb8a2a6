package membership

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"hawser/cluster/nodecall"
)

func TestCallPeerDistinguishesMissingRoutes(t *testing.T) {
	server := httptest.NewServer(http.NewServeMux())
	defer server.Close()
	transport := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("tcp", server.Listener.Addr().String())
	}}
	defer transport.CloseIdleConnections()
	m := &Member{server: server.Config, peers: &http.Client{Transport: transport}}
	m.HandleCalls("/echo", func(request []byte) ([]byte, error) { return request, nil })
	m.HandleCalls("/fail", func([]byte) ([]byte, error) { return nil, errors.New("no room") })

	if got, err := m.CallPeer(t.Context(), "n2", "/echo", []byte("hello")); err != nil || string(got) != "hello" {
		t.Errorf("got %q and %v, want the request", got, err)
	}
	if _, err := m.CallPeer(t.Context(), "n2", "/fail", nil); err == nil || errors.Is(err, nodecall.ErrNotServed) || !strings.Contains(err.Error(), "no room") {
		t.Errorf("got %v, want the handler's error", err)
	}
	if _, err := m.CallPeer(t.Context(), "n2", "/newer", nil); !errors.Is(err, nodecall.ErrNotServed) {
		t.Errorf("got %v, want ErrNotServed", err)
	}
}
