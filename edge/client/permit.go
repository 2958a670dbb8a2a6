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

// permit holds the subscription token of one subscription. A fetched token is reused until the
// server rejects it, so that a mass reconnect does not overload the token issuer.
type permit struct {
	fetch func(ctx context.Context, channel string) (string, error) // may be nil; never changes

	// Guarded by Client.mu.
	token      string
	fetched    bool // the token comes from the fetch function and has not been rejected
	accepted   bool // the server has accepted the token before
	rejections int  // consecutive rejections

	// These fields serve a subscription that relies on the connection's token. Client.mu guards them.
	before  renewalMark // from when the subscribe command was sent
	denial  *Error      // the error after which the connection needs a new token, or nil
	renewed bool        // a new token has been tried since the subscription was last active
}

// needsFetch reports whether a token has to be fetched before the next subscribe command.
func (p *permit) needsFetch() bool { return (p.fetch != nil && !p.fetched) || p.denial != nil }

// discard drops a token that caused err, and reports whether a new token may succeed. Error 403
// is final for a new token. A reused token may merely be outdated, for example because its
// signing key was rotated.
func (p *permit) discard(err *Error, maxRejections int) bool {
	if p.fetch == nil {
		return false
	}
	mayBeOutdated := err.Code == http.StatusForbidden && p.accepted
	if err.Code != http.StatusUnauthorized && !mayBeOutdated {
		return false
	}
	p.token, p.fetched, p.accepted = "", false, false
	p.rejections++
	return p.rejections < maxRejections
}

// requestToken returns a request that calls SubscriptionConfig.TokenFunc, or Config.Token after a
// denial. The caller must hold c.mu.
func (c *Client) requestToken(on *socket, sub *Subscription) request {
	c.markPending(on, sub, paging)
	on.own[ownToken]++
	denial, before := sub.permit.denial, sub.permit.before
	sub.permit.denial = nil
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
			if denial != nil {
				c.retryWithToken(ctx, on, sub, denial, before)
				return
			}
			token, err := sub.permit.fetch(ctx, sub.channel)
			c.finishTokenFetch(on, sub, token, err, ctx.Err() == context.Canceled)
		})
	}}
}

// finishTokenFetch handles the result of SubscriptionConfig.TokenFunc. A call that was canceled
// because its connection ended is repeated on the next connection.
func (c *Client) finishTokenFetch(on *socket, sub *Subscription, token string, err error, canceled bool) {
	defer wakeup.Send(on.nudge)
	c.mu.Lock()
	on.own[ownToken]--
	failed := false
	switch {
	case on.phases[sub] != paging:
	case err == nil:
		sub.permit.token, sub.permit.fetched = strings.TrimSpace(token), true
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
