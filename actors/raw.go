package actors

import (
	"context"
	"time"
	"unicode/utf8"

	"hawser/actors/outbox"
	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
	"hawser/proto/support/status"
)

// A raw message that cannot be sent yet is offered again after one of these delays.
const (
	rawWait       = 20 * time.Millisecond
	rawTenantWait = 250 * time.Millisecond // longer, because all of a tenant's connections may be waiting
)

var errRawState = status.Permanent(status.BadRequest, "a raw connection cannot subscribe to a state channel")

// rawConn is the view of a connection that its ports.RawDialect has.
type rawConn struct{ *Conn }

var _ ports.RawConn = rawConn{}

// rawTask is the event of rawConn.Post. Unlike a visit, it is postponed during a handover.
type rawTask struct {
	session.Event
	run func()
	// passesGate is true for a task that does nothing on the client's behalf; see Conn.passesGate.
	passesGate bool
}

// raw returns the connection's dialect if the connection is on a raw path, and nil otherwise.
func (c *Conn) raw() ports.RawDialect {
	d, _ := c.dialect().(ports.RawDialect)
	return d
}

// IsRaw reports whether the client speaks its application's own protocol.
func (c *Conn) IsRaw() bool { return c.raw() != nil }

// rawPath returns the connection's path if it is raw, and "" otherwise.
func (c *Conn) rawPath() string {
	if d := c.raw(); d != nil {
		return d.Path(rawConn{c})
	}
	return ""
}

// ExplainRawClose calls RawDialect.ExplainClose for one session, or for all sessions of the user if
// sessionID is empty. It returns the number of raw sessions.
func (s *System) ExplainRawClose(tenant, user, sessionID string, f ports.Farewell) (sessions int) {
	for _, c := range s.directory.connsOf(ports.TraceTarget{Tenant: tenant, User: user, Session: sessionID}) {
		if d := c.raw(); d != nil {
			d.ExplainClose(rawConn{c}, f)
			sessions++
		}
	}
	return sessions
}

// IsReadPaused reports whether the I/O engine must leave the client's data in the socket. A raw
// client is not read before its session is open, so that it can send a message and close at once.
// If the client has hung up, its remaining data is read even though the queue is full.
func (c *Conn) IsReadPaused(hasHungUp bool) bool {
	d := c.raw()
	if d == nil {
		return false
	}
	if !c.established.Load() {
		return !c.out.Sealed()
	}
	return !hasHungUp && d.IsFull(rawConn{c}) && !c.out.Sealed()
}

// ReviewRaw calls RawDialect.Review for each raw connection.
func (s *System) ReviewRaw() {
	for _, c := range s.Snapshot() {
		c.reviewRaw()
	}
}

func (c *Conn) reviewRaw() {
	if d := c.raw(); d != nil {
		rawConn{c}.Post(func() {
			c.session.ShedClaims()
			d.Review(rawConn{c})
		})
	}
}

// useSettings applies the current settings of the connection's tenant and path to its session.
func (c *Conn) useSettings() {
	settings := c.system.config.sessionsFor(c.tenant)
	if d := c.raw(); d != nil {
		c.session.UseSettingsOn(settings, d.Path(rawConn{c}))
	} else {
		c.session.UseSettings(settings)
	}
}

// rawBacklog returns the results of RawDialect.Waiting, which are false if the connection is not raw.
func (c *Conn) rawBacklog() (hasMessages, isFailing bool) {
	if d := c.raw(); d != nil {
		return d.Waiting(rawConn{c})
	}
	return false, false
}

func (c *Conn) endRaw() {
	if d := c.raw(); d != nil {
		d.Ending(rawConn{c})
	}
}

func (c *Conn) resumeRaw() {
	if c.IsRaw() {
		rawConn{c}.ResumeReading()
	}
}

// Link implements ports.RawConn.
func (c rawConn) Link() ports.Translator { return c.translated().translator }

// ResumeReading implements ports.RawConn.
func (c rawConn) ResumeReading() {
	c.Touch()
	if t, ok := c.translated().Transport.(ports.ReadResumer); ok {
		t.ResumeReading()
	}
}

// Post implements ports.RawConn.
func (c rawConn) Post(f func()) { c.post(rawTask{run: f}) }

// Close implements ports.RawConn.
func (c rawConn) Close(code cause.Code) { c.handle(session.Disconnect{Code: code}) }

// Sender implements ports.RawConn.
func (c rawConn) Sender() ports.RawSender {
	sender := ports.RawSender{
		User:    c.user,
		Session: c.sessionID,
		Path:    c.rawPath(),
		Claims:  c.system.private.claims(c.Conn),
	}
	if c.user == "" {
		sender.Epoch = c.system.logins.invalidations.epoch()
	}
	return sender
}

// Admit implements ports.RawConn.
func (c rawConn) Admit(bytes int, isRepeat bool) (wait time.Duration, ok bool) {
	s, now := c.system, c.system.clock.Now()
	c.useSettings()
	isClosing := c.session.State() >= session.Disconnecting
	switch {
	case isClosing && !c.mayOutliveSocket():
		return 0, false
	case !isClosing && !c.isReadyForMessages():
		return rawWait, true
	case isRepeat:
		return 0, true
	case !c.session.CanSpend(now, bytes):
		return rawWait, true
	}
	if s.limiter != nil {
		if err := s.limiter.AdmitMessage(c.tenant); err != nil {
			c.Report(err)
			return rawTenantWait, true
		}
	}
	c.session.Spend(now, bytes)
	return 0, true
}

func (c rawConn) isReadyForMessages() bool {
	return c.established.Load() && !c.session.IsSubscribing() && !c.system.writes.isPaused.Load() &&
		c.system.handover.Load() == nil
}

// mayOutliveSocket reports whether the backend still receives the messages of a closing connection.
func (c rawConn) mayOutliveSocket() bool {
	// A tenant that has exceeded its share of memory must get it back at once.
	if code := c.session.Cause(); code == cause.ConnectTimeout || code == cause.RateLimited {
		return false
	}
	return c.established.Load() && !c.session.HasCanceledWrites() && c.system.checkAccess(c.tenant, c.user) == nil
}

// Backlog implements ports.RawConn.
func (c rawConn) Backlog() int { return max(c.out.Undroppable()-c.system.outboxBounds().Bytes, 0) }

// Reply implements ports.RawConn.
func (c rawConn) Reply(messages []session.RawMessage) {
	if c.queueReplies(messages) {
		c.flush()
	}
	c.system.enforceBacklogLimit()
}

// queueReplies queues the messages of one hook response, and reports whether the caller must flush
// the socket. The outbox limit does not apply, because the client has had no time to read them.
func (c *Conn) queueReplies(messages []session.RawMessage) (flush bool) {
	frames := make([]*outbox.Frame, len(messages))
	for i, m := range messages {
		frames[i] = rawFrame(c.system.framer, c.wire, m.IsText, m.Payload)
	}
	flush, err := c.out.PutBurst(frames, c.system.outboxBounds())
	if err != nil {
		c.system.recorder.Dropped(ports.DropClosed, len(frames))
		return false
	}
	for _, f := range frames {
		c.system.countDeliveries(c.tenant, 1, f.Len())
	}
	return flush
}

// Change implements ports.RawConn.
func (c rawConn) Change(ctx context.Context, channel string, subscribe bool) bool {
	change := Change{Unsubscribe: []string{channel}}
	if subscribe {
		change = Change{Subscribe: []string{channel}}
	}
	err := c.system.changeAll(ctx, []*Conn{c.Conn}, change, channel)[c.Conn]
	switch {
	case ctx.Err() != nil:
		return false
	case err == nil, err == session.ErrSessionGone, !subscribe:
		return true
	case session.ErrorMessageFor(0, err).GetError().Temporary:
		return false
	}
	c.Post(func() { c.failSubscription(channel, err) })
	return true
}

// failSubscription closes the connection, because a raw client cannot be told in any other way.
func (c rawConn) failSubscription(channel string, err error) {
	failed, code := session.ErrorMessageFor(0, err).GetError(), cause.Internal
	switch {
	case err == session.ErrSessionGone, failed.Code == status.Forbidden, failed.Code == status.Conflict:
		return // the backend has ended the subscription, or has requested it twice
	case failed.Temporary:
		code = cause.Overload
	}
	c.system.log.Warn("closing a raw connection because a subscription that the backend requested has failed",
		"tenant", c.tenant, "channel", channel, "err", err)
	c.record("subscribe", channel, err)
	c.Close(code)
}

// Report implements ports.RawConn.
func (c rawConn) Report(err error) {
	c.record("message", "", err)
	c.logError("message", "", err)
}

func (c rawConn) record(command, channel string, err error) {
	failed := session.ErrorMessageFor(0, err).GetError()
	if c.system.isTracing() {
		c.trace("command refused", "command", command, "channel", channel, "code", failed.Code, "err", failed.Message)
	}
	c.recordRefusal(command, channel, failed)
}

// bareFrame encodes a shared message for the clients on a raw path. A payload that is not UTF-8 is
// always binary, because a client must fail the connection on such a text frame (RFC 6455 §8.1).
func (f ruleEncoder) bareFrame(w ports.Wire, m *clientv1.ServerMessage) *outbox.Frame {
	payload, binary := m.GetDirect().GetData(), false
	if p := m.GetPublication(); p != nil {
		payload = p.Data
		binary, _ = f.config.dataForm(p.Channel)
	} else if m.GetDirect() == nil {
		return outbox.NewFrame(nil)
	}
	return rawFrame(f.framer, w, w.Protocol.Text() && !binary && utf8.Valid(payload), payload)
}

func rawFrame(f ports.Framer, w ports.Wire, text bool, payload []byte) *outbox.Frame {
	w.Protocol = codec.Proto
	if text { // the framer derives the opcode from the protocol
		w.Protocol = codec.JSON
	}
	return f.Data(w, payload)
}

// rawAnswer is the event of rawConn.Answer. The session sees only its frame, which has no commands.
type rawAnswer struct {
	session.Received
	reply []byte
}

// Answer implements ports.RawConn.
func (c rawConn) Answer(messageBytes int, reply []byte) {
	c.sendFrame(rawAnswer{session.Received{Bytes: messageBytes, Now: c.system.clock.Now()}, reply})
}

func (c *Conn) sendAnswer(e rawAnswer) {
	c.step(e.Received) // closes a client that keeps exceeding its rate limit
	if len(e.reply) > 0 && c.session.IsOpen() {
		c.sendOutput(&ports.Translation{Messages: [][]byte{e.reply}})
	}
}

// checkRawTimers schedules the heartbeat and the login deadline of a raw connection. They are not
// part of checkTimeouts, where a short heartbeat interval would displace the pings.
func (s *shard) checkRawTimers(c *Conn, now uint32, millis int64) {
	d := c.raw()
	if d == nil || !c.established.Load() {
		return
	}
	t, timers := c.translated(), d.Timers(rawConn{c})
	interval, elapsed := int32(timers.Heartbeat.Milliseconds()), int32(now-t.lastBeat)
	switch {
	case interval == 0:
		t.lastBeat = now // a reload may add a heartbeat after the clock has wrapped around
	case elapsed >= interval && !c.out.Sealed():
		t.lastBeat = now - uint32(elapsed%interval) // a late sweep does not delay the next heartbeat
		s.actions = append(s.actions, sweepAction{conn: c, beat: true})
	}
	isLoginDue := timers.Login > 0 && millis-c.opened > timers.Login.Milliseconds()
	if isLoginDue && !t.isLoginChecked {
		t.isLoginChecked = true
		s.actions = append(s.actions, sweepAction{conn: c, login: true})
	}
}
