package actors

import (
	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/support/status"
)

// requestDecision asks the backend and the filters to authorize a command. A subscribe command
// with a valid grant is allowed without asking either. If the command has a subscription token
// instead, the token takes the place of the backend, unless its Permit says otherwise.
func (c *Conn) requestDecision(e session.RequestDecision) {
	q := ports.DecisionRequest{ID: e.ID, Tenant: c.tenant, Session: c.sessionID, User: e.User, Claims: e.Claims, Path: e.Path, Trace: e.Trace, Subscribe: e.Subscribe, Channel: e.Channel, Data: e.Data, Event: e.Event, Ops: e.Ops, Required: e.Required}
	if !e.Subscribe {
		q.IsSubscriber = e.IsSubscriber
		c.decidePublish(q, !e.Permitted, func(d session.Decided) {
			d.Ticket = e.Ticket
			c.post(d)
		})
		return
	}
	authorized := func(d session.Decided) {
		d.Ticket = e.Ticket
		c.filterSubscribe(q, d)
	}
	switch {
	case c.dialect() != nil && e.Token != "":
		c.verifyToken(e.User, e.Channel, e.Token, func(verified session.Decided) {
			if verified.Err != nil || !verified.Permit.NeedsHook || e.GrantOnly {
				authorized(verified)
				return
			}
			asMember := q
			if user := verified.Permit.User; user != "" && user != q.User {
				asMember.User, asMember.Claims = user, nil
			}
			c.askBackend(asMember, func(d session.Decided) {
				verified.Err = d.Err
				authorized(verified)
			})
		})
	case c.hasValidGrant(e.Channel, e.Grant, e.ByLogin):
		c.send(session.Decided{Ticket: e.Ticket, ByGrant: true})
	case e.Token != "":
		c.verifyToken(e.User, e.Channel, e.Token, func(d session.Decided) {
			if d.Err != nil && e.Permitted { // the client does not need the token
				d = session.Decided{}
			}
			authorized(d)
		})
	case e.Permitted:
		authorized(session.Decided{})
	case e.GrantOnly:
		c.send(session.Decided{Ticket: e.Ticket, Err: errInvalidGrant})
	default:
		c.askBackend(q, authorized)
	}
}

// noDecider is the Decider to use when no hooks are configured. It rejects every request.
type noDecider struct{}

// Connect implements ports.Decider.
func (noDecider) Connect(_ ports.LoginRequest, done func(ports.Identity, error)) {
	done(ports.Identity{}, errNoDecider)
}

// Decide implements ports.Decider.
func (noDecider) Decide(_ ports.DecisionRequest, done func([]byte, error)) { done(nil, errNoDecider) }

// Errors that originate in this package.
var (
	errNoDecider = status.Temporary(status.Unavailable, "no hook is configured to authorize this request")
	// errInvalidGrant rejects a subscribe command whose grant is required but no longer
	// valid.
	errInvalidGrant = status.Permanent(status.Forbidden, "the grant is no longer valid: the subscription was revoked or its session has ended")
	// errRefreshNeedsToken rejects a refresh command that does not include a token. The
	// backend identifies clients without tokens by their HTTP handshake, which a refresh
	// does not repeat.
	errRefreshNeedsToken    = status.Permanent(status.Unauthorized, "the \"refresh\" command requires a token; to authenticate without a token, reconnect instead")
	errNoSubscriptionTokens = status.Permanent(status.Forbidden, "this node cannot verify subscription tokens")
	errUserBlocked          = status.Permanent(status.Forbidden, "the subscription token names a user who is blocked")
	errNoPresence           = status.Permanent(status.Unavailable, "presence is not available on this node")
	errChangeTimeout        = status.Permanent(status.Timeout, "timed out while applying the change to the session; try again")
	// errTooManyViews rejects a subscription that would exceed maxViews.
	errTooManyViews = status.Temporary(status.Unavailable, "too many distinct filters for this channel on this node; use the same filter for more clients, so that fewer filters are needed")
)
