package soak

import (
	"context"
	"net"

	"hawser/edge/client"
	appv1 "hawser/proto/app/v1"
	"hawser/proto/support/ticks"
	"hawser/sim/testbed"
	"hawser/sim/testbed/ledger"
)

// A probe presents one of the shared keys to a node, and returns nil if the node accepts it.
type probe func(*run, context.Context, *testbed.Node, keys) error

var probes = map[string]probe{"API key": (*run).probeAPIKey, "signing secret": (*run).probeSecret}

func (r *run) probeAPIKey(ctx context.Context, n *testbed.Node, k keys) error {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	return r.call(ctx, n, k.api, "publish", &appv1.PublishRequest{Tenant: unregisteredTenant, Channel: "live.probe", Data: []byte("1")}, nil)
}

func (r *run) probeSecret(ctx context.Context, n *testbed.Node, k keys) error {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	cfg := r.sdkConfig(unregisteredTenant, func() keys { return k })
	cfg.Dial = func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, n.Edge)
	}
	sdk, err := client.New(cfg)
	if err != nil {
		return err
	}
	defer sdk.Close(ctx)
	return sdk.Connect(ctx)
}

// checkAccepted checks that all running nodes accept new keys. That also shows that the probes work.
func (r *run) checkAccepted(ctx context.Context, k keys) {
	for _, n := range r.regions[0].Nodes() {
		for _, try := range probes {
			if n.Process().Running() {
				r.require(ctx, "P16", func() error { return try(r, ctx, n, k) })
			}
		}
	}
}

// watchRevoked presents revoked keys to every node until the end of the step. It bypasses the load
// balancer, because a node that was down must refuse them even before it is ready.
func (r *run) watchRevoked(k keys) {
	for _, n := range r.regions[0].Nodes() {
		for name, try := range probes {
			r.probing.start(func(ctx context.Context) {
				for try(r, ctx, n, k) != nil {
					if !ticks.Sleep(ctx, pollInterval) {
						return
					}
				}
				r.ledger.Report(ledger.Revocation, "%s has accepted a revoked %s after hawser config had returned", n.ID, name)
			})
		}
	}
}
