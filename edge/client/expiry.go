package client

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"time"
)

// Connection tokens and subscription tokens are renewed on the same schedule.
const (
	// lastRefresh is the remaining lifetime at which a failed renewal is no longer retried, and a
	// subscription token is no longer reused.
	lastRefresh = time.Second
	// minRefreshWait keeps tokens that are about to expire from causing a busy loop.
	minRefreshWait = 500 * time.Millisecond
	// nextSecond is the wait after a temporary error 401 or 403. A token's iat claim counts whole
	// seconds, so the server would refuse an earlier token too.
	nextSecond = time.Second
)

// refreshAfter returns the delay until a token that the server accepts for the given time should be
// renewed, which is between 70% and 85% of its lifetime. The jitter spreads out clients whose tokens
// were issued together. The caller must hold c.mu.
func (c *Client) refreshAfter(token string, accepted time.Duration) time.Duration {
	share := 0.7 + 0.15*c.rand.Float64()
	return max(time.Duration(share*float64(ownLifetime(token, accepted))), minRefreshWait)
}

// retryRefreshAfter returns the delay until a renewal that has failed with err is repeated, or 0 if
// the failure is final or the old token is about to expire.
func retryRefreshAfter(err error, expires time.Time) time.Duration {
	refused, _ := errors.AsType[*Error](err)
	isFinal := refused != nil && !refused.Temporary && refused.Code != http.StatusUnauthorized
	left := time.Until(expires)
	if isFinal || errors.Is(err, ErrUnauthorized) || left <= lastRefresh {
		return 0
	}
	return left / 2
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
