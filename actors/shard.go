package actors

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"hawser/actors/internal/recent"
	"hawser/actors/outbox"
	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
)

// maxBacklog limits the number of publications that may be queued for one shard. At the
// limit, the broker's dispatcher blocks in Deliver, and the dispatcher's bounded queue
// fills up. NATS then drops messages, which the broker counts as slow consumer drops.
const maxBacklog = 1024

// Basic shard messages. The shard also receives *delivery and the messages declared in
// other files.
type (
	join struct {
		conn      *Conn
		topic     *topic
		id        uint32 // id of the client's command
		attempt   uint32
		since     *clientv1.Position // channel position after which to recover missed publications; may be nil
		watch     bool               // also send presence join and leave events
		grant     string             // grant to send to the client; empty unless this is a server-side subscription
		expiresMs uint64             // the value of Subscribed.expires_ms
		rejoin    *session.Rejoin    // nil unless the subscription was imported in a handover
	}
	leave struct {
		conn    *Conn
		channel string
		id      uint32
		reason  *clientv1.Error // why the server ended the subscription; nil if the client unsubscribed
		quiet   bool            // do not notify the client that the subscription has ended
	}
	closeRequest struct {
		conn        *Conn
		code        cause.Code
		keepsWrites bool // see session.Disconnect
	}
	detach       struct{ conn *Conn }
	flushRequest struct{ conn *Conn } // sent when the connection's outbox becomes non-empty
	// sweep starts a scan for timeouts. "now" is the value of System.millis when it was sent.
	sweep struct {
		now    uint32
		sentAt time.Time
	}
	flush struct{}
)

// sliceConns is the number of connections that a shard processes before it handles its next
// message. Such a group of connections is called a slice. Processing a slice takes a few
// milliseconds if each connection requires a system call. Joins, replies, pings and other
// channels are handled between slices.
const sliceConns = 1024

// delivery carries a publication, or a notice of the channel's position, to the subscribers
// in a shard.
type delivery struct {
	topic    *topic
	item     *recent.Item                   // nil if the channel has no history
	change   *stateChange                   // nil unless the channel is a state channel
	frames   [ports.WireCount]*outbox.Frame // indexed by Wire.Index; nil for formats that no subscriber uses
	excluded *exclusion                     // nil unless the publication excludes a session or is late
	notice   bool                           // true for a notice of the channel's position, false for a publication
	opaque   bool                           // true for a notice from Broadcast, which says nothing about the position

	isRuleChange bool // true for the notice of a new rule, which loses no publication that a node has confirmed
}

// shard is the actor that owns the subscriber lists for a subset of the node's connections.
// It fans out publications to those connections and coalesces the writes. The first frame
// of a burst adds a flush message to the end of the shard's mailbox. Later frames
// accumulate in the outboxes until the shard processes the flush message.
type shard struct {
	// Immutable after newShard.
	number  int
	slice   int // connections to process per message; equals sliceConns except in tests
	system  *System
	pid     *actor.PID
	credits chan struct{} // semaphore with one element per unfinished delivery; never closed
	done    chan struct{} // closed when the actor has stopped

	// Owned by the shard actor.
	dirty          []*Conn // connections whose outboxes need a flush
	flushScheduled bool    // a flush message is in the mailbox
	actions        []sweepAction
	pingFrame      *outbox.Frame // shared by up to pingsPerFrame pings
	pings          int           // number of pings sent in the current timeout sweep or group
	duePings       pingQueue
	lastSweep      uint32 // value of System.millis at the last timeout sweep
	pongExtension  int32  // milliseconds that the current sweep adds to the pong timeout
	// Used by probeRTT: accumulated budget for sending probes, and the table slot probed last.
	probeCredit, lastProbed int
	// Number and total size of the publications queued since the last flush.
	burst, burstBytes int
	fanouts           map[*topic]*fanout           // unfinished fan-outs that serve their subscribers in groups
	recoveries        map[*Conn][]*recovery        // subscriptions that are waiting for history from the broker
	newestWaiters     map[*recent.Tail][]*recovery // the recoveries that are waiting for a channel's newest publication
	watchers          map[*topic][]*Conn           // subscribers that receive presence join and leave events
	// The watchers that have received a list of users, with their own user; see startUserEvents.
	userWatchers map[*topic]map[*Conn]string
	// Subscribers of state channels that are not simply receiving each change; nil if empty.
	cursors       map[subscriberKey]*stateCursor
	stateReaders  map[*Conn]*stateReader          // connections that are behind on a state channel
	sharedFetches map[sharedFetchKey]*sharedFetch // nil except shortly after a handover
	delayedUsers  []readUsers                     // see requestUsers
	// Subscriptions that are ending because of a gap. A later publication would move the client's position
	// past the gap, and a reconnect from that position would hide the loss.
	ending map[subscriberKey]bool
	// The last cut-off channel that a client could not subscribe to; see subscribeRefused.
	refused  map[*Conn]string
	marked   map[*Conn]bool // connections whose clients may be about to move; see move_gap.go
	passes   []onset        // the running pass of degraded notices, followed by the waiting ones
	stopping bool
	// The messages that wait because of Deps.HoldsCommands, oldest first.
	heldResults []any

	spawner     spawner
	outstanding outstanding
	heldConns   heldConns
	sweeping    atomic.Bool // a message that starts a timeout sweep is in the mailbox

	mu        sync.Mutex
	table     []*Conn                  // guarded by mu; the shard's connections, indexed by Conn.slot
	protocols [ports.ProtocolCount]int // guarded by mu; number of connections in the table
	moves     map[*Conn]pendingMove    // guarded by mu; connections that were asked to move to another node
}

// sweepAction is an action that a timeout sweep has selected for a connection.
type sweepAction struct {
	conn   *Conn
	code   cause.Code
	url    string
	move   *clientv1.Move // the move request to resend; nil if the connection has timed out
	beat   bool           // the heartbeat of a raw connection is due
	review bool           // a subscription has expired
	login  bool           // the login deadline of the connection's raw path has passed
}

func newShard(number int, system *System) *shard {
	return &shard{
		number:        number,
		slice:         sliceConns,
		system:        system,
		pingFrame:     system.ping,
		fanouts:       make(map[*topic]*fanout),
		ending:        make(map[subscriberKey]bool),
		recoveries:    make(map[*Conn][]*recovery),
		newestWaiters: make(map[*recent.Tail][]*recovery),
		watchers:      make(map[*topic][]*Conn),
		marked:        make(map[*Conn]bool),
		moves:         make(map[*Conn]pendingMove),
		stateReaders:  make(map[*Conn]*stateReader),
		credits:       make(chan struct{}, maxBacklog),
		done:          make(chan struct{}),
	}
}

func (s *shard) send(msg any) { s.system.root.Send(s.pid, msg) }

// deliver queues a delivery for the shard. It blocks while maxBacklog deliveries are
// waiting.
func (s *shard) deliver(d *delivery) {
	select {
	case s.credits <- struct{}{}:
		s.send(d)
	case <-s.done:
	}
}

// Receive implements actor.Actor.
func (s *shard) Receive(ctx actor.Context) {
	defer s.recoverPanic(ctx)
	s.handle(ctx.Message())
	s.system.enforceBacklogLimit()
}

func (s *shard) handle(message any) {
	if s.holdIfResult(message) {
		return
	}
	switch m := message.(type) {
	case *delivery:
		s.startDelivery(m)
	case *fanout:
		s.serveSlice(m)
	case flush:
		s.flushScheduled = false
		s.flushSlice()
	case join:
		s.join(m)
	case *presenceChange:
		s.pushPresence(m)
	case findMembers:
		m.found <- s.membersOf(m.userKey)
	case kickMember:
		s.kickMember(m)
	case readUsers:
		s.requestUsers(m)
	case sharedFetchResult:
		s.handleSharedFetch(m)
	case exportRequest:
		s.export(m)
	case membersRead:
		s.replyPresence(m)
	case fetchResult:
		s.handleFetchResult(m)
	case newestResult:
		s.handleNewestResult(m)
	case matchSearched:
		s.resumeAfterSearch(m)
	case resyncResult:
		s.handleResync(m)
	case *stateReader:
		s.serveReader(m)
	case leave:
		s.leave(m)
	case detach:
		s.detach(m.conn)
	case closeRequest:
		m.conn.post(session.Disconnect{Code: m.code, RetryAfter: s.system.config.RetryAfter, KeepsWrites: m.keepsWrites})
	case milestone:
		close(m)
	case flushRequest:
		s.scheduleFlush(m.conn)
	case onset:
		s.queuePass(m)
	case notifyAll:
		s.notifyAll(m)
	case subscribeRefused:
		s.recordRefusal(m)
	case reportLoss:
		s.reportLoss(m)
	case markAndMove:
		s.markAndMove(m)
	case markSuccessor:
		s.markSuccessor(m)
	case notifyOne:
		s.notifyDegraded(m.conn, onset{})
	case sweep:
		s.trackLateness(m.sentAt)
		s.sweep(m.now)
	case releaseHeld:
		s.releaseHeld()
	case pingTurn:
		s.continuePings()
	case stateQuery:
		s.reportState(m)
	case *actor.Stopping:
		s.finishPending()
	case *actor.Stopped:
		close(s.done)
	}
}

// recoverPanic keeps the shard running after a panic, because its subscribers would
// otherwise silently stop receiving messages. The panic may have left the shard's state
// inconsistent, so recoverPanic closes all of the shard's connections and lets the clients
// resume.
func (s *shard) recoverPanic(ctx actor.Context) {
	reason := recover()
	if reason == nil {
		return
	}
	s.system.recordPanic(reason, ctx.Message())
	for _, c := range s.snapshot(nil) {
		c.Kick(cause.Internal, s.system.config.RetryAfter)
	}
}

func (s *shard) fanOut(d *delivery) {
	t := tally{delivery: d}
	for _, c := range d.topic.shards.at(s.number).conns {
		s.deliverTo(&t, c)
	}
	s.finishDelivery(&t)
	s.countBurst(t.largest)
}

// finishDelivery records the statistics of a delivery after the shard has offered it to
// every subscriber.
func (s *shard) finishDelivery(t *tally) {
	s.markDone(t.delivery)
	s.system.recorder.Delivered(t.delivered, t.bytes)
	if !t.notice {
		s.system.countDeliveries(t.topic.key.tenant, t.delivered, t.bytes)
	}
	if t.merged > 0 {
		s.system.recorder.Dropped(ports.DropMerged, t.merged)
	}
	if t.notice {
		return
	}
	if t.item != nil {
		t.item.Reached.Add(uint32(t.delivered))
		t.item.Missed.Add(uint32(t.missed))
	}
	if s.system.traces.Load() != nil {
		s.traceDelivery(t)
	}
}

// markDone records that the shard has finished processing d's history item.
func (s *shard) markDone(d *delivery) {
	if d.item != nil {
		d.topic.progress.at(s.number).done = d.item.Serial
	}
}

// tally pairs a delivery with counts of the subscribers in this shard that it did and did
// not reach.
type tally struct {
	*delivery
	delivered, missed, bytes, largest int
	merged                            int // subscribers of a state channel that were skipped because they are behind
}

// deliverTo queues a publication for one subscriber.
func (s *shard) deliverTo(t *tally, c *Conn) {
	if t.change != nil {
		s.deliverChange(t, c)
		return
	}
	f := t.frames[c.wire.Index()]
	if f == nil {
		return // c joined after the publication was encoded
	}
	if len(s.ending) > 0 && s.ending[subscriberKey{conn: c, topic: t.topic}] {
		return
	}
	if t.item != nil && s.alreadyReceived(c, t.topic, t.item) {
		return // c received the publication while joining
	}
	if t.excluded != nil && t.excluded.excludes(c) {
		s.skipExcluded(t.delivery, c)
		return
	}
	if t.notice && c.wire.Protocol.IsDialect() && t.reportsGap() {
		f = c.encodeGap(t.delivery)
	}
	if s.put(c, f) != nil {
		t.missed++
		return
	}
	t.delivered++
	t.bytes += f.Len()
	t.largest = max(t.largest, f.Len())
}

// put queues f for c and schedules a flush if necessary.
func (s *shard) put(c *Conn, f *outbox.Frame) error {
	first, err := c.put(f)
	if first {
		s.scheduleFlush(c)
	}
	return err
}

// countBurst adds a publication to the count of unflushed publications. Once these fill one
// write or a quarter of an outbox, countBurst flushes early. The early flush gives a
// transport with blocking writes time to empty the outbox. The early flush covers only one
// slice of connections, and the scheduled flush covers the rest.
func (s *shard) countBurst(bytes int) {
	s.burst++
	s.burstBytes += bytes
	if s.burst >= outbox.MaxBatch || s.burstBytes > s.system.config.limits().OutboxBytes/4 {
		s.flushSlice()
	}
}

// scheduleFlush adds c to the list of connections to flush. The flush runs after the shard
// has handled the messages that are already in its mailbox.
func (s *shard) scheduleFlush(c *Conn) {
	if c.dirty {
		return
	}
	c.dirty = true
	s.dirty = append(s.dirty, c)
	if !s.flushScheduled {
		s.flushScheduled = true
		s.send(flush{})
	}
}

// flushSlice flushes the outboxes of up to s.slice connections, starting with the
// connections that have waited the longest.
func (s *shard) flushSlice() {
	s.burst, s.burstBytes = 0, 0
	n := min(len(s.dirty), s.slice)
	for _, c := range s.dirty[:n] {
		c.dirty = false
		c.flush()
	}
	s.dirty = slices.Delete(s.dirty, 0, n)
	if len(s.dirty) > 0 && !s.flushScheduled && !s.stopping {
		s.flushScheduled = true
		s.send(flush{})
	}
}

// reply queues m for c, ahead of any later publications.
func (s *shard) reply(c *Conn, m *clientv1.ServerMessage) {
	if failed := m.GetError(); failed != nil {
		s.system.recorder.CommandError(failed.Code)
	}
	_ = s.put(c, c.encode(m)) // if the outbox overflows, put closes the connection
}

func (s *shard) join(m join) {
	if m.conn.stopped.Load() {
		m.topic.adjustCount(m.conn, -1) // the connection has ended, so do not add it as a subscriber
		return
	}
	if m.topic.state != nil {
		s.joinState(m)
		return
	}
	if t := m.topic.tail.Load(); t != nil {
		s.startRecovery(m, t)
		return
	}
	s.addSubscriber(m.conn, m.topic)
	if !m.isSilent() {
		s.reply(m.conn, &clientv1.ServerMessage{Id: m.id, Body: &clientv1.ServerMessage_Subscribed{
			Subscribed: &clientv1.Subscribed{Channel: m.topic.key.channel, Grant: m.grant, ExpiresMs: m.expiresMs}}})
	}
	s.markChannel(m.conn, m.topic.key.channel)
	s.finishJoin(m)
}

// addSubscriber adds c to t's subscribers. The connection does not receive publications
// that were queued in the shard's mailbox before its join message.
func (s *shard) addSubscriber(c *Conn, t *topic) {
	s.traceMembership(c, t, "subscribed")
	s.notifyIfCutOff(c, t.key.channel)
	if f := s.fanouts[t]; f != nil {
		f.addLateJoiner(c)
	} else {
		t.add(c)
	}
}

func (s *shard) leave(m leave) {
	if r := s.cancelRecovery(m.conn, m.channel); r != nil && !m.quiet && !r.isSilent() {
		s.reply(m.conn, session.ErrorMessage(r.id, 409, session.UnsubscribedEarly, false))
	}
	for i, h := range m.conn.slots {
		if h.topic.key.channel == m.channel {
			s.catchUp(m.conn, h)
			s.traceMembership(m.conn, h.topic, "unsubscribed")
			s.removeSubscriber(m.conn, i)
			s.notifyIfCutOff(m.conn, m.channel)
			break
		}
	}
	if m.quiet {
		return
	}
	s.reply(m.conn, &clientv1.ServerMessage{Id: m.id, Body: &clientv1.ServerMessage_Unsubscribed{
		Unsubscribed: &clientv1.Unsubscribed{Channel: m.channel, Error: m.reason}}})
}

// removeSubscriber removes c from the topic in c.slots[i].
func (s *shard) removeSubscriber(c *Conn, i int) {
	h := c.slots[i]
	if f := s.fanouts[h.topic]; f != nil {
		f.remove(c, h.index)
	} else {
		h.topic.remove(s.number, h.index)
	}
	delete(s.ending, subscriberKey{conn: c, topic: h.topic})
	s.unwatchPresence(h)
	if h.topic.state != nil {
		s.removeCursor(c, h.topic)
	}
	h.topic.adjustCount(c, -1)
	if h.topic.tail.Load() != nil {
		h.topic.progress.at(s.number).removeMark(c)
	}
	end := len(c.slots) - 1
	c.slots[i], c.slots[end] = c.slots[end], topicSlot{}
	c.slots = c.slots[:end]
}

func (s *shard) detach(c *Conn) {
	for len(c.slots) > 0 {
		s.traceMembership(c, c.slots[len(c.slots)-1].topic, "left")
		s.removeSubscriber(c, len(c.slots)-1)
	}
	c.slots = nil
	s.removeReader(c)
	for _, r := range s.recoveries[c] {
		r.topic.adjustCount(c, -1)
		s.system.replies.release(r.charge)
	}
	delete(s.recoveries, c)
	delete(s.refused, c)
	delete(s.marked, c)
	s.mu.Lock()
	s.endMove(c)
	last := len(s.table) - 1
	moved := s.table[last]
	s.table[c.slot], s.table[last] = moved, nil
	moved.slot = c.slot
	s.table = s.table[:last]
	s.protocols[c.wire.Protocol]--
	s.mu.Unlock()
	if s.system.rtt != nil {
		s.system.rtt.Leave(c.session.Group())
	}
	s.system.conns.Add(-1)
}

// attach adds c to the shard's connection table. It may be called from any goroutine.
func (s *shard) attach(c *Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c.slot = int32(len(s.table))
	s.table = append(s.table, c)
	s.protocols[c.wire.Protocol]++
}

// snapshot appends the shard's connections to dst.
func (s *shard) snapshot(dst []*Conn) []*Conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append(dst, s.table...)
}

// sweep scans the shard's connections for timeouts and sends pings. It leaves the handling
// of each timeout to the connection's actor. A scan costs 20 to 60 ns per connection (see
// BenchmarkSweep). By comparison, per-connection timers would cost 155 bytes each and start
// a goroutine whenever one fired.
func (s *shard) sweep(now uint32) {
	defer s.sweeping.Store(false)
	s.releaseHeld()
	s.sweepRejoins()
	s.limitPinned(now)
	s.sendPings(s.duePings.len()) // a busy shard may have missed its turns
	s.scanConns(now)
	for i, v := range s.actions {
		switch {
		case v.beat:
			v.conn.runTranslator(ports.Translator.Heartbeat)
		case v.review:
			v.conn.send(reviewDue{})
		case v.login:
			v.conn.requireUser()
		case v.move != nil:
			if !s.marked[v.conn] { // the previous process sent the first request
				s.mark(v.conn)
			}
			v.conn.send(session.Move{Move: v.move, Stay: true})
		case v.code == cause.TokenExpired:
			v.conn.send(expired{})
		default:
			v.conn.send(session.Disconnect{Code: v.code, RetryAfter: s.system.config.RetryAfter, URL: v.url})
		}
		s.actions[i] = sweepAction{}
	}
	s.actions = s.actions[:0]
	s.startPings()
}

func (s *shard) scanConns(now uint32) {
	millis := s.system.clockMillis()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pings = 0
	for _, c := range s.table {
		s.checkTimeouts(c, now, millis)
		if c.takeDueReview(millis) {
			s.actions = append(s.actions, sweepAction{conn: c, review: true})
		}
		if c.wire.Protocol.IsDialect() {
			s.checkRawTimers(c, now, millis)
		}
	}
	s.probeRTT(now)
	s.findOverdue(millis)
}

func (s *shard) checkTimeouts(c *Conn, now uint32, millis int64) {
	limits := &s.system.timeouts
	seen, expires := c.seen.Load(), c.expires.Load()
	silent := int32(now - seen) // correct even when the clock wraps around after 49 days
	switch {
	case !c.established.Load():
		if millis-c.opened > limits.connect {
			s.actions = append(s.actions, sweepAction{conn: c, code: cause.ConnectTimeout})
		}
	case expires != 0 && millis >= int64(expires)*1000:
		s.actions = append(s.actions, sweepAction{conn: c, code: cause.TokenExpired})
	case silent >= limits.ping && c.IsReadPaused(false):
		// The pong cannot be read, but TCP notices if the ping is not delivered.
		c.Touch()
		s.ping(c, seen)
	case silent > limits.ping+limits.pong+s.pongExtension:
		s.actions = append(s.actions, sweepAction{conn: c, code: cause.PongTimeout})
	case c.isHeartbeatDue(now):
		s.duePings.add(duePing{conn: c, isHeartbeat: true})
	case s.isPingDue(c, now, seen):
		s.duePings.add(duePing{conn: c})
	}
}
