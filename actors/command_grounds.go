package actors

import (
	"time"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/cause"
)

// A reviewDue event reports that the time in Conn.reviewAt has passed. The session never sees it.
type reviewDue struct{ session.Event }

// verifyToken decides on a subscription by its token, or by a dialect's signature.
func (c *Conn) verifyToken(user, channel, token string, decided func(session.Decided)) {
	s := c.system
	scope := ports.GrantScope{Tenant: c.tenant, User: user, Session: c.sessionID, Channel: channel}
	finish := func(p *session.Permit, id ports.Identity, err error) {
		switch {
		case err != nil:
		case id.Issued.IsZero():
			err = c.checkSignature(scope, p)
		default:
			credential := session.NewCredential(session.SubscriptionToken, id, s.clock.Now())
			s.noteToken(c.tenant, credential)
			err = s.checkWithdrawal(scope, credential)
		}
		decided(session.Decided{Err: err, ByToken: true, Expires: id.Expires, Permit: p})
	}
	if d := c.dialect(); d != nil {
		credential := ports.Credential{Tenant: c.tenant, Session: c.sessionID, User: user, Channel: channel, Token: token}
		d.VerifySubscription(credential, func(p session.Permit, id ports.Identity, err error) {
			if err == nil && s.directory.isBlocked(c.tenant, p.User, s.clock.Now()) {
				err = errUserBlocked
			}
			finish(&p, id, err)
		})
		return
	}
	verifier, supported := s.authenticator.(ports.SubscriptionVerifier)
	if !supported {
		finish(nil, ports.Identity{}, errNoSubscriptionTokens)
		return
	}
	verifier.VerifySubscription(c.tenant, user, channel, token, func(id ports.Identity, err error) { finish(nil, id, err) })
}

// checkSignature returns an error and closes the connection if the backend has withdrawn a signature. A signature has
// no timestamp, but is valid for only one connection. A new signature would be identical, so the client must reconnect.
func (c *Conn) checkSignature(scope ports.GrantScope, p *session.Permit) error {
	credential := session.Credential{Kind: session.HookApproval, IssuedMs: c.since} // immutable once the session is open
	err := c.system.checkWithdrawal(scope, credential)
	if err == nil && p != nil && p.User != "" {
		scope.User = p.User
		err = c.system.checkWithdrawal(scope, credential)
	}
	if err == nil && c.precedesDemand(scope.User) {
		err = errTokenRevoked
	}
	if err != nil {
		c.shard.send(closeRequest{conn: c, code: cause.TokenExpired})
	}
	return err
}

// hasValidGrant reports whether a grant restores a server-side subscription.
func (c *Conn) hasValidGrant(channel, grant string, byLogin bool) bool {
	return grant != "" && c.system.grants != nil && c.system.grants.IsGranted(c.grantScope(channel, byLogin), grant)
}

func (c *Conn) verifyGrounds(e session.VerifyGrounds) {
	done := func(d session.Decided) {
		c.send(session.GroundsVerified{Request: e, Decided: d, Now: c.system.clock.Now()})
	}
	switch {
	case c.hasValidGrant(e.Channel, e.Grant, e.ByLogin):
		done(session.Decided{ByGrant: true})
	case e.Token != "":
		c.verifyToken(e.User, e.Channel, e.Token, done)
	default:
		done(session.Decided{Err: errInvalidGrant})
	}
}

func (c *Conn) askHookAgain(e session.AskHookAgain) {
	if c.system.isHolding() { // the review runs during a hold, but its hook request must wait
		rawConn{c}.Post(func() {
			if !c.isClosing() {
				c.askHookAgain(e)
			}
		})
		return
	}
	q := ports.DecisionRequest{
		Tenant:    c.tenant,
		Session:   c.sessionID,
		User:      e.User,
		Claims:    e.Claims,
		Path:      e.Path,
		Subscribe: true,
		Channel:   e.Channel,
	}
	c.system.decider.Decide(q, func(_ []byte, err error) { c.send(session.HookAnswered{Request: e, Err: err}) })
}

// scheduleReview arranges for the timeout sweep to send a reviewDue event once t has passed, unless an earlier
// one is scheduled.
func (c *Conn) scheduleReview(t time.Time) {
	at := c.system.secondOf(t)
	if earlier := c.reviewAt.Load(); earlier == 0 || at < earlier {
		c.reviewAt.Store(at)
	}
}

// takeDueReview reports whether the sweep must send a reviewDue event.
func (c *Conn) takeDueReview(millis int64) bool {
	at := c.reviewAt.Load()
	return at != 0 && millis >= int64(at)*1000 && c.reviewAt.CompareAndSwap(at, 0)
}

// expiryInMs returns the value of Subscribed.expires_ms.
func (c *Conn) expiryInMs(e session.Join) uint64 {
	return uint64(c.expiresIn(e.Expires).Milliseconds())
}
