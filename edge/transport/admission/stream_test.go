package admission

import (
	"net/http/httptest"
	"testing"
)

// TestWantsStream verifies which requests are for an event stream. A simple request from a
// monitoring tool must not open one.
func TestWantsStream(t *testing.T) {
	for _, c := range []struct {
		method, accept, upgrade string
		want                    bool
	}{
		{"GET", "text/event-stream", "", true},
		{"GET", "*/*, application/X-NDJSON", "", true},
		{"POST", "", "", true},
		{"OPTIONS", "", "", true},
		{"GET", "text/event-stream", "websocket", false},
		{"GET", "text/event-stream", "h2c, WebSocket", false},
		{"GET", "text/event-stream", "h2c", true},
		{"POST", "", "h2c", true},
		{"GET", "text/html", "", false},
		{"HEAD", "text/event-stream", "", false},
		{"DELETE", "text/event-stream", "", false},
	} {
		r := httptest.NewRequest(c.method, "/ws/demo", nil)
		r.Header.Set("Accept", c.accept)
		if c.upgrade != "" {
			r.Header.Set("Upgrade", c.upgrade)
		}
		if got := wantsStream(r); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
