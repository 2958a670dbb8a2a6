package actors

import (
	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/cause"
)

// call has a service answer an rpc.
func (c *Conn) call(e session.Request) {
	s := c.system
	if s.router != nil && s.router.Call(ports.Call{Conn: c, ID: e.ID, Tenant: c.tenant, Session: c.sessionID, User: c.user,
		Method: e.Method, Path: e.Path, Trace: e.Trace, Claims: s.private.claims(c), Data: e.Data, Stream: int(e.Stream),
		Unauthenticated: e.Unauthenticated, Room: c.hasRoom, Answer: func(a ports.Answer) { c.answer(e.ID, a) }}) {
		return
	}
	s.broker.Request(c.tenant, e.Method, c.user, c.sessionID, e.Path, e.Trace, e.Data, func(data []byte, err error) {
		c.send(session.Answered{ID: e.ID, Data: data, Err: err})
	})
}

// answer passes a response of the router to the actor. Any goroutine may call it.
func (c *Conn) answer(id uint32, a ports.Answer) {
	response := session.Answered{ID: id, Data: a.Data, More: a.More, Err: a.Err}
	if a.Authenticated {
		c.send(session.Accepted{Response: response, User: a.User})
		return
	}
	c.send(response)
	if a.Close != 0 {
		c.Kick(a.Close, 0)
	}
}

// These errors are not 409, because SDKs repeat a command that gets a temporary 409, and a
// repeated stream would deliver its first messages twice.
var (
	errStreamMoved    = session.Refused(503, "the stream ended because the session moved to another connection: call the method again", true)
	errStreamShutdown = session.Refused(503, "the stream ended because the node is stopping: call the method again after reconnecting", true)
)

// endStreams ends the streaming rpc of c with an error, and returns their ids.
func (c *Conn) endStreams(why error) []uint32 {
	if r := c.system.router; r != nil {
		return r.EndStreams(c, why)
	}
	return nil
}

// failStreams tells the client why its streams end if the node closes the connection for
// maintenance. The router's own responses would come after the close frame.
func (c *Conn) failStreams(code cause.Code) {
	var why error
	switch code {
	case cause.Moved:
		why = errStreamMoved
	case cause.Shutdown:
		why = errStreamShutdown
	default:
		return
	}
	for _, id := range c.endStreams(why) {
		c.reply(session.Failure(id, why)) // the close flushes
	}
}

// hasRoom leaves three quarters of the outbox to publications.
func (c *Conn) hasRoom(bytes int) bool {
	queued := c.out.Queued()
	return queued == 0 || queued+bytes <= c.system.config.OutboxBytes/4
}

// steer is for the answers to an rpc that has a route: others have one.
func (c *Conn) steer(e session.Steer) {
	if r := c.system.router; r != nil {
		r.Steer(c, e.ID, int(min(e.Messages, maxAllowed)), e.End)
	}
}

// maxAllowed is how many answers a client may allow at once: none needs more.
const maxAllowed = 1 << 16
