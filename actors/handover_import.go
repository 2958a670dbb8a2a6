package actors

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"time"
	"unique"

	"google.golang.org/protobuf/proto"

	"hawser/actors/outbox"
	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/cause"
	"hawser/proto/codec"
	"hawser/proto/names"
	carriedv1 "hawser/proto/support/carried/v1"
	"hawser/proto/support/steady"
)

// Import holds the state from an earlier process while its sockets are attached. Attach may be
// called concurrently for different records. Finish must be called once, after all other calls.
type Import struct {
	system  *System
	records [][]byte        // an entry is nil once it has been used
	frames  []*outbox.Frame // immutable; an entry is nil if the frame is invalid

	hadClosedDefault, hadFilteredClaims bool // immutable; see carriedv1.State
}

// maxHeartbeatAgeMs exceeds every heartbeat interval, and is far from where System.millis wraps around.
const maxHeartbeatAgeMs = 24 * 60 * 60 * 1000

// importedChannel is the Frame.Topic of an imported frame.
type importedChannel uint32

// Import reads the result of Handover.Export and restores the session directory. The connections
// are validated one by one in Import.Attach.
func (s *System) Import(encoded []byte) (*Import, error) {
	state := new(carriedv1.State)
	if err := proto.Unmarshal(encoded, state); err != nil {
		return nil, fmt.Errorf("actors: decode the handover state: %w", err)
	}
	if state.Version < 1 || state.Version > HandoverVersion {
		return nil, fmt.Errorf("actors: the handover state has version %d, but this release supports versions 1 to %d",
			state.Version, HandoverVersion)
	}
	im := &Import{system: s, records: state.Connections, frames: make([]*outbox.Frame, len(state.Frames))}
	im.hadClosedDefault, im.hadFilteredClaims = state.HasClosedDefault, state.HasFilteredClaims
	for i, frame := range state.Frames {
		if len(frame.Data) > 0 && frame.Slow <= uint32(outbox.SlowConflate) {
			f := outbox.NewFrame(frame.Data)
			f.Slow, f.Paced, f.Topic = outbox.SlowPolicy(frame.Slow), frame.Paced, importedChannel(frame.Channel)
			im.frames[i] = f
		}
	}
	s.directory.restore(state, s.clock.Now())
	if s.fence != nil {
		s.unconfirmed.restore(state, s.clock.Now())
	}
	s.delayedPresence.importing.Store(true)
	return im, nil
}

// Attach is like System.Attach for a connection that the old process has carried. It uses only
// Transport, Bind and Handshake.Remote of the parameters. The caller may read the socket as soon as
// Attach returns, while the subscriptions are restored in the background. If Attach fails, it has
// not called Bind, and the caller must close the socket.
func (im *Import) Attach(record uint32, p AttachParams) (*Conn, error) {
	r, err := im.take(record)
	if err != nil {
		return nil, fmt.Errorf("actors: import connection %d: %w", record, err)
	}
	s := im.system
	var group uint16
	if s.rtt != nil {
		group = s.rtt.Enter(r.Tenant, p.Handshake.Remote)
	}
	c, first, err := im.newConn(r, p.Transport, group)
	if err != nil {
		if s.rtt != nil {
			s.rtt.Leave(group)
		}
		im.recordLoss(r, cause.Internal)
		return nil, fmt.Errorf("actors: import connection %d: %w", record, err)
	}
	c.shard.spawner.spawn(c)
	s.alive.Add(1)
	s.conns.Add(1)
	s.recordInherited(c.session.State())
	c.mailbox.Post(visit{run: func() { // runs immediately, and makes all other events wait
		p.Bind(c)
		c.continueImported(r, first)
		if !im.hadClosedDefault {
			c.reviewDefaultRule(r)
		}
	}}, (*connActor)(c))
	return c, nil
}

// Finish records the end of every connection that was not attached.
func (im *Import) Finish() {
	for i := range im.records {
		if r, err := im.take(uint32(i)); err == nil {
			im.recordLoss(r, cause.PeerLost)
		}
	}
	im.records, im.frames = nil, nil
	im.system.delayedPresence.importing.Store(false)
}

// take decodes a record. Each record can be taken once.
func (im *Import) take(record uint32) (*carriedv1.Connection, error) {
	if int(record) >= len(im.records) || len(im.records[record]) == 0 {
		return nil, errors.New("the record is missing or has already been used")
	}
	encoded, r := im.records[record], new(carriedv1.Connection)
	im.records[record] = nil
	if err := proto.Unmarshal(encoded, r); err != nil {
		return nil, err
	}
	return r, names.CheckTenant(r.Tenant)
}

// newConn validates a record and returns a connection that nothing refers to yet, along with the
// first event for its session.
func (im *Import) newConn(
	r *carriedv1.Connection,
	transport ports.Transport,
	group uint16,
) (c *Conn, first session.Imported, err error) {
	s := im.system
	c = &Conn{
		system:     s,
		shard:      s.shards[int(s.next.Add(1))%len(s.shards)],
		transport:  transport,
		tenant:     unique.Make(r.Tenant).Value(),
		wire:       ports.Wire{Protocol: codec.Protocol(r.Protocol), Deflate: r.Deflate},
		keepsURL:   r.KeepsUrl,
		opened:     s.clockMillisAt(r.OpenedUnixMs),
		sessionID:  r.SessionId,
		user:       r.User,
		generation: r.Generation,
		since:      r.SinceUnixMs,
	}
	if !im.hadFilteredClaims {
		c.filterImportedClaims(r.Session)
	}
	c.session, first, err = session.Import(s.config.sessionsFor(c.tenant), r.Session, group,
		s.logins.invalidations.epoch(), s.clock.Now())
	if err != nil {
		return nil, first, err
	}
	if err := checkRecord(r, c); err != nil {
		return nil, first, err
	}
	// Release 0.7.0 carries no credential. A withdrawal since the connection was opened must apply to it.
	c.session.RestoreCredential(r.Session.Credential, session.Credential{IssuedMs: c.since}, (*withdrawals)(c))
	out, err := im.outboxOf(r.Outbox)
	if err != nil {
		return nil, first, err
	}
	now := s.millis.Load()
	if d := c.dialect(); d != nil {
		translator, err := d.RestoreTranslator(c.tenant, r.Translator)
		if err != nil {
			return nil, first, err
		}
		c.session.UseDialect()
		c.transport = &translated{
			Transport:  transport,
			translator: translator,
			lastBeat:   now - min(r.HeartbeatMs, maxHeartbeatAgeMs),
		}
	}
	c.out.Restore(out, s.outboxBounds())
	c.session.SwapStateTime(uint32(s.clockMillis()) - r.StateMs)
	c.established.Store(r.Established)
	c.dropped.Store(r.Dropped)
	// The new timeouts may be shorter, and the client must have time to respond to a ping.
	maxIdle, unanswered := s.timeouts.ping, uint32(1)
	if r.Pinged {
		maxIdle, unanswered = maxIdle+s.timeouts.pong/2, 0
	}
	c.seen.Store(now - min(r.IdleMs, uint32(maxIdle)))
	c.pinged.Store(c.seen.Load() - unanswered)
	return c, first, nil
}

// checkRecord checks that the parts of a record agree with each other and with this node.
func checkRecord(r *carriedv1.Connection, c *Conn) error {
	phase := r.Session.Phase
	switch {
	case r.Protocol >= uint32(ports.ProtocolCount) || ports.WireAt(c.wire.Index()) != c.wire:
		return fmt.Errorf("unknown protocol %d", r.Protocol)
	case c.wire.Protocol.IsDialect() && c.dialect() == nil:
		return fmt.Errorf("protocol %d is not enabled on this node", r.Protocol)
	case phase == carriedv1.Session_PHASE_LOGIN && !c.system.AuthenticatesByRPC():
		return errors.New("the client must log in by RPC, but no route authenticates clients")
	case !identityMatchesSession(r):
		return errors.New("the connection's identity does not match its session")
	}
	return nil
}

func identityMatchesSession(r *carriedv1.Connection) bool {
	lacksID := r.SessionId == ""
	needsID := r.Owner || len(r.Session.Subscriptions) > 0
	if lacksID && needsID {
		return false
	}
	phase := r.Session.Phase
	if phase == carriedv1.Session_PHASE_CLOSING {
		return true
	}
	isNew, isOpen := phase == carriedv1.Session_PHASE_NEW, phase == carriedv1.Session_PHASE_OPEN
	if r.Owner && !isOpen {
		return false
	}
	return r.Established == isOpen && lacksID == isNew && r.User == r.Session.User
}

func (im *Import) outboxOf(o *carriedv1.Outbox) (outbox.Snapshot, error) {
	out := outbox.Snapshot{
		Offset:     int(o.GetOffset()),
		ExtraBytes: int(o.GetExtraBytes()),
		Sealed:     o.GetSealed(),
		Held:       o.GetHeld(),
	}
	for _, i := range o.GetFrames() {
		if int(i) >= len(im.frames) || im.frames[i] == nil {
			return out, fmt.Errorf("the outbox refers to the invalid frame %d", i)
		}
		out.Frames = append(out.Frames, im.frames[i])
	}
	isInFirstFrame := len(out.Frames) > 0 && out.Offset < out.Frames[0].Len()
	hasInvalidOffset := out.Offset > 0 && !isInFirstFrame
	if hasInvalidOffset || outbox.TotalLen(out.Frames) > math.MaxInt32 {
		return out, errors.New("the outbox has an invalid offset or size")
	}
	return out, nil
}

// continueImported makes an imported connection visible to the rest of the node, and continues
// its unfinished work. It is the first thing that the connection's actor does.
func (c *Conn) continueImported(r *carriedv1.Connection, first session.Imported) {
	s := c.system
	c.importDegradation(r.Degraded)
	c.shard.attach(c)
	c.importMove(r.Move)
	s.private.set(c, r.PrivateClaims)
	c.importExpiry(r)
	c.importJournal(r)
	owner, wasKicked := false, false
	if r.Owner {
		owner, wasKicked = s.directory.adopt(c, s.config.Node)
	} else if r.Session.Reservation.GetResumed() {
		s.directory.adoptReservation(c)
	}
	if r.Established && !owner {
		s.directory.noteSuperseded(c)
	}
	if r.Established {
		c.enterPresence("", nil, nil)
	}
	c.step(first)
	if r.Established {
		mayNeedNotice := r.Degraded || s.Degraded() != "" || s.degradeNotices.isCutOff != nil
		if mayNeedNotice {
			c.shard.send(notifyOne{c}) // after the step, because the notice depends on the subscriptions
		}
	}
	if r.Session.Phase == carriedv1.Session_PHASE_CLOSING {
		c.transport.Finish()
	} else if len(r.Outbox.GetFrames()) > 0 {
		c.transport.Flush()
	}
	for _, e := range r.Events {
		c.replayEvent(e)
	}
	switch { // these can also result from what the new process has learned before this connection was attached
	case wasKicked:
		c.Kick(cause.Kicked, 0)
	case r.Owner && !owner:
		c.send(session.Fenced{})
	case r.Owner && s.directory.isBlocked(c.tenant, c.user, s.clock.Now()):
		c.Kick(cause.Forbidden, 0)
	default:
		c.rejectTenant()
	}
	c.reviewRaw()
}

// importDegradation records whether the client believes that the node is degraded. It must be
// called before the shard knows c.
func (c *Conn) importDegradation(told bool) {
	if !told {
		return
	}
	c.degradationID = math.MaxUint16 // stands for a period of the old process
	if d := c.system.config.degraded.Load(); d != nil {
		c.degradationID = d.id
	}
}

func (c *Conn) importMove(m *carriedv1.PendingMove) {
	if m == nil {
		return
	}
	s := c.system
	c.shard.mu.Lock()
	defer c.shard.mu.Unlock()
	s.moving.Add(1)
	c.shard.moves[c] = pendingMove{deadline: s.clockMillisAt(m.DeadlineUnixMs), url: m.Url, move: m.Move,
		resendAt: s.clockMillisAt(m.ResendUnixMs), interval: max(m.IntervalMs, moveBackoff.First.Milliseconds())}
}

func (c *Conn) importExpiry(r *carriedv1.Connection) {
	s := c.system
	if l := r.Login; l != nil && c.canRenewLogin(l.ByProxy) {
		s.logins.add(c, &login{
			request: ports.LoginRequest{
				Tenant:        c.tenant,
				Handshake:     c.markRaw(session.ImportHandshake(l.Handshake, c.session.Group())),
				ClientName:    l.ClientName,
				ClientVersion: l.ClientVersion,
				Renewal:       true,
				Greeting:      ports.Greeting{Data: l.Data, ClientHeader: l.ClientHeader},
				ByProxy:       l.ByProxy,
			},
			identity: ports.Identity{
				User:      l.User,
				Expires:   steady.Rebase(time.UnixMilli(l.ExpiresUnixMs), s.clock.Now()),
				Subscribe: l.Subscribe,
				Channels:  l.Channels,
				Private:   l.PrivateClaims,
				Publish:   r.Session.Publish,
				Claims:    r.Session.PublicClaims,
			}})
	}
	if r.DueUnixMs != 0 { // round to the nearest second, so that repeated handovers do not extend a token
		c.expires.Store(uint32(min(max((s.clockMillisAt(r.DueUnixMs)+500)/1000, 1), math.MaxUint32)))
	}
}

// canRenewLogin reports whether the proxy or the connect hook that approved a login is still configured.
func (c *Conn) canRenewLogin(byProxy bool) bool {
	if byProxy {
		return c.proxy() != nil
	}
	return c.system.connectHookOf(c.tenant, c.rawPath()) != ports.ConnectHookOff
}

// importJournal continues the connection's journal record. If the old process could not pass one
// on, for example because it had no journal, the connection is recorded anew.
func (c *Conn) importJournal(r *carriedv1.Connection) {
	s := c.system
	c.journalHandle = s.importJournalHandle(r.Journal)
	if c.journalHandle == nil && s.journal != nil && c.session.IsOpen() {
		c.journalHandle = s.journal.Open(ports.OpenRecord{
			SessionRef: c.sessionRef(),
			Claims:     r.PrivateClaims,
			Resumed:    true,
			From:       s.config.Node,
			Protocol:   c.dialectName(),
		}, func(error) {})
	}
}

func (s *System) importJournalHandle(state []byte) ports.JournalHandle {
	if journal, ok := s.journal.(ports.JournalCarrier); ok && len(state) > 0 {
		return journal.ImportHandle(state)
	}
	return nil
}

// replayEvent posts an event that the old process had postponed. If the old process saw the socket
// close, the I/O engine reports that again.
func (c *Conn) replayEvent(e *carriedv1.Event) {
	switch e.Kind {
	case carriedv1.Event_KIND_DISCONNECT:
		c.Disconnect(cause.Of(cause.Code(e.Code)).Code, time.Duration(e.RetryAfterMs)*time.Millisecond, e.Url)
	case carriedv1.Event_KIND_FENCED:
		c.send(session.Fenced{})
	case carriedv1.Event_KIND_MOVE, carriedv1.Event_KIND_INVITE:
		if e.Move != nil {
			c.requestMove(session.Move{Move: e.Move, Stay: e.Kind == carriedv1.Event_KIND_INVITE})
		}
	case carriedv1.Event_KIND_SOCKET_CLOSED:
		c.Kick(cause.Shutdown, 0) // the outbox has been discarded, so the connection must not continue
	}
}

// recordLoss records the end of a connection that has not been imported. The code applies unless
// the old process knew another cause. The client can resume its session.
func (im *Import) recordLoss(r *carriedv1.Connection, code cause.Code) {
	s, known := im.system, r.Session.GetCloseCause()
	for _, e := range r.Events {
		known = cmp.Or(known, e.Code)
	}
	if known != 0 {
		code = cause.Of(cause.Code(known)).Code
	}
	now := s.clock.Now()
	ref := ports.SessionRef{Tenant: r.Tenant, Session: r.SessionId, User: r.User, Generation: r.Generation}
	if r.Owner {
		s.directory.markLost(ref, now)
	}
	lived, trace := max(now.Sub(time.UnixMilli(r.OpenedUnixMs)), 0), ""
	if handle := s.importJournalHandle(r.Journal); handle != nil {
		record := ports.CloseRecord{
			SessionRef: ref,
			Claims:     r.PrivateClaims,
			Code:       code,
			End:        cause.EndNode,
			Lived:      lived,
		}
		if p := codec.Protocol(r.Protocol); p.IsDialect() && r.Protocol < uint32(ports.ProtocolCount) {
			record.Protocol = p.Name()
		}
		trace = s.journal.Closed(handle, record)
	}
	s.recordInherited(session.Disconnected)
	s.recorder.Closed(code, cause.EndNode, lived, trace)
}

func (s *System) recordInherited(state session.State) {
	if r, ok := s.recorder.(ports.HandoverRecorder); ok {
		r.Inherited(state)
	}
}

// clockMillisAt converts a time in Unix milliseconds to the scale of clockMillis.
func (s *System) clockMillisAt(unixMillis int64) int64 {
	now := s.clock.Now()
	return now.Sub(s.start).Milliseconds() + unixMillis - now.UnixMilli()
}
