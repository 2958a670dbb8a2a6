package transport

import (
	"runtime"
	"testing"

	"hawser/edge/transport/admission"
)

// TestGoroutines: a Server says how many its clients need.
func TestGoroutines(t *testing.T) {
	eachEngine(t, func(t *testing.T, engine string) {
		const clients = 20
		r := newRig(t, engine, rigOptions{})
		grown := func(what string, ours int, connect func()) {
			t.Helper()
			all, told := runtime.NumGoroutine(), r.server.Goroutines()
			for range clients {
				connect()
			}
			// One more or less for each client would be as many as there are clients. Others, of
			// the runtime too, come and go.
			r.until(what, func() bool {
				off := runtime.NumGoroutine() - all - ours*clients - (r.server.Goroutines() - told)
				return 2*max(off, -off) < clients
			})
		}
		grown("what WebSockets need", 0, func() { r.connected(t) })
		// The client of this test has two goroutines for each answer.
		grown("what event streams need", 2, func() {
			r.listen(t, "POST", "/ws/demo", admission.TypeEvents, `[{"id":1,"connect":{}}]`).want(`"connected":{`)
		})
	})
}
