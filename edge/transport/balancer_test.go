package transport

import (
	"net/http"
	"testing"
	"time"

	"hawser/edge/transport/admission"
)

// TestHealthAtLimits verifies that a full or rate-limited node still serves health checks.
// Refused clients must make the node saturated, but health checks must not.
func TestHealthAtLimits(t *testing.T) {
	for name, limits := range map[string]admission.Limits{
		"full": {MaxConns: 1},
		"rate": {AcceptRate: 1, AcceptBurst: 1},
	} {
		for _, engine := range []string{"auto", "goroutine"} {
			t.Run(name+"/"+engine, func(t *testing.T) {
				r := newRig(t, engine, rigOptions{edge: func(c *Config) { c.Limits = limits; quickClose(c) }})
				r.connected(t)
				for range 3 {
					got := r.get("GET /ws/health HTTP/1.1\nHost: x\n\n")
					if got.StatusCode != http.StatusOK || got.Header.Get("Access-Control-Allow-Origin") != "*" {
						t.Errorf("%s: got %s with headers %v, want 200 with Access-Control-Allow-Origin: *",
							engine, got.Status, got.Header)
					}
				}
				if name == "rate" && r.server.Saturated(time.Now()) {
					t.Errorf("%s: health checks have made the node saturated", engine)
				}
				r.until("a refused client makes the node saturated", func() bool {
					before := time.Now()
					return r.get("GET /ws/demo HTTP/1.1\nHost: x\n\n").StatusCode == http.StatusServiceUnavailable &&
						r.server.Saturated(before)
				})
				if got := r.server.Saturated(time.Now().Add(time.Minute)); got != (name == "full") {
					t.Errorf("%s: a minute later, saturated is %t", engine, got)
				}
			})
		}
	}
}
