package actors

import (
	"context"
	"log/slog"
	"time"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
)

// Debug lines, which those that follow a client or a channel get too: one for each connection that is accepted, that is refused
// or that ends, and one for each command that is answered with an error. They
// name channels and never data or tokens. What they cost while they are off is
// a look at the level, and only where there is something to log.

// tracing reports whether there are debug lines, or something is followed.
func (s *System) tracing() bool {
	return s.follows.Load() != nil || s.log.Enabled(context.Background(), slog.LevelDebug)
}

// trace writes a debug line about c. Its actor calls it.
func (c *Conn) trace(msg string, args ...any) {
	about := []any{"node", c.system.config.Node, "tenant", c.tenant, "session", c.sessionID, "user", c.user}
	c.system.log.Debug(msg, append(about, args...)...)
	if c.system.follows.Load() != nil {
		text, channel := detail(args)
		c.system.show(ports.Happening{Speaker: c.speaker(), Channel: channel, What: msg, Detail: text})
	}
}

// traceOpen logs a client that may have its session.
func (c *Conn) traceOpen(e session.Open, resumed bool) {
	if c.system.tracing() {
		c.trace("client accepted", "remote", e.Remote, "client", e.ClientName, "resumed", resumed, "generation", c.generation)
	}
}

// traceToken logs a client whose token is refused. It comes before the
// session sees e, and forgets where the client is.
func (c *Conn) traceToken(e session.Verified) {
	if e.Err == nil || !c.system.tracing() {
		return
	}
	c.trace("token refused", "remote", c.session.Handshake().Remote, "refresh", e.Refresh, "err", e.Err)
}

// asked returns an event that names the commands to which e may produce responses. Opened
// and Decided complete commands that have been waiting, which the session then forgets.
func (c *Conn) asked(e session.Event) session.Event {
	switch e := e.(type) {
	case session.Opened:
		if e.Err == nil && c.system.tracing() {
			return session.Received{Messages: c.session.Waiting()}
		}
	case session.Decided:
		if c.system.tracing() {
			return session.Received{Messages: c.session.AskedCommands()}
		}
	}
	return e
}

// traceRefusal logs a command that e had answered with an error.
func (c *Conn) traceRefusal(e session.Event, m *clientv1.ServerMessage) {
	failed := m.GetError()
	if _, logged := e.(session.Verified); failed == nil || logged || !c.system.tracing() {
		return
	}
	command, channel := session.Subject(e, m.Id)
	c.trace("command refused", "command", command, "channel", channel, "code", failed.Code, "err", failed.Message)
}

// traceEnd logs the end of a connection.
func (c *Conn) traceEnd(e session.Ended, lived time.Duration) {
	if c.system.tracing() {
		c.trace("connection closed", "cause", cause.Of(e.Code).Name, "ended_by", e.End.String(), "lived", lived)
	}
}
