package actors

import (
	"slices"
	"sync/atomic"

	"hawser/actors/internal/recent"
	"hawser/actors/outbox"
	"hawser/actors/ports"
	"hawser/actors/session"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
)

// maxFetches limits the number of broker requests for one client's recovery of missed
// publications. On a very busy channel, the hot buffer may have advanced past the fetched
// range by the time each response arrives. When the limit is reached, the client receives
// recovered:false.
const maxFetches = 3

// recovery is the state of a client that is joining a channel with history. While the
// recovery waits for the broker, the connection is not in the subscriber list. If more
// publications arrive during the wait, the recovery takes them from the hot buffer or sends
// another request to the broker.
type recovery struct {
	// Immutable.
	join
	tail *recent.Tail

	// Owned by the shard actor.
	at            *clientv1.Position // the channel position after the last publication in r.frames
	frames        []*outbox.Frame
	head          recoveryHead
	bytes         int
	charge        *replyCharge // covers r.frames; nil if they are few or shared
	fetches       int
	fetchedTo     *clientv1.Position    // the channel's position when the last fetch began; the fetched publications extend at least this far
	match         *clientv1.Publication // newest publication found so far that matches the filter; see joinAtMatch
	skipped       bool                  // a publication was withheld because it excludes the client's session
	shared        *sharedFetch          // the last fetch, if other recoveries share it
	unrecoverable bool                  // the broker could not supply the publications after the client's position
}

// fetchResult carries the result of Broker.Fetch to the shard.
type fetchResult struct {
	recovery  *recovery
	pubs      []*clientv1.Publication
	recovered bool
	err       error
	start     *clientv1.Position // if not nil, replaces the client's position; see shard.fetchOldest
	charge    *fetchedCharge     // covers pubs; may be nil
}

// startRecovery subscribes a connection to a channel with history. The client first
// receives the publications that it missed, from the hot buffer if possible, and then live
// publications.
func (s *shard) startRecovery(m join, t *recent.Tail) {
	r := &recovery{join: m, tail: t}
	r.since = r.completePosition()
	r.at, r.head = r.since, m.newHead()
	if m.topic.isLatest() {
		s.joinAtLatest(r)
		return
	}
	now := t.SnapshotSince(r.since)
	switch {
	case r.since == nil || now.Coverage == recent.OtherEpoch:
		s.joinWithoutRecovery(r, now)
	case now.Coverage == recent.Buffered:
		s.completeRecovery(r, now)
	case m.asksForOldest():
		s.recoveries[m.conn] = append(s.recoveries[m.conn], r)
		s.fetchOldest(r, now.Position)
	default:
		s.recoveries[m.conn] = append(s.recoveries[m.conn], r)
		s.fetch(r)
	}
}

func (s *shard) fetch(r *recovery) {
	r.fetches++
	r.fetchedTo = r.tail.SnapshotSince(nil).Position
	if r.rejoin != nil {
		s.fetchShared(r)
		return
	}
	key := r.topic.key
	s.system.broker.Fetch(key.tenant, key.channel, r.at, func(pubs []*clientv1.Publication, recovered bool, err error) {
		s.send(s.system.replies.admitFetched(key.tenant, fetchResult{recovery: r, pubs: pubs, recovered: recovered, err: err}))
	})
}

// handleFetchResult continues a recovery after Broker.Fetch has completed, unless the
// subscription has been canceled.
func (s *shard) handleFetchResult(m fetchResult) {
	defer s.system.replies.releaseFetched(m.charge)
	r := m.recovery
	if !slices.Contains(s.recoveries[r.conn], r) {
		return // the client has unsubscribed or disconnected
	}
	if m.start != nil {
		r.since, r.at, r.fetchedTo = m.start, m.start, m.start
	}
	if m.err == nil && m.recovered && !s.reserveFrames(r, m.pubs) {
		m.err = errNoReplyMemory
	}
	defer s.settleCharge(r)
	if m.err == nil && m.recovered && s.encodeFetched(r, m.pubs) {
		now := r.tail.SnapshotSince(r.at)
		if now.Coverage == recent.TooOld && r.fetches < maxFetches {
			s.fetch(r)
			return
		}
		if s.removeRecovery(r); now.Coverage == recent.Buffered || now.Coverage == recent.Ahead { // recent.Ahead is acceptable here, because the broker has confirmed the client's position
			s.completeRecovery(r, now)
		} else {
			s.joinWithoutRecovery(r, now)
		}
		return
	}
	s.removeRecovery(r)
	if m.err == nil {
		r.at, r.frames, r.head, r.unrecoverable = r.since, nil, r.newHead(), !m.recovered
		if now := r.tail.SnapshotSince(r.since); now.Coverage == recent.Buffered { // the hot buffer now reaches back to the client's position
			s.completeRecovery(r, now)
		} else {
			s.joinWithoutRecovery(r, now)
		}
		return
	}
	s.failRecovery(r, m.err)
}

// reserveFrames charges r for the frames of the fetched publications, and reports whether there is room.
func (s *shard) reserveFrames(r *recovery, pubs []*clientv1.Publication) (hasRoom bool) {
	if r.shared != nil {
		return true // all imported subscribers receive the same frames
	}
	bytes := 0
	for _, p := range pubs {
		if p.Seq > r.at.Seq && r.topic.filter().Fits(p.Tags) {
			bytes += estimateFrame(p)
		}
	}
	r.charge, hasRoom = s.system.replies.reserve(r.conn, r.charge, min(bytes, s.maxRecoveryBytes()))
	return hasRoom
}

// settleCharge passes the charge of a recovery that has ended to the client's outbox.
func (s *shard) settleCharge(r *recovery) {
	if r.charge != nil && !slices.Contains(s.recoveries[r.conn], r) {
		s.system.replies.holdUntilWritten(r.charge, min(outbox.TotalLen(r.frames), r.conn.out.Queued()))
	}
}

func (s *shard) maxRecoveryBytes() int {
	limits := s.system.config.limits()
	return max(limits.OutboxBytes, limits.RecoveryBytes)
}

// failRecovery rejects a subscription because its missed publications cannot be read or sent at the moment.
func (s *shard) failRecovery(r *recovery, err error) {
	r.topic.adjustCount(r.conn, -1)
	s.system.recorder.Recovered(ports.RecoveryRefused)
	failed := session.JoinFailed{ID: r.id, Channel: r.topic.key.channel, Attempt: r.attempt, Err: err}
	if r.isSilent() {
		r.conn.send(silentJoinFailed{failed})
		return
	}
	r.conn.send(failed)
}

// removeRecovery removes r from the recoveries that are waiting for the broker.
func (s *shard) removeRecovery(r *recovery) {
	left := slices.DeleteFunc(s.recoveries[r.conn], func(other *recovery) bool { return other == r })
	if s.recoveries[r.conn] = left; len(left) == 0 {
		delete(s.recoveries, r.conn)
	}
}

// cancelRecovery cancels and returns c's pending recovery for the given channel. It returns
// nil if no recovery is pending.
func (s *shard) cancelRecovery(c *Conn, channel string) *recovery {
	for _, r := range s.recoveries[c] {
		if r.topic.key.channel == channel {
			s.removeRecovery(r)
			r.topic.adjustCount(c, -1)
			s.system.replies.release(r.charge)
			return r
		}
	}
	return nil
}

// encodeFetched encodes the fetched publications and appends them to r.frames. It returns
// false if the publications are too large for an outbox.
func (s *shard) encodeFetched(r *recovery, pubs []*clientv1.Publication) bool {
	for _, p := range pubs {
		if p.Seq <= r.at.Seq {
			continue
		}
		r.at = &clientv1.Position{Incarnation: r.at.Incarnation, Seq: p.Seq}
		if !r.topic.filter().Fits(p.Tags) || r.isExcluded(p.ExcludeSession) {
			continue
		}
		if r.head.hasRoom() {
			r.head.add(r.topic, p)
		}
		f := s.fetchedFrame(r, p)
		r.frames, r.bytes = append(r.frames, f), r.bytes+f.Len()
		if r.bytes > s.maxRecoveryBytes() {
			return false
		}
	}
	if r.fetchedTo.Incarnation == r.at.Incarnation && r.fetchedTo.Seq > r.at.Seq {
		r.at = r.fetchedTo // the channel's position may be past its last publication, for example if its history is empty
	}
	return true
}

// completeRecovery queues the missed publications from r.frames and now.Missed, and then
// adds the client to the subscribers. If the publications do not all fit in the outbox,
// none of them are sent.
func (s *shard) completeRecovery(r *recovery, now recent.Snapshot) {
	requested := r.grant == "" // a new server-side subscription has nothing to recover
	frames := append(make([]*outbox.Frame, 0, 1+len(r.frames)+len(now.Missed)), r.frames...)
	for _, it := range now.Missed {
		if r.topic.filter().Fits(it.Tags) && !r.isExcluded(it.ExcludeSession()) {
			frames = append(frames, s.system.frameOf(r.topic, it, r.conn.wire))
			if r.head.hasRoom() {
				r.head.add(r.topic, it.Publication())
			}
		}
	}
	reply := r.subscribed(r.since, requested, len(frames))
	reply.Recovered = r.head.publications
	if (r.topic.filter() != nil || r.skipped) && now.Coverage == recent.Buffered && now.Position.GetSeq() > r.since.GetSeq() {
		frames = append(frames, s.system.positionFrame(r.topic, r.conn.wire, now.Position, true)) // advance the client past the publications that it did not receive, so that they are not read again
	}
	if !s.putExtra(r.conn, reply, frames) {
		s.joinWithoutRecovery(r, now)
		return
	}
	if requested {
		s.countRecovered(r)
	}
	m := recent.Mark{Serial: now.Serial}
	if now.Coverage == recent.Ahead {
		m.Epoch, m.Seq = r.at.Incarnation, r.at.Seq
	}
	s.listWithMark(r, m)
}

func (s *shard) countRecovered(r *recovery) {
	if r.isSilent() {
		return
	}
	how := ports.RecoveredHot
	if r.fetches > 0 {
		how = ports.RecoveredFetched
	}
	s.system.recorder.Recovered(how)
}

// joinWithoutRecovery adds a subscriber at the channel's current position. It reports a gap
// if the client requested recovery. If the client's position is ahead of this node's, the
// client keeps its own position, because it will receive the later publications live.
func (s *shard) joinWithoutRecovery(r *recovery, now recent.Snapshot) {
	position, m := now.Position, recent.Mark{Serial: now.Serial}
	ahead := !r.unrecoverable && r.since.GetIncarnation() == position.Incarnation && r.since.GetSeq() > position.Seq
	switch {
	case ahead:
		position, m.Epoch, m.Seq = r.since, r.since.Incarnation, r.since.Seq
		s.system.recorder.Recovered(ports.RecoveredFetched)
	case r.since != nil:
		s.system.recorder.Recovered(ports.Unrecovered)
	}
	f := r.conn.encodeReply(r.subscribed(position, ahead, 0))
	// An imported subscriber has no position if its channel has just gained history. It is told of a gap
	// too, because it may have missed publications during the pause.
	if r.isSilent() && !ahead {
		f = s.gapFrame(r, position)
	}
	_ = s.put(r.conn, f) // if the outbox overflows, put closes the connection
	s.listWithMark(r, m)
}

// progress tracks which of a topic's history items (see recent.Item) one shard has received
// and processed.
type progress struct {
	sent  atomic.Uint64         // serial number of the last item sent to the shard; written by Deliver
	done  uint64                // serial number of the last item processed; owned by the shard actor
	marks map[*Conn]recent.Mark // items that new subscribers received while joining; owned by the shard actor; nil if empty
}

// inFlight reports whether the shard may still receive history items up to the given serial
// number.
func (t *topic) inFlight(shard int, serial uint64) bool {
	p, tail := t.progress.at(shard), t.tail.Load()
	return tail == nil || !tail.IsSent(serial) || p.sent.Load() > p.done
}

// listWithMark adds the client to the topic's subscribers. The mark m identifies the
// history items that the client has already received. If any of those items may still reach
// this shard, m is stored so that the shard does not send them again.
func (s *shard) listWithMark(r *recovery, m recent.Mark) {
	if r.topic.inFlight(s.number, m.Serial) || m.Seq > 0 || r.topic.isLatest() && r.topic.view.resyncing.Load() > 0 {
		p := r.topic.progress.at(s.number)
		if p.marks == nil {
			p.marks = make(map[*Conn]recent.Mark)
		}
		p.marks[r.conn] = m
	}
	if r.topic.tail.Load() == nil { // the channel has lost its history during the recovery
		_ = s.put(r.conn, s.gapFrame(r, nil))
	}
	s.addSubscriber(r.conn, r.topic)
	s.finishJoin(r.join)
}

// alreadyReceived reports whether c received the given history item while it was joining
// the channel. When the first newer item arrives, c's mark is no longer needed and is
// removed.
func (s *shard) alreadyReceived(c *Conn, t *topic, it *recent.Item) bool {
	p := t.progress.at(s.number)
	m, marked := p.marks[c]
	if !marked || m.Covers(it) {
		return marked
	}
	p.removeMark(c)
	return false
}

func (p *progress) removeMark(c *Conn) {
	if delete(p.marks, c); len(p.marks) == 0 {
		p.marks = nil
	}
}

// subscribed returns the reply that starts the subscription, which the given number of stored
// publications follow. The reply has no message if the client must not notice the join.
func (r *recovery) subscribed(at *clientv1.Position, recovered bool, replayed int) ports.Reply {
	if r.isSilent() {
		return ports.Reply{}
	}
	return ports.Reply{Replayed: replayed, Message: &clientv1.ServerMessage{Id: r.id, Body: &clientv1.ServerMessage_Subscribed{
		Subscribed: &clientv1.Subscribed{Channel: r.topic.key.channel, Recoverable: true, Position: at, Recovered: recovered, Grant: r.grant, ExpiresMs: r.expiresMs}}}}
}

// putExtra queues either a recovery's reply and all of its frames, or nothing.
func (s *shard) putExtra(c *Conn, reply ports.Reply, frames []*outbox.Frame) (fits bool) {
	first, fits := c.putExtra(reply, frames, false)
	if first {
		s.scheduleFlush(c)
	}
	return fits
}

// frameOf returns a buffered publication encoded in the wire format w. The encoded frame is
// cached for other clients.
func (s *System) frameOf(t *topic, it *recent.Item, w ports.Wire) *outbox.Frame {
	if f := it.Frame(w); f != nil {
		return f
	}
	var frames [ports.WireCount]*outbox.Frame
	f := s.encoder.Message(w, t.mainTopic().publicationMessage(it.Publication()))
	frames[w.Index()] = f
	it.Tail.CacheFrames(it, &frames)
	s.updateHotCache(it.Tail, false)
	return f
}

// updateHotCache records the size of t's hot buffer and enforces the limit on the total
// size of all hot buffers.
func (s *System) updateHotCache(t *recent.Tail, fresh bool) {
	if evicted := s.hot.Update(t, fresh, s.millis.Load()); evicted > 0 {
		s.recorder.HotEvicted(evicted)
	}
}

// publicationMessage wraps a publication in a server message. It omits the sender unless
// the channel's rule lets subscribers see senders.
func (t *topic) publicationMessage(p *clientv1.Publication) *clientv1.ServerMessage {
	if p.Sender != nil && !t.sender.Load() {
		p = codec.CopyPublication(p)
		p.Sender = nil
	}
	return &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Publication{Publication: p}}
}
