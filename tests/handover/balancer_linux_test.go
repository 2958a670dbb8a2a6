//go:build slow

package handover

import (
	"context"
	"net"
	"sync/atomic"
	"testing"

	"hawser/edge/client"
	"hawser/tests/harness"
)

// TestBalancerReturnsClient upgrades the node of an SDK client that cannot be carried, behind a load
// balancer that sends the moving client back to that node.
func TestBalancerReturnsClient(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name          string
		returns       int64
		moved, closed int
	}{
		{name: "three times", returns: 3, moved: 1},
		{name: "always", returns: 1000, closed: 1},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			_, nodes := startPair(t, harness.HawserBinary(t), "--cluster.placement=accept",
				"--cluster.public_url=wss://balancer.test")
			var dials atomic.Int64
			harness.DialSDK(t, nodes["n2"].Process, client.Config{
				URL: "wss://balancer.test/ws/demo",
				TLS: tls12(cbcSuite),
				Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
					if address != "balancer.test:443" {
						t.Errorf("the client bypassed the balancer and dialed %s", address)
					}
					to := nodes["n2"]
					if dials.Add(1) > 1+tc.returns {
						to = nodes["n1"]
					}
					return new(net.Dialer).DialContext(ctx, network, to.Edge)
				},
				OnState: func(_ context.Context, change client.StateChange) {
					if tc.closed == 0 && change.From == client.Connected && change.To != client.Closed {
						t.Errorf("the client was disconnected: %v", change.Err)
					}
				},
			})
			if got := nodes["n2"].upgrade(0, tc.closed).Moved; got != tc.moved {
				t.Errorf("the upgrade reports %d moved clients, want %d", got, tc.moved)
			}
		})
	}
}
