package actors

import (
	"slices"

	"hawser/actors/session"
	"hawser/proto/cause"
	"hawser/proto/support/refusals"
	"hawser/proto/support/status"
)

// While the node may have missed the removal of a user, a connection must not reach the backend or any data. This file
// handles the events that cannot simply wait. See command_gate.go.

const behindProblem = "this node is out of contact with its cluster and may have missed the removal of a user or a key"

var errBehind = status.Temporary(status.Unavailable, behindProblem+"; try again or use another node")

func (s *System) isRefusing() bool { return s.endsHold != nil && s.endsHold() }

// refuse reports whether it has handled an event that would otherwise wait after the connection's held events, which
// may be nil.
func (c *Conn) refuse(e session.Event, held *heldEvents) bool {
	if held != nil && held.bytes > 0 {
		return false // the next tick refuses the earlier frames first
	}
	if !c.established.Load() && !c.isClosing() {
		c.logRefusal(refusals.Refusal{Reason: "not_ready", Problem: behindProblem}, "connect", func() []string {
			return []string{"remote", c.session.Handshake().Remote}
		})
		c.handleWhileHolding(session.Disconnect{Code: cause.Overload, RetryAfter: c.system.config.RetryAfter})
	}
	switch event := e.(type) {
	case session.Received:
		event.Refusal = errBehind
		e = event
	case session.Issued:
		event.Refusal = errBehind
		e = event
	case session.Responded:
		if event.Err == nil || held.hasResponse(event.ID) {
			return false
		}
	case session.HistoryRead:
		if event.Err == nil {
			return false
		}
	case session.Published, session.Updated, session.JoinFailed, session.SocketClosed: // they carry no data
	default:
		return false
	}
	c.handleWhileHolding(e)
	return true
}

// hasResponse reports whether a response to the given RPC is held. The receiver may be nil.
func (h *heldEvents) hasResponse(id uint32) bool {
	return h != nil && slices.ContainsFunc(h.events, func(e session.Event) bool {
		response, ok := e.(session.Responded)
		return ok && response.ID == id
	})
}

// handleWhileHolding is Conn.handle for an event that is handled during a hold.
func (c *Conn) handleWhileHolding(e session.Event) {
	if !c.system.isHolding() {
		c.handle(e)
		return
	}
	if _, isExpiry := e.(expired); isExpiry && c.postponesRenewal() {
		return
	}
	c.handle(e)
}

// postponesRenewal reports whether an expiry would call the backend to renew the login, and must be ignored. The
// next sweep repeats it. If the node refuses commands, the login expires instead when its time has come.
func (c *Conn) postponesRenewal() bool {
	l := c.system.logins.find(c)
	if l == nil || l.renewing {
		return false
	}
	l.renewing = c.system.isRefusing() && !c.system.clock.Now().Before(l.identity.Expires)
	return !l.renewing
}

func (c *Conn) isClosing() bool { return c.isDown() || c.session.State() >= session.Disconnecting }
