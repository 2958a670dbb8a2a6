package api

import (
	"context"
	"net"
	"net/http"
	"strings"
	"testing"
)

// TestCloseFailsWaitingCalls verifies that neither a call that cannot finish nor a connection
// without a request makes Close miss its deadline.
func TestCloseFailsWaitingCalls(t *testing.T) {
	t.Parallel()
	bearer, key, err := NewKey("all", AnyTenant, Scopes)
	if err != nil {
		t.Fatal(err)
	}
	c := &cluster{held: make(chan func(), 1)}
	s, url := serveKeys(t, Config{}, c, key)
	unused, err := net.Dial("tcp", strings.TrimPrefix(url, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	defer unused.Close()
	closed := make(chan error, 1)
	go func() {
		defer (<-c.held)()
		ctx, cancel := context.WithTimeout(t.Context(), firstRequestTime+abortTime)
		defer cancel()
		closed <- s.Close(ctx)
	}()
	code, body := post(t, url+"/v1/publish", bearer, `{"tenant":"demo","channel":"news","data":1}`)
	if code != http.StatusServiceUnavailable || !strings.Contains(body, "shutting down") {
		t.Fatalf("got %d %s, want 503 because of the shutdown", code, body)
	}
	if err := <-closed; err != nil {
		t.Errorf("Close: got %v, want no error", err)
	}
	if got := c.noted(&c.reports); len(got) > 0 {
		t.Errorf("got the reports %q, want none", got)
	}
}
