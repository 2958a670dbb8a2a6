package actors

import (
	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/cause"
	"hawser/proto/support/status"
)

// startRPC sends an RPC to the router. If no route matches the method, the RPC is sent to
// the broker instead.
func (c *Conn) startRPC(e session.Request) {
	if c.callProxy(e) {
		return
	}
	s := c.system
	if s.router != nil && s.router.Call(ports.Call{Conn: c, ID: e.ID, Tenant: c.tenant, Session: c.sessionID, User: c.user,
		Method: e.Method, Path: e.Path, Trace: e.Trace, Claims: s.private.claims(c), Data: e.Data, Stream: int(e.Stream),
		Unauthenticated: e.Unauthenticated, HasRoom: c.hasRoom, Respond: func(a ports.Response) { c.forwardResponse(e.ID, a) }}) {
		return
	}
	s.broker.Request(c.tenant, e.Method, c.user, c.sessionID, e.Path, e.Trace, e.Data, func(data []byte, err error) {
		c.post(session.Responded{ID: e.ID, Data: data, Err: err})
	})
}

// forwardResponse passes a response from the router to the connection's actor. It may be
// called from any goroutine.
func (c *Conn) forwardResponse(id uint32, a ports.Response) {
	response := session.Responded{ID: id, Data: a.Data, More: a.More, Err: a.Err}
	if a.Authenticated {
		c.post(session.Accepted{Response: response, User: a.User})
		return
	}
	c.post(response)
	if a.Close != 0 {
		c.Kick(a.Close, 0)
	}
}

// These two errors avoid status code 409, because SDKs retry a command after a temporary
// 409. A retried streaming RPC would deliver its first messages twice.
var (
	errStreamMoved    = status.Temporary(status.Unavailable, "the stream ended because the session moved to another connection; call the method again")
	errStreamShutdown = status.Temporary(status.Unavailable, "the stream ended because the node is shutting down; reconnect and call the method again")
)

// endStreams ends the connection's streaming RPCs with an error and returns their ids.
func (c *Conn) endStreams(why error) []uint32 {
	if r := c.system.router; r != nil {
		return r.EndStreams(c, why)
	}
	return nil
}

// failStreams sends the client an error for each streaming RPC. It applies only to a
// connection that is closing for a move or a shutdown. The router cannot send these errors,
// because its responses would arrive after the close frame.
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
		c.reply(session.ErrorMessageFor(id, why)) // closing the connection flushes the outbox
	}
}

// hasRoom reports whether a streaming RPC may queue more bytes in the connection's outbox.
// Three quarters of the outbox are reserved for publications. A stream pauses while its responses are held.
func (c *Conn) hasRoom(bytes int) bool {
	if c.shard.heldConns.find(c) != nil {
		return false
	}
	queued := c.out.Queued()
	return queued == 0 || queued+bytes <= c.system.config.limits().OutboxBytes/4
}

// controlStream passes a client's flow control command to the router. The broker is not
// involved, because it does not support streaming RPCs.
func (c *Conn) controlStream(e session.ControlStream) {
	if r := c.system.router; r != nil {
		r.ControlStream(c, e.ID, int(min(e.Messages, maxStreamCredit)), e.End)
	}
}

// maxStreamCredit limits the number of additional responses that a client can request with
// one flow control command.
const maxStreamCredit = 1 << 16
