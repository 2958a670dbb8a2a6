package actors

import (
	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/cause"
)

// Cause returns why the connection ended; ended is false while it is open. Any goroutine may
// call it.
func (c *Conn) Cause() (code cause.Code, ended bool) {
	if !c.stopped.Load() {
		return 0, false
	}
	return c.session.Cause(), true // the session does not change after the actor has stopped
}

// rejectResume closes c if the node does not accept the session of state now. The session is
// not touched, so a client that is moving keeps its previous connection.
func (c *Conn) rejectResume(state ports.ResumeState) bool {
	s := c.system
	if state.Session == "" || s.rejectsResume == nil ||
		!s.rejectsResume(state.Session, state.Node == s.config.Node, s.HasSession(c.tenant, state.Session)) {
		return false
	}
	c.send(session.Disconnect{Code: cause.Moved, RetryAfter: s.config.RetryAfter})
	return true
}
