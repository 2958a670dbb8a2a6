package gate

import (
	"cmp"
	"context"
	"crypto/subtle"
	"errors"
	"strings"
	"time"

	"hawser/proto/support/secret"
	"hawser/proto/support/status"
	"hawser/proto/support/ticks"
)

const (
	// keysWait limits how long a login or a message waits for a node whose API keys may be outdated.
	keysWait = 5 * time.Second
	// keysInterval is how often the keys of idle connections are verified.
	keysInterval = time.Second
)

var errKeysOutdated = errors.New("this node has not received the current API keys yet")

// Keys holds the API keys. Its methods are safe for concurrent use and do not block. Each error has
// or wraps the type status.Error.
type Keys interface {
	// IsCurrent reports whether the node has the current keys, and cannot have missed a revocation.
	IsCurrent() bool
	// Has reports whether a secret is an API key.
	Has(secret string) bool
	// LogIn authenticates a connection. The tenant may be empty if the key is valid for only one.
	LogIn(tenant, secret string) (Key, error)
}

// Key is the API key of one connection. Its methods are like those of Keys.
type Key interface {
	// Tenant returns the tenant that the connection acts for.
	Tenant() string
	// Verify returns an error unless the key still grants exactly what it did at the login. Otherwise, it
	// records that the key is in use.
	Verify() error
	// Authorize returns an error unless the key may call a method of the application API. The body of the
	// request is needed only for batchMethod.
	Authorize(method string, body []byte) error
}

// secret returns the password or the token.
func (o connectOptions) secret() string { return cmp.Or(o.Password, o.Token) }

// isKey reports whether a secret must be treated as an API key, valid or not.
func (g *Clients) isKey(given string) bool {
	operator := cmp.Or(g.cfg.Token, g.cfg.Password)
	if g.cfg.Keys == nil || given == "" || subtle.ConstantTimeCompare([]byte(given), []byte(operator)) == 1 {
		return false
	}
	return strings.HasPrefix(given, secret.APIKeyPrefix) || g.cfg.Keys.Has(given)
}

// awaitKeys waits while the node's keys may be outdated. It returns false if that takes too long.
func (g *Clients) awaitKeys() bool {
	if g.cfg.Keys.IsCurrent() {
		return true
	}
	ctx, cancel := context.WithTimeout(g.ctx, keysWait)
	defer cancel()
	return ticks.Await(ctx, tenantsPoll, g.cfg.Keys.IsCurrent) == nil
}

// logInWithKey authenticates an API key. If it returns an error, it also returns the response for the client.
func (g *Clients) logInWithKey(login connectOptions) (_ Key, response []byte, err error) {
	if !g.awaitKeys() {
		return nil, nil, errKeysOutdated
	}
	key, err := g.cfg.Keys.LogIn(login.User, login.secret())
	switch refusal, _ := errors.AsType[status.Error](err); {
	case err == nil:
		return key, nil, nil
	case refusal.Temporary: // client libraries stop reconnecting after an authorization error, so none is sent
		return nil, nil, err
	case refusal.Code == status.BadRequest: // the key is valid, so its owner may learn what is wrong
		return nil, errorLine(authorizationViolation + ": " + refusal.Message), err
	}
	return nil, errorLine(authorizationViolation), err
}

// keysLoop ends the connections whose keys have changed. A busy connection notices that earlier.
func (g *Clients) keysLoop() {
	ticker := ticks.New(keysInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			g.disconnectIf(func(c *tenantConn) bool { return c.key != nil && c.key.Verify() != nil })
		case <-g.ctx.Done():
			return
		}
	}
}

// verifyKey must precede each message in either direction. An error ends the connection.
func (c *tenantConn) verifyKey() error {
	if c.key == nil {
		return nil
	}
	if !c.gate.awaitKeys() {
		return errKeysOutdated
	}
	err := c.key.Verify()
	if err != nil {
		c.revoke()
	}
	return err
}

// authorize returns an error unless the connection may call all of the given methods. A tenant's
// password allows every method.
func (c *tenantConn) authorize(body []byte, methods ...string) error {
	if c.key == nil {
		return nil
	}
	if len(body) > 0 {
		c.decoding.Lock()
		defer c.decoding.Unlock()
	}
	for _, method := range methods {
		if err := c.key.Authorize(method, body); err != nil {
			return err
		}
	}
	return nil
}
