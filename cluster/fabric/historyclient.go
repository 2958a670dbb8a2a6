package fabric

import (
	"bytes"
	"context"
	"sync/atomic"
	"time"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/writes"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/names"
	"hawser/proto/support/ticks"
)

// historyClient is the part of a Fabric that publishes and subscribes to channels with
// history. A Fabric that cannot have such channels has a nil historyClient. The open and expire
// methods accept a nil receiver.
type historyClient struct {
	// Immutable after newHistoryClient.
	fabric   *Fabric
	history  *history.History
	acks     *bus.Requests
	writer   *writes.Writer
	outboxes *outboxes
	trackers []*tracker    // one per lane, in lane order
	purging  chan struct{} // semaphore with one element per running purge; never closed

	counters          trackerCounters
	fetches, unproven atomic.Uint64
	purges            atomic.Uint64
	channelsRefused   atomic.Uint64
}

// newHistoryClient returns the history client for f, or nil if f has no History.
func newHistoryClient(f *Fabric) *historyClient {
	if f.history == nil {
		return nil
	}
	h := &historyClient{fabric: f, history: f.history, acks: bus.NewRequests(f.publisher, f.cfg.PendingPublishes, ackTimeout, f.wakeExpiry)}
	h.purging, h.outboxes = make(chan struct{}, maxPurges), newOutboxes(f.cfg)
	h.acks.NoResponders = func(string) *status.Error { return status.ErrNoStream }
	h.writer = writes.New(writes.Config{
		Send:      h.sendOnce,
		Dials:     f.control.Dials.Load,
		IsPending: isDuplicatePending,
		IDPrefix:  f.nonce[:idPrefixLength],
		MaxWrites: f.cfg.PendingPublishes,
		MaxBytes:  f.cfg.PendingPublishBytes,
	})
	f.control.OnDown = func() { h.acks.FailAll(status.ErrAckLost) }
	for _, n := range f.lanes {
		l := newTracker(n, f.history.Reader, f.receiver, &h.counters)
		l.history, l.drops = f.history, f.cfg.dropLive
		n.History, h.trackers = l, append(h.trackers, l)
	}
	return h
}

// open subscribes to JetStream acknowledgements.
func (h *historyClient) open() error {
	if h == nil {
		return nil
	}
	control := h.fabric.control.Connection
	inbox := control.NewInbox()
	h.acks.Inbox = inbox + "."
	_, err := control.ChanSubscribe(inbox+".*", h.acks.Replies)
	return err
}

// tick runs every tracker's pending channel checks and then reschedules itself. It is
// called by readLoop.
func (h *historyClient) tick() {
	now := h.history.Reader.Now()
	for _, l := range h.trackers {
		l.lane.Post(func() { l.tick(now) })
	}
	h.history.Reader.After(trackerTick, h.tick)
}

// handleEpochChange notifies every tracker that the stream s has a new epoch.
func (h *historyClient) handleEpochChange(s *history.Stream) {
	for _, l := range h.trackers {
		l.lane.Post(func() { l.handleEpochChange(s) })
	}
}

// newChannel returns the initial state for a channel stored in s.
func (h *historyClient) newChannel(s *history.Stream, tenant, name string) *channel {
	subject := h.fabric.subjects.Live + tenant + "." + names.Subject(name)
	return &channel{
		subject: subject, storedSubject: h.fabric.subjects.Pub + tenant + "." + names.Subject(name),
		tenant: tenant, name: name, stream: s, tracker: h.trackers[h.fabric.lanes.IndexOf(subject)],
	}
}

// subscribe implements Fabric.Subscribe for a channel stored in s.
func (h *historyClient) subscribe(s *history.Stream, tenant, name string, ready func(*clientv1.Position, error)) {
	c := h.newChannel(s, tenant, name)
	n := c.tracker.lane
	n.Subscribe(c.subject, c, func(err error) {
		if err != nil {
			ready(nil, err)
			return
		}
		joined := n.Post(func() {
			c.tracker.awaitPosition(c.subject, func(p *clientv1.Position, why *status.Error) { ready(p, status.OrNil(why)) })
		})
		if !joined {
			ready(nil, status.ErrStopping)
		}
	})
}

// fetch implements Fabric.Fetch for a channel stored in s. The request goes through the
// channel's tracker, which may be able to respond without reading the stream.
func (h *historyClient) fetch(s *history.Stream, tenant, name string, since *clientv1.Position, done func([]*clientv1.Publication, bool, error)) {
	if !h.history.AcquireSlot() {
		done(nil, false, status.ErrFetchesFull)
		return
	}
	c := h.newChannel(s, tenant, name)
	h.fetches.Add(1)
	epoch := history.StreamEpoch(since.GetIncarnation())
	q := &history.FetchRequest{
		Stream: c.stream, Subject: c.storedSubject, Channel: c.name,
		Epoch: epoch, Since: since.GetSeq(),
		Done: func(a history.FetchResult) {
			defer h.history.ReleaseSlot()
			switch {
			case a.Err != nil:
				done(nil, false, a.Err)
			case !a.Recovered || a.CrossesPurge() || s.ChannelEpoch(epoch, name) != since.GetIncarnation():
				h.unproven.Add(1)
				done(nil, false, nil)
			case a.Short:
				done(nil, false, status.ErrReadBroken)
			default:
				done(a.Pubs, true, nil)
			}
		},
	}
	if !c.tracker.lane.Post(func() { c.tracker.fetch(c.subject, q) }) {
		q.Done(history.FetchResult{Err: status.ErrStopping})
	}
}

// expire fails the publications that were not acknowledged in time.
func (h *historyClient) expire(now time.Time) (next time.Time, more bool) {
	if h == nil {
		return time.Time{}, false
	}
	return h.acks.Expire(now)
}

// hasOlderWrite reports whether a publication that was sent before the given time still awaits its acknowledgement.
func (h *historyClient) hasOlderWrite(t time.Time) bool {
	due, isPending := h.expire(time.Now())
	return isPending && !due.After(t.Add(ackTimeout))
}

// awaitWrites waits until the publications that are now in an outbox or in flight have a result.
func (h *historyClient) awaitWrites(ctx context.Context) error {
	for _, hasOlder := range []func(time.Time) bool{h.outboxes.hasOlder, h.writer.HasOlder, h.hasOlderWrite} {
		since := time.Now()
		if err := ticks.Await(ctx, minPoll, func() bool { return !hasOlder(since) }); err != nil {
			return err
		}
	}
	return nil
}

// storeIfKnown is like store, but fails with ErrChannelsFull if the stream does not contain
// any messages for the channel yet.
func (h *historyClient) storeIfKnown(s *history.Stream, o bus.Outgoing, done func(*clientv1.Position, error)) {
	if s.HasTooManyLookups() {
		s.EndChannelLookup()
		done(nil, status.ErrPublishFull)
		return
	}
	o.Data = bytes.Clone(o.Data) // the caller may reuse its buffer
	asked := h.history.Reader.Do(func() {
		h.history.Reader.Last(s, o.Subject, func(a history.End, err *status.Error) {
			defer s.EndChannelLookup()
			switch {
			case err != nil:
				done(nil, err)
			case a.Seq == 0:
				h.channelsRefused.Add(1)
				done(nil, status.ErrChannelsFull)
			default:
				h.store(s, o, done)
			}
		})
	})
	if !asked {
		s.EndChannelLookup()
		done(nil, status.ErrStopping)
	}
}
