package actors

import (
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"hawser/actors/mailbox"
	"hawser/actors/outbox"
	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
	"hawser/proto/support/channelrule"
	"hawser/proto/trace"
)

// Conn is a client connection. It holds the connection's mailbox, protocol state and outbox
// in a single allocation. The I/O engine calls Message, Receive, Ping, Pong, Fail
// and SocketEnded from the goroutine that reads the socket. Other components interact with
// the actor by sending it events.
type Conn struct {
	// mailbox runs the actor on the goroutine that sends it an event. The event queue is
	// unbounded, so the senders are responsible for keeping it short. The socket's reader
	// waits while maxInbox frames are queued. The broker, the timeout sweep and the shard
	// each send at most one event per command in flight.
	mailbox mailbox.Mailbox[any]
	invoker actor.MessageInvoker // the actor's protoactor context; immutable after Attach

	// Immutable after Attach.
	system    *System
	shard     *shard
	transport ports.Transport
	tenant    string // interned, so that it does not keep the whole HTTP request alive
	opened    int64  // when the connection opened, as returned by System.clockMillis
	wire      ports.Wire

	// These fields fit in the struct padding after the "wire" field, so Conn stays within
	// its allocation size class.
	keepsURL bool  // see AttachParams; immutable
	slot     int32 // index in shard.table; guarded by shard.mu

	// Safe to access from any goroutine.
	out         outbox.Outbox
	seen        atomic.Uint32 // value of System.millis when data last arrived from the client
	expires     atomic.Uint32 // token expiry in seconds since System.start; 0 if it never expires
	frames      atomic.Int32  // number of client frames waiting in the mailbox
	established atomic.Bool   // the session is open and the "connected" message is queued
	stopped     atomic.Bool   // the actor has stopped, and handles only the events of unfinished writes
	failed      atomic.Bool   // the actor has panicked, and discards events until the shard stops it
	dropped     atomic.Uint32 // number of publications dropped; see ConnState
	reviewAt    atomic.Uint32 // like expires, for the first subscription that expires; see scheduleReview
	issued      atomic.Uint32 // iat of the token that identified the user; see setIssued

	// Owned by the actor.
	session       session.Session
	held          []*topic            // topics that this connection has acquired and not yet released
	journalHandle ports.JournalHandle // nil if the connection has no journal record

	// The actor writes these fields before calling directory.reserve or directory.claim.
	// After that they are guarded by directory.mu.
	sessionID, user        string
	generation             uint64
	since                  int64 // connect time (see takeoverRank); 0 until a session is assigned
	nextOfUser, prevOfUser *Conn

	// Owned by the shard actor.
	slots []topicSlot
	// Value of c.seen at the last ping (equal to c.seen until the client responds); readable from any goroutine.
	pinged        atomic.Uint32
	degradationID uint16 // id of the node's last degraded period that was reported to the client, or 0
	dirty         bool   // true if the connection is on the shard's list of connections to flush

	// counted is true if directory.perTenant includes the connection. It is guarded by
	// directory.mu, and is last so that it fits in the padding.
	counted bool
}

// topicSlot records a connection's position in a topic's subscriber list.
type topicSlot struct {
	topic *topic
	index int32 // index in topic.shards.at(shard).conns, or notListed
	// watching is the connection's 1-based index in shard.watchers[topic]. It is 0 if the
	// connection does not receive the channel's presence events.
	watching int32
}

// setSlotIndex records the connection's index in t's subscriber list. Only the shard actor
// calls it.
func (c *Conn) setSlotIndex(t *topic, index int32) {
	for i := range c.slots {
		if c.slots[i].topic == t {
			c.slots[i].index = index
			return
		}
	}
}

// maxInbox limits the number of decoded frames that may be queued for a connection's actor.
// At the limit, the socket's reader waits, which applies TCP backpressure to the client.
const maxInbox = 64

// Message decodes a WebSocket data message and passes its commands to the connection's
// actor. It may wait for the actor, but never for the network. It does not retain payload.
// Only the socket's reader may call it.
func (c *Conn) Message(text bool, payload []byte) {
	if c.wire.Protocol.IsDialect() {
		c.receiveTranslated(text, payload)
		return
	}
	if text != c.wire.Protocol.Text() {
		c.Fail(cause.WrongDataType)
		return
	}
	messages, invalid, err := codec.DecodeCommands(c.wire.Protocol, payload)
	if err != nil {
		c.Fail(cause.BadRequest)
		return
	}
	c.receive(session.Received{Messages: messages, Invalid: invalid, Bytes: len(payload)})
}

// Receive is like Message but takes commands that are already decoded. wireBytes is their
// encoded size.
func (c *Conn) Receive(messages []*clientv1.ClientMessage, wireBytes int) {
	c.receive(session.Received{Messages: messages, Bytes: wireBytes})
}

func (c *Conn) receive(e session.Received) {
	c.Touch()
	e.Now = c.system.clock.Now()
	c.sendFrame(e)
}

// sendFrame posts a client frame to the actor. It first waits until no more than maxInbox
// frames are pending.
func (c *Conn) sendFrame(e session.Event) {
	if c.frames.Add(1) > maxInbox {
		for c.frames.Load() > maxInbox && !c.isDown() {
			runtime.Gosched() // another goroutine is running the actor and will drain the mailbox
		}
	}
	c.send(e)
}

// Ping passes a ping frame to the actor, which responds with a pong. It copies payload.
func (c *Conn) Ping(payload []byte) {
	c.Touch()
	c.sendFrame(session.PingFrame{Payload: append([]byte(nil), payload...), Now: c.system.clock.Now()})
}

// Pong records a pong frame. If the pong is the client's first frame in the current clock
// tick, it is handled without involving the actor. This is the common case, because idle
// clients send little other than pongs. Further pongs in the same tick count against the
// client's rate limit.
func (c *Conn) Pong(payload []byte) {
	now := c.system.millis.Load()
	before := c.seen.Swap(now)
	// The ping may have been sent in this tick, and would then still count as outstanding.
	// Only a solicited pong is measured, so that a client cannot flood the metrics.
	isSolicited := c.pinged.CompareAndSwap(before, now-1)
	if isSolicited && c.system.rtt != nil {
		c.system.rtt.Pong(c.session.Group(), payload)
	}
	if before == now && !isSolicited {
		c.sendFrame(session.PongFrame{Now: c.system.clock.Now()})
	}
}

// Touch records that the client is alive. Message, Receive, Ping and Pong do this
// automatically.
func (c *Conn) Touch() { c.seen.Store(c.system.millis.Load()) }

// Fail closes the connection because the client violated the protocol.
func (c *Conn) Fail(code cause.Code) { c.send(session.Disconnect{Code: code}) }

// Kick closes the connection with the given cause. The client is advised to wait for
// retryAfter, with random jitter, before reconnecting. If retryAfter is 0, the client uses
// its own backoff. A removal also cancels the connection's unfinished writes; see session.Disconnect.IsRemoval.
func (c *Conn) Kick(code cause.Code, retryAfter time.Duration) {
	c.post(session.Disconnect{Code: code, RetryAfter: retryAfter})
}

// SocketClosed records that the socket has closed and discards the contents of the outbox.
// It must be the I/O engine's last call on c. The argument is the client's close code or
// cause.PeerLost, and is ignored if the server initiated the close.
func (c *Conn) SocketClosed(code cause.Code) { c.SocketEnded(code, cause.EndUnknown, 0) }

// SocketEnded is like SocketClosed but takes two more arguments. If the client did not send
// a close frame, "end" describes how the socket was closed. The last argument is the
// kernel's id for the socket (SO_COOKIE), or 0.
func (c *Conn) SocketEnded(code cause.Code, end cause.End, socket uint64) {
	if n := c.out.Abandon(); n > 0 {
		c.system.recorder.Dropped(ports.DropClosed, n)
	}
	c.send(session.SocketClosed{Code: code, End: end, Socket: socket})
}

// Outbox returns the queue of frames that the I/O engine must write to the socket.
func (c *Conn) Outbox() *outbox.Outbox { return &c.out }

// Tenant returns the name of the tenant in the connection's URL path.
func (c *Conn) Tenant() string { return c.tenant }

// send posts an event to the actor.
func (c *Conn) send(e session.Event) {
	if !c.stopped.Load() {
		c.mailbox.Post(e, (*connActor)(c))
	}
}

// isDown reports whether the session receives no more events.
func (c *Conn) isDown() bool { return c.stopped.Load() || c.failed.Load() }

// handle processes one event. It updates counters, handles events that are internal to
// Conn, and passes all other events to the session.
func (c *Conn) handle(e session.Event) {
	if task, ok := e.(rawTask); ok {
		if task.run(); c.stopped.Load() { // the task may have handled the last raw message
			c.reviewWrites()
		}
		return
	}
	if c.isDown() {
		c.handleAfterEnd(e)
		return
	}
	switch e := e.(type) {
	case session.Received:
		c.frames.Add(-1)
		for _, m := range e.Messages {
			c.system.recorder.Command(session.KindOf(m))
		}
	case session.PingFrame, session.PongFrame:
		c.frames.Add(-1)
	case rawAnswer:
		c.frames.Add(-1)
		c.sendAnswer(e)
		return
	case session.Verified:
		if c.rejectRevoked(e) || c.dismissRaw(e) {
			return
		}
		c.traceToken(e)
		if c.session.SignsIn(e) && !c.signIn(e) {
			return
		}
		c.storePrivateClaims(e)
		c.step(c.describeCredential(e))
		return
	case session.SocketClosed:
		c.endRaw()
		e.Writes = c.lastWrites()
		c.step(e)
		return
	case session.Fenced:
		c.endStreams(errStreamMoved)
	case session.Acquired:
		if c.awaitWatch(e) || c.syncState(e) {
			return
		}
	case stateSynced:
		c.step(e.Acquired)
		return
	case sessionChecked:
		c.handleSessionChecked(e)
		return
	case journalOpened:
		c.handleJournalOpened(e)
		return
	case restoreJournalEntry:
		c.restoreJournalEntry()
		return
	case session.ServerRefresh:
		c.step(c.filterClaims(e))
		return
	case repeatLogin:
		if c.session.State() < session.Disconnecting {
			c.authenticate(e.login)
		}
		return
	case loggedIn:
		c.beginLogin(e)
		return
	case filteredRPC:
		c.startFilteredRPC(e.request)
		return
	case flushedControl:
		c.controlStream(e.control)
		return
	case retryRejoins:
		c.retryRejoins()
		return
	case topicsEnded:
		c.leaveEndedTopics(e)
		return
	case expired:
		c.handleExpiry()
		return
	case reviewDue:
		c.step(session.ReviewDue{Now: c.system.clock.Now()})
		return
	case renewed:
		c.extendLogin(e.identity)
		return
	}
	c.step(e)
}

// step passes an event to the session's state machine and performs the effects that the
// state machine returns. If an effect completes synchronously, its result is posted to the
// end of the mailbox, which preserves the order of events.
func (c *Conn) step(e session.Event) {
	if c.continueRejoin(e) {
		return
	}
	if c.system.degradeNotices.isCutOff != nil {
		defer c.reportIfRefused(e) // deferred so that the degraded notice follows the error reply
	}
	c.shard.outstanding.complete(c, e.Completes())
	queued, hidesReplies := c.queuedCommands(e), c.logFailure(e)
	scratch := effectPool.Get().(*effects)
	before := c.session.State()
	c.useSettings()
	c.session.SetRestricted(c.isRestricted())
	c.session.SetPaused(c.system.writes.isPaused.Load())
	scratch.list = c.session.Step(e, scratch.list[:0])
	c.recordStateChange(before)
	flush := false
	for _, effect := range scratch.list {
		if r, ok := effect.(session.Reply); ok && r.Message.GetError() != nil {
			c.reportRefusal(e, queued, r.Message, hidesReplies)
		}
		c.shard.outstanding.track(c, effect)
		if !c.rejectOverLimit(effect) {
			flush = c.performEffect(effect) || flush
		}
	}
	clear(scratch.list)
	effectPool.Put(scratch)
	if flush {
		c.transport.Flush()
	}
	c.reviewWrites()
}

// recordStateChange updates the metrics if the session's state differs from the given
// earlier state.
func (c *Conn) recordStateChange(before session.State) {
	if now := c.session.State(); now != before {
		at := uint32(c.system.clockMillis()) // truncated, so durations over 49 days wrap around
		c.system.recorder.Entered(before, now, time.Duration(at-c.session.SwapStateTime(at))*time.Millisecond)
	}
}

// performEffect carries out one action that the session requested. It reports whether the
// caller must flush the socket.
func (c *Conn) performEffect(effect session.Effect) (flush bool) {
	switch e := effect.(type) {
	case session.Reply:
		return c.reply(e.Message)
	case session.Pong:
		first, _ := c.put(c.system.encoder.Pong(e.Payload))
		return first
	case session.Authenticate:
		c.authenticate(e)
	case session.Open:
		c.openSession(e)
	case session.Challenge:
		return c.sendChallenge(e)
	case session.Register:
		c.registerLogin(e)
	case session.CompleteLogin:
		c.markEstablished()
	case session.SetExpiry:
		c.setExpiry(e.Expires)
	case session.RequestDecision:
		c.requestDecision(e)
	case session.AwaitPredecessors:
		c.awaitPredecessors()
	case session.VerifyGrounds:
		c.verifyGrounds(e)
	case session.AskHookAgain:
		c.askHookAgain(e)
	case session.ScheduleReview:
		c.scheduleReview(e.At)
	case session.Acquire:
		c.prepareWatch(e.Channel, e.Attempt, nil) // runs in parallel with the broker subscription
		c.acquireTopic(e)
	case session.Release:
		c.shard.outstanding.cancelAcquire(c, e.Channel)
		c.releaseTopic(e.Channel, true)
	case session.Join:
		if !c.replaceRejoin(e) {
			c.join(e)
		}
	case session.Rejoin:
		c.startRejoin(e)
	case session.Leave:
		c.shard.send(leave{c, e.Channel, e.ID, e.Error, e.Quiet})
	case session.ChangeDone:
		c.system.changes.complete(e)
		if e.Ticket == 0 && e.Err != nil && c.IsRaw() { // a channel from the connect hook
			rawConn{c}.Post(func() { rawConn{c}.failSubscription("", e.Err) })
		}
	case session.EnterPresence:
		c.enterPresence(e.Channel, e.Claims, e.Data)
	case session.ConfirmMember:
		return c.confirmMember(e)
	case session.LeavePresence:
		c.leavePresence(e.Channel, true)
	case session.ReadPresence:
		c.readPresence(e)
	case session.AwaitMove:
		c.shard.awaitMove(c, e)
	case session.Publish:
		c.publish(e)
	case session.Update:
		c.updateState(e)
	case session.ReadHistory:
		c.readHistory(e)
	case session.LargeReply:
		return c.replyLarge(e.Message)
	case session.Request:
		c.filterRPC(e)
	case session.ControlStream:
		c.orderControl(e)
	case session.Close:
		c.close(e)
	case session.Ended:
		c.end(e)
	}
	return false
}

// put queues f for the client. It may be called from any goroutine. If it returns first ==
// true, the caller must flush the socket.
//
// If the outbox is full, put makes room by dropping queued publications, provided that
// their channel's policy allows it. If f still does not fit and must not be dropped, the
// connection is closed with cause.SlowConsumer. Replies can cause this disconnect too, not
// just publications.
func (c *Conn) put(f *outbox.Frame) (first bool, err error) {
	limits := c.system.outboxBounds()
	if first, err = c.out.TryPut(f, limits); err == outbox.ErrOverflow {
		c.flush() // the shard may not have flushed yet, so flushing can free space
		var lost outbox.Losses
		first, lost, err = c.out.PutDropping(f, limits)
		c.recordDrops(lost)
	}
	switch err {
	case outbox.ErrOverflow:
		c.system.recorder.Dropped(ports.DropSlow, 1)
		c.send(session.Disconnect{Code: cause.SlowConsumer, RetryAfter: c.system.config.RetryAfter})
	case outbox.ErrSealed:
		c.system.recorder.Dropped(ports.DropClosed, 1)
	}
	return first, err
}

// flush starts writing the connection's queued frames to its transport. It is for callers
// outside the connection's actor. If the transport panics, only this connection is closed.
func (c *Conn) flush() {
	defer c.closeOnPanic()
	c.transport.Flush()
}

// closeOnPanic recovers from a panic in code that serves only c, and closes c. It must be deferred.
func (c *Conn) closeOnPanic() {
	if reason := recover(); reason != nil {
		c.system.recordPanic(reason, flush{})
		c.Kick(cause.Internal, c.system.config.RetryAfter)
	}
}

func (c *Conn) reply(m *clientv1.ServerMessage) (flush bool) {
	if failed := m.GetError(); failed != nil {
		c.system.recorder.CommandError(failed.Code)
	}
	flush, _ = c.put(c.encode(m))
	if m.GetConnected() != nil {
		c.markEstablished()
	}
	return flush
}

// markEstablished allows the node to start sending the client direct messages and notices
// that the node is degraded.
func (c *Conn) markEstablished() {
	c.established.Store(true)
	c.reviewRaw() // the path may have been removed during the login
	c.resumeRaw()
	if c.system.Degraded() != "" {
		c.shard.send(notifyOne{c})
		c.markIfPassingThrough()
	}
}

// acquireTopic takes a reference to a channel's topic. It records the reference before
// calling the broker, so that Conn.abort can release the reference if the broker panics.
func (c *Conn) acquireTopic(e session.Acquire) {
	t, fresh := c.system.topics.acquire(channelKey{c.tenant, e.Channel}, c, e)
	c.held = append(c.held, t)
	if fresh {
		c.system.topics.subscribe(t)
	}
}

// releaseTopic undoes acquireTopic. The forGood argument is false if the session may subscribe
// again on its next connection.
func (c *Conn) releaseTopic(channel string, forGood bool) {
	c.cancelRejoin(channel)
	i := c.findHeld(channel)
	t := c.held[i]
	c.held = slices.Delete(c.held, i, i+1)
	c.leaveState(t, forGood)
	c.system.topics.release(t, c, c.system.millis.Load())
}

func (c *Conn) join(e session.Join) {
	main := c.held[c.findHeld(e.Channel)]
	if main.state != nil {
		if c.IsRaw() {
			channel := e.Channel
			rawConn{c}.Post(func() { rawConn{c}.failSubscription(channel, errRawState) })
		}
		c.joinState(main, e)
		return
	}
	t, err := c.system.topics.acquireView(main, e.Selection, c.system.millis.Load())
	if err != nil {
		c.send(session.JoinFailed{ID: e.ID, Channel: e.Channel, Attempt: e.Attempt, Err: err})
		return
	}
	t.adjustCount(c, 1)
	c.announceData(e)
	since := e.Since
	if tail := t.tail.Load(); e.ByServer && tail != nil {
		// Record the channel's position now, because the backend was guaranteed that all later publications
		// are delivered.
		since = tail.SnapshotSince(nil).Position
	}
	c.sendJoin(join{
		conn:      c,
		topic:     t,
		id:        e.ID,
		attempt:   e.Attempt,
		since:     since,
		watch:     e.Watch,
		grant:     c.issueGrant(e),
		expiresMs: c.expiryInMs(e),
	})
}

// findHeld returns the index of a channel in c.held, or -1.
func (c *Conn) findHeld(channel string) int {
	return slices.IndexFunc(c.held, func(t *topic) bool { return t.key.channel == channel })
}

func (c *Conn) publish(e session.Publish) {
	p := &clientv1.Publication{
		Channel:    e.Channel,
		Sender:     e.From,
		Tags:       e.Tags,
		Event:      e.Event,
		FromClient: true,
		Data:       e.Data,
	}
	if e.From != nil {
		e.From.Session = c.sessionID
		if c.system.dialects.listsUsers(c.wire.Protocol) {
			// The data describes a presence member, and subscribers already have it.
			e.From.Data = nil
		}
	}
	if e.ExcludeSelf {
		p.ExcludeSession = c.sessionID
	}
	p.Traceparent, p.Tracestate = trace.Split(e.Trace)
	event, id, channel := c.describePublish(e), e.ID, e.Channel
	done := func(at *clientv1.Position, err error) {
		if event != nil && err == nil {
			c.system.emitTrace(*event)
		}
		c.post(session.Published{ID: id, Channel: channel, Position: at, Err: err})
	}
	switch e.Destination {
	case channelrule.ToChannel:
		c.system.noteIfUnheard(c.tenant, channel)
		c.system.broker.PublishChannel(c.tenant, p, done)
	case channelrule.ToApp:
		c.system.broker.PublishApp(c.tenant, p, c.sessionID, func(err error) { done(nil, err) })
	case channelrule.ToHook: // the publish hook has already received the publication
		done(nil, nil)
	}
}

// close sends a disconnect message followed by a close frame. The message carries the
// details that do not fit in a close frame. If the client is slow or unresponsive, its
// queued frames are discarded, because it would not read them before the close deadline.
func (c *Conn) close(e session.Close) {
	defer c.resumeRaw()        // the client's close frame must be read
	defer c.transport.Finish() // close the socket even if the encoder panics
	if e.Code == cause.Kicked {
		c.system.directory.markKicked(c, c.system.clock.Now())
	}
	c.failStreams(e.Code)
	c.logClose(e.Code)
	row := cause.Of(e.Code)
	disconnect, closing := c.lastFrames(&clientv1.ServerMessage{Body: &clientv1.ServerMessage_Disconnect{
		Disconnect: &clientv1.Disconnect{Code: uint32(row.Code), Reason: row.Name, Reconnect: row.Reconnect(),
			RetryAfterMs: uint32(c.system.addJitter(e.RetryAfter).Milliseconds()), Url: e.URL}}}, e)
	discard := e.Code == cause.SlowConsumer || e.Code == cause.PongTimeout
	if n := c.out.Seal(discard, disconnect, closing); n > 0 {
		c.system.recorder.Dropped(ports.DropSlow, n)
	}
}

// end releases the resources of the connection and stops the actor, which then only finishes its writes.
func (c *Conn) end(e session.Ended) {
	if !c.stopped.CompareAndSwap(false, true) {
		return
	}
	s := c.system
	defer s.alive.Add(-1)
	s.ending.Add(1)
	defer s.ending.Add(-1)
	claims, isFinishing := s.private.claims(c), c.beginFinishing()
	c.shard.send(detach{c})
	if !isFinishing {
		c.releaseWriteState()
	} else if s.router != nil && c.session.HasCanceledWrites() {
		s.router.Leave(c)
	}
	s.logins.remove(c)
	for _, channel := range e.Channels {
		c.releaseTopic(channel, c.endsForGood(e.Code))
	}
	isFinal := isFinalCause(e.Code) && e.ClientCode == 0 // a client that reports its own trouble may resume
	for _, channel := range e.Present {
		c.leavePresence(channel, isFinal)
	}
	if c.sessionID != "" {
		c.leavePresence("", isFinal)
		s.directory.removeConn(c, s.clock.Now())
		if !isFinishing {
			s.directory.forgetSuperseded(c)
		}
	}
	lived := time.Duration(s.clockMillis()-c.opened) * time.Millisecond
	trace := ""
	if c.journalHandle != nil {
		trace = s.journal.Closed(c.journalHandle, ports.CloseRecord{
			SessionRef:    c.sessionRef(),
			Claims:        claims,
			Code:          e.Code,
			ClientCode:    e.ClientCode,
			End:           e.End,
			Socket:        e.Socket,
			Lived:         lived,
			Protocol:      c.dialectName(),
			Unestablished: !c.established.Load(),
		})
	}
	s.recorder.Closed(e.Code, e.End, lived, trace)
	c.traceEnd(e, lived)
}

// abort closes the connection when the shard stops its failed actor. The client receives close code
// 1011 and resumes its session. The topics to release are taken from c.held, because the
// panic may have left the session's own state inconsistent.
func (c *Conn) abort() {
	if c.stopped.Load() {
		return
	}
	c.system.recorder.Dropped(ports.DropPanic, 1)
	c.endRaw()
	held := c.heldChannels()
	before := c.session.State()
	code := c.session.Abort()
	c.recordStateChange(before)
	defer c.end(session.Ended{Code: code, End: cause.EndNode, Channels: held, Present: held})
	defer c.recoverPanic() // sending the close frame may panic again because of the same bug
	c.close(session.Close{Code: cause.Internal, RetryAfter: c.system.config.RetryAfter})
}

func (c *Conn) heldChannels() []string {
	channels := make([]string, len(c.held))
	for i, t := range c.held {
		channels[i] = t.key.channel
	}
	return channels
}

func (c *Conn) recoverPanic() {
	if reason := recover(); reason != nil {
		c.system.logPanic(reason, session.Close{})
	}
}

// effects is a reusable buffer for the effects that a session returns.
type effects struct{ list []session.Effect }

var effectPool = sync.Pool{New: func() any { return &effects{make([]session.Effect, 0, 8)} }}
