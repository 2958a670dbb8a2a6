package actors

import (
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"hawser/actors/mailbox"
	"hawser/actors/outbox"
	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
	"hawser/proto/trace"
)

// Conn is one client socket: the actor that decides about it, its session
// state and its outbox in a single allocation. The I/O engine calls Receive,
// Ping, Pong, Violate and SocketEnded from the goroutine that reads the socket;
// everything else is reached by messages.
type Conn struct {
	// mailbox runs the actor on the sender's goroutine. Its senders bound it: the reader
	// waits while maxInbox frames are queued, and each other one (broker, sweep, shard)
	// has at most one event per command in flight.
	mailbox mailbox.Mailbox[session.Event]

	// Immutable after Attach.
	system    *System
	shard     *shard
	transport ports.Transport
	tenant    string // interned: the handshake's string would keep the whole request
	opened    int64  // System.clockMillis
	wire      ports.Wire

	// In the room that wire leaves: Conn just fits its size class.
	keepsURL bool  // see AttachParams; immutable
	slot     int32 // in shard.table; guarded by shard.mu

	// Any goroutine.
	out     outbox.Outbox
	seen    atomic.Uint32 // System.millis of the last bytes from the client
	expires atomic.Uint32 // second of System.start at which the token expires; 0: never
	frames  atomic.Int32  // Received events not yet handled
	greeted atomic.Bool   // the session is open, and connected is in the outbox
	stopped atomic.Bool   // the actor ended; what comes now is dropped
	dropped atomic.Uint32 // publications; see ConnState

	// Owned by the actor.
	session session.Session
	held    []*topic      // acquired and not yet released
	account ports.Account // in the journal; nil: none

	// Written by the actor before directory.reserve and claim; then guarded by
	// directory.mu.
	sessionID, user        string
	generation             uint64
	since                  int64 // see takeover.Rank; 0 before connected
	nextOfUser, prevOfUser *Conn

	// Owned by the shard actor.
	hubs   []hubSlot
	pinged atomic.Uint32 // seen at the last ping; while they are equal it is unanswered. Any goroutine may read it
	told   uint16        // turn of the degradation that the client has been told of; 0: none
	dirty  bool          // on the shard's flush list
}

// hubSlot says where a connection stands in a topic.
type hubSlot struct {
	topic *topic
	index int32 // in topic.shards[shard].conns, or notYet
	// watching is the place in shard.watchers[topic], from 1; 0: on no such list.
	watching int32
}

// place notes where c stands in t, for the shard actor.
func (c *Conn) place(t *topic, index int32) {
	for i := range c.hubs {
		if c.hubs[i].topic == t {
			c.hubs[i].index = index
			return
		}
	}
}

// maxInbox is how many decoded frames of one client may wait for its actor.
// Overflow: the reader waits, so TCP pushes back on the client.
const maxInbox = 64

// Message decodes one data message and hands its commands over. It may wait for the
// actor, never for the network; payload is valid during the call. Only the reader
// calls it.
func (c *Conn) Message(text bool, payload []byte) {
	if text != c.wire.Protocol.Text() {
		c.Violate(cause.WrongDataType)
		return
	}
	messages, invalid, err := codec.DecodeCommands(c.wire.Protocol, payload)
	if err != nil {
		c.Violate(cause.BadRequest)
		return
	}
	c.receive(session.Received{Messages: messages, Invalid: invalid, Bytes: len(payload)})
}

// Receive is Message for commands that are decoded, wireBytes long.
func (c *Conn) Receive(messages []*clientv1.ClientMessage, wireBytes int) {
	c.receive(session.Received{Messages: messages, Bytes: wireBytes})
}

func (c *Conn) receive(e session.Received) {
	c.Touch()
	e.Now = c.system.clock.Now()
	c.sendFrame(e)
}

// sendFrame is send for what the client sent, of which maxInbox may wait.
func (c *Conn) sendFrame(e session.Event) {
	if c.frames.Add(1) > maxInbox {
		for c.frames.Load() > maxInbox && !c.stopped.Load() {
			runtime.Gosched() // another goroutine is in the actor and will drain it
		}
	}
	c.send(e)
}

// Ping hands over a ping frame; the actor answers with a pong. payload is
// copied.
func (c *Conn) Ping(payload []byte) {
	c.Touch()
	c.sendFrame(session.PingFrame{Payload: append([]byte(nil), payload...), Now: c.system.clock.Now()})
}

// Pong notes a pong frame. The first frame of a tick costs no event: idle clients
// send little but the answer to a ping. More of them count for the rate.
func (c *Conn) Pong(payload []byte) {
	now := c.system.millis.Load()
	before := c.seen.Swap(now)
	if before == c.pinged.Load() && c.system.pulse != nil { // else it answers no ping
		c.system.pulse.Pong(c.session.Group(), payload)
	}
	if before == now {
		c.sendFrame(session.PongFrame{Now: c.system.clock.Now()})
	}
}

// Touch notes that the client is alive. The methods for its frames call it
// themselves.
func (c *Conn) Touch() { c.seen.Store(c.system.millis.Load()) }

// Violate ends the connection because of what the client sent.
func (c *Conn) Violate(code cause.Code) { c.send(session.Disconnect{Code: code}) }

// Kick ends the connection with a cause. retryAfter is the mean delay advised
// to the client, jittered for each; 0 leaves it to the client's own back-off.
func (c *Conn) Kick(code cause.Code, retryAfter time.Duration) {
	c.send(session.Disconnect{Code: code, RetryAfter: retryAfter})
}

// SocketClosed is the engine's last call: the socket is gone and what the
// outbox still holds is dropped. code is the client's close code, or
// cause.PeerLost; it does not matter when the server closed first.
func (c *Conn) SocketClosed(code cause.Code) { c.SocketEnded(code, cause.EndUnknown, 0) }

// SocketEnded is SocketClosed with what is known of the socket: how it ended, for a
// client that has sent no close frame, and what the kernel calls it (SO_COOKIE), or 0.
func (c *Conn) SocketEnded(code cause.Code, end cause.End, socket uint64) {
	if n := c.out.Abandon(); n > 0 {
		c.system.recorder.Dropped(ports.DropClosed, n)
	}
	c.send(session.SocketClosed{Code: code, End: end, Socket: socket})
}

// Outbox is the queue that the engine empties into the socket.
func (c *Conn) Outbox() *outbox.Outbox { return &c.out }

// Tenant is the tenant of the handshake's path.
func (c *Conn) Tenant() string { return c.tenant }

// send posts an event to the actor.
func (c *Conn) send(e session.Event) {
	if !c.stopped.Load() {
		c.mailbox.Post(e, (*connActor)(c))
	}
}

// connActor is a Conn as its mailbox sees it.
type connActor Conn

// Handle implements mailbox.Actor.
func (a *connActor) Handle(e session.Event) { (*Conn)(a).handle(e) }

// Fail implements mailbox.Actor.
func (a *connActor) Fail(reason any, e session.Event) { (*Conn)(a).fail(reason, e) }

// handle counts what an event brings, before the session sees it.
func (c *Conn) handle(e session.Event) {
	if c.stopped.Load() {
		c.system.changes.unheard(e)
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
	case session.Verified:
		c.traceToken(e)
		c.keepPrivate(e)
	case session.Fenced:
		c.endStreams(errStreamMoved)
	case located:
		c.located(e)
		return
	case accounted:
		c.accounted(e)
		return
	case restoreAccount:
		c.restoreAccount()
		return
	case session.Renew:
		c.step(c.filterClaims(e))
		return
	case loggedIn:
		c.beginLogin(e)
		return
	case expired:
		c.expire()
		return
	case renewed:
		c.extendLogin(e.identity)
		return
	}
	c.step(e)
}

// fail ends an actor that has panicked. It is not started again, as a socket cannot be.
func (c *Conn) fail(reason any, e session.Event) {
	defer c.survive() // what is left of it may meet the same defect
	c.system.logPanic(reason, e)
	c.abort()
}

// step steps the session and does what it wants. Effects that answer at
// once post their event behind whatever waits, so order is kept.
func (c *Conn) step(e session.Event) {
	asked := c.asked(e)
	scratch := effectPool.Get().(*effects)
	before := c.session.State()
	scratch.list = c.session.Step(e, scratch.list[:0])
	c.entered(before)
	flush := false
	for _, effect := range scratch.list {
		if r, ok := effect.(session.Reply); ok {
			c.traceRefusal(asked, r.Message)
		}
		flush = c.do(effect) || flush
	}
	clear(scratch.list)
	effectPool.Put(scratch)
	if flush {
		c.transport.Flush()
	}
}

// entered counts a change of the state that was before.
func (c *Conn) entered(before session.State) {
	if now := c.session.State(); now != before {
		at := uint32(c.system.clockMillis()) // cut: a state of over 49 days counts as shorter
		c.system.recorder.Entered(before, now, time.Duration(at-c.session.Stamp(at))*time.Millisecond)
	}
}

// do performs one effect and reports whether a flush is owed.
func (c *Conn) do(effect session.Effect) (flush bool) {
	switch e := effect.(type) {
	case session.Reply:
		return c.reply(e.Message)
	case session.Pong:
		first, _ := c.put(c.system.encoder.Pong(e.Payload))
		return first
	case session.Authenticate:
		c.authenticate(e)
	case session.Open:
		c.open(e)
	case session.Challenge:
		return c.challenge(e)
	case session.Register:
		c.registerLogin(e)
	case session.Greet:
		c.greet()
	case session.SetExpiry:
		c.setExpiry(e.Expires)
	case session.Ask:
		c.ask(e)
	case session.Acquire:
		c.acquire(e)
	case session.Release:
		c.release(e.Channel)
	case session.Join:
		c.join(e)
	case session.Leave:
		c.shard.send(leave{c, e.Channel, e.ID, e.Error, e.Quiet})
	case session.Settled:
		c.system.changes.settle(e)
	case session.EnterPresence:
		c.enterPresence(e.Channel, e.Claims)
	case session.LeavePresence:
		c.leavePresence(e.Channel, true)
	case session.ReadPresence:
		c.readPresence(e)
	case session.AwaitMove:
		c.shard.awaitMove(c, e)
	case session.Publish:
		c.publish(e)
	case session.ReadHistory:
		c.readHistory(e)
	case session.LargeReply:
		return c.replyLarge(e.Message)
	case session.Request:
		c.call(e)
	case session.Steer:
		c.steer(e)
	case session.Close:
		c.close(e)
	case session.Ended:
		c.end(e)
	}
	return false
}

// put queues f for this client, from any goroutine; a caller that gets first owes a
// flush. Where an outbox is full, publications that may be lost make room for
// any frame. A client too slow for its own answers is closed like one too slow
// for publications.
func (c *Conn) put(f *outbox.Frame) (first bool, err error) {
	limits := c.system.bounds()
	if first, err = c.out.TryPut(f, limits); err == outbox.ErrOverflow {
		c.flush() // what only waits for the shard's flush does not make a client slow
		var lost outbox.Losses
		first, lost, err = c.out.PutDropping(f, limits)
		c.lost(lost)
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

// flush keeps a defect of the transport to its own connection, on goroutines
// that are not the actor's.
func (c *Conn) flush() {
	defer func() {
		if reason := recover(); reason != nil {
			c.system.panicked(reason, flush{})
			c.Kick(cause.Internal, c.system.config.RetryAfter)
		}
	}()
	c.transport.Flush()
}

func (c *Conn) reply(m *clientv1.ServerMessage) (flush bool) {
	if failed := m.GetError(); failed != nil {
		c.system.recorder.CommandError(failed.Code)
	}
	flush, _ = c.put(c.system.encoder.Message(c.wire, m))
	if m.GetConnected() != nil {
		c.greet()
	}
	return flush
}

// greet allows direct messages and notices to follow.
func (c *Conn) greet() {
	c.greeted.Store(true)
	if c.system.Degraded() != "" {
		c.shard.send(notifyOne{c})
	}
}

// acquire notes the topic down before it asks the broker: should that panic,
// abort gives back what is held.
func (c *Conn) acquire(e session.Acquire) {
	t, fresh := c.system.topics.acquire(channelKey{c.tenant, e.Channel}, c, e)
	c.held = append(c.held, t)
	if fresh {
		c.system.topics.subscribe(t)
	}
}

func (c *Conn) release(channel string) {
	i := c.holding(channel)
	t := c.held[i]
	c.held = slices.Delete(c.held, i, i+1)
	c.system.topics.release(t, c, c.system.millis.Load())
}

func (c *Conn) join(e session.Join) {
	t, err := c.system.topics.viewOf(c.held[c.holding(e.Channel)], e.Want, c.system.millis.Load())
	if err != nil {
		c.send(session.JoinFailed{ID: e.ID, Channel: e.Channel, Attempt: e.Attempt, Err: err})
		return
	}
	t.count(c, 1)
	since := e.Since
	if tail := t.tail.Load(); e.Admitted && tail != nil {
		since = tail.Look(nil).Position // the application hears now that what it publishes arrives
	}
	c.shard.send(join{conn: c, topic: t, id: e.ID, attempt: e.Attempt, since: since, watch: e.Watch, grant: c.grant(e)})
}

// holding is the place of a channel in held, or -1.
func (c *Conn) holding(channel string) int {
	return slices.IndexFunc(c.held, func(t *topic) bool { return t.key.channel == channel })
}

func (c *Conn) publish(e session.Publish) {
	p := &clientv1.Publication{Channel: e.Channel, Sender: e.From, Tags: e.Tags, Data: e.Data}
	p.Traceparent, p.Tracestate = trace.Split(e.Trace)
	shown, id, channel := c.describePublish(e), e.ID, e.Channel
	done := func(err error) {
		if shown != nil && err == nil {
			c.system.show(*shown)
		}
		c.send(session.Published{ID: id, Channel: channel, Err: err})
	}
	switch e.Destination {
	case ToChannel:
		c.system.broker.PublishChannel(c.tenant, p, done)
	case ToApp:
		c.system.broker.PublishApp(c.tenant, p, c.sessionID, done)
	case ToHook: // it has received the publication already
		done(nil)
	}
}

// close says goodbye: a disconnect message, for what a close frame cannot
// carry, and the close frame. What a slow consumer has not read by now it
// would not read before the deadline either, so its backlog goes.
func (c *Conn) close(e session.Close) {
	defer c.transport.Finish() // also when the encoder fails: the socket must end
	if e.Code == cause.Kicked {
		c.system.directory.markKicked(c, c.system.clock.Now())
	}
	c.failStreams(e.Code)
	row := cause.Of(e.Code)
	goodbye := c.system.encoder.Message(c.wire, &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Disconnect{
		Disconnect: &clientv1.Disconnect{Code: uint32(row.Code), Reason: row.Name, Reconnect: row.Reconnect(),
			RetryAfterMs: uint32(c.system.jittered(e.RetryAfter).Milliseconds()), Url: e.URL}}})
	discard := e.Code == cause.SlowConsumer || e.Code == cause.PongTimeout
	if n := c.out.Seal(discard, goodbye, c.system.encoder.Close(e.Code)); n > 0 {
		c.system.recorder.Dropped(ports.DropSlow, n)
	}
}

// end gives everything back and stops the actor.
func (c *Conn) end(e session.Ended) {
	if !c.stopped.CompareAndSwap(false, true) {
		return
	}
	s := c.system
	defer s.alive.Add(-1)
	c.shard.send(detach{c})
	if s.router != nil {
		s.router.Leave(c)
	}
	claims := s.private.claims(c)
	s.private.forget(c)
	s.logins.remove(c)
	for _, channel := range e.Channels {
		c.release(channel)
	}
	for _, channel := range e.Present {
		c.leavePresence(channel, forGood(e.Code))
	}
	if c.sessionID != "" {
		c.leavePresence("", forGood(e.Code))
		s.directory.leave(c, s.clock.Now())
	}
	lived := time.Duration(s.clockMillis()-c.opened) * time.Millisecond
	trace := ""
	if c.account != nil {
		trace = s.journal.Closed(c.account, ports.Closing{Speaker: c.speaker(), Claims: claims, Code: e.Code, End: e.End, Socket: e.Socket, Lived: lived})
	}
	s.recorder.Closed(e.Code, e.End, lived, trace)
	c.traceEnd(e, lived)
}

// abort is for an actor that stops without having ended: its code panicked. The
// client gets 1011 and resumes. What it held is known from held: the session
// may have got half-way through a step.
func (c *Conn) abort() {
	if c.stopped.Load() {
		return
	}
	c.system.recorder.Dropped(ports.DropPanic, 1)
	held := c.heldChannels()
	before := c.session.State()
	code := c.session.Abort()
	c.entered(before)
	defer c.end(session.Ended{Code: code, End: cause.EndNode, Channels: held, Present: held})
	defer c.survive() // the goodbye may meet the same defect
	c.close(session.Close{Code: cause.Internal, RetryAfter: c.system.config.RetryAfter})
}

func (c *Conn) heldChannels() []string {
	channels := make([]string, len(c.held))
	for i, t := range c.held {
		channels[i] = t.key.channel
	}
	return channels
}

func (c *Conn) survive() {
	if reason := recover(); reason != nil {
		c.system.logPanic(reason, session.Close{})
	}
}

// effects is a reusable effect list.
type effects struct{ list []session.Effect }

var effectPool = sync.Pool{New: func() any { return &effects{make([]session.Effect, 0, 8)} }}
