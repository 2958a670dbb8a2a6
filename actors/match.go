package actors

import (
	"errors"
	"slices"

	"hawser/actors/internal/recent"
	"hawser/actors/outbox"
	"hawser/actors/ports"
	clientv1 "hawser/proto/client/v1"
)

// A subscription with both recover: latest and a filter begins with the newest publication that
// matches the filter. This file finds that publication, first in the hot buffer and then in the
// broker's history.

// Limits of one search in the broker's history. Pages grow, because a match is usually recent.
// Overflow: the client gets recovered false.
const (
	firstSearchPage = 32   // publications
	lastSearchPage  = 1000 // publications; the largest page that the broker reads
	maxSearchPages  = 32
)

var errSearchIncomplete = errors.New("the search for a matching publication ended before the oldest publication")

// search reads a channel's history backwards until a publication matches the filter of a view.
// One page is requested at a time, so the broker's callbacks own it in turn.
type search struct {
	broker ports.Broker
	view   *topic
	after  uint64 // only publications with a higher seq are of interest
	// done is called once, on any goroutine. The publication is nil if none matches.
	done func(*clientv1.Publication, error)

	pages   int // read so far
	retries int // of the first page
}

// readBefore requests the page that ends before a position.
func (s *search) readBefore(before *clientv1.Position, limit uint32) {
	query := &clientv1.GetHistory{Channel: s.view.key.channel, Newest: true, Before: before, Limit: limit}
	s.broker.History(s.view.key.tenant, query, func(h *clientv1.History, err error) {
		switch {
		case err != nil:
			s.done(nil, err)
		case h.GetGap():
			s.done(nil, errSearchIncomplete)
		case s.pages == 0 && h.GetPosition().GetSeq()+1 < before.GetSeq() && s.retries+1 < maxFetches:
			s.retries++ // a lagging replica may lack the newest publications
			s.readBefore(before, limit)
		default:
			s.scanPage(h, limit)
		}
	})
}

func (s *search) scanPage(h *clientv1.History, limit uint32) {
	for _, p := range slices.Backward(h.GetPublications()) {
		if p.Seq > s.after && s.view.filter().Fits(p.Tags) {
			s.done(p, nil)
			return
		}
	}
	switch s.pages++; {
	case h.GetEarlier().GetSeq() <= s.after+1:
		s.done(nil, nil)
	case s.pages == maxSearchPages:
		s.done(nil, errSearchIncomplete)
	default:
		s.readBefore(h.GetEarlier(), min(4*limit, lastSearchPage))
	}
}

// findMatch searches the publications with a seq above after and up to the position end.
func (s *System) findMatch(v *topic, after uint64, end *clientv1.Position, done func(*clientv1.Publication, error)) {
	before := &clientv1.Position{Incarnation: end.GetIncarnation(), Seq: end.GetSeq() + 1}
	(&search{broker: s.broker, view: v, after: after, done: done}).readBefore(before, firstSearchPage)
}

// matchSearched brings the result of a search to the shard.
type matchSearched struct {
	recovery *recovery
	match    *clientv1.Publication // nil if none matches
	err      error
}

// joinAtMatch joins a listener at the newest matching publication, or starts a search for it.
// r.reach is the position up to which the broker's history has been searched, and r.match is the
// result so far.
func (s *shard) joinAtMatch(r *recovery) {
	now, buffered := r.tail.NewestMatch(r.since, r.topic.filter())
	epoch, after := now.Position.GetIncarnation(), uint64(0)
	if r.since.GetIncarnation() == epoch {
		after = r.since.GetSeq()
	}
	if r.reach.GetIncarnation() == epoch {
		after = max(after, r.reach.GetSeq())
	} else {
		r.match = nil
	}
	var frame *outbox.Frame
	begin := now.Position
	switch {
	case now.Reach != recent.Within:
		s.restart(r, now)
		return
	case len(now.Missed) > 0:
		frame, begin = s.system.frameOf(r.topic, now.Missed[0], r.conn.wire), &clientv1.Position{Incarnation: epoch, Seq: now.Missed[0].Seq - 1}
	case after < buffered && r.fetches == maxFetches:
		s.restart(r, now)
		return
	case after < buffered:
		r.fetches, r.reach = r.fetches+1, &clientv1.Position{Incarnation: epoch, Seq: buffered}
		s.recoveries[r.conn] = append(s.recoveries[r.conn], r)
		s.system.findMatch(r.topic, after, r.reach, func(p *clientv1.Publication, err error) { s.send(matchSearched{r, p, err}) })
		return
	case r.match != nil:
		frame, begin = s.system.encoder.Message(r.conn.wire, r.topic.whole().message(r.match)), &clientv1.Position{Incarnation: epoch, Seq: r.match.Seq - 1}
	}
	frames := []*outbox.Frame{s.subscribed(r, begin, true)}
	if frame != nil {
		frames = append(frames, frame)
	}
	if begin.GetSeq()+1 < now.Position.GetSeq() { // so that a reconnect does not search the same publications again
		frames = append(frames, s.system.positionFrame(r.topic, r.conn.wire, now.Position, true))
	}
	s.listRecovered(r, now, frames)
}

// resumeAfterSearch continues a join that is still wanted.
func (s *shard) resumeAfterSearch(m matchSearched) {
	r := m.recovery
	if !slices.Contains(s.recoveries[r.conn], r) {
		return // the client has unsubscribed or disconnected
	}
	s.forget(r)
	switch {
	case errors.Is(m.err, errSearchIncomplete):
		s.restart(r, r.tail.Look(nil))
	case m.err != nil:
		s.refuse(r, m.err)
	default:
		if m.match != nil {
			r.match = m.match
		}
		s.joinAtMatch(r)
	}
}

// renewMatch is renew for a view with a filter. It delivers the newest match among the lost
// publications.
func (s *System) renewMatch(v *topic, loss *recent.Item) {
	if v.view.renewing.Load() == 0 {
		v.view.complete = loss.LostAfter
	}
	// If an earlier renewal is still running, this one supersedes it and covers its range too.
	v.view.complete = min(v.view.complete, loss.LostAfter)
	s.tellPosition(v, loss, &clientv1.Position{Incarnation: loss.Position.GetIncarnation(), Seq: v.view.complete})
	v.view.renewing.Add(int32(len(s.shards)))
	s.findMatch(v, v.view.complete, loss.Position, func(p *clientv1.Publication, err error) {
		d := &delivery{topic: v, item: loss, notice: p == nil}
		if p == nil {
			d.frames = s.positionFrames(v, loss.Position, err == nil)
		} else {
			for i := range d.frames {
				d.frames[i] = s.encoder.Message(ports.WireAt(i), v.whole().message(p))
			}
		}
		for _, sh := range s.shards {
			sh.send(renewal{d})
		}
	})
}
