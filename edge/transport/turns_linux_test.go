package transport

import (
	"strings"
	"testing"

	handoverv1 "hawser/proto/support/handover/v1"
)

// TestTurns_UpgradeCarriesPlainWaiters verifies that the next process serves a request that was waiting for its turn.
func TestTurns_UpgradeCarriesPlainWaiters(t *testing.T) {
	old := newBusyRig(t, "poll", func(*Config) {})
	old.useAllTurns()
	_, outcome := old.startWaiting(clientRequest)
	carrier, _ := old.server.Carrier()
	defer carrier.PauseAccepting()()
	var state handoverv1.Process
	frozen := carrier.Freeze(t.Context())
	frozen.Export(&state, nil)
	frozen.Release()

	next, _ := newRig(t, "poll", rigOptions{second: true}).server.Carrier()
	adopted, _ := next.Adopt(&state, nil)
	adopted.Thaw()
	wantOutcome(t, outcome(), "101")
}

// TestTurns_UpgradeEndsTLSWaits verifies that an upgrade does not wait for the queue of TLS sockets.
func TestTurns_UpgradeEndsTLSWaits(t *testing.T) {
	r := newBusyRig(t, overTLS, func(*Config) {})
	r.useAllTurns()
	window := r.server.TurnStats().Window
	var outcomes []func() string
	for range window + 3 {
		_, outcome := r.startWaiting(clientRequest)
		outcomes = append(outcomes, outcome)
	}
	carrier, _ := r.server.Carrier()
	defer carrier.PauseAccepting()()
	r.until("no handshake is left", func() bool { return carrier.Handshakes() == 0 })
	admitted := 0
	for _, outcome := range outcomes {
		if strings.HasPrefix(outcome(), "101") {
			admitted++
		}
	}
	if dropped := r.server.TLSStats().QueueFull; admitted != window || dropped != 3 {
		t.Errorf("got %d admitted and %d dropped clients, want %d and 3", admitted, dropped, window)
	}
}
