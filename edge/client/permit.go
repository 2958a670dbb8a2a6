package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"hawser/proto/support/wakeup"
)

// permit holds the subscription token of one subscription. A fetched token is reused until it
// is renewed, expires or is rejected, so that a mass reconnect does not overload the token issuer.
type permit struct {
	fetch func(ctx context.Context, channel string) (string, error) // may be nil; never changes

	// Guarded by Client.mu.
	token      string
	fetched    bool      // the token comes from the fetch function and has not been rejected
	accepted   bool      // the server has accepted the token before
	rejections int       // consecutive rejections
	expires    time.Time // zero unless the server has accepted a fetched token for a limited time
	notBefore  time.Time // the earliest time for the next fetch
	lease      *lease    // may be nil

	// These fields serve a subscription that relies on the connection's token. Client.mu guards them.
	before   renewalMark // from when the subscribe command was sent
	denial   *denial     // set if the connection needs a new token
	renewals int         // new tokens that were tried since the subscription was last active
}

// needsFetch reports whether a token has to be fetched before the next subscribe command.
func (p *permit) needsFetch(now time.Time) bool {
	isExpired := !p.expires.IsZero() && p.expires.Sub(now) <= lastRefresh
	return (p.fetch != nil && !p.fetched) || isExpired || p.denial != nil
}

// setToken stores a fetched token.
func (p *permit) setToken(token string) {
	p.token, p.fetched, p.accepted, p.expires = token, true, false, time.Time{}
}

// dropToken forgets a fetched token.
func (p *permit) dropToken() {
	p.token, p.fetched, p.accepted, p.expires = "", false, false, time.Time{}
}

// mayRenewConnection reports whether the subscription should try another connection token after d,
// which may be nil.
func (p *permit) mayRenewConnection(d *denial, maxRejections int) bool {
	if d == nil || p.fetch != nil || p.token != "" {
		return false
	}
	return p.renewals == 0 || (d.err.Temporary && p.renewals < maxRejections)
}

// discard drops a token that caused err, and reports whether a new token may succeed. Error 403
// is final for a new token. A reused token may merely be outdated, for example because its
// signing key was rotated.
func (p *permit) discard(err *Error, maxRejections int) bool {
	if p.fetch == nil {
		return false
	}
	mayBeOutdated := err.Code == http.StatusForbidden && (p.accepted || err.Temporary)
	if err.Code != http.StatusUnauthorized && !mayBeOutdated {
		return false
	}
	p.dropToken()
	if err.Temporary {
		p.notBefore = time.Now().Add(nextSecond)
	}
	p.rejections++
	return p.rejections < maxRejections
}

// requestToken returns a request that calls SubscriptionConfig.TokenFunc, or Config.Token after a
// denial. The caller must hold c.mu.
func (c *Client) requestToken(on *socket, sub *Subscription) request {
	c.markPending(on, sub, paging)
	denied, notBefore := sub.permit.denial, sub.permit.notBefore
	sub.permit.denial = nil
	return c.trackTokenWork(on, sub, func(ctx context.Context) {
		switch {
		case denied != nil:
			c.retryWithToken(ctx, on, sub, denied)
		case !time.Now().Before(notBefore) || sleep(ctx, time.Until(notBefore)) == nil:
			token, err := sub.permit.fetch(ctx, sub.channel)
			c.finishTokenFetch(on, sub, token, err, ctx.Err() == context.Canceled)
		}
	})
}

// trackTokenWork returns a request that runs work in the background, with a context that ends with the
// socket or the subscription. The caller must hold c.mu.
func (c *Client) trackTokenWork(on *socket, sub *Subscription, work func(context.Context)) request {
	on.own[ownToken]++
	return request{start: func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, tokenTimeout)
		on.loops.Go(func() {
			defer cancel()
			select {
			case <-on.ended:
			case <-sub.done:
			case <-ctx.Done():
			}
		})
		on.loops.Go(func() {
			defer cancel()
			work(ctx)
			c.mu.Lock()
			on.own[ownToken]--
			c.sendCommands()
			c.mu.Unlock()
			wakeup.Send(on.nudge)
		})
	}}
}

// finishTokenFetch handles the result of SubscriptionConfig.TokenFunc. A call that was canceled
// because its connection ended is repeated on the next connection.
func (c *Client) finishTokenFetch(on *socket, sub *Subscription, token string, err error, canceled bool) {
	c.mu.Lock()
	failed := false
	switch {
	case on.phases[sub] != paging:
	case err == nil:
		sub.permit.setToken(strings.TrimSpace(token))
		delete(on.phases, sub)
		sub.requestedAt = time.Now() // restart CommandTimeout for the subscribe command
	case canceled:
	case sub.granted && !errors.Is(err, ErrUnauthorized):
		on.phases[sub] = rests
		c.cfg.Logger.Info("client could not get a subscription token; retrying", "channel", sub.channel, "err", err)
	default:
		failed = true
	}
	c.mu.Unlock()
	if failed {
		c.failSubscription(sub, fmt.Errorf("client: subscription token for %s: %w", sub.channel, err))
	}
}
