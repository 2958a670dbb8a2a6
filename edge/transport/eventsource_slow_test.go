//go:build slow

package transport

import (
	"net/http"
	"regexp"
	"testing"

	"hawser/edge/transport/admission"
	"hawser/proto/cause"
)

// TestEventStreamLimits verifies that an event stream counts as one connection, and that
// open streams still accept commands when a limit is reached. At the limit, a new
// EventSource is instructed to reconnect, and other new clients get an error status.
func TestEventStreamLimits(t *testing.T) {
	eachWay(t, func(t *testing.T, way string) {
		for refusal, limits := range map[*admission.Refusal]admission.Limits{
			admission.RefuseFull:  {MaxConns: 2},
			admission.RefusePerIP: {MaxConnsPerIP: 2},
		} {
			t.Run(refusal.Reason, func(t *testing.T) {
				limits.Origins = []string{appOrigin}
				r := newRig(t, way, rigOptions{edge: func(c *Config) { c.Limits = limits }})
				first := r.listen(t, "POST", "/ws/demo", admission.TypeLines, connectCommand)
				second := r.listen(t, "GET", "/ws/demo?channel=chat", admission.TypeEvents, "")
				first.want("connected")
				for range 25 { // would exceed the allowance if finished commands were still counted
					if status := first.command(pingCommand); status != http.StatusNoContent {
						t.Fatalf("a command at the limit: got %d, want 204", status)
					}
					first.want("pong")
				}
				if n := r.counts.refusedAs(refusal); n != 0 {
					t.Errorf("counted %d refusals, want none", n)
				}
				response, body := r.fetch(t, "GET", "/ws/demo?channel=chat")
				ok, _ := regexp.MatchString(`^retry: \d{4,5}\nevent: close\ndata: .*"`+refusal.Reason+`"}\n\n$`, body)
				if !ok || response.StatusCode != 200 || response.Header.Get("Content-Type") != admission.TypeEvents {
					t.Errorf("an EventSource: got %s %v %q, want 200 and retry", response.Status, response.Header, body)
				}
				if way != overHTTP2 || refusal != admission.RefuseFull {
					// In the excluded case, the node has asked the bridge to use a new connection.
					response, _ := r.fetch(t, "POST", "/ws/demo")
					if response.StatusCode != refusal.Status || response.Header.Get("Retry-After") == "" {
						t.Errorf("an SDK: got %s %v, want %d with Retry-After",
							response.Status, response.Header, refusal.Status)
					}
				}
				second.want("connected")
				for _, c := range r.system.Snapshot() {
					c.Kick(cause.Shutdown, 0)
				}
				r.until("everything is counted out", func() bool {
					return r.sockets() == 0 && r.server.Sockets() >= 0 && r.server.admission.Held() == 0
				})
			})
		}
	})
}
