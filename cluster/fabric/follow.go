package fabric

import (
	"bytes"
	"sync/atomic"
	"time"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
	clientv1 "hawser/proto/client/v1"
)

// following is the part of a Fabric that publishes to channels with history and
// follows them. A Fabric without such channels has none: its methods take a nil
// *following.
type following struct {
	// Immutable after newFollowing.
	fabric  *Fabric
	history *history.History
	acks    *bus.Requests
	lives   []*live // of the lanes, in their order

	live              liveCount
	fetches, unproven atomic.Uint64
	channelsRefused   atomic.Uint64
}

// newFollowing returns nil when no class has history.
func newFollowing(f *Fabric) *following {
	if f.history == nil {
		return nil
	}
	h := &following{fabric: f, history: f.history, acks: bus.NewRequests(f.publisher, f.cfg.PendingPublishes, ackTimeout, f.wakeSweep)}
	h.acks.Nobody = func(string) *status.Error { return status.ErrNoStream }
	f.control.OnDown = func() { h.acks.FailAll(status.ErrAckLost) }
	for _, n := range f.lanes {
		l := newLive(n, f.history.Reader, f.receiver, &h.live)
		l.drops = f.cfg.dropLive
		n.Follower, h.lives = l, append(h.lives, l)
	}
	return h
}

// open subscribes to the acks of streams.
func (h *following) open() error {
	if h == nil {
		return nil
	}
	control := h.fabric.control.Connection
	inbox := control.NewInbox()
	h.acks.Inbox = inbox + "."
	_, err := control.ChanSubscribe(inbox+".*", h.acks.Replies)
	return err
}

// tick runs on readLoop: it has the lanes look at what is due, and comes back.
func (h *following) tick() {
	now := h.history.Reader.Now()
	for _, l := range h.lives {
		l.lane.Post(func() { l.tick(now) })
	}
	h.history.Reader.After(liveTick, h.tick)
}

// changed has the lanes take new positions, as a stream is another one.
func (h *following) changed(s *history.Stream) {
	for _, l := range h.lives {
		l.lane.Post(func() { l.changed(s) })
	}
}

// newChannel is a channel of s to follow.
func (h *following) newChannel(s *history.Stream, tenant, name string) *channel {
	subject := h.fabric.subjects.Live + tenant + "." + name
	return &channel{
		subject: subject, stored: h.fabric.subjects.Pub + tenant + "." + name,
		tenant: tenant, name: name, stream: s, live: h.lives[h.fabric.lanes.IndexOf(subject)],
	}
}

// subscribe is Fabric.Subscribe for a channel of s.
func (h *following) subscribe(s *history.Stream, tenant, name string, ready func(*clientv1.Position, error)) {
	c := h.newChannel(s, tenant, name)
	n := c.live.lane
	n.Subscribe(c.subject, c, func(err error) {
		if err != nil {
			ready(nil, err)
			return
		}
		joined := n.Post(func() {
			c.live.join(c.subject, func(p *clientv1.Position, why *status.Error) { ready(p, status.OrNil(why)) })
		})
		if !joined {
			ready(nil, status.ErrStopping)
		}
	})
}

// fetch is Fabric.Fetch for a channel of s. The request goes by the channel's lane,
// which may know the answer.
func (h *following) fetch(s *history.Stream, tenant, name string, since *clientv1.Position, done func([]*clientv1.Publication, bool, error)) {
	if !h.history.Admit() {
		done(nil, false, status.ErrFetchesFull)
		return
	}
	c := h.newChannel(s, tenant, name)
	h.fetches.Add(1)
	q := &history.FetchRequest{
		Stream: c.stream, Subject: c.stored, Channel: c.name,
		Epoch: since.GetIncarnation(), Since: since.GetSeq(),
		Done: func(a history.FetchAnswer) {
			defer h.history.Dismiss()
			switch {
			case a.Err != nil:
				done(nil, false, a.Err)
			case !a.Recovered:
				h.unproven.Add(1)
				done(nil, false, nil)
			case a.Short:
				done(nil, false, status.ErrReadBroken)
			default:
				done(a.Pubs, true, nil)
			}
		},
	}
	if !c.live.lane.Post(func() { c.live.fetch(c.subject, q) }) {
		q.Done(history.FetchAnswer{Err: status.ErrStopping})
	}
}

// expire ends the publications that had no ack in time.
func (h *following) expire(now time.Time) (next time.Time, more bool) {
	if h == nil {
		return time.Time{}, false
	}
	return h.acks.Expire(now)
}

// storeIfKnown is store for a channel that the stream has; for others done gets
// ErrChannelsFull.
func (h *following) storeIfKnown(s *history.Stream, o bus.Outgoing, done func(error)) {
	if s.IsCrowded() {
		s.Enter()
		done(status.ErrPublishFull)
		return
	}
	o.Data = bytes.Clone(o.Data) // the caller's
	asked := h.history.Reader.Do(func() {
		h.history.Reader.Last(s, o.Subject, func(a history.End, err *status.Error) {
			defer s.Enter()
			switch {
			case err != nil:
				done(err)
			case a.Seq == 0:
				h.channelsRefused.Add(1)
				done(status.ErrChannelsFull)
			default:
				h.store(s, o, done)
			}
		})
	})
	if !asked {
		s.Enter()
		done(status.ErrStopping)
	}
}
