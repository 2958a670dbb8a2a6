package actors

import (
	"cmp"
	"fmt"
	"slices"

	"hawser/actors/outbox"
	"hawser/actors/ports"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
)

// stateCursor is the position of a subscriber of a state channel that is not simply receiving
// each change. Such a subscriber is either behind, so that the shard skips it until it has
// received a catch-up message, or has just received one. That message may include changes that
// are still on their way to the shard. The cursor is removed when the first newer change is
// delivered.
//
// No change can be missed, because a subscriber is counted before its message is built, and
// StateChanged records a change before it checks for subscribers.
type stateCursor struct {
	// Immutable.
	topic *topic

	// Owned by the shard actor.
	at      statePosition // the client's position after the queued frames and the message in progress; zero if it needs a snapshot
	serial  uint64        // the changes up to this stateChange.serial are included in that position
	behind  bool          // the cursor is in stateReader.queue
	missed  bool          // a change after that position was skipped
	started bool          // the subscription's first message has been built
	resumes bool          // the client subscribed with a position
}

// subscriberKey identifies a subscription.
type subscriberKey struct {
	conn  *Conn
	topic *topic
}

// stateReader holds the state channels on which one connection is behind. The connection
// receives one catch-up message at a time, so it can keep at most one message in memory.
type stateReader struct {
	// Immutable.
	conn *Conn

	// Owned by the shard actor.
	queue     []*stateCursor
	message   *catchUp // the message in progress for queue[0]; nil if there is none
	run, part int      // the next part of the message
	pinned    *catchUp // the last message, which counts toward System.statePinned until it has been written
	advanced  uint32   // value of System.millis when the last frame was queued
}

// stateAllowance returns the number of bytes of state frames at which a client counts as slow.
func (s *System) stateAllowance() int { return s.config.limits().OutboxBytes / 8 }

// joinState adds a subscriber to a state channel. The subscriber starts out behind.
func (s *shard) joinState(m join) {
	s.addSubscriber(m.conn, m.topic)
	if !m.isSilent() {
		s.reply(m.conn, &clientv1.ServerMessage{Id: m.id, Body: &clientv1.ServerMessage_Subscribed{
			Subscribed: &clientv1.Subscribed{Channel: m.topic.key.channel, Recoverable: true, State: true, Grant: m.grant, ExpiresMs: m.expiresMs}}})
	}
	s.finishJoin(m)
	cur := s.addCursor(m.conn, m.topic)
	if m.since.GetIncarnation() != "" {
		cur.at, cur.resumes = positionOf(m.since), true
	}
	cur.started = m.isSilent() && m.rejoin.StateStarted
	s.fallBehind(m.conn, cur)
}

// deliverChange queues a change for one subscriber, unless the subscriber is behind or already
// has the change.
func (s *shard) deliverChange(t *tally, c *Conn) {
	change, cur := t.change, s.cursors[subscriberKey{c, t.topic}]
	if cur != nil && (change.serial <= cur.serial || cur.started && !change.snapshot && cur.at.includes(change.to)) {
		return
	}
	f := t.frames[c.wire.Index()]
	// While a client is behind on any channel, its other channels wait for their turn too.
	// Otherwise a busy channel could use the whole allowance forever.
	if f != nil && s.stateReaders[c] == nil && (cur == nil || cur.at.epoch == change.to.epoch) {
		switch s.putChange(c, f) {
		case nil:
			t.delivered++
			t.bytes += f.Len()
			t.largest = max(t.largest, f.Len())
			if cur != nil {
				s.removeCursor(c, t.topic)
			}
			return
		case outbox.ErrSealed:
			t.missed++
			return
		}
	}
	if cur == nil {
		cur = s.addCursor(c, t.topic)
		cur.at, cur.started = change.from, true
	}
	if change.snapshot {
		cur.at = statePosition{}
	}
	if f != nil && cur.started {
		t.merged++
	}
	s.fallBehind(c, cur)
}

// putChange queues a live change if the client has read enough of the earlier state frames.
func (s *shard) putChange(c *Conn, f *outbox.Frame) error {
	err := s.putPaced(c, f)
	if err == outbox.ErrOverflow {
		c.flush() // the shard may not have flushed yet, so flushing can free space
		err = s.putPaced(c, f)
	}
	return err
}

func (s *shard) putPaced(c *Conn, f *outbox.Frame) error {
	first, err := c.out.PutPaced(f, s.system.outboxBounds(), s.system.stateAllowance())
	if first {
		s.scheduleFlush(c)
	}
	return err
}

// fallBehind schedules a catch-up message for a subscriber.
func (s *shard) fallBehind(c *Conn, cur *stateCursor) {
	cur.missed = true
	if cur.behind {
		return
	}
	cur.behind = true
	if r := s.stateReaders[c]; r != nil {
		r.queue = append(r.queue, cur)
		return
	}
	r := &stateReader{conn: c, queue: []*stateCursor{cur}, advanced: s.system.millis.Load()}
	s.stateReaders[c] = r
	s.serveReader(r)
}

// serveReader queues catch-up frames until the client has its allowance. The outbox sends r to
// the shard again when those frames have been written.
func (s *shard) serveReader(r *stateReader) {
	c := r.conn
	if s.stateReaders[c] != r {
		return // the connection has closed
	}
	for !c.out.Sealed() {
		paced := c.out.Paced()
		// A large message stays pinned until it has been written, and the next one waits for that.
		writing := paced > 0 && r.message == nil && r.pinned != nil && r.pinned.runs[0].bytes > statePartBytes
		if writing || paced >= s.system.stateAllowance() && len(r.queue) > 0 {
			if c.out.AfterPaced(func() { s.send(r) }) {
				return
			}
			continue
		}
		switch {
		case len(r.queue) == 0:
			s.removeReader(c)
			return
		case r.message == nil:
			if s.hold(r) { // the store may be ahead of the changes that it has reported
				return
			}
			s.startMessage(r)
		default:
			s.putNextPart(r)
		}
	}
}

// startMessage builds the catch-up message for the first channel in r's queue.
func (s *shard) startMessage(r *stateReader) {
	cur := r.queue[0]
	m := s.system.catchUpFrom(cur.topic, cur.at)
	needless := cur.started && m.empty && m.to == cur.at
	if !cur.started && cur.resumes {
		how := ports.RecoveredHot
		if m.snapshot {
			how = ports.RecoveredSnapshot
		}
		s.system.recorder.Recovered(how)
	}
	cur.at, cur.serial, cur.started, cur.missed = m.to, m.serial, true, false
	if needless {
		r.finishMessage()
		return
	}
	s.system.pin(r, m)
	r.message, r.run, r.part = m, 0, 0
	s.traceCatchUp(r.conn, cur.topic, m)
}

func (s *shard) putNextPart(r *stateReader) {
	run := r.message.runs[r.run]
	f := s.system.partFrame(run, r.part, r.conn.wire)
	if s.putPaced(r.conn, f) != nil {
		return // the connection is closing
	}
	s.system.recorder.Delivered(1, f.Len())
	r.advanced = s.system.millis.Load()
	if r.part++; r.part < len(run.parts) {
		return
	}
	if r.run, r.part = r.run+1, 0; r.run == len(r.message.runs) {
		r.finishMessage()
	}
}

// finishMessage removes the first channel from the queue. If that channel has changed in the
// meantime, it moves to the end of the queue.
func (r *stateReader) finishMessage() {
	cur := r.queue[0]
	r.queue, r.message = slices.Delete(r.queue, 0, 1), nil
	if cur.behind = cur.missed; cur.behind {
		r.queue = append(r.queue, cur)
	}
}

func (s *shard) addCursor(c *Conn, t *topic) *stateCursor {
	if s.cursors == nil {
		s.cursors = make(map[subscriberKey]*stateCursor)
	}
	cur := &stateCursor{topic: t}
	s.cursors[subscriberKey{c, t}] = cur
	return cur
}

// removeCursor removes a subscriber's cursor, if it has one, and abandons its catch-up message.
func (s *shard) removeCursor(c *Conn, t *topic) {
	cur := s.cursors[subscriberKey{c, t}]
	if delete(s.cursors, subscriberKey{c, t}); len(s.cursors) == 0 {
		s.cursors = nil // a map does not shrink after a surge of subscriptions
	}
	if cur == nil || !cur.behind {
		return
	}
	r := s.stateReaders[c]
	i := slices.Index(r.queue, cur)
	if r.queue = slices.Delete(r.queue, i, i+1); i == 0 {
		r.message = nil
	}
}

// removeReader discards c's stateReader, if it has one. The queue must be empty.
func (s *shard) removeReader(c *Conn) {
	if r := s.stateReaders[c]; r != nil {
		s.system.pin(r, nil)
		delete(s.stateReaders, c)
	}
}

// pin replaces the message that r keeps in memory. Parts that several connections share are
// counted once.
func (s *System) pin(r *stateReader, m *catchUp) {
	if m != nil {
		for _, run := range m.runs {
			if run.readers.Add(1) == 1 {
				s.statePinned.Add(int64(run.bytes))
			}
		}
	}
	if r.pinned != nil {
		for _, run := range r.pinned.runs {
			if run.readers.Add(-1) == 0 {
				s.statePinned.Add(-int64(run.bytes))
			}
		}
	}
	r.pinned = m
}

// stalledMillis is how long a client must have stopped reading before limitPinned may close it.
const stalledMillis = 1000

// limitPinned closes the connections that have stopped reading in the middle of a catch-up
// message, if such messages together exceed Config.OutboxTotalBytes.
func (s *shard) limitPinned(now uint32) {
	limit := int64(s.system.config.OutboxTotalBytes)
	if s.system.statePinned.Load() <= limit {
		return
	}
	var stalled []*stateReader
	for _, r := range s.stateReaders {
		if r.pinned != nil && int32(now-r.advanced) >= stalledMillis {
			stalled = append(stalled, r)
		}
	}
	slices.SortFunc(stalled, func(a, b *stateReader) int {
		return cmp.Or(cmp.Compare(now-b.advanced, now-a.advanced), cmp.Compare(a.conn.opened, b.conn.opened), cmp.Compare(a.conn.slot, b.conn.slot))
	})
	for _, r := range stalled {
		if s.system.statePinned.Load() <= limit {
			return
		}
		s.system.pin(r, nil)
		r.conn.Kick(cause.SlowConsumer, s.system.config.RetryAfter)
	}
}

// traceCatchUp emits a trace event when a client starts to receive a catch-up message.
func (s *shard) traceCatchUp(c *Conn, t *topic, m *catchUp) {
	if s.system.traces.Load() == nil {
		return
	}
	kind, bytes := "sent merged changes", 0
	if m.snapshot {
		kind = "sent snapshot"
	}
	for _, run := range m.runs {
		bytes += run.bytes
	}
	ref, _ := s.system.directory.sessionRef(c)
	s.system.emitTrace(ports.TraceEvent{SessionRef: ref, Channel: t.key.channel, Kind: kind, Seq: m.to.seq, Detail: fmt.Sprintf("about %d bytes", bytes)})
}
