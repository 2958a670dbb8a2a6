package client

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	clientv1 "hawser/proto/client/v1"
)

// denialPause is the shortest interval at which error 403 on one channel causes a token fetch that does not
// help. It protects the token issuer from a client that keeps repeating a forbidden command.
const denialPause = 5 * time.Second

// renewals coordinates the replacements of the token on a live connection.
type renewals struct {
	slot    chan struct{} // semaphore held during a replacement; never closed
	started atomic.Uint64
	changed atomic.Uint64 // replacements in which the server accepted a different token

	startedAt time.Time // guarded by slot; when the last replacement started

	mu     sync.Mutex
	denied map[string]time.Time // guarded by mu; when each channel last caused a replacement that did not help
}

// A denial is error 403 for a command on a channel.
type denial struct {
	err    *Error
	before renewalMark // from when the command was sent
	at     time.Time
}

// admitDenial reports whether a denial on the channel may cause a replacement now, and records it if so.
func (r *renewals) admitDenial(channel string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.denied, func(_ string, at time.Time) bool { return time.Since(at) >= denialPause })
	if _, recently := r.denied[channel]; recently {
		return false
	}
	r.denied[channel] = time.Now()
	return true
}

// forgetDenial records that a command on the channel has succeeded.
func (r *renewals) forgetDenial(channel string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.denied, channel)
}

// forgetDenials lets every channel cause a replacement again.
func (r *renewals) forgetDenials() {
	r.mu.Lock()
	defer r.mu.Unlock()
	clear(r.denied)
}

// A renewalMark holds the counters of renewals from before a command was sent.
type renewalMark struct{ started, changed uint64 }

func (r *renewals) mark() renewalMark { return renewalMark{r.started.Load(), r.changed.Load()} }

// exclusively calls f while no other replacement is in progress.
func (r *renewals) exclusively(ctx context.Context, f func() error) error {
	select {
	case r.slot <- struct{}{}:
		defer func() { <-r.slot }()
		return f()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// RefreshToken calls Config.Token, and returns when the permissions of the new token apply to the
// connection. Subscriptions that it does not grant end. If the server rejects the token, the connection keeps its
// permissions. After a timeout, it may have the permissions of either token.
//
// If the token belongs to another user, or is empty although the connection has a token, the client starts
// a new session. RefreshToken then returns once the client is connected as the new user.
//
// The client also does this by itself, once, if a command on a channel fails with error 403.
func (c *Client) RefreshToken(ctx context.Context) error {
	if c.cfg.Token == nil {
		return badRequest(errors.New("RefreshToken requires Config.Token"))
	}
	if c.closeCalled.Load() {
		return ErrClosed
	}
	ctx, cancel := c.withCommandTimeout(ctx)
	defer cancel()
	defer c.holdIfOffline()()
	s, err := c.waitForSocket(ctx)
	if err != nil {
		return markUnsent(err)
	}
	err = c.renewals.exclusively(ctx, func() error { return c.replaceToken(ctx, s, TokenRefresh) })
	if isInterrupted(err) {
		_, err = c.carryToken(ctx)
	}
	return err
}

// holdIfOffline keeps an offline client from sending its commands with the old token, which may be a previous user's.
// They wait until release is called.
func (c *Client) holdIfOffline() (release func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.readySocket() != nil {
		return func() {}
	}
	c.hasToken = false // an attempt after this call's timeout must not use it either
	c.commands.awaitedTokens++
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.commands.awaitedTokens--
		c.sendCommands()
	}
}

// isInterrupted reports whether a refresh has failed because its connection is no longer in use.
func isInterrupted(err error) bool {
	_, isLost := err.(*DisconnectError)
	_, isRefused := err.(*Error)
	return isLost || err == ErrUserChanged || errors.Is(err, errUnsent) || isRefused && isSafeToResend(err)
}

// carryToken waits for a connection, presents the current token unless the connection already has it,
// and returns that token.
func (c *Client) carryToken(ctx context.Context) (token string, err error) {
	for {
		s, err := c.waitForSocket(ctx)
		if err != nil {
			return "", err
		}
		err = c.renewals.exclusively(ctx, func() error {
			if token = c.currentToken(); token == s.token {
				return nil
			}
			return c.presentToken(ctx, s, token)
		})
		if !isInterrupted(err) {
			return token, err
		}
	}
}

// replaceToken fetches a token and presents it on s. The caller must hold renewals.slot.
func (c *Client) replaceToken(ctx context.Context, s *socket, reason TokenReason) error {
	c.renewals.started.Add(1)
	c.renewals.startedAt = time.Now()
	if err := c.fetchToken(ctx, reason); err != nil {
		return err
	}
	return c.presentToken(ctx, s, c.currentToken())
}

// presentToken sends a token on s, and returns ErrUserChanged if that has ended the session. The caller
// must hold renewals.slot.
func (c *Client) presentToken(ctx context.Context, s *socket, token string) error {
	if token == "" && s.token != "" {
		c.restartSession(s)
		return ErrUserChanged
	}
	c.setRefreshing(s, true)
	defer c.setRefreshing(s, false)
	m, err := c.sendRefresh(ctx, s, token)
	if isSafeToResend(err) {
		c.abandonSocket(s)
	}
	if err != nil {
		return err
	}
	if token != s.token {
		s.token = token
		c.renewals.changed.Add(1)
	}
	select {
	case <-s.refreshes: // the session goroutine needs only the newest
	default:
	}
	s.refreshes <- c.recordExpiry(s, m.GetRefreshed().GetExpiresMs())
	return nil
}

// sendRefresh sends the refresh command and waits for the response. Error 403 changes the user even if it
// arrives after ctx has ended.
func (c *Client) sendRefresh(ctx context.Context, s *socket, token string) (*clientv1.ServerMessage, error) {
	ctx, cancel := c.withCommandTimeout(ctx)
	defer cancel()
	result := outcome{done: make(chan struct{})}
	command := &clientv1.ClientMessage{Body: &clientv1.ClientMessage_Refresh{Refresh: &clientv1.Refresh{Token: token}}}
	_, err := s.send(ctx, command, func(m *clientv1.ServerMessage, err error) {
		if refused, ok := err.(*Error); ok && refused.Code == http.StatusForbidden {
			c.restartSession(s)
			err = ErrUserChanged
		}
		result.answer, result.err = m, err
		close(result.done)
	})
	if err != nil {
		return nil, err
	}
	select {
	case <-result.done:
		return result.answer, result.err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// setRefreshing holds or releases the application's commands, which the node could execute with either
// token while a refresh is unanswered.
func (c *Client) setRefreshing(s *socket, on bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s.isRefreshing = on
	c.sendCommands()
}

// denialOf returns the denial that err represents, or nil if a new token cannot overcome err.
func (c *Client) denialOf(err error, before renewalMark) *denial {
	if refused, ok := err.(*Error); ok && refused.Code == http.StatusForbidden && c.cfg.Token != nil {
		return &denial{refused, before, time.Now()}
	}
	return nil
}

// renewAfterDenial gets a token that is newer than the denied command, and reports whether the command
// should be repeated. Commands that are denied together share one call to Config.Token.
func (c *Client) renewAfterDenial(ctx context.Context, s *socket, channel string, d *denial) bool {
	r, earliest := &c.renewals, d.at.Add(nextSecond)
	if d.err.Temporary && sleep(ctx, time.Until(earliest)) != nil {
		return false
	}
	err := r.exclusively(ctx, func() error {
		isNeeded := r.startedAt.Before(earliest)
		if !d.err.Temporary {
			isNeeded = r.started.Load() == d.before.started && r.admitDenial(channel)
		}
		if !isNeeded {
			return nil
		}
		return c.replaceToken(ctx, s, TokenRejected)
	})
	if err != nil {
		c.cfg.Logger.Info("client token refresh failed", "err", err)
	}
	return d.err.Temporary || r.changed.Load() != d.before.changed
}

// hasMovedToNewToken reports whether the client has left the socket that denied a command, and now has a
// connection with another token.
func (c *Client) hasMovedToNewToken(ctx context.Context, from *socket, d *denial) bool {
	if now, _, _ := c.currentSocket(); now == from {
		return false
	}
	token, err := c.carryToken(ctx)
	isNew := false
	if err == nil {
		err = c.renewals.exclusively(ctx, func() error { isNew = token != from.token; return nil })
	}
	return err == nil && (isNew || c.renewals.changed.Load() != d.before.changed)
}

// retryWithToken continues a denied subscription after it has tried to get a new token. It runs in place
// of a fetch of a subscription token.
func (c *Client) retryWithToken(ctx context.Context, on *socket, sub *Subscription, d *denial) {
	again := c.renewAfterDenial(ctx, on, sub.channel, d)
	if on.hasEnded() || c.isOutdated(on) {
		return // the next connection subscribes again
	}
	c.mu.Lock()
	if on.phases[sub] == paging {
		sub.permit.renewals++
	}
	if again && on.phases[sub] == paging {
		delete(on.phases, sub)
		sub.requestedAt = time.Now() // restart CommandTimeout for the subscribe command
	}
	c.mu.Unlock()
	if !again {
		c.refuseAnswer(on, sub, d.err)
	}
}
