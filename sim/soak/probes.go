package soak

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"hawser/edge/client"
	"hawser/edge/client/app"
	"hawser/proto/support/ticks"
	"hawser/sim/testbed"
	"hawser/sim/testbed/ledger"
)

const (
	// watchInterval is the time between two attempts to use an invalid credential on one node.
	watchInterval = 100 * time.Millisecond
	// visitTimeout limits a client's login together with its requests.
	visitTimeout = 10 * time.Second
)

// tenantKeys are credentials that are presented for a tenant of the first region.
type tenantKeys struct {
	tenant string
	keys   keys
}

// invalidKeys are credentials that no node may accept.
type invalidKeys struct {
	tenantKeys
	guarantee string
	owner     string // completes "accepted ... credential"
}

// probe presents one credential to one node.
type probe struct {
	entrance string
	try      func(context.Context) error // returns nil if the node accepts the credential
	link     *link                       // nil if each attempt opens a new connection
}

// probes returns a probe for each entrance that takes one of the keys, and one for a client's login.
func (r *run) probes(n *testbed.Node, k tenantKeys) (all []probe) {
	g := r.regions[0]
	feeds := []*feed{
		r.newFeed(g, k.tenant, "live.probe", ledger.Feed{Class: ledger.Fire}),
		r.newFeed(g, k.tenant, "feed.probe", ledger.Feed{Class: ledger.History}),
	}
	for _, e := range entrances {
		if i := slices.IndexFunc(feeds, e.carries); i >= 0 && k.keys[e.credential] != "" {
			l := r.linkTo(g, route{e, n, k.tenant, k.keys[e.credential]})
			all = append(all, probe{
				e.name,
				func(ctx context.Context) error { return l.send(ctx, feeds[i].call(1, e.metadataOf(1))) },
				l,
			})
		}
	}
	if k.keys[signingSecret] != "" {
		all = append(all, probe{entrance: "a client's login", try: func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
			defer cancel()
			return r.visit(ctx, n, k, nil)
		}})
	}
	return all
}

// visit connects an SDK to a node, and then calls act unless it is nil.
func (r *run) visit(
	ctx context.Context,
	n *testbed.Node,
	k tenantKeys,
	act func(context.Context, *client.Client) error,
) error {
	ctx, cancel := context.WithTimeout(ctx, visitTimeout)
	defer cancel()
	cfg := r.sdkConfig(k.tenant, func() keys { return k.keys })
	cfg.Token = func(_ context.Context, reason client.TokenReason) (string, error) {
		if reason == client.TokenRejected { // the SDK would otherwise retry until the timeout
			return "", client.ErrUnauthorized
		}
		return k.keys.token(k.tenant, "visitor"), nil
	}
	cfg.Dial = func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, n.Edge)
	}
	sdk, err := client.New(cfg)
	if err != nil {
		return err
	}
	defer sdk.Close(ctx)
	if err := sdk.Connect(ctx); err != nil || act == nil {
		return err
	}
	return act(ctx, sdk)
}

// onRunningNodes calls check for all running nodes of the first region at once, and waits for the calls.
func (r *run) onRunningNodes(check func(*testbed.Node)) {
	var checking sync.WaitGroup
	defer checking.Wait()
	for _, n := range r.regions[0].Nodes() {
		if n.Process().Running() {
			checking.Go(func() { check(n) })
		}
	}
}

// checkAccess checks every entrance of every node with the valid keys and with all invalid keys so far.
func (r *run) checkAccess(ctx context.Context) {
	r.checkAccepted(ctx, tenantKeys{mainTenant, r.regions[0].keys.of(mainTenant)})
	r.checkRejected(ctx, r.invalid...)
	r.onRunningNodes(func(n *testbed.Node) { r.checkRefusedPublications(ctx, n) })
}

// checkAccepted checks that all running nodes accept valid keys. That also shows that the probes work.
func (r *run) checkAccepted(ctx context.Context, valid ...tenantKeys) {
	r.onRunningNodes(func(n *testbed.Node) {
		for _, k := range valid {
			for _, p := range r.probes(n, k) {
				if err := retry(ctx, func() error { return p.try(ctx) }); err != nil && ctx.Err() == nil {
					r.ledger.Report("P16", "%s does not accept a valid credential of the tenant %s through %s: %v",
						n.ID, k.tenant, p.entrance, err)
					return
				}
			}
		}
	})
}

// recordRevoked makes the run try keys after each further step, and returns the new entries.
func (r *run) recordRevoked(revoked ...tenantKeys) (added []invalidKeys) {
	for _, k := range revoked {
		added = append(added, invalidKeys{k, ledger.Revocation, "a revoked"})
	}
	r.invalid = append(r.invalid, added...)
	return added
}

// checkRejected presents invalid keys to all running nodes, first on the open connections and then on new ones.
func (r *run) checkRejected(ctx context.Context, invalid ...invalidKeys) {
	r.onRunningNodes(func(n *testbed.Node) {
		for _, k := range invalid {
			for _, p := range r.probes(n, k.tenantKeys) {
				if r.expectRejection(ctx, n, k, p) && p.link != nil {
					p.link.disconnect()
					r.expectRejection(ctx, n, k, p)
					p.link.disconnect()
				}
			}
		}
	})
}

// expectRejection reports a violation and returns false if a serving node accepts a credential, or rejects a
// revoked one with an HTTP status other than 401.
func (r *run) expectRejection(ctx context.Context, n *testbed.Node, k invalidKeys, p probe) bool {
	err := p.try(ctx)
	switch refusal, hasStatus := errors.AsType[*app.Error](err); {
	case err == nil:
		r.reportAccepted(n, k, p)
	case hasStatus && k.guarantee == ledger.Revocation && refusal.Code != http.StatusUnauthorized:
		r.ledger.Report(k.guarantee, "%s did not reject a revoked credential through %s with status 401: %v",
			n.ID, p.entrance, err)
	default:
		return true
	}
	return false
}

func (r *run) reportAccepted(n *testbed.Node, k invalidKeys, p probe) {
	r.ledger.Report(k.guarantee, "%s has accepted %s credential for the tenant %s through %s",
		n.ID, k.owner, k.tenant, p.entrance)
}

// watchInvalid presents invalid keys to every node until the end of the step. It bypasses the load
// balancer, because a node that was down must refuse them even before it is ready.
func (r *run) watchInvalid(invalid ...invalidKeys) {
	for _, n := range r.regions[0].Nodes() {
		r.probing.start(func(ctx context.Context) {
			for len(invalid) > 0 {
				for _, k := range invalid {
					for _, p := range r.probes(n, k.tenantKeys) {
						if p.try(ctx) == nil {
							r.reportAccepted(n, k, p)
							return
						}
						if !ticks.Sleep(ctx, watchInterval) {
							return
						}
					}
				}
			}
		})
	}
}

// checkRefusedPublications checks that a client cannot publish where a rule or a filter forbids it.
func (r *run) checkRefusedPublications(ctx context.Context, n *testbed.Node) {
	channels := []string{"live.probe", "feed.probe"}
	if r.config.has(Filters) {
		channels = append(channels, screenedChat)
	}
	r.require(ctx, ledger.Availability, func() error {
		err := r.visit(ctx, n, tenantKeys{mainTenant, r.regions[0].keys.of(mainTenant)},
			func(ctx context.Context, sdk *client.Client) error {
				for _, channel := range channels {
					if _, err := sdk.PublishWith(ctx, channel, []byte("1"), client.PublishOptions{}); err == nil {
						r.ledger.Report(ledger.Authorization, "%s has let a client publish on %s", n.ID, channel)
					}
				}
				return ctx.Err()
			})
		if err != nil {
			return fmt.Errorf("%s does not respond to a client's publications: %w", n.ID, err)
		}
		return nil
	})
}
