package actors

import (
	"hawser/actors/ports"
	"hawser/actors/session"
)

// ask has the application decide about a command. It has decided already about a channel
// that it has subscribed the session to.
func (c *Conn) ask(e session.Ask) {
	if e.Grant != "" && c.system.grants != nil && c.system.grants.IsGranted(c.given(e.Channel, e.ByLogin), e.Grant) {
		c.send(session.Decided{Ticket: e.Ticket})
		return
	}
	if e.GrantOnly {
		c.send(session.Decided{Ticket: e.Ticket, Err: errNotGiven})
		return
	}
	q := ports.Question{Tenant: c.tenant, Session: c.sessionID, User: e.User, Claims: e.Claims, Path: e.Path, Trace: e.Trace, Subscribe: e.Subscribe, Channel: e.Channel, Data: e.Data, Required: e.Required}
	c.system.decider.Decide(q, func(data []byte, err error) {
		c.send(session.Decided{Ticket: e.Ticket, Data: data, Err: err})
	})
}

// undecided stands for an application that is not there.
type undecided struct{}

// Connect implements Decider.
func (undecided) Connect(_ ports.Login, done func(ports.Identity, error)) {
	done(ports.Identity{}, errUndecided)
}

// Decide implements Decider.
func (undecided) Decide(_ ports.Question, done func([]byte, error)) { done(nil, errUndecided) }

// What the actors refuse by themselves.
var (
	errUndecided = session.Refused(503, "no application decides about this", true)
	// errNotGiven ends a subscription that a client cannot have by itself.
	errNotGiven = session.Refused(403, "the application has ended the subscription, or it was of a session that is over", false)
	// errNothingNew refuses a refresh without a token. What the application knows such a
	// client by came with the handshake, and is gone.
	errNothingNew = session.Refused(401, "a refresh needs a token: without one, connect again", false)
	errNoPresence = session.Refused(503, "this node keeps no presence", false)
	errUnsettled  = session.Refused(504, "the node could not do it in time: try again", false)
	// errTooManyViews is what maxViews leads to.
	errTooManyViews = session.Refused(503, "this node has too many different filters on the channel: have clients share some", true)
)
