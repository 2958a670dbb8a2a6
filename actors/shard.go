package actors

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"

	"hawser/actors/internal/recent"
	"hawser/actors/outbox"
	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
)

// maxBacklog is how many publications may wait for one shard. Overflow: the
// broker's dispatcher waits in Deliver, its own bounded queue fills, and what
// NATS then drops is counted there as slow consumer.
const maxBacklog = 1024

// Messages of the shard actor, beside *delivery.
type (
	join struct {
		conn    *Conn
		topic   *topic
		id      uint32 // command to answer
		attempt uint32
		since   *clientv1.Position // of a channel with history; may be nil
		watch   bool               // push joins and leaves, too
		grant   string             // for the client; empty where it subscribed by itself
	}
	leave struct {
		conn    *Conn
		channel string
		id      uint32
		why     *clientv1.Error // nil where the client wanted it
		quiet   bool            // there is no answer
	}
	detach struct{ conn *Conn }
	touch  struct{ conn *Conn } // its outbox got a first frame
	sweep  struct{ now uint32 } // System.millis
	flush  struct{}
)

// sliceConns is how many connections a shard serves in one go: a few
// milliseconds when each takes a system call. Joins, answers, pings and other
// channels come in between.
const sliceConns = 1024

// Pings carry the time. So many share one, and measuredRate is how many a node makes a
// second to measure round trips only: the comparison of releases wants 25.
const pingsAlike, measuredRate = 64, 128

// delivery is one publication on its way to the listeners of a shard, or a notice.
type delivery struct {
	topic  *topic
	item   *recent.Item                   // of a channel with history, else nil
	frames [ports.WireCount]*outbox.Frame // by Wire.Index; nil for a form without listeners
	notice bool                           // it says where the listeners stand, and is no publication
}

// shard is a slice of the node's connections: one actor that owns their hub
// entries and fans out to them. Deliveries coalesce: frames of a burst gather
// in the outboxes, and the flush that the first of them asked for comes behind
// all that already wait in the mailbox.
type shard struct {
	// Immutable after newShard.
	number  int
	slice   int // sliceConns, but in tests
	system  *System
	pid     *actor.PID
	credits chan struct{} // holds one per delivery that is not done; never closed
	done    chan struct{} // closed when the actor has stopped

	// Owned by the shard actor.
	dirty             []*Conn // outboxes to flush
	owed              bool    // a flush message is under way
	findings          []finding
	pingFrame         *outbox.Frame                // of the last pingsAlike pings
	pings             int                          // in this sweep
	swept             uint32                       // System.millis of the last sweep
	due, measured     int                          // see measure: milliseconds times connections, and the last slot
	burst, burstBytes int                          // publications since the last flush, one frame of each
	fanouts           map[*topic]*fanout           // channels with a fan-out in slices
	recoveries        map[*Conn][]*recovery        // joins that wait for the broker
	newest            map[*recent.Tail][]*recovery // of these, those that wait for the newest publication
	watchers          map[*topic][]*Conn           // listeners that get joins and leaves
	stopping          bool

	sweeping atomic.Bool // a sweep message is under way

	mu    sync.Mutex
	table []*Conn               // guarded by mu; connections by slot
	moves map[*Conn]pendingMove // guarded by mu; connections that were asked to move
}

// finding is what a sweep found out about a connection.
type finding struct {
	conn *Conn
	code cause.Code
	url  string
	move *clientv1.Move // repeated to the client; nil: the connection ends
}

func newShard(number int, system *System) *shard {
	return &shard{number: number, slice: sliceConns, system: system, pingFrame: system.ping, fanouts: make(map[*topic]*fanout),
		recoveries: make(map[*Conn][]*recovery), newest: make(map[*recent.Tail][]*recovery), watchers: make(map[*topic][]*Conn), moves: make(map[*Conn]pendingMove),
		credits: make(chan struct{}, maxBacklog), done: make(chan struct{})}
}

func (s *shard) send(msg any) { s.system.root.Send(s.pid, msg) }

// deliver may wait while maxBacklog publications are ahead.
func (s *shard) deliver(d *delivery) {
	select {
	case s.credits <- struct{}{}:
		s.send(d)
	case <-s.done:
	}
}

// Receive implements actor.Actor.
func (s *shard) Receive(ctx actor.Context) {
	defer s.survive(ctx)
	switch m := ctx.Message().(type) {
	case *delivery:
		s.begin(m)
	case *fanout:
		s.step(m)
	case flush:
		s.owed = false
		s.flushSlice()
	case join:
		s.join(m)
	case *presenceChange:
		s.pushPresence(m)
	case membersRead:
		s.answerPresence(m)
	case fetched:
		s.fetched(m)
	case newestRead:
		s.newestRead(m)
	case matchSearched:
		s.resumeAfterSearch(m)
	case renewal:
		s.renewed(m)
	case leave:
		s.leave(m)
	case detach:
		s.detach(m.conn)
	case touch:
		s.mark(m.conn)
	case notifyAll:
		s.notifyAll(m)
	case notifyOne:
		s.notify(m.conn)
	case sweep:
		s.sweep(m.now)
	case stateQuery:
		s.answerState(m)
	case *actor.Stopping:
		s.finish()
	case *actor.Stopped:
		close(s.done)
	}
	s.system.relieve()
}

// survive keeps a defect from stopping the shard: its listeners would get nothing
// more, without a sign. As the message was half done, all connections here are
// closed, to resume on sound state.
func (s *shard) survive(ctx actor.Context) {
	reason := recover()
	if reason == nil {
		return
	}
	s.system.panicked(reason, ctx.Message())
	for _, c := range s.snapshot(nil) {
		c.Kick(cause.Internal, s.system.config.RetryAfter)
	}
}

func (s *shard) fanOut(d *delivery) {
	t := tally{delivery: d}
	for _, c := range d.topic.shards[s.number].conns {
		s.pass(&t, c)
	}
	s.conclude(&t)
	s.countBurst(t.largest)
}

// conclude counts a delivery that all listeners of the shard have.
func (s *shard) conclude(t *tally) {
	s.markDone(t.delivery)
	s.system.recorder.Delivered(t.delivered, t.bytes)
	if t.notice {
		return
	}
	if t.item != nil {
		t.item.Reached.Add(uint32(t.delivered))
		t.item.Missed.Add(uint32(t.missed))
	}
	if s.system.follows.Load() != nil {
		s.showDelivery(t)
	}
}

// markDone notes that all listeners of the shard have the delivery.
func (s *shard) markDone(d *delivery) {
	if d.item != nil {
		d.topic.progress[s.number].done = d.item.Turn
	}
}

// tally is a delivery and what came of it in this shard.
type tally struct {
	*delivery
	delivered, missed, bytes, largest int
}

// pass queues the publication for one listener.
func (s *shard) pass(t *tally, c *Conn) {
	f := t.frames[c.wire.Index()]
	if f == nil || t.item != nil && s.has(c, t.topic, t.item) {
		return // joined after the publication was encoded, or with it
	}
	if s.put(c, f) != nil {
		t.missed++
		return
	}
	t.delivered++
	t.bytes += f.Len()
	t.largest = max(t.largest, f.Len())
}

// put queues f for c and sees to the flush.
func (s *shard) put(c *Conn, f *outbox.Frame) error {
	first, err := c.put(f)
	if first {
		s.mark(c)
	}
	return err
}

// countBurst ends a burst early that would need a second write anyway, or that
// would fill a quarter of an outbox: a transport whose writes block needs time
// to empty it. Where more than a slice is dirty, the flush that is owed does
// the rest.
func (s *shard) countBurst(bytes int) {
	s.burst++
	s.burstBytes += bytes
	if s.burst >= outbox.MaxBatch || s.burstBytes > s.system.config.OutboxBytes/4 {
		s.flushSlice()
	}
}

// mark puts c on the flush list. The flush goes behind what already waits.
func (s *shard) mark(c *Conn) {
	if c.dirty {
		return
	}
	c.dirty = true
	s.dirty = append(s.dirty, c)
	if !s.owed {
		s.owed = true
		s.send(flush{})
	}
}

// flushSlice flushes the outboxes that have waited longest.
func (s *shard) flushSlice() {
	s.burst, s.burstBytes = 0, 0
	n := min(len(s.dirty), s.slice)
	for _, c := range s.dirty[:n] {
		c.dirty = false
		c.flush()
	}
	s.dirty = slices.Delete(s.dirty, 0, n)
	if len(s.dirty) > 0 && !s.owed && !s.stopping {
		s.owed = true
		s.send(flush{})
	}
}

// answer queues m for c ahead of later publications.
func (s *shard) answer(c *Conn, m *clientv1.ServerMessage) {
	if failed := m.GetError(); failed != nil {
		s.system.recorder.CommandError(failed.Code)
	}
	_ = s.put(c, s.system.encoder.Message(c.wire, m)) // an overflow ends the connection
}

func (s *shard) join(m join) {
	if m.conn.stopped.Load() {
		m.topic.count(m.conn, -1) // its detach is behind us in the mailbox
		return
	}
	if t := m.topic.tail.Load(); t != nil {
		s.resume(m, t)
		return
	}
	s.enter(m.conn, m.topic)
	s.answer(m.conn, &clientv1.ServerMessage{Id: m.id, Body: &clientv1.ServerMessage_Subscribed{
		Subscribed: &clientv1.Subscribed{Channel: m.topic.key.channel, Grant: m.grant}}})
	s.watchIfAsked(m)
}

// enter lists c behind the publications that are ahead of it in the mailbox.
func (s *shard) enter(c *Conn, t *topic) {
	s.showMember(c, t, "subscribed")
	if f := s.fanouts[t]; f != nil {
		f.admit(c)
	} else {
		t.enter(c)
	}
}

func (s *shard) leave(m leave) {
	if r := s.abandon(m.conn, m.channel); r != nil && !m.quiet {
		s.answer(m.conn, session.Refusal(r.id, 409, session.UnsubscribedEarly, false))
	}
	for i, h := range m.conn.hubs {
		if h.topic.key.channel == m.channel {
			s.catchUp(m.conn, h)
			s.showMember(m.conn, h.topic, "unsubscribed")
			s.unhub(m.conn, i)
			break
		}
	}
	if m.quiet {
		return
	}
	s.answer(m.conn, &clientv1.ServerMessage{Id: m.id, Body: &clientv1.ServerMessage_Unsubscribed{
		Unsubscribed: &clientv1.Unsubscribed{Channel: m.channel, Error: m.why}}})
}

// unhub takes c out of its i-th topic.
func (s *shard) unhub(c *Conn, i int) {
	h := c.hubs[i]
	if f := s.fanouts[h.topic]; f != nil {
		f.remove(c, h.index)
	} else {
		h.topic.remove(s.number, h.index)
	}
	s.unwatch(h)
	h.topic.count(c, -1)
	if h.topic.tail.Load() != nil {
		h.topic.progress[s.number].unmark(c)
	}
	end := len(c.hubs) - 1
	c.hubs[i], c.hubs[end] = c.hubs[end], hubSlot{}
	c.hubs = c.hubs[:end]
}

func (s *shard) detach(c *Conn) {
	for len(c.hubs) > 0 {
		s.showMember(c, c.hubs[len(c.hubs)-1].topic, "left")
		s.unhub(c, len(c.hubs)-1)
	}
	c.hubs = nil
	for _, r := range s.recoveries[c] {
		r.topic.count(c, -1)
	}
	delete(s.recoveries, c)
	s.mu.Lock()
	s.endMove(c)
	last := len(s.table) - 1
	moved := s.table[last]
	s.table[c.slot], s.table[last] = moved, nil
	moved.slot = c.slot
	s.table = s.table[:last]
	s.mu.Unlock()
	if s.system.pulse != nil {
		s.system.pulse.Leave(c.session.Group())
	}
	s.system.conns.Add(-1)
}

// attach lists c; any goroutine may call it.
func (s *shard) attach(c *Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c.slot = int32(len(s.table))
	s.table = append(s.table, c)
}

// snapshot appends the shard's connections to dst.
func (s *shard) snapshot(dst []*Conn) []*Conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append(dst, s.table...)
}

// sweep finds silent connections: 20 to 60 ns each (BenchmarkSweep), against 155 bytes and a goroutine per firing for a timer each. It only
// finds; the connection's actor decides.
func (s *shard) sweep(now uint32) {
	defer s.sweeping.Store(false)
	s.inspectAll(now)
	for i, v := range s.findings {
		switch {
		case v.move != nil:
			v.conn.send(session.Move{Move: v.move, Stay: true})
		case v.code == cause.TokenExpired:
			v.conn.send(expired{})
		default:
			v.conn.send(session.Disconnect{Code: v.code, RetryAfter: s.system.config.RetryAfter, URL: v.url})
		}
		s.findings[i] = finding{}
	}
	s.findings = s.findings[:0]
}

func (s *shard) inspectAll(now uint32) {
	millis := s.system.clockMillis()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pings = 0
	for _, c := range s.table {
		s.inspect(c, now, millis)
	}
	s.measure(now)
	s.findOverdue(millis)
}

func (s *shard) inspect(c *Conn, now uint32, millis int64) {
	limits := &s.system.limits
	seen, expires := c.seen.Load(), c.expires.Load()
	silent := int32(now - seen) // the difference is right across the wrap at 49 days
	switch {
	case !c.greeted.Load():
		if millis-c.opened > limits.connect {
			s.findings = append(s.findings, finding{conn: c, code: cause.ConnectTimeout})
		}
	case expires != 0 && millis >= int64(expires)*1000:
		s.findings = append(s.findings, finding{conn: c, code: cause.TokenExpired})
	case silent > limits.ping+limits.pong:
		s.findings = append(s.findings, finding{conn: c, code: cause.PongTimeout})
	case silent >= limits.ping-s.spread(c.slot) && c.pinged.Load() != seen:
		s.ping(c, seen)
	}
}

// ping pings a client that was seen last at seen.
func (s *shard) ping(c *Conn, seen uint32) {
	if s.pings%pingsAlike == 0 && s.system.pulse != nil {
		s.pingFrame = s.system.pulse.Ping()
	}
	s.pings++
	c.pinged.Store(seen)
	// Over the limit, by the 10 bytes of one ping: a full outbox is the
	// usual state of a slow client whose channels may lose publications.
	if first, err := c.out.Put(s.pingFrame, math.MaxInt); err == nil && first {
		s.mark(c)
	}
}

// measure pings clients that speak by themselves, and would never be pinged: else their
// round trips were not known. Each gets one in a ping interval at most, and the node makes
// measuredRate a second.
func (s *shard) measure(now uint32) {
	every, passed := int(s.system.limits.ping), int(now-s.swept)
	s.swept = now
	if s.system.pulse == nil || len(s.table) == 0 {
		return
	}
	most := measuredRate * every / 1000 / len(s.system.shards)
	for s.due += min(len(s.table), most) * min(passed, every); s.due >= every; s.due -= every {
		s.measured = (s.measured + 1) % len(s.table)
		c := s.table[s.measured]
		if seen := c.seen.Load(); c.greeted.Load() && seen != now && c.pinged.Load() != seen {
			s.ping(c, seen)
		}
	}
}

// spread makes pings up to a fifth of the interval early, by slot, so that
// clients that connected in one burst are not pinged in one.
func (s *shard) spread(slot int32) int32 {
	const phi = 2654435769 // 2^32 / golden ratio, Knuth's multiplicative hash
	fifth := uint64(s.system.limits.ping / 5)
	return int32(uint64(uint32(slot)*phi) * fifth >> 32)
}
