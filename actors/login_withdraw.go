package actors

import (
	"time"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/support/status"
)

// withdrawalDoubt is how long after a withdrawal even a new token can look older, because iat counts whole seconds and
// the issuer's clock may be behind. The refusal is temporary during that time.
// The backend's call does not wait for the next second instead, because backends make it in loops.
const withdrawalDoubt = 5 * time.Second

// withdrawals implements session.Withdrawals for a connection. Only its actor calls it.
type withdrawals Conn

// Check implements session.Withdrawals.
func (w *withdrawals) Check(channel string, credential session.Credential) error {
	return w.system.checkWithdrawal((*Conn)(w).grantScope(channel, false), credential)
}

// describeCredential adds to a verified login what the session needs in order to follow the credential's life.
func (c *Conn) describeCredential(e session.Verified) session.Verified {
	s := c.system
	if due := c.expires.Load(); due != 0 {
		e.PreviousExpiry = e.Now.Add(time.Duration(int64(due)*1000-s.clockMillis()) * time.Millisecond)
	}
	list, supported := s.grants.(ports.Withdrawals)
	if e.Err != nil || !supported {
		return e
	}
	e.Withdrawals = (*withdrawals)(c)
	switch l := s.logins.find(c); {
	case e.IsRenewal && l != nil && l.request.ByProxy: // a proxy extends the login, but does not repeat its grants
	case e.Identity.Issued.IsZero():
		e.Credential = list.NewApproval()
	default:
		e.Credential = session.NewCredential(session.ConnectionToken, e.Identity, s.clock.Now())
		list.NoteToken(c.tenant, e.Credential)
	}
	return e
}

func (s *System) noteToken(tenant string, credential session.Credential) {
	if list, supported := s.grants.(ports.Withdrawals); supported {
		list.NoteToken(tenant, credential)
	}
}

// checkWithdrawal returns an error if the backend has withdrawn a credential for a channel. The codes are those
// after which an SDK fetches another token of the same kind.
func (s *System) checkWithdrawal(scope ports.GrantScope, credential session.Credential) error {
	list, supported := s.grants.(ports.Withdrawals)
	if !supported {
		return nil
	}
	at := list.WithdrawnAt(scope, credential)
	if at.IsZero() {
		return nil
	}
	code, message := uint32(status.Forbidden), session.TokenWithdrawn+"; fetch a new token"
	switch credential.Kind {
	case session.HookApproval:
		return status.Permanent(code, "the backend withdrew access to this channel after the client connected; reconnect to request access again")
	case session.SubscriptionToken:
		code, message = status.Unauthorized, session.TokenWithdrawn+", or revoked the user's tokens; fetch a new token"
	}
	if credential.IssuedMs == 0 {
		message += `, and sign it with an "iat" claim`
	}
	if s.clock.Now().Sub(at) < withdrawalDoubt {
		return status.Temporary(code, message)
	}
	return status.Permanent(code, message)
}

// dropWithdrawnChannels keeps a token from subscribing the client to the channels that have been withdrawn since.
func (c *Conn) dropWithdrawnChannels(channels []string, credential session.Credential) {
	for _, channel := range channels {
		if err := (*withdrawals)(c).Check(channel, credential); err != nil {
			c.logError("subscribe", channel, err)
			c.session.DropInitialChannel(channel)
		}
	}
}
