package actors

import (
	"slices"
	"sync/atomic"

	"hawser/actors/internal/recent"
	"hawser/actors/outbox"
	"hawser/actors/ports"
	"hawser/actors/session"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/tags"
)

const (
	// maxViews limits the number of views (distinct filter settings) per channel on this
	// node, because every publication is tested against every view. At the limit, a
	// subscribe command that needs a new view fails with error 503.
	maxViews = 1000
	// A view's subscribers receive a position update after their filter has excluded
	// maxSkipped consecutive publications. They also receive an update if the filter has
	// excluded every publication for maxSkipTime milliseconds. These updates limit how much
	// history must be read when the subscribers reconnect. An update for every excluded
	// publication would cancel the filter's savings.
	maxSkipped  = 100
	maxSkipTime = 10_000
)

// view holds the state of an additional topic for subscribers that use a filter or start at
// the newest publication. Such a topic shares the broker subscription and the recent.Tail
// of the channel's main topic, which is stored in topics.byKey. A filter is evaluated once
// for all subscribers that share it, and unfiltered subscribers are not slowed down.
type view struct {
	// Immutable.
	main      *topic // the channel's main topic
	selection session.Selection

	// Owned by the goroutine that calls Deliver.
	skipped    int    // number of publications that the filter has excluded since the last message to the subscribers
	lastSent   uint32 // value of System.millis when the last message was sent to the subscribers
	completeTo uint64 // while resyncing after lost publications, the subscribers have all matching publications up to this seq

	resyncing atomic.Int32 // number of shards that have not yet processed a resyncResult message
}

// acquireView returns the topic that serves subscribers with the given filter and recovery
// mode, and takes a reference to that topic. If the selection includes every publication,
// the result is t itself. Calling adjustCount with -1 releases the reference.
func (ts *topics) acquireView(t *topic, selection session.Selection, now uint32) (*topic, error) {
	selection.Latest = selection.Latest && t.tail.Load() != nil
	if selection == (session.Selection{}) {
		return t, nil
	}
	ts.mu.Lock()
	defer ts.mu.Unlock()
	views := t.viewList()
	for _, v := range views {
		if v.view.selection.Latest == selection.Latest && v.view.selection.Filter.Key() == selection.Filter.Key() {
			v.refs++
			return v, nil
		}
	}
	if len(views) == maxViews {
		return nil, errTooManyViews
	}
	v := &topic{key: t.key, refs: 1, shards: perShard[subscriberList]{count: t.shards.count}, view: &view{main: t, selection: selection, lastSent: now}}
	if tail := t.tail.Load(); tail != nil {
		v.tail.Store(tail)
		v.progress = &perShard[progress]{count: t.shards.count}
	}
	views = append(slices.Clip(views), v) // copy the slice, because Deliver may be reading it
	t.views.Store(&views)
	return v, nil
}

// releaseView releases a reference taken by acquireView.
func (ts *topics) releaseView(v *topic) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if v.refs--; v.refs > 0 {
		return
	}
	t := v.view.main
	views := slices.DeleteFunc(slices.Clone(t.viewList()), func(other *topic) bool { return other == v })
	if len(views) == 0 {
		t.views.Store(nil)
		return
	}
	t.views.Store(&views)
}

// viewList returns the additional topics (views) that belong to the channel's main topic t.
func (t *topic) viewList() []*topic {
	if views := t.views.Load(); views != nil {
		return *views
	}
	return nil
}

// mainTopic returns the channel's main topic, which is t itself unless t is a view.
func (t *topic) mainTopic() *topic {
	if t.view != nil {
		return t.view.main
	}
	return t
}

// filter returns the topic's tag filter, or nil if it has none.
func (t *topic) filter() *tags.Filter {
	if t.view == nil {
		return nil
	}
	return t.view.selection.Filter
}

func (t *topic) isLatest() bool { return t.view != nil && t.view.selection.Latest }

// usesWire reports whether any subscriber of t or of the given views uses the wire format
// with index i.
func (t *topic) usesWire(i int, views []*topic) bool {
	return t.hasWire(i) || slices.ContainsFunc(views, func(v *topic) bool { return v.hasWire(i) })
}

// subscribersIn returns the number of the channel's subscribers in a shard, including the
// subscribers of its views.
func (t *topic) subscribersIn(shard int) int {
	n := t.liveIn(shard)
	for _, v := range t.viewList() {
		n += v.liveIn(shard)
	}
	return n
}

// viewsFor returns the views that should receive d. A publication is sent to the views
// whose filters match its tags. A notice of lost publications is sent to every view that
// does not use recover:latest. Views that do use recover:latest receive the newest
// publication instead (see resyncLatest).
func (s *System) viewsFor(d *delivery, m *clientv1.ServerMessage) (views []*topic) {
	if m.GetPublication() != nil {
		return s.matchingViews(d.topic, d.item, m.GetPublication().GetTags())
	}
	for _, v := range d.topic.viewList() {
		if v.isLatest() && d.item != nil {
			s.resyncLatest(v, d.item)
		} else {
			views = append(views, v)
		}
	}
	return views
}

// matchingViews returns the views whose filters match a publication's tags. It also sends a
// position update to each of the other views if an update is due.
func (s *System) matchingViews(t *topic, it *recent.Item, all map[string]string) (fit []*topic) {
	now := s.millis.Load()
	for _, v := range t.viewList() {
		if v.filter().Fits(all) {
			fit = append(fit, v)
			v.view.skipped, v.view.lastSent = 0, now
			if it != nil {
				v.view.completeTo = it.Seq
			}
			continue
		}
		if it != nil {
			it.Filtered.Add(uint32(v.subscriberCount()))
		}
		// Do not send a position update while a resync is still searching for a missed
		// publication, because the update must not arrive before that publication.
		if v.view.skipped++; it != nil && v.view.resyncing.Load() == 0 && (v.view.skipped >= maxSkipped || now-v.view.lastSent >= maxSkipTime) {
			v.view.skipped, v.view.lastSent = 0, now
			s.sendPosition(v, it, &clientv1.Position{Incarnation: it.Tail.SnapshotSince(nil).Position.GetIncarnation(), Seq: it.Seq})
		}
	}
	return fit
}

// sendPosition sends the channel position p to v's subscribers. This update takes the place
// of the given history item in the delivery order.
func (s *System) sendPosition(v *topic, it *recent.Item, p *clientv1.Position) {
	s.sendToShards(&delivery{topic: v, item: it, frames: s.positionFrames(v, p, true), notice: true})
}

// positionFrames encodes a position update in each wire format that v's subscribers use.
// The "recovered" argument is false if the subscribers have lost publications.
func (s *System) positionFrames(v *topic, p *clientv1.Position, recovered bool) (frames [ports.WireCount]*outbox.Frame) {
	for i := range frames {
		if v.hasWire(i) {
			frames[i] = s.positionFrame(v, ports.WireAt(i), p, recovered)
		}
	}
	return frames
}

func (s *System) positionFrame(t *topic, w ports.Wire, p *clientv1.Position, recovered bool) *outbox.Frame {
	return s.encoder.Message(w, &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Subscribed{
		Subscribed: &clientv1.Subscribed{Channel: t.key.channel, Recoverable: p != nil, Position: p, Recovered: recovered}}})
}

// newestResult carries the broker's response to a request for a channel's newest
// publication.
type newestResult struct {
	tail    *recent.Tail
	history *clientv1.History
	err     error
}

// joinAtLatest starts a subscription at the channel's newest publication. If the client has
// already received that publication, it receives only subsequent publications.
func (s *shard) joinAtLatest(r *recovery) {
	if r.topic.filter() != nil {
		s.joinAtMatch(r)
		return
	}
	now := r.tail.SnapshotNewest(r.since)
	if now.Coverage == recent.TooOld {
		s.recoveries[r.conn] = append(s.recoveries[r.conn], r)
		s.fetchNewest(r)
		return
	}
	s.completeLatest(r, now)
}

// fetchNewest requests the channel's newest publication from the broker. Clients in the
// same shard that subscribe concurrently share one request.
func (s *shard) fetchNewest(r *recovery) {
	r.fetches++
	waiting := s.newestWaiters[r.tail]
	if s.newestWaiters[r.tail] = append(waiting, r); len(waiting) > 0 {
		return
	}
	key := r.topic.key
	s.system.broker.History(key.tenant, newestQuery(key), func(h *clientv1.History, err error) { s.send(newestResult{r.tail, h, err}) })
}

func newestQuery(key channelKey) *clientv1.GetHistory {
	return &clientv1.GetHistory{Channel: key.channel, Newest: true, Limit: 1}
}

func (s *shard) handleNewestResult(m newestResult) {
	waiting := s.newestWaiters[m.tail]
	delete(s.newestWaiters, m.tail)
	var it *recent.Item
	coming := false
	if m.err == nil {
		it, coming = m.tail.SeedNewest(m.history, s.system.millis.Load(), waiting[0].fetches == maxFetches)
		s.system.updateHotCache(m.tail, true)
	}
	for _, r := range waiting {
		if !slices.Contains(s.recoveries[r.conn], r) {
			continue // the client has unsubscribed or disconnected
		}
		now := r.tail.SnapshotNewest(r.since)
		switch {
		case m.err != nil:
			s.removeRecovery(r)
			s.failRecovery(r, m.err)
			continue
		case now.Coverage == recent.TooOld && it != nil: // the publication is too large for the hot buffer
			now.Coverage, now.Missed = recent.Buffered, []*recent.Item{it}
		case now.Coverage == recent.TooOld && coming:
			now.Coverage = recent.Buffered
		case now.Coverage == recent.TooOld && r.fetches < maxFetches: // the response came from a lagging replica
			s.fetchNewest(r)
			continue
		}
		s.removeRecovery(r)
		s.completeLatest(r, now)
	}
}

// completeLatest queues the newest publication, if the client needs it, and adds the client
// to the subscribers.
func (s *shard) completeLatest(r *recovery, now recent.Snapshot) {
	if now.Coverage != recent.Buffered {
		s.joinWithoutRecovery(r, now)
		return
	}
	position, frames := now.Position, make([]*outbox.Frame, 0, 1)
	for _, it := range now.Missed {
		if r.isExcluded(it.ExcludeSession()) {
			continue
		}
		position = &clientv1.Position{Incarnation: position.GetIncarnation(), Seq: it.Seq - 1}
		frames = append(frames, s.system.frameOf(r.topic, it, r.conn.wire))
	}
	s.listRecovered(r, now, r.subscribed(position, true, len(frames)), frames)
}

// listRecovered queues the first frames of a subscription and adds the client to the
// subscriber list. Live delivery starts at the snapshot's position.
func (s *shard) listRecovered(r *recovery, now recent.Snapshot, reply ports.Reply, frames []*outbox.Frame) {
	if epoch := now.Position.GetIncarnation(); r.isSilent() && r.since.GetIncarnation() != epoch { // publications do not name their epoch
		frames = slices.Insert(frames, 0, s.system.positionFrame(r.topic, r.conn.wire, &clientv1.Position{Incarnation: epoch}, true))
	}
	if !s.putExtra(r.conn, reply, frames) {
		s.joinWithoutRecovery(r, now)
		return
	}
	s.countRecovered(r)
	s.listWithMark(r, recent.Mark{Serial: now.Serial})
}

// resyncResult carries the newest publication to a view's subscribers after this node has
// lost publications.
type resyncResult struct{ *delivery }

// resyncLatest sends the newest publication to the subscribers of a recover:latest view
// after this node has lost publications. These subscribers do not need the older lost
// publications.
func (s *System) resyncLatest(v *topic, loss *recent.Item) {
	if v.filter() != nil {
		s.resyncMatch(v, loss)
		return
	}
	position := &clientv1.Position{Incarnation: loss.Position.GetIncarnation(), Seq: max(loss.Seq, 1) - 1}
	s.sendPosition(v, loss, position)
	v.view.resyncing.Add(int32(len(s.shards)))
	s.broker.History(v.key.tenant, newestQuery(v.key), func(h *clientv1.History, err error) {
		d := &delivery{topic: v, item: loss, notice: true}
		if err != nil { // report the gap now, because the next publication may not arrive for a long time
			d.frames = s.positionFrames(v, loss.Position, false)
		} else if it, _ := loss.Tail.SeedNewest(h, s.millis.Load(), true); it != nil { // nil if the channel is empty or a newer publication exists
			d.item, d.excluded, d.notice = it, exclusionOf(it.Publication(), it.Tail), false
			for i := range d.frames {
				d.frames[i] = s.frameOf(v, it, ports.WireAt(i))
			}
		}
		for _, sh := range s.shards {
			sh.send(resyncResult{d})
		}
	})
}

// handleResync delivers the publication that was fetched after this node lost publications.
// It does nothing if a newer history item has already been sent to the shard.
func (s *shard) handleResync(m resyncResult) {
	if s.fanouts[m.topic] != nil {
		s.send(m) // retry after the current fan-out has finished, to keep the publications in order
		return
	}
	if m.topic.progress.at(s.number).sent.Load() <= m.item.Serial {
		s.fanOut(m.delivery)
	}
	m.topic.view.resyncing.Add(-1)
}
