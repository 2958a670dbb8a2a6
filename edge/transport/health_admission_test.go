package transport

import (
	"net/http"
	"testing"

	"hawser/edge/transport/admission"
)

// TestAdmissionHealth verifies the check with which an SDK tells a node that turns clients away from a
// proxy that blocks WebSockets.
func TestAdmissionHealth(t *testing.T) {
	r := newRig(t, "auto", rigOptions{edge: func(c *Config) { c.Limits = admission.Limits{MaxConns: 2}; quickClose(c) }})
	responds := func(status int) func() bool {
		return func() bool {
			got := r.get("GET /ws/health?admission HTTP/1.1\nHost: x\nConnection: close\n\n")
			return got.StatusCode == status && got.Header.Get("Access-Control-Allow-Origin") == "*"
		}
	}
	r.until("a node with capacity passes", responds(http.StatusOK))
	r.until("the check's socket no longer counts", func() bool { return r.server.Sockets() == 0 })
	r.connected(t)
	r.connected(t)
	r.until("a full node fails", responds(http.StatusServiceUnavailable))
}
