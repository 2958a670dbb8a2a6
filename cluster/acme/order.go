package acme

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/mholt/acmez/v3"
	protocol "github.com/mholt/acmez/v3/acme"

	"hawser/proto/support/ticks"
)

// The limits of the time between two requests for the status of an order. Within them, the CA's
// Retry-After header applies. Some CAs send a whole day, although they finish in minutes.
const (
	minPollInterval = time.Second
	maxPollInterval = time.Minute
)

// attempt drives one order through the states of RFC 8555 §7.1.6, until the order has ended or the
// context is done. It does not use acmez.Client, which cannot continue an order.
type attempt struct {
	keeper *Keeper
	ca     *authority
	names  []string

	account   protocol.Account
	open      *openOrder // nil until the CA has created the order
	validated bool       // whether the attempt has waited for a validation
	deaf      string     // see Keeper.shareWithRegions
}

// run returns the certificate. It creates an order unless a.open is set. The "old" certificate may
// be empty.
func (a *attempt) run(ctx context.Context, accountKey crypto.Signer, old certificate) (_ certificate, err error) {
	if a.account, err = a.ca.openAccount(ctx, accountKey); err != nil {
		return certificate{}, fmt.Errorf("account: %w", err)
	}
	var order protocol.Order
	if a.open == nil {
		order, err = a.create(ctx, old)
	} else {
		order, err = a.fetch(ctx)
	}
	if err != nil {
		return certificate{}, err
	}
	key, err := parseKey(a.open.Key)
	for err == nil && order.Status != protocol.StatusValid {
		order, err = a.advance(ctx, order, key)
	}
	if err != nil {
		return certificate{}, err
	}
	chains, err := a.ca.client.GetCertificateChain(ctx, a.account, order.Certificate)
	if err != nil {
		return certificate{}, fmt.Errorf("downloading the certificate: %w", err)
	}
	return a.ca.acceptChain(chains, key, a.names)
}

// create creates an order with a new key, and shares both with the other nodes.
func (a *attempt) create(ctx context.Context, old certificate) (protocol.Order, error) {
	var request protocol.Order
	key, err := generateKey()
	if err != nil {
		return request, err
	}
	for _, name := range a.names {
		request.Identifiers = append(request.Identifiers, protocol.Identifier{Type: "dns", Value: name})
	}
	if covered, _ := old.splitNames(a.names); len(covered) > 0 && old.Directory == a.ca.config.Directory {
		request.Replaces, _ = protocol.ARIUniqueIdentifier(old.pair.Leaf) // optional; a CA may exempt a replacement from its rate limits
	}
	order, err := a.ca.client.NewOrder(ctx, a.account, request)
	if _, refused := errors.AsType[protocol.Problem](err); refused && request.Replaces != "" && !a.ca.isRateLimited() {
		request.Replaces = "" // the CA may have forgotten the old certificate, or issued it to another account
		order, err = a.ca.client.NewOrder(ctx, a.account, request)
	}
	if err != nil {
		return order, fmt.Errorf("creating the order: %w", err)
	}
	a.open = &openOrder{URL: order.Location, Key: key.der, CreatedAt: a.keeper.now()}
	a.keeper.updateOrders(func(o *orders) { o.Open = a.open })
	a.keeper.exchangeWithAll(ctx)
	return order, nil
}

func (a *attempt) fetch(ctx context.Context) (protocol.Order, error) {
	order, err := a.ca.client.GetOrder(ctx, a.account, protocol.Order{Location: a.open.URL})
	if err != nil {
		return order, fmt.Errorf("reading the order: %w", err)
	}
	return order, nil
}

// advance does what the status of the order requires, and returns the order with its new status.
func (a *attempt) advance(ctx context.Context, order protocol.Order, key privateKey) (protocol.Order, error) {
	switch order.Status {
	case protocol.StatusPending:
		if err := a.validate(ctx, order); err != nil {
			return order, err
		}
		if next, err := a.fetch(ctx); err != nil || next.Status != order.Status {
			return next, err
		}
	case protocol.StatusReady:
		request, err := acmez.NewCSR(key.signer, a.names)
		if err == nil {
			order, err = a.ca.client.FinalizeOrder(ctx, a.account, order, request.Raw)
		}
		if err != nil {
			return order, fmt.Errorf("finalizing the order: %w", err)
		}
		return order, nil
	case protocol.StatusProcessing:
	default:
		return order, a.explainInvalid(ctx, order)
	}
	if ticks.Sleep(ctx, min(max(a.ca.delay, minPollInterval), maxPollInterval)); ctx.Err() != nil {
		return order, ctx.Err()
	}
	return a.fetch(ctx)
}

// validate responds to the challenges of an order and waits for the CA's verdicts.
func (a *attempt) validate(ctx context.Context, order protocol.Order) error {
	authorizations, err := a.authorizations(ctx, order)
	if err != nil {
		return err
	}
	var chosen []protocol.Challenge
	for _, z := range authorizations {
		if z.Status != protocol.StatusPending {
			continue
		}
		kind := a.ca.config.challengeType()
		i := slices.IndexFunc(z.Challenges, func(c protocol.Challenge) bool { return c.Type == kind })
		if i < 0 {
			return fmt.Errorf("the CA does not offer the challenge %s for %s", kind, z.Identifier.Value)
		}
		chosen = append(chosen, z.Challenges[i])
	}
	a.deaf = a.keeper.present(ctx, chosen)
	for _, c := range chosen {
		if c.Status != protocol.StatusPending {
			continue // an earlier attempt has started the validation
		}
		a.validated = true
		if _, err := a.ca.client.InitiateChallenge(ctx, a.account, c); err != nil {
			return fmt.Errorf("starting the validation of %s: %w", c.Identifier.Value, err)
		}
	}
	for _, z := range authorizations {
		if err := a.await(ctx, z); err != nil {
			return err
		}
	}
	return nil
}

func (a *attempt) authorizations(ctx context.Context, order protocol.Order) ([]protocol.Authorization, error) {
	all := make([]protocol.Authorization, len(order.Authorizations))
	for i, url := range order.Authorizations {
		var err error
		if all[i], err = a.ca.client.GetAuthorization(ctx, a.account, url); err != nil {
			return nil, fmt.Errorf("reading an authorization: %w", err)
		}
	}
	return all, nil
}

// await waits until an authorization is no longer pending, and returns an error unless it is valid.
func (a *attempt) await(ctx context.Context, z protocol.Authorization) error {
	a.validated = a.validated || z.Status != protocol.StatusValid
	if _, err := a.ca.client.PollAuthorization(ctx, a.account, z); err != nil {
		return fmt.Errorf("validating %s: %w", z.Identifier.Value, err)
	}
	return nil
}

// explainInvalid returns the reason why an order has failed while no node was watching it.
func (a *attempt) explainInvalid(ctx context.Context, order protocol.Order) error {
	authorizations, _ := a.authorizations(ctx, order) // without them, the order's own error is reported
	for _, z := range authorizations {
		if z.Status == protocol.StatusInvalid {
			return a.await(ctx, z)
		}
	}
	if order.Error != nil {
		return fmt.Errorf("the order is invalid: %w", *order.Error)
	}
	return fmt.Errorf("the order has the status %q", order.Status)
}
