package node

import (
	"errors"
	"log/slog"
	"net"
	"testing"
)

// TestFailedStartupClosesComponents verifies that NATS, which is opened before the peer port, is
// closed if opening that port fails or panics.
func TestFailedStartupClosesComponents(t *testing.T) {
	errListen := errors.New("cannot listen")
	for _, panics := range []bool{false, true} {
		cfg := memberConfig(t, "first")
		opened := 0
		host := Host{Listen: func(network, address string) (net.Listener, error) {
			if opened++; opened <= 2 { // the client port and the admin port
				return net.Listen(network, address)
			}
			if panics {
				panic(errListen)
			}
			return nil, errListen
		}}
		n, err := NewOn(host, cfg, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		var reason any
		func() {
			defer func() { reason = recover() }()
			err = n.Run(t.Context())
		}()
		if panics && reason != errListen || !panics && !errors.Is(err, errListen) {
			t.Fatalf("panics %t: got the error %v and the panic %v", panics, err, reason)
		}
		if n.fabric().Ready() == nil {
			t.Errorf("panics %t: NATS is still open", panics)
		}
	}
}
