package soak

import (
	"context"
	"fmt"
	"log/slog"
	"strconv"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/edge/client"
	appv1 "hawser/proto/app/v1"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/ticks"
	"hawser/sim/testbed"
	"hawser/sim/testbed/ledger"
)

// attemptTimeout limits one attempt to publish.
const attemptTimeout = 2 * time.Second

// publishLoop publishes at the configured rate until ctx is done.
func (r *run) publishLoop(ctx context.Context, f *feed) {
	if f.usesOutbox {
		r.insertLoop(ctx, f)
		return
	}
	publish := func() { r.publishNext(ctx, f) }
	if f.FromClient {
		sdk, err := r.newPublishingClient(f)
		if err != nil {
			r.fail(err)
			return
		}
		defer sdk.Close(ctx) // ctx has ended, so the connection is dropped
		publish = func() { publishAsClient(ctx, sdk, f) }
	}
	for began := time.Now(); ticks.Sleep(ctx, r.interval(f)-time.Since(began)) && ctx.Err() == nil; {
		began = time.Now()
		publish()
	}
}

// publishNext publishes through one node after another, whether or not it is ready, until a node confirms a
// publication or ctx is done. It reports whether a node has confirmed it.
func (r *run) publishNext(ctx context.Context, f *feed) bool {
	for isRetry := false; ; isRetry = true {
		n, k := r.nextNode(f, isRetry), f.region.keys.of(f.tenant)
		number := f.Begin()
		e := r.entranceFor(f, number)
		err := r.linkTo(f.region, route{e, n, f.tenant, k[e.credential]}).send(ctx, f.call(number, e.metadataOf(number)))
		switch {
		case err != nil:
			f.failure.Store(new(fmt.Sprintf("through %s of %s: %v", e.name, n.ID, err)))
		case e.credential == natsPassword: // any node may have handled the message
			f.Confirm("")
			return true
		default:
			f.Confirm(n.ID)
			return true
		}
		if !ticks.Sleep(ctx, pollInterval) {
			return false
		}
	}
}

// stalled returns the error for a feed whose publications fail.
func (f *feed) stalled() error {
	if failure := f.failure.Load(); failure != nil {
		return fmt.Errorf("no node confirms publications on %s; the last failure was %s", f.Name, *failure)
	}
	return fmt.Errorf("no node confirms publications on %s", f.Name)
}

// call returns the API call that publishes a number. Repeating the call is harmless if Begin repeats the number.
// Direct messages and updates have no metadata.
func (f *feed) call(n uint64, m ledger.Metadata) call {
	number := strconv.FormatUint(n, 10)
	if f.channel == directChannel {
		return call{f.tenant, "send", &appv1.SendRequest{Tenant: f.tenant, User: directUser, Data: f.Payload(n)}}
	}
	if f.Class != ledger.State {
		publication := &appv1.PublishRequest{
			Tenant:  f.tenant,
			Channel: f.channel,
			Event:   m.Event,
			Tags:    m.Tags,
			Data:    f.PayloadWith(n, m),
		}
		if !f.Keyless && !f.usesOutbox {
			publication.IdempotencyKey = f.channel + "-" + number
		}
		return call{f.tenant, "publish", publication}
	}
	ops := []*clientv1.Operation{{Op: "set", Key: number, Data: f.Payload(n)}}
	if n > ledger.StateKeys {
		ops = append(ops, &clientv1.Operation{Op: "delete", Key: strconv.FormatUint(n-ledger.StateKeys, 10)})
	}
	return call{f.tenant, "update", &appv1.UpdateRequest{Tenant: f.tenant, Channel: f.channel, Ops: ops}}
}

// call calls the application API of one node with the tenant's current key.
func (r *run) call(
	ctx context.Context,
	g *region,
	n *testbed.Node,
	tenant, method string,
	request, response proto.Message,
) error {
	return r.linkTo(g, route{entrances[0], n, tenant, g.keys.of(tenant)[apiKey]}).
		callAPI(ctx, method, request, response)
}

func (r *run) newPublishingClient(f *feed) (*client.Client, error) {
	cfg := r.sdkConfig(f.tenant, func() keys { return f.region.keys.of(f.tenant) })
	cfg.Dial = f.region.Front.Dial
	return client.New(cfg)
}

// sdkConfig returns the configuration of a client that does not subscribe. The caller must set Dial.
func (r *run) sdkConfig(tenant string, signer func() keys) client.Config {
	scheme := "ws://"
	if r.tls != nil {
		scheme = "wss://"
	}
	return client.Config{
		URL:         scheme + testbed.BalancerAddress + "/ws/" + tenant,
		TLS:         r.tls,
		StableAfter: r.config.StableAfter,
		Logger:      slog.New(slog.DiscardHandler),
		Token: func(context.Context, client.TokenReason) (string, error) {
			return signer().token(tenant, "publisher"), nil
		},
	}
}

// publishAsClient makes one attempt to publish on a channel without history.
func publishAsClient(ctx context.Context, sdk *client.Client, f *feed) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	if sdk.Connect(ctx) != nil {
		return
	}
	n := f.Begin()
	m := ledger.MetadataOf(n)
	_, err := sdk.PublishWith(ctx, f.channel, f.PayloadWith(n, m), client.PublishOptions{Event: m.Event, Tags: m.Tags})
	if err == nil {
		f.Confirm("")
	}
}
