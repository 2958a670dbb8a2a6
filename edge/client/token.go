package client

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	clientv1 "hawser/proto/client/v1"

	"hawser/edge/client/machine"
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

// recordExpiry records how long the server accepts the token. It returns the time within which
// the token should be replaced, or 0 if it never expires.
func (c *Client) recordExpiry(expiresMs uint64) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if expiresMs == 0 {
		c.tokenExpires = time.Time{}
		return 0
	}
	life := durationFromMillis(expiresMs)
	c.tokenExpires = time.Now().Add(life)
	return ownLifetime(c.token, life)
}

// ownLifetime shortens the time for which the server accepts a token, which includes auth.leeway, to
// the token's own expiry. It reads the claims without verifying them.
func ownLifetime(token string, accepted time.Duration) time.Duration {
	_, rest, _ := strings.Cut(token, ".")
	payload, _, _ := strings.Cut(rest, ".")
	var claims struct{ Exp, Iat float64 }
	if text, err := base64.RawURLEncoding.DecodeString(payload); err != nil || json.Unmarshal(text, &claims) != nil {
		return accepted
	}
	life := accepted
	if issued := claims.Exp - claims.Iat; issued >= 1 && issued < life.Seconds() {
		life = time.Duration(issued * float64(time.Second))
	}
	// The local clock can be wrong, so it counts only if it roughly agrees with the server.
	if left := claims.Exp - float64(time.Now().UnixMilli())/1000; left >= accepted.Seconds()/2 && left < life.Seconds() {
		life = time.Duration(left * float64(time.Second))
	}
	return life
}

// refreshAfter returns a random delay between 3/4 and 7/8 of a token's lifetime. The jitter
// prevents clients that received their tokens at the same time from refreshing them
// simultaneously.
func (c *Client) refreshAfter(life time.Duration) time.Duration {
	return life*3/4 + c.jitter(life/8)
}

// refresh sends a new token on the current connection. It returns the delay until the next
// attempt, or 0 if none is needed. A failed refresh is retried, because the
// old token is still valid for a while. If that token expires, the server closes the
// connection with token_expired.
func (c *Client) refresh(ctx context.Context, s *socket) time.Duration {
	again := machine.BackoffFirst + c.jitter(machine.BackoffMost)
	err := c.renewals.exclusively(ctx, func() error { return c.replaceToken(ctx, s, TokenRefresh) })
	if err != nil {
		c.cfg.Logger.Info("client token refresh failed", "err", err)
	}
	if err == nil || errors.Is(err, ErrUnauthorized) {
		return 0
	}
	return again
}

func (c *Client) refreshCommand() *clientv1.ClientMessage {
	c.mu.Lock()
	defer c.mu.Unlock()
	return &clientv1.ClientMessage{Body: &clientv1.ClientMessage_Refresh{Refresh: &clientv1.Refresh{Token: c.token}}}
}
