//go:build slow

package transport

import (
	"testing"

	"hawser/actors"
	"hawser/edge/transport/admission"
)

// TestEventStreamPings verifies that an idle event stream stays open and sends heartbeats
// for load balancers.
func TestEventStreamPings(t *testing.T) {
	eachEngine(t, func(t *testing.T, engine string) {
		r := newRig(t, engine, rigOptions{
			actors: func(c *actors.Config) { c.PingInterval, c.PongTimeout = 50e6, 20e6 },
		})
		l := r.listen(t, "POST", "/ws/demo", admission.TypeEvents, `{"id":1,"connect":{}}`)
		l.want("connected")
		for signs := 0; signs < 5 && l.lines.Scan(); {
			if l.lines.Text() == ":" {
				signs++
			}
		}
		if n := r.system.Conns(); n != 1 {
			t.Errorf("got %d connections, want 1", n)
		}
	})
}
