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

// isTracing reports whether debug logging or a live trace is enabled. Callers check this
// before building a trace event, so tracing costs almost nothing while it is off.
func (s *System) isTracing() bool {
	return s.traces.Load() != nil || s.log.Enabled(context.Background(), slog.LevelDebug)
}

// trace writes a debug log line about c and sends the line to the matching live traces. It
// is used when a connection is accepted, rejected or closed, and when a command fails. The
// lines may include channel names, but never message data or tokens. Only the connection's
// actor calls trace.
func (c *Conn) trace(msg string, args ...any) {
	about := []any{"node", c.system.config.Node, "tenant", c.tenant, "session", c.sessionID, "user", c.user}
	c.system.log.Debug(msg, append(about, args...)...)
	if c.system.traces.Load() != nil {
		text, channel := formatAttrs(args)
		c.system.emitTrace(ports.TraceEvent{SessionRef: c.sessionRef(), Channel: channel, Kind: msg, Detail: text})
	}
}

// traceOpen logs that a client has been authenticated and assigned a session.
func (c *Conn) traceOpen(e session.Open, resumed bool) {
	if c.system.isTracing() {
		c.trace("client accepted", "remote", e.Remote, "client", e.ClientName, "resumed", resumed, "generation", c.generation)
	}
}

// traceToken logs a rejected token. It must run before the session handles e, because the
// session then discards the client's address.
func (c *Conn) traceToken(e session.Verified) {
	if e.Err == nil || !c.system.isTracing() {
		return
	}
	c.trace("token refused", "remote", c.session.Handshake().Remote, "refresh", e.Refresh, "err", e.Err)
}

// commandSource returns an event that identifies the commands that may receive a reply when
// e is handled. Opened and Decided events complete commands that the session has queued.
// The session discards those commands while it handles e, so they must be captured in
// advance.
func (c *Conn) commandSource(e session.Event) session.Event {
	switch e := e.(type) {
	case session.Opened:
		if e.Err == nil && c.system.isTracing() {
			return session.Received{Messages: c.session.QueuedCommands()}
		}
	case session.Decided:
		if c.system.isTracing() {
			return session.Received{Messages: c.session.PendingDecisions()}
		}
	}
	return e
}

// traceRejection logs m if it is an error reply. e identifies the command that failed.
func (c *Conn) traceRejection(e session.Event, m *clientv1.ServerMessage) {
	failed := m.GetError()
	if _, logged := e.(session.Verified); failed == nil || logged || !c.system.isTracing() {
		return
	}
	command, channel := session.DescribeCommand(e, m.Id)
	c.trace("command refused", "command", command, "channel", channel, "code", failed.Code, "err", failed.Message)
}

// traceEnd logs the end of a connection.
func (c *Conn) traceEnd(e session.Ended, lived time.Duration) {
	if c.system.isTracing() {
		c.trace("connection closed", "cause", cause.Of(e.Code).Name, "ended_by", e.End.String(), "lived", lived)
	}
}
