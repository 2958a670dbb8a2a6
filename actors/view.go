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
	// maxViews bounds the views of a channel on this node: each publication is judged
	// for each. Overflow: error 503 for the subscribe.
	maxViews = 1000
	// After so many publications in a row that a view leaves out, or so many
	// milliseconds of them, its listeners get the position that they stand at. What a
	// client reads again when it comes back is no more than that.
	maxSkipped  = 100
	maxSkipTime = 10_000
)

// view is what the listeners of a topic want of its channel, where that is not all.
// Such a topic is beside the channel's own, which is in topics.byKey, and shares its
// interest and its tail. So a filter is judged once for all that share it, and
// listeners without one pay nothing.
type view struct {
	// Immutable.
	of   *topic // the channel's own
	want session.Want

	// Owned by the goroutine of Deliver.
	skipped  int    // publications since the last thing that went to the listeners
	told     uint32 // System.millis of that
	complete uint64 // during a renewal, the seq up to which the listeners lack no match

	renewing atomic.Int32 // shards that a renewal has yet to reach
}

// viewOf counts a listener in that wants a part of t, and returns the topic for it: t
// itself for who wants all. Each topic.count with -1 takes that back.
func (ts *topics) viewOf(t *topic, want session.Want, now uint32) (*topic, error) {
	tail := t.tail.Load()
	want.Latest = want.Latest && tail != nil
	if want == (session.Want{}) {
		return t, nil
	}
	ts.mu.Lock()
	defer ts.mu.Unlock()
	views := t.partial()
	for _, v := range views {
		if v.view.want.Latest == want.Latest && v.view.want.Filter.Key() == want.Filter.Key() {
			v.refs++
			return v, nil
		}
	}
	if len(views) == maxViews {
		return nil, errTooManyViews
	}
	v := &topic{key: t.key, refs: 1, shards: make([]listeners, len(t.shards)), view: &view{of: t, want: want, told: now}}
	if tail != nil {
		v.tail.Store(tail)
		v.progress = make([]progress, len(t.shards))
	}
	views = append(slices.Clip(views), v) // Deliver may read the old list
	t.views.Store(&views)
	return v, nil
}

// releaseView takes viewOf back.
func (ts *topics) releaseView(v *topic) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if v.refs--; v.refs > 0 {
		return
	}
	t := v.view.of
	views := slices.DeleteFunc(slices.Clone(t.partial()), func(other *topic) bool { return other == v })
	if len(views) == 0 {
		t.views.Store(nil)
		return
	}
	t.views.Store(&views)
}

// partial returns the views of a channel.
func (t *topic) partial() []*topic {
	if views := t.views.Load(); views != nil {
		return *views
	}
	return nil
}

// whole is the channel's own topic.
func (t *topic) whole() *topic {
	if t.view != nil {
		return t.view.of
	}
	return t
}

// filter is nil where the listeners want every publication.
func (t *topic) filter() *tags.Filter {
	if t.view == nil {
		return nil
	}
	return t.view.want.Filter
}

func (t *topic) isLatest() bool { return t.view != nil && t.view.want.Latest }

// takes reports whether a listener takes the form i.
func (t *topic) takes(i int, views []*topic) bool {
	return t.wires[i].Load() > 0 || slices.ContainsFunc(views, func(v *topic) bool { return v.wires[i].Load() > 0 })
}

// listeners is how many there are in a shard, for any part of the channel.
func (t *topic) listeners(shard int) int {
	n := int(t.shards[shard].live.Load())
	for _, v := range t.partial() {
		n += int(v.shards[shard].live.Load())
	}
	return n
}

// viewsFor returns the views that get what d brings: a publication by its tags, and the
// loss of some in any case, but where only the newest counts.
func (s *System) viewsFor(d *delivery, m *clientv1.ServerMessage) (views []*topic) {
	if m.GetPublication() != nil {
		return s.fitting(d.topic, d.item, m.GetPublication().GetTags())
	}
	for _, v := range d.topic.partial() {
		if v.isLatest() {
			s.renew(v, d.item)
		} else {
			views = append(views, v)
		}
	}
	return views
}

// fitting returns the views that a publication is for. To the others it may be time to
// say where they stand.
func (s *System) fitting(t *topic, it *recent.Item, all map[string]string) (fit []*topic) {
	now := s.millis.Load()
	for _, v := range t.partial() {
		if v.filter().Fits(all) {
			fit = append(fit, v)
			v.view.skipped, v.view.told = 0, now
			if it != nil {
				v.view.complete = it.Seq
			}
			continue
		}
		if it != nil {
			it.Filtered.Add(uint32(v.subscribers()))
		}
		// A position must not overtake the publication that a renewal is looking for.
		if v.view.skipped++; it != nil && v.view.renewing.Load() == 0 && (v.view.skipped >= maxSkipped || now-v.view.told >= maxSkipTime) {
			v.view.skipped, v.view.told = 0, now
			s.tellPosition(v, it, &clientv1.Position{Incarnation: it.Tail.Look(nil).Position.GetIncarnation(), Seq: it.Seq})
		}
	}
	return fit
}

// tellPosition moves the listeners of a view to p, in the turn of an item.
func (s *System) tellPosition(v *topic, it *recent.Item, p *clientv1.Position) {
	s.handOut(&delivery{topic: v, item: it, frames: s.positionFrames(v, p, true), notice: true})
}

// positionFrames say where the listeners of v stand, and whether something was lost to
// them.
func (s *System) positionFrames(v *topic, p *clientv1.Position, recovered bool) (frames [ports.WireCount]*outbox.Frame) {
	for i := range frames {
		if v.wires[i].Load() > 0 {
			frames[i] = s.positionFrame(v, ports.WireAt(i), p, recovered)
		}
	}
	return frames
}

func (s *System) positionFrame(t *topic, w ports.Wire, p *clientv1.Position, recovered bool) *outbox.Frame {
	return s.encoder.Message(w, &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Subscribed{
		Subscribed: &clientv1.Subscribed{Channel: t.key.channel, Recoverable: true, Position: p, Recovered: recovered}}})
}

// A listener that wants the newest publication has it as the first one.

// newestRead brings what the broker has as the newest publication of a channel.
type newestRead struct {
	tail    *recent.Tail
	history *clientv1.History
	err     error
}

// latest joins a listener that wants to begin with the newest publication. One that
// has it already gets what follows.
func (s *shard) latest(r *recovery) {
	if r.topic.filter() != nil {
		s.joinAtMatch(r)
		return
	}
	now := r.tail.Newest(r.since)
	if now.Reach == recent.Before {
		s.recoveries[r.conn] = append(s.recoveries[r.conn], r)
		s.askNewest(r)
		return
	}
	s.beginLatest(r, now)
}

// askNewest asks the broker once for all that wait.
func (s *shard) askNewest(r *recovery) {
	r.fetches++
	waiting := s.newest[r.tail]
	if s.newest[r.tail] = append(waiting, r); len(waiting) > 0 {
		return
	}
	key := r.topic.key
	s.system.broker.History(key.tenant, newestOf(key), func(h *clientv1.History, err error) { s.send(newestRead{r.tail, h, err}) })
}

func newestOf(key channelKey) *clientv1.GetHistory {
	return &clientv1.GetHistory{Channel: key.channel, Newest: true, Limit: 1}
}

func (s *shard) newestRead(m newestRead) {
	waiting := s.newest[m.tail]
	delete(s.newest, m.tail)
	var it *recent.Item
	coming := false
	if m.err == nil {
		it, coming = m.tail.Learn(m.history, s.system.millis.Load(), waiting[0].fetches == maxFetches)
		s.system.note(m.tail, true)
	}
	for _, r := range waiting {
		if !slices.Contains(s.recoveries[r.conn], r) {
			continue // the client has unsubscribed, or gone
		}
		now := r.tail.Newest(r.since)
		switch {
		case m.err != nil:
			s.forget(r)
			s.refuse(r, m.err)
			continue
		case now.Reach == recent.Before && it != nil: // too large to be kept
			now.Reach, now.Missed = recent.Within, []*recent.Item{it}
		case now.Reach == recent.Before && coming:
			now.Reach = recent.Within
		case now.Reach == recent.Before && r.fetches < maxFetches: // a copy of the stream that lags
			s.askNewest(r)
			continue
		}
		s.forget(r)
		s.beginLatest(r, now)
	}
}

// beginLatest lists a client behind the newest publication.
func (s *shard) beginLatest(r *recovery, now recent.Standing) {
	if now.Reach != recent.Within {
		s.restart(r, now)
		return
	}
	position, frames := now.Position, make([]*outbox.Frame, 1, 2)
	for _, it := range now.Missed {
		position = &clientv1.Position{Incarnation: position.GetIncarnation(), Seq: it.Seq - 1}
		frames = append(frames, s.system.frameOf(r.topic, it, r.conn.wire))
	}
	frames[0] = s.subscribed(r, position, true)
	s.listRecovered(r, now, frames)
}

// listRecovered queues the first frames of a subscription and lists the client at now.
func (s *shard) listRecovered(r *recovery, now recent.Standing, frames []*outbox.Frame) {
	if !s.putExtra(r.conn, frames) {
		s.restart(r, now)
		return
	}
	s.countRecovered(r)
	s.list(r, recent.Mark{Turn: now.Turn})
}

// renewal brings the newest publication to the listeners of a view, after a loss.
type renewal struct{ *delivery }

// renew has the listeners of a view go on with the newest publication, as those before
// a loss do not count for them.
func (s *System) renew(v *topic, loss *recent.Item) {
	if v.filter() != nil {
		s.renewMatch(v, loss)
		return
	}
	position := &clientv1.Position{Incarnation: loss.Position.GetIncarnation(), Seq: max(loss.Seq, 1) - 1}
	s.tellPosition(v, loss, position)
	v.view.renewing.Add(int32(len(s.shards)))
	s.broker.History(v.key.tenant, newestOf(v.key), func(h *clientv1.History, err error) {
		d := &delivery{topic: v, item: loss, notice: true}
		if err != nil { // it may be long until the next one
			d.frames = s.positionFrames(v, loss.Position, false)
		} else if it, _ := loss.Tail.Learn(h, s.millis.Load(), true); it != nil { // nil: none, or a later one
			d.item, d.notice = it, false
			for i := range d.frames {
				d.frames[i] = s.frameOf(v, it, ports.WireAt(i))
			}
		}
		for _, sh := range s.shards {
			sh.send(renewal{d})
		}
	})
}

// renewed hands on what renew has found, unless something later is there or on its way.
func (s *shard) renewed(m renewal) {
	if s.fanouts[m.topic] != nil {
		s.send(m) // behind what the listeners get before it
		return
	}
	if m.topic.progress[s.number].sent.Load() <= m.item.Turn {
		s.fanOut(m.delivery)
	}
	m.topic.view.renewing.Add(-1)
}
