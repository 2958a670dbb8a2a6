package client

import (
	clientv1 "hawser/proto/client/v1"

	"hawser/edge/client/machine"
	"hawser/proto/cause"
)

// This file implements "A change of user" in PROTOCOL.md. Each change starts a new era. A socket of an
// earlier era neither sends the application's commands nor delivers messages.

// userChangedError returns the reason for closing a connection at a change of user.
func userChangedError() *DisconnectError {
	return newDisconnectError(cause.ClientClosed, "", ErrUserChanged).withRetryAdvice()
}

// admitUser checks the user of a new connection, and reports whether the client may continue on s.
// If it returns false, it has closed s, and the client reconnects.
func (c *Client) admitUser(s *socket, answer *clientv1.Connected) bool {
	mayContinue := true
	c.queue.push(func() func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if mayContinue = s.era == c.era; !mayContinue {
			return nil
		}
		if c.cfg.Login != nil && answer.User == "" { // an older node does not name the user of a login
			answer.User = c.user
			return nil
		}
		var tell func()
		if c.hasUser && answer.User != c.user {
			isTainted := s.announced != nil && c.hasUserData() // the pipelined commands contain that data
			if mayContinue = !answer.Resumed && s.arrival.round == nil && !isTainted; !mayContinue {
				return nil
			}
			tell = c.forgetUser()
			s.era = c.era
		}
		c.user, c.hasUser = answer.User, true
		return tell
	})
	if !mayContinue {
		c.restartSession(s)
		s.closeGracefully(cause.ClientClosed, "", closeTimeout)
		s.wait()
		c.detach(s)
	}
	return mayContinue
}

// restartSession ends the session because s has revealed that the token belongs to another user. It does
// nothing if the user has changed since s was opened.
func (c *Client) restartSession(s *socket) {
	c.postEvent(posted{event: machine.UserChanged{}, err: userChangedError(), from: s})
}

// isOutdated reports whether the user has changed since s was opened.
func (c *Client) isOutdated(s *socket) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return s.era != c.era
}

// endSession applies machine.EndSession. It must be called on the run goroutine.
func (c *Client) endSession() {
	var joining *socket
	c.queue.push(func() func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		joining, c.held, c.resumeToken = c.joining, true, ""
		c.groups.route().round = nil
		for _, s := range []*socket{c.socket, c.joining} {
			if s != nil {
				clear(s.phases) // a late refusal must not end a subscription that the new user may have
			}
		}
		return c.forgetUser()
	})
	c.detach(joining)
}

// forgetUser fails the unfinished commands and forgets what belongs to their user. It returns the
// callback for the application, or nil. The caller must hold c.mu.
func (c *Client) forgetUser() func() {
	previous, hadUser := c.user, c.hasUser
	c.era++
	c.user, c.hasUser = "", false
	c.commands.failAll(ErrUserChanged, ErrUserChanged)
	c.commands.writer = ""
	c.renewals.forgetDenials()
	for _, sub := range c.subs {
		p := &sub.permit
		if p.fetch != nil {
			p.dropToken()
		}
		p.lease, p.denial, p.renewals, p.rejections = nil, nil, 0, 0
		if sub.granted { // a subscription that has never started may be the new user's
			sub.memberData = ""
		}
	}
	if !hadUser {
		return nil
	}
	return c.addNotice(&c.userNotices, func() { c.cfg.OnUserChange(c.life, previous) })
}

// hasUserData reports whether a subscription has a fetched token or member data. The caller must hold c.mu.
func (c *Client) hasUserData() bool {
	for _, sub := range c.subs {
		if sub.permit.fetched || sub.memberData != "" {
			return true
		}
	}
	return false
}
