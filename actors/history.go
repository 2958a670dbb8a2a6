package actors

import (
	"math"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/actors/outbox"
	"hawser/actors/ports"
	"hawser/actors/session"
	clientv1 "hawser/proto/client/v1"
)

// readHistory serves a history query from the hot buffer if possible, and otherwise from
// the broker. It does not use the buffer of a channel that is cut off, because that buffer may
// be outdated and only the channel's subscribers have been warned.
func (c *Conn) readHistory(e session.ReadHistory) {
	isCutOff := c.system.degradeNotices.isCutOff
	if h := c.system.topics.cachedPage(channelKey{c.tenant, e.Query.Channel}, e.Query); h != nil && (isCutOff == nil || !isCutOff(c.tenant, e.Query.Channel)) {
		c.send(session.HistoryRead{ID: e.ID, History: h, Filter: e.Filter})
		return
	}
	c.system.broker.History(c.tenant, e.Query, func(h *clientv1.History, err error) {
		c.send(session.HistoryRead{ID: e.ID, History: h, Filter: e.Filter, Err: err})
	})
}

// cachedPage serves a history query from the channel's hot buffer. It returns nil if the
// buffer does not contain the requested range.
func (ts *topics) cachedPage(key channelKey, q *clientv1.GetHistory) *clientv1.History {
	t := ts.findFed(key)
	if t == nil || q.Since == nil {
		return nil
	}
	tail := t.tail.Load()
	if tail == nil {
		return nil
	}
	return tail.Page(q)
}

// replyLarge queues a large reply, which may use the extra outbox space reserved for
// recovery. If the reply does not fit, the client receives an error instead. A client is
// never disconnected as a slow consumer just for requesting a large reply.
func (c *Conn) replyLarge(m *clientv1.ServerMessage) (flush bool) {
	replies, before := c.system.replies, c.out.Queued()
	charge, hasRoom := replies.reserve(c, nil, proto.Size(m))
	if !hasRoom {
		return c.reply(session.ErrorMessageFor(m.Id, errNoReplyMemory))
	}
	first, fits := c.putExtra(ports.Reply{Message: m, Fits: c.fitsLarge}, nil, true)
	if !fits {
		replies.release(charge)
		return c.reply(session.ErrorMessage(m.Id, 503, "the response is too large for the connection's send buffer; try again later or request less data", true))
	}
	if charge != nil {
		replies.holdUntilWritten(charge, max(charge.bytes, c.out.Queued()-before)) // JSON is larger than the estimate
	}
	return first
}

// fitsLarge implements ports.Reply.Fits.
func (c *Conn) fitsLarge(bytes int) bool {
	isEmpty := c.out.Queued() <= c.out.Paced()
	return isEmpty || c.out.FitsExtra(bytes, c.system.outboxBounds(), c.system.config.limits().RecoveryBytes)
}

// putExtra queues either a reply and all frames that follow it, or nothing. They may exceed the
// outbox limit by up to Config.RecoveryBytes. If anySize is true, an empty outbox accepts them
// regardless of their size. A sealed outbox discards them, which counts as fitting. The frames of
// r.Recovered are counted but not queued, because the reply takes their place.
func (c *Conn) putExtra(r ports.Reply, following []*outbox.Frame, anySize bool) (first, fits bool) {
	var reply *outbox.Frame
	bytes := outbox.TotalLen(following)
	if c.wire.Protocol.IsDialect() { // a translator must not see a reply that is then not sent
		bytes += 2 * proto.Size(r.Message) // an estimate of the translated size
	} else {
		reply = c.encodeReply(r)
		bytes += reply.Len()
	}
	isHeld := len(r.Recovered) > 0 && c.out.Held() // the reply reaches the outbox only when the hold ends
	if isHeld {
		bytes += int(c.translated().heldBytes)
	}
	bounds, extra := c.system.outboxBounds(), c.system.config.limits().RecoveryBytes
	if !c.out.FitsExtra(bytes, bounds, extra) {
		c.flush() // flushing may free enough space in the outbox
		if !c.out.FitsExtra(bytes, bounds, extra) && !(anySize && c.out.Queued() <= c.out.Paced()) && !c.out.Sealed() {
			return false, false
		}
	}
	if isHeld {
		c.translated().heldBytes += int32(outbox.TotalLen(following[:len(r.Recovered)]))
	}
	if reply == nil {
		reply = c.encodeReply(r)
	}
	bounds.Bytes = math.MaxInt // the limit has been checked
	first, _ = c.out.PutExtra(append([]*outbox.Frame{reply}, following[len(r.Recovered):]...), bounds, extra)
	return first, true
}

// Purged records that a channel's history was deleted up to the sequence number seq. It
// empties the channel's hot buffer. Subscribers stay subscribed and do not see a gap. If
// notify is true, they receive the new position, so that they can resume from it. Purged
// must be called from the goroutine that calls Deliver for the channel.
func (s *System) Purged(tenant, channel string, seq uint64, notify bool) {
	defer s.gate.leave()
	if !s.gate.enter() {
		return
	}
	t := s.topics.findFed(channelKey{tenant, channel})
	if t == nil {
		return
	}
	tail := t.tail.Load()
	if tail == nil {
		return
	}
	it, position := tail.RecordPurge(seq, s.millis.Load())
	if it == nil {
		return
	}
	defer tail.MarkSent(it)
	s.updateHotCache(tail, false)
	if !notify {
		return
	}
	s.sendPosition(t, it, position)
	for _, v := range t.viewList() {
		if v.view.resyncing.Load() == 0 { // a position must not overtake the publication that a resync is searching for
			s.sendPosition(v, it, position)
		}
	}
}

// DropCachedData keeps the node from serving the publications and the state that it has in memory, because it may have
// missed their purge. Publications from before the given time that are still on their way are not buffered either.
func (s *System) DropCachedData(before time.Time) {
	s.topics.droppedMs.Store(before.UnixMilli())
	s.hot.Clear()
}
