package transport

import (
	"runtime"
	"testing"

	"hawser/edge/transport/admission"
)

// TestGoroutines verifies that Server.Goroutines matches the number of goroutines that the
// clients actually use.
func TestGoroutines(t *testing.T) {
	eachSocket(t, func(t *testing.T, engine string) {
		const clients = 20
		r := newRig(t, engine, rigOptions{})
		grown := func(what string, ours int, connect func()) {
			t.Helper()
			all, told := runtime.NumGoroutine(), r.server.Goroutines()
			for range clients {
				connect()
			}
			// A miscount of one goroutine per client would make the total wrong by the
			// number of clients. Smaller differences are tolerated, because unrelated
			// goroutines start and exit during the test.
			r.until(what, func() bool {
				off := runtime.NumGoroutine() - all - ours*clients - (r.server.Goroutines() - told)
				return 2*max(off, -off) < clients
			})
		}
		grown("what WebSockets need", 0, func() { r.connected(t) })
		// The test's HTTP client uses two goroutines for each response.
		grown("what event streams need", 2, func() {
			r.listen(t, "POST", "/ws/demo", admission.TypeEvents, `[{"id":1,"connect":{}}]`).want(`"connected":{`)
		})
	})
}
