package client

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"hawser/proto/cause"
)

// expiryMargin is the minimum remaining lifetime that a token must have to be reused on a
// new connection.
const expiryMargin = 5 * time.Second

// renewToken fetches a token if the current token is missing or has expired. A non-empty
// reason forces a fetch. Otherwise, the current token is reused, so that reconnect attempts
// do not overload the token issuer.
func (c *Client) renewToken(ctx context.Context, reason TokenReason) error {
	if c.cfg.Token == nil {
		return nil
	}
	if reason = c.tokenWanted(reason); reason == "" {
		return nil
	}
	return c.fetchToken(ctx, reason)
}

// tokenWanted returns the reason to fetch a new token, or "" if the current token can be
// reused.
func (c *Client) tokenWanted(reason TokenReason) TokenReason {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case reason != "":
		c.hasToken = false
	case !c.hasToken:
		reason = TokenConnect
	case !c.tokenExpires.IsZero() && time.Until(c.tokenExpires) <= expiryMargin:
		reason = TokenExpired
	}
	return reason
}

// fetchToken calls Config.Token and stores the result. The token's expiry is unknown until
// the server reports it. Calls are serialized, because two session goroutines run during a
// move to another node.
func (c *Client) fetchToken(ctx context.Context, reason TokenReason) error {
	ctx, cancel := context.WithTimeout(ctx, tokenTimeout)
	defer cancel()
	select {
	case c.tokenSlot <- struct{}{}:
		defer func() { <-c.tokenSlot }()
	case <-ctx.Done():
		return fmt.Errorf("token: %w", context.Cause(ctx))
	}
	c.setStep("while waiting for Config.Token")
	token, err := c.cfg.Token(ctx, reason)
	if err != nil {
		return fmt.Errorf("token: %w", err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.token, c.hasToken, c.tokenExpires = strings.TrimSpace(token), true, time.Time{} // tokens read from files or HTTP bodies often end with a newline
	return nil
}

// tokenFailure returns the error for an attempt that could not get a token.
func tokenFailure(err error) *DisconnectError {
	d := lostPeer(err)
	if errors.Is(err, ErrUnauthorized) {
		d = newDisconnectError(cause.BadToken, "", err)
		d.Advice = cause.Stop
	}
	return d
}

// recordExpiry records how long the server accepts the token of s. It returns the delay until the
// token should be refreshed, or 0 if it never expires or cannot be replaced.
func (c *Client) recordExpiry(s *socket, expiresMs uint64) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if expiresMs == 0 {
		c.tokenExpires, s.tokenExpires = time.Time{}, time.Time{}
		return 0
	}
	life := durationFromMillis(expiresMs)
	c.tokenExpires = time.Now().Add(life)
	s.tokenExpires = c.tokenExpires
	if c.cfg.Token == nil {
		return 0
	}
	return c.refreshAfter(c.token, life)
}

// refresh sends a new token on the current connection. It returns the delay until the next
// attempt, or 0 if none is needed. A failed refresh is retried, because the
// old token is still valid for a while. If that token expires, the server closes the
// connection with token_expired.
func (c *Client) refresh(ctx context.Context, s *socket) time.Duration {
	err := c.renewals.exclusively(ctx, func() error { return c.replaceToken(ctx, s, TokenRefresh) })
	if err == nil || errors.Is(err, ErrUserChanged) {
		return 0
	}
	c.cfg.Logger.Info("client token refresh failed", "err", err)
	c.mu.Lock()
	defer c.mu.Unlock()
	return retryRefreshAfter(err, s.tokenExpires)
}

func (c *Client) currentToken() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.token
}
