package actors

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/actors/outbox"
	"hawser/actors/session"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	carriedv1 "hawser/proto/support/carried/v1"
	"hawser/proto/support/steady"
)

// exportedConn is a connection's record while Export builds it.
type exportedConn struct {
	*frozenConn
	record *carriedv1.Connection // nil if the shard panicked
	frames []*outbox.Frame
}

// exportRequest asks a shard to build the records of its frozen connections. The shard does this
// in one step, so that each outbox matches the positions of the subscriptions.
type exportRequest struct {
	handover *Handover
	conns    []*exportedConn
	done     chan<- struct{} // has room for every shard
}

// Export returns the state of the carried connections and of the session directory, for
// System.Import in the new process. The caller must have stopped writing to the carried sockets.
// Whatever happens to a connection after Export is lost, so call it as late as possible. The state
// contains tokens and request headers, and must not be stored.
func (h *Handover) Export() ([]byte, error) {
	ctx, cancel := context.WithTimeout(context.Background(), exportTimeout)
	defer cancel()
	conns, err := h.exportConns(ctx)
	if err != nil {
		return nil, fmt.Errorf("actors: export connections: %w", err)
	}
	state := &carriedv1.State{Version: HandoverVersion, Connections: make([][]byte, len(conns)),
		HasClosedDefault: h.system.hasClosedDefault(), HasFilteredClaims: true}
	frames := frameTable{state: state, indexes: make(map[*outbox.Frame]uint32), channels: make(map[any]uint32)}
	for _, x := range conns {
		if x.record == nil {
			continue // the new process rejects the empty record
		}
		for _, f := range x.frames {
			x.record.Outbox.Frames = append(x.record.Outbox.Frames, frames.indexOf(f))
		}
	}
	h.encodeRecords(conns, state.Connections)
	h.system.directory.export(state, h.system.clock.Now())
	h.system.unconfirmed.export(state, h.system.clock.Now())
	return proto.Marshal(state)
}

// encodeRecords uses all CPUs, because the clients are waiting.
func (h *Handover) encodeRecords(conns []exportedConn, into [][]byte) {
	var encoding sync.WaitGroup
	parts := len(h.system.shards)
	for part := range parts {
		encoding.Go(func() {
			for i := part * len(conns) / parts; i < (part+1)*len(conns)/parts; i++ {
				if encoded, err := proto.Marshal(conns[i].record); err == nil {
					into[i] = encoded
				} else {
					h.system.log.Warn("cannot encode a connection for the handover; the connection will be closed", "node", h.system.config.Node, "err", err)
				}
			}
		})
	}
	encoding.Wait()
}

func (h *Handover) exportConns(ctx context.Context) ([]exportedConn, error) {
	s := h.system
	if s.handover.Load() != h {
		return nil, errors.New("the handover has been abandoned")
	}
	if err := h.visitCarried(ctx, func(i int) { h.carried[i].sealed = true }); err != nil {
		return nil, err
	}
	conns, byShard := make([]exportedConn, len(h.carried)), make([][]*exportedConn, len(s.shards))
	for i, f := range h.carried {
		conns[i].frozenConn = f
		byShard[f.conn.shard.number] = append(byShard[f.conn.shard.number], &conns[i])
	}
	done := make(chan struct{}, len(s.shards))
	for i, sh := range s.shards {
		sh.send(exportRequest{h, byShard[i], done})
	}
	if err := awaitAll(ctx, done, len(s.shards)); err != nil {
		return nil, err
	}
	return conns, h.visitCarried(ctx, func(i int) { conns[i].addPostponed() })
}

// export builds the records of the shard's frozen connections. It may read the fields that their
// actors own, because those actors only postpone events.
func (s *shard) export(m exportRequest) {
	for t := range s.fanouts {
		if t.state != nil || t.tail.Load() != nil || s.system.gate.closed.Load() {
			s.send(m) // positions and outboxes are complete only after the fan-out has finished
			return
		}
	}
	defer func() { m.done <- struct{}{} }()
	m.handover.exporting.RLock()
	defer m.handover.exporting.RUnlock()
	if m.handover.resumed {
		return
	}
	now := s.system.clock.Now()
	for _, x := range m.conns {
		s.exportConn(x, now)
	}
}

func (s *shard) exportConn(x *exportedConn, now time.Time) {
	c, system := x.conn, s.system
	if c.isDown() {
		return // the actor has panicked
	}
	millis, seen := now.Sub(system.start).Milliseconds(), c.seen.Load()
	unixMillis := func(clockMillis int64) int64 { return now.UnixMilli() + clockMillis - millis }
	r := &carriedv1.Connection{Tenant: c.tenant, Protocol: uint32(c.wire.Protocol), Deflate: c.wire.Deflate, KeepsUrl: c.keepsURL, OpenedUnixMs: unixMillis(c.opened),
		Session: c.session.Export(s.outstanding.list(c), now), IdleMs: system.millis.Load() - seen, Pinged: c.pinged.Load() == seen,
		StateMs: uint32(millis) - c.session.StateTime(), Dropped: c.dropped.Load(), Degraded: c.degradationID != 0}
	if d := c.raw(); d != nil {
		r.Session.Path = d.Path(rawConn{c})
	}
	if r.Session.Phase != carriedv1.Session_PHASE_NEW {
		ref, owner := system.directory.sessionRef(c)
		r.SessionId, r.User, r.Generation, r.SinceUnixMs, r.Owner = ref.Session, ref.User, ref.Generation, c.since, owner
		r.Established, r.Journal, r.PrivateClaims = c.established.Load(), x.journal, system.private.claims(c)
		if due := c.expires.Load(); due != 0 {
			r.DueUnixMs = unixMillis(int64(due) * 1000)
		}
		exportLogin(r, system.logins.find(c), now)
	}
	s.mu.Lock()
	if m, moving := s.moves[c]; moving {
		r.Move = &carriedv1.PendingMove{DeadlineUnixMs: unixMillis(m.deadline), Url: m.url, Move: m.move, ResendUnixMs: unixMillis(m.resendAt), IntervalMs: m.interval}
	}
	s.mu.Unlock()
	r.Session.Subscriptions = slices.DeleteFunc(r.Session.Subscriptions, func(sub *carriedv1.Subscription) bool {
		return sub.Stage == carriedv1.Subscription_STAGE_UNSPECIFIED && !s.exportDelivery(c, sub)
	})
	out, ok := c.out.Snapshot()
	if !ok {
		return
	}
	r.Outbox = &carriedv1.Outbox{Offset: uint32(out.Offset), ExtraBytes: uint32(out.ExtraBytes), Sealed: out.Sealed, Held: out.Held}
	if x.frames = out.Frames; !out.Sealed {
		x.frames = s.appendUnqueuedParts(x.frames, c)
	}
	t := c.translated()
	if t != nil {
		r.HeartbeatMs = system.millis.Load() - t.lastBeat
	}
	r.Translator, ok = c.translatorState()
	if epoch, _ := c.session.LoginEpoch(); !ok || c.isApprovalOutdated(epoch) || t != nil && t.hasGap {
		r.Events = append(r.Events, exportDisconnect(session.Disconnect{Code: cause.Shutdown, RetryAfter: system.config.RetryAfter}))
	}
	x.record = r
}

// exportLogin adds a login that the node renews. A renewal in progress starts again.
func exportLogin(r *carriedv1.Connection, l *login, now time.Time) {
	if l == nil {
		return
	}
	id := l.identity
	r.Login = &carriedv1.Login{Handshake: l.request.Export(), ClientName: l.request.ClientName, ClientVersion: l.request.ClientVersion,
		User: id.User, ExpiresUnixMs: steady.Rebase(id.Expires, now).UnixMilli(),
		Subscribe: id.Subscribe, Channels: id.Channels, PrivateClaims: id.Private,
		Data: l.request.Data, ClientHeader: l.request.ClientHeader, ByProxy: l.request.ByProxy}
	if l.renewing {
		r.DueUnixMs = now.UnixMilli()
	}
}

// exportDelivery adds the shard's part of a subscription that the session has joined. It returns
// false if the join has failed.
func (s *shard) exportDelivery(c *Conn, sub *carriedv1.Subscription) bool {
	describe := func(t *topic) {
		sub.Filter, sub.Latest, sub.State = t.filter().Conditions(), t.isLatest(), t.state != nil
	}
	for _, slot := range c.slots {
		if slot.topic.key.channel == sub.Channel {
			describe(slot.topic)
			sub.Stage = carriedv1.Subscription_STAGE_LIVE
			_, sub.UserEvents = s.userWatchers[slot.topic.mainTopic()][c]
			sub.Since, sub.StateStarted = s.queuedPosition(c, slot.topic)
			return true
		}
	}
	sub.Stage = carriedv1.Subscription_STAGE_JOINING
	if r := s.system.rejoins.find(c, sub.Channel); r != nil {
		sub.Id, sub.Since, sub.Grant, sub.State, sub.StateStarted, sub.UserEvents = r.ID, r.Since, r.Grant, r.State, r.StateStarted, r.UserEvents
		if sub.Filter, sub.Latest = r.Selection.Filter.Conditions(), r.Selection.Latest; r.Live {
			sub.Stage = carriedv1.Subscription_STAGE_LIVE
		}
		return true
	}
	for _, r := range s.recoveries[c] {
		if r.topic.key.channel == sub.Channel {
			describe(r.topic)
			sub.Id, sub.Since, sub.Grant = r.id, r.since, r.grant
			return true
		}
	}
	return false
}

// queuedPosition returns the position that a subscriber has after it has read its outbox, or nil
// if the channel has no positions. For a state channel, it also reports whether the subscription's
// first message has been built.
func (s *shard) queuedPosition(c *Conn, t *topic) (p *clientv1.Position, stateStarted bool) {
	if t.state != nil {
		if cur := s.cursors[subscriberKey{c, t}]; cur != nil {
			return cur.at.proto(), cur.started
		}
		return t.state.latest.Load().to.proto(), true
	}
	tail := t.tail.Load()
	if tail == nil {
		return nil, false
	}
	p = tail.SnapshotSince(nil).Position
	if t.isLatest() && t.view.resyncing.Load() > 0 {
		p.Seq = min(p.Seq, t.view.completeTo) // the newest publication is still being fetched
	}
	if mark := t.progress.at(s.number).marks[c]; mark.Epoch == p.Incarnation {
		p.Seq = max(p.Seq, mark.Seq) // the client may be ahead of this node
	}
	return p, false
}

// appendUnqueuedParts appends the rest of the state message that c is receiving, if any. The
// client must receive all parts of a message before the next message.
func (s *shard) appendUnqueuedParts(frames []*outbox.Frame, c *Conn) []*outbox.Frame {
	r := s.stateReaders[c]
	if r == nil || r.message == nil {
		return frames
	}
	part := r.part
	for _, run := range r.message.runs[r.run:] {
		for ; part < len(run.parts); part++ {
			frames = append(frames, s.system.partFrame(run, part, c.wire))
		}
		part = 0
	}
	return frames
}

// addPostponed adds the postponed events that the new process cannot work out for itself. All
// others are results of work that it repeats. Only the connection's actor calls it.
func (x *exportedConn) addPostponed() {
	r := x.record
	if r == nil {
		return
	}
	for _, event := range x.postponed {
		switch e := event.(type) {
		case session.Disconnect:
			r.Events = append(r.Events, exportDisconnect(e))
		case session.Fenced:
			r.Events = append(r.Events, &carriedv1.Event{Kind: carriedv1.Event_KIND_FENCED})
		case session.SocketClosed:
			r.Events = append(r.Events, &carriedv1.Event{Kind: carriedv1.Event_KIND_SOCKET_CLOSED, Code: uint32(e.Code)})
		case session.Move:
			kind := carriedv1.Event_KIND_MOVE
			if e.Stay {
				kind = carriedv1.Event_KIND_INVITE
			}
			r.Events = append(r.Events, &carriedv1.Event{Kind: kind, Move: e.Move})
		case session.Received:
			r.Session.Commands = append(r.Session.Commands, slices.DeleteFunc(slices.Clone(e.Messages), func(m *clientv1.ClientMessage) bool { return e.Invalid[m] != nil })...)
		case session.Issued:
			r.Session.Commands = append(r.Session.Commands, e.Messages...)
		case session.JoinFailed:
			carried := slices.ContainsFunc(r.Session.Subscriptions, func(sub *carriedv1.Subscription) bool { return sub.Channel == e.Channel && sub.Id == e.ID })
			if !carried && e.ID != 0 {
				r.Session.Failures = append(r.Session.Failures, session.ErrorMessageFor(e.ID, e.Err))
			}
		}
	}
}

func exportDisconnect(e session.Disconnect) *carriedv1.Event {
	return &carriedv1.Event{Kind: carriedv1.Event_KIND_DISCONNECT, Code: uint32(e.Code), RetryAfterMs: e.RetryAfter.Milliseconds(), Url: e.URL}
}

// frameTable adds each frame to the state once, however many outboxes hold it.
type frameTable struct {
	state    *carriedv1.State
	indexes  map[*outbox.Frame]uint32
	channels map[any]uint32 // by Frame.Topic
}

func (t *frameTable) indexOf(f *outbox.Frame) uint32 {
	if i, ok := t.indexes[f]; ok {
		return i
	}
	frame := &carriedv1.Frame{Data: f.Bytes(), Slow: uint32(f.Slow), Paced: f.Paced}
	if f.Slow == outbox.SlowConflate {
		if t.channels[f.Topic] == 0 {
			t.channels[f.Topic] = uint32(len(t.channels) + 1)
		}
		frame.Channel = t.channels[f.Topic]
	}
	t.indexes[f] = uint32(len(t.state.Frames))
	t.state.Frames = append(t.state.Frames, frame)
	return t.indexes[f]
}
