package actors

import (
	"hawser/actors/outbox"
	"hawser/actors/session"
	clientv1 "hawser/proto/client/v1"
)

// readHistory serves a history query from the hot buffer if possible, and otherwise from
// the broker.
func (c *Conn) readHistory(e session.ReadHistory) {
	if h := c.system.topics.cachedPage(channelKey{c.tenant, e.Query.Channel}, e.Query); h != nil {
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
	t := ts.find(key)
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
	frames := []*outbox.Frame{c.system.encoder.Message(c.wire, m)}
	first, err := c.out.PutExtra(frames, c.system.outboxBounds(), c.system.config.RecoveryBytes)
	if err == outbox.ErrOverflow {
		c.flush() // flushing may free enough space in the outbox
		first, err = c.out.PutExtra(frames, c.system.outboxBounds(), c.system.config.RecoveryBytes)
	}
	if err == outbox.ErrOverflow {
		first, err = c.out.TryPut(frames[0], c.system.outboxBounds()) // an empty outbox accepts a frame of any size
	}
	if err == outbox.ErrOverflow {
		return c.reply(session.ErrorMessage(m.Id, 503, "the response is too large for the connection's send buffer; try again later or request less data", true))
	}
	return first
}
