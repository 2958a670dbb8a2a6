package recent

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"

	"hawser/actors/outbox"
	"hawser/actors/ports"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/tags"
)

// Limits bound the hot buffer of one channel.
type Limits struct {
	Messages, Bytes int
	Age             int32 // milliseconds
}

// Tail is the end of a channel with history as this node knows it: where it
// stands, and the last publications (the hot buffer), so that most clients
// that come back are served from memory.
//
// Its order is the one thing that joins, shards and Deliver agree on: an item
// gets its turn before Deliver looks for listeners, and a listener is counted
// before its join takes the present turn. So a delivery of a later turn finds
// the listener, and one of an earlier turn is in what the join has seen.
type Tail struct {
	// Immutable after NewTail.
	channel string
	limits  Limits

	settled atomic.Uint64 // turn up to which all shards have been sent what they need

	mu     sync.Mutex
	epoch  string  // guarded by mu, as all down to closed
	turn   uint64  // of the last item
	seq    uint64  // where the channel stands
	from   uint64  // every publication after it, up to seq, is in items
	items  []*Item // oldest first
	bytes  int     // cost of items
	void   bool    // the channel has no publication
	closed bool    // the topic is gone

	// Guarded by hot.mu.
	counted      int    // bytes, as of the last hot.note
	touched      uint32 // milliseconds; of the last item
	listed       bool   // here, as it takes no room
	older, newer *Tail
}

// NewTail begins with nothing.
func NewTail(channel string, limits Limits) *Tail { return &Tail{channel: channel, limits: limits} }

// Anchor makes p the start of the live publications. What came before the
// broker answered is sorted into before and after.
func (t *Tail) Anchor(p *clientv1.Position) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.epoch != "" && t.epoch != p.GetIncarnation() {
		return // a loss came first, in the order of the deliveries: p is older
	}
	t.epoch = p.GetIncarnation()
	for len(t.items) > 0 && t.items[0].Seq <= p.GetSeq() {
		t.trim()
	}
	t.seq, t.from = max(t.seq, p.GetSeq()), max(t.from, p.GetSeq())
}

// Append takes the next publication. It returns nil for one that is not after
// the last, and when the topic is gone.
func (t *Tail) Append(p *clientv1.Publication, now uint32) *Item {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed || p.Seq <= t.seq {
		return nil
	}
	t.turn++
	t.seq = p.Seq
	return t.add(p, now)
}

// add keeps a publication as the newest item.
func (t *Tail) add(p *clientv1.Publication, now uint32) *Item {
	it := &Item{Tail: t, Turn: t.turn, Seq: p.Seq, from: p.Sender, Tags: p.Tags, data: p.Data, at: now}
	t.items = append(t.items, it)
	t.void = false
	t.charge(it, itemCost+len(p.Data)+senderCost(p.Sender)+tagCost(p.Tags))
	return it
}

// Learn takes the newest publication from the broker, for a tail without any, and
// returns it; coming: it is on its way here. One that is older than where the channel
// stands is of a copy that lags, or what is left where the newest was removed: then it
// comes the same when asked again, and final is set.
func (t *Tail) Learn(h *clientv1.History, now uint32, final bool) (it *Item, coming bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed || len(t.items) > 0 || h.GetPosition().GetIncarnation() != t.epoch {
		return nil, false
	}
	n := len(h.GetPublications())
	if n == 0 {
		t.void = true
		return nil, false
	}
	p := h.Publications[n-1]
	if p.Seq > t.seq || p.Seq < t.seq && !final {
		return nil, p.Seq > t.seq
	}
	return t.add(p, now), false
}

// Lose empties the hot buffer: what was published up to p is lost to this
// node. It returns nil when the topic is gone.
func (t *Tail) Lose(p *clientv1.Position, now uint32) *Item {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return nil
	}
	t.clear()
	t.void = false
	t.turn++
	after := uint64(0)
	if t.epoch == p.GetIncarnation() {
		after = min(t.seq, p.GetSeq())
	}
	t.epoch, t.seq, t.from = p.GetIncarnation(), p.GetSeq(), p.GetSeq()
	return &Item{Tail: t, Turn: t.turn, Seq: t.seq, at: now, Position: t.present(), LostAfter: after}
}

// charge puts bytes of an item on the books and keeps to the limits.
func (t *Tail) charge(it *Item, bytes int) {
	it.cost += int32(bytes)
	t.bytes += bytes
	for len(t.items) > 0 && t.over(it.at) {
		t.trim()
	}
}

func (t *Tail) over(now uint32) bool {
	return len(t.items) > t.limits.Messages || t.bytes > t.limits.Bytes || int32(now-t.items[0].at) > t.limits.Age
}

// trim drops the oldest item.
func (t *Tail) trim() {
	it := t.items[0]
	t.bytes -= int(it.cost)
	it.cost = 0
	t.from = max(t.from, it.Seq)
	t.items[0] = nil // the array lives on until append needs a larger one
	t.items = t.items[1:]
}

func (t *Tail) clear() {
	for _, it := range t.items {
		it.cost = 0
	}
	t.items, t.bytes, t.from = nil, 0, t.seq
}

// forget empties the hot buffer; the channel goes on.
func (t *Tail) forget() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.clear()
}

// close is forget for a topic that is gone: nothing may come in any more.
func (t *Tail) close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.clear()
	t.closed = true
}

// size is the bytes of the hot buffer.
func (t *Tail) size() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.bytes
}

// Keep remembers the encodings of an item, as long as it is kept itself.
func (t *Tail) Keep(it *Item, frames *[ports.WireCount]*outbox.Frame) {
	bytes := 0
	for i, f := range frames {
		if f != nil && it.frames[i].CompareAndSwap(nil, f) {
			bytes += f.Len()
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if it.cost > 0 {
		t.charge(it, bytes)
	}
}

// MarkSent notes that the shards have been sent what they need of an item.
func (t *Tail) MarkSent(it *Item) { t.settled.Store(it.Turn) }

// IsSent reports whether that holds for all items up to turn.
func (t *Tail) IsSent(turn uint64) bool { return t.settled.Load() >= turn }

// present is where the channel stands. The caller has mu.
func (t *Tail) present() *clientv1.Position {
	return &clientv1.Position{Incarnation: t.epoch, Seq: t.seq}
}

// Standing is what a join sees of a tail at one moment.
type Standing struct {
	Turn     uint64
	Position *clientv1.Position // the present
	Reach    Reach
	Missed   []*Item // after since, when Reach is Within
}

// Reach says what the hot buffer knows of a position.
type Reach uint8

// What there is to know of one.
const (
	Within    Reach = iota // everything after it is here
	Before                 // something after it is not here any more, or never was
	Beyond                 // the node has not got there yet
	Elsewhere              // it is of another epoch
)

// Look takes the present, and what came after since. since may be nil: then
// there is nothing to catch up with.
func (t *Tail) Look(since *clientv1.Position) Standing {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := Standing{Turn: t.turn, Position: t.present()}
	switch {
	case since == nil:
	case since.Incarnation != t.epoch:
		now.Reach = Elsewhere
	case since.Seq > t.seq:
		now.Reach = Beyond
	case since.Seq < t.from:
		now.Reach = Before
	default:
		now.Missed = t.after(since.Seq)
	}
	return now
}

// Newest is Look for a client that wants the newest publication only.
func (t *Tail) Newest(since *clientv1.Position) Standing {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := Standing{Turn: t.turn, Position: t.present()}
	switch known := since != nil && since.Incarnation == t.epoch; {
	case known && since.Seq > t.seq:
		now.Reach = Beyond
	case known && since.Seq == t.seq || t.void:
	case len(t.items) == 0:
		now.Reach = Before
	case !known || since.Seq < t.items[len(t.items)-1].Seq:
		now.Missed = []*Item{t.items[len(t.items)-1]}
	}
	return now
}

// NewestMatch is Newest for a client with a filter. Missed has the newest buffered publication after
// since that matches, if there is one. The buffer has every publication with a seq above buffered.
func (t *Tail) NewestMatch(since *clientv1.Position, filter *tags.Filter) (now Standing, buffered uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now, after := Standing{Turn: t.turn, Position: t.present()}, uint64(0)
	if since.GetIncarnation() == t.epoch {
		after = since.GetSeq()
	}
	if after > t.seq {
		now.Reach = Beyond
	}
	for i := len(t.items) - 1; i >= 0 && t.items[i].Seq > after; i-- {
		if filter.Fits(t.items[i].Tags) {
			now.Missed = []*Item{t.items[i]}
			break
		}
	}
	return now, t.from
}

// after copies the items behind seq.
func (t *Tail) after(seq uint64) []*Item {
	i := len(t.items)
	for i > 0 && t.items[i-1].Seq > seq {
		i--
	}
	return append([]*Item(nil), t.items[i:]...)
}

// Find returns a publication while the hot buffer has it.
func (t *Tail) Find(seq uint64) *Item {
	t.mu.Lock()
	defer t.mu.Unlock()
	i, found := slices.BinarySearchFunc(t.items, seq, func(it *Item, seq uint64) int { return cmp.Compare(it.Seq, seq) })
	if !found {
		return nil
	}
	return t.items[i]
}

// maxPageBytes bounds a page of history that comes from memory, as fabric bounds
// others: half of the default outbox, whatever the encoding adds.
const maxPageBytes = 128 << 10

// Page is what the hot buffer has of a query with a position; nil when it does not have
// all of it.
func (t *Tail) Page(q *clientv1.GetHistory) *clientv1.History {
	now := t.Look(q.Since)
	if now.Reach != Within {
		return nil
	}
	h := &clientv1.History{Channel: t.channel, Position: q.Since}
	bytes := 0
	for _, it := range now.Missed {
		bytes += len(it.data)
		if n := len(h.Publications); n > 0 && (n == int(q.Limit) || bytes > maxPageBytes) {
			h.More = true
			break
		}
		h.Publications = append(h.Publications, it.Publication())
		h.Position = &clientv1.Position{Incarnation: q.Since.Incarnation, Seq: it.Seq}
	}
	return h
}
