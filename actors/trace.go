package actors

import (
	"context"
	"log/slog"
	"time"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/cause"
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

// traceEnd logs the end of a connection.
func (c *Conn) traceEnd(e session.Ended, lived time.Duration) {
	if c.system.isTracing() {
		c.trace("connection closed", "cause", cause.Of(e.Code).Name, "ended_by", e.End.String(), "lived", lived)
	}
}
