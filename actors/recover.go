package actors

import (
	"slices"
	"sync/atomic"

	"hawser/actors/internal/recent"
	"hawser/actors/outbox"
	"hawser/actors/ports"
	"hawser/actors/session"
	clientv1 "hawser/proto/client/v1"
)

// maxFetches is how often a join asks the broker: in a channel that publishes
// faster than the broker answers, the hot buffer has moved on each time.
// Overflow: the client gets recovered false.
const maxFetches = 3

// recovery is a join to a channel with history. While it waits for the broker
// it is not in the hub: what is published then is in the tail, or the broker
// is asked again.
type recovery struct {
	// Immutable.
	join
	tail *recent.Tail

	// Owned by the shard actor.
	at      *clientv1.Position // frames bring the client up to here
	frames  []*outbox.Frame
	bytes   int
	fetches int
	reach   *clientv1.Position    // where the channel stood at the last fetch: what is fetched goes so far
	match   *clientv1.Publication // see joinAtMatch
	refuted bool                  // the broker does not know the client's position, or not what followed
}

// fetched brings the broker's answer to the shard.
type fetched struct {
	recovery  *recovery
	pubs      []*clientv1.Publication
	recovered bool
	err       error
}

// resume joins a listener to a channel with history: first what it missed,
// from memory where that reaches, then what comes.
func (s *shard) resume(m join, t *recent.Tail) {
	r := &recovery{join: m, tail: t, at: m.since}
	if m.topic.isLatest() {
		s.latest(r)
		return
	}
	now := t.Look(m.since)
	switch {
	case m.since == nil || now.Reach == recent.Elsewhere:
		s.restart(r, now)
	case now.Reach == recent.Within:
		s.splice(r, now)
	default:
		s.recoveries[m.conn] = append(s.recoveries[m.conn], r)
		s.fetch(r)
	}
}

func (s *shard) fetch(r *recovery) {
	r.fetches++
	r.reach = r.tail.Look(nil).Position
	key := r.topic.key
	s.system.broker.Fetch(key.tenant, key.channel, r.at, func(pubs []*clientv1.Publication, recovered bool, err error) {
		s.send(fetched{r, pubs, recovered, err})
	})
}

// fetched goes on with a join that is still wanted.
func (s *shard) fetched(m fetched) {
	r := m.recovery
	if !slices.Contains(s.recoveries[r.conn], r) {
		return // the client has unsubscribed, or gone
	}
	if m.err == nil && m.recovered && s.take(r, m.pubs) {
		now := r.tail.Look(r.at)
		if now.Reach == recent.Before && r.fetches < maxFetches {
			s.fetch(r)
			return
		}
		if s.forget(r); now.Reach == recent.Within || now.Reach == recent.Beyond { // the broker has proved beyond
			s.splice(r, now)
		} else {
			s.restart(r, now)
		}
		return
	}
	s.forget(r)
	if m.err == nil {
		r.at, r.frames, r.refuted = r.since, nil, !m.recovered
		if now := r.tail.Look(r.since); now.Reach == recent.Within { // the node has come there meanwhile
			s.splice(r, now)
		} else {
			s.restart(r, now)
		}
		return
	}
	s.refuse(r, m.err)
}

// refuse ends a join for which the broker could not look.
func (s *shard) refuse(r *recovery, err error) {
	r.topic.count(r.conn, -1)
	s.system.recorder.Recovered(ports.RecoveryRefused)
	r.conn.send(session.JoinFailed{ID: r.id, Channel: r.topic.key.channel, Attempt: r.attempt, Err: err})
}

// forget takes r off the list of those that wait for the broker.
func (s *shard) forget(r *recovery) {
	left := slices.DeleteFunc(s.recoveries[r.conn], func(other *recovery) bool { return other == r })
	if s.recoveries[r.conn] = left; len(left) == 0 {
		delete(s.recoveries, r.conn)
	}
}

// abandon drops the join of c to a channel that waits for the broker, and
// returns it, or nil when there is none.
func (s *shard) abandon(c *Conn, channel string) *recovery {
	for _, r := range s.recoveries[c] {
		if r.topic.key.channel == channel {
			s.forget(r)
			r.topic.count(c, -1)
			return r
		}
	}
	return nil
}

// take encodes what the broker has brought. It returns false when that is more
// than any outbox may take at once.
func (s *shard) take(r *recovery, pubs []*clientv1.Publication) bool {
	for _, p := range pubs {
		if p.Seq <= r.at.Seq {
			continue
		}
		r.at = &clientv1.Position{Incarnation: r.at.Incarnation, Seq: p.Seq}
		if !r.topic.filter().Fits(p.Tags) {
			continue
		}
		f := s.system.encoder.Message(r.conn.wire, r.topic.whole().message(p))
		r.frames, r.bytes = append(r.frames, f), r.bytes+f.Len()
		if r.bytes > max(s.system.config.OutboxBytes, s.system.config.RecoveryBytes) {
			return false
		}
	}
	if r.reach.Incarnation == r.at.Incarnation && r.reach.Seq > r.at.Seq {
		r.at = r.reach // an empty channel stands where its stream does, not at a publication
	}
	return true
}

// splice lists a client behind what it has missed: all of that is in r.frames
// and now.Missed. What does not fit is not sent at all.
func (s *shard) splice(r *recovery, now recent.Standing) {
	asked := r.grant == "" // else the client was subscribed just now, and has missed nothing
	frames := append(make([]*outbox.Frame, 0, 2+len(r.frames)+len(now.Missed)), s.subscribed(r, r.since, asked))
	frames = append(frames, r.frames...)
	for _, it := range now.Missed {
		if r.topic.filter().Fits(it.Tags) {
			frames = append(frames, s.system.frameOf(r.topic, it, r.conn.wire))
		}
	}
	if r.topic.filter() != nil && now.Reach == recent.Within && now.Position.GetSeq() > r.since.GetSeq() {
		frames = append(frames, s.system.positionFrame(r.topic, r.conn.wire, now.Position, true)) // what was left out need not be read again
	}
	if !s.putExtra(r.conn, frames) {
		s.restart(r, now)
		return
	}
	if asked {
		s.countRecovered(r)
	}
	m := recent.Mark{Turn: now.Turn}
	if now.Reach == recent.Beyond {
		m.Epoch, m.Seq = r.at.Incarnation, r.at.Seq
	}
	s.list(r, m)
}

func (s *shard) countRecovered(r *recovery) {
	how := ports.RecoveredHot
	if r.fetches > 0 {
		how = ports.RecoveredFetched
	}
	s.system.recorder.Recovered(how)
}

// restart lists a client at the present, and reports to it what it has missed.
// Where the client is ahead of this node it stays: the node brings what followed.
func (s *shard) restart(r *recovery, now recent.Standing) {
	position, m := now.Position, recent.Mark{Turn: now.Turn}
	ahead := !r.refuted && r.since.GetIncarnation() == position.Incarnation && r.since.GetSeq() > position.Seq
	switch {
	case ahead:
		position, m.Epoch, m.Seq = r.since, r.since.Incarnation, r.since.Seq
		s.system.recorder.Recovered(ports.RecoveredFetched)
	case r.since != nil:
		s.system.recorder.Recovered(ports.Unrecovered)
	}
	_ = s.put(r.conn, s.subscribed(r, position, ahead)) // an overflow ends the connection
	s.list(r, m)
}

// progress is how far a shard is with the items that a topic of the tail gets.
type progress struct {
	sent  atomic.Uint64         // turn of the last item on its way to the shard; written by Deliver
	done  uint64                // turn of the last item that the shard is through with; owned by the shard actor
	ahead map[*Conn]recent.Mark // owned by the shard actor; nil while none is
}

// inFlight reports whether the shard may still meet items up to turn.
func (t *topic) inFlight(shard int, turn uint64) bool {
	p := &t.progress[shard]
	return !t.tail.Load().IsSent(turn) || p.sent.Load() > p.done
}

// list enters the client in the hub. While items that it has may still be on
// their way to this shard, it is marked.
func (s *shard) list(r *recovery, m recent.Mark) {
	if r.topic.inFlight(s.number, m.Turn) || m.Seq > 0 || r.topic.isLatest() && r.topic.view.renewing.Load() > 0 {
		p := &r.topic.progress[s.number]
		if p.ahead == nil {
			p.ahead = make(map[*Conn]recent.Mark)
		}
		p.ahead[r.conn] = m
	}
	s.enter(r.conn, r.topic)
	s.watchIfAsked(r.join)
}

// has reports whether c got an item of t when it joined. The mark goes with the
// first one that it did not get.
func (s *shard) has(c *Conn, t *topic, it *recent.Item) bool {
	p := &t.progress[s.number]
	m, marked := p.ahead[c]
	if !marked || m.Covers(it) {
		return marked
	}
	p.unmark(c)
	return false
}

func (p *progress) unmark(c *Conn) {
	if delete(p.ahead, c); len(p.ahead) == 0 {
		p.ahead = nil
	}
}

func (s *shard) subscribed(r *recovery, at *clientv1.Position, recovered bool) *outbox.Frame {
	return s.system.encoder.Message(r.conn.wire, &clientv1.ServerMessage{Id: r.id, Body: &clientv1.ServerMessage_Subscribed{
		Subscribed: &clientv1.Subscribed{Channel: r.topic.key.channel, Recoverable: true, Position: at, Recovered: recovered, Grant: r.grant}}})
}

// putExtra queues what c has missed, all or none, beside what its outbox may hold
// else: see Config.RecoveryBytes.
func (s *shard) putExtra(c *Conn, frames []*outbox.Frame) (fits bool) {
	first, err := c.out.PutExtra(frames, s.system.bounds(), s.system.config.RecoveryBytes)
	if err == outbox.ErrOverflow {
		c.flush() // what only waits for our flush is not in the way
		first, err = c.out.PutExtra(frames, s.system.bounds(), s.system.config.RecoveryBytes)
	}
	if first {
		s.mark(c)
	}
	return err != outbox.ErrOverflow // a sealed one loses them like any other
}

// frameOf is a kept publication of t in the form w. The first one to need a form
// leaves it to the others.
func (s *System) frameOf(t *topic, it *recent.Item, w ports.Wire) *outbox.Frame {
	if f := it.Frame(w); f != nil {
		return f
	}
	var frames [ports.WireCount]*outbox.Frame
	f := s.encoder.Message(w, t.whole().message(it.Publication()))
	frames[w.Index()] = f
	it.Tail.Keep(it, &frames)
	s.note(it.Tail, false)
	return f
}

// note keeps the hot buffers of the node to their limit.
func (s *System) note(t *recent.Tail, fresh bool) {
	if evicted := s.hot.Note(t, fresh, s.millis.Load()); evicted > 0 {
		s.recorder.HotEvicted(evicted)
	}
}

// message returns the message of a publication, with its sender where the channel's
// rule wants that.
func (t *topic) message(p *clientv1.Publication) *clientv1.ServerMessage {
	if p.Sender != nil && !t.sender.Load() {
		p = &clientv1.Publication{Channel: p.Channel, Seq: p.Seq, Tags: p.Tags, Traceparent: p.Traceparent, Tracestate: p.Tracestate, Data: p.Data}
	}
	return &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Publication{Publication: p}}
}
