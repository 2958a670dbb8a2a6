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

// Limits holds the size and age limits for one channel's hot buffer.
type Limits struct {
	Messages, Bytes int
	Age             int32 // maximum age of a buffered publication, in milliseconds
}

// Tail is this node's copy of the end of a channel's history. It holds the channel's
// current position and the hot buffer of recent publications.
//
// A Tail ensures that a new subscriber does not miss any items. An item receives its serial
// number before Deliver checks for subscribers, and a new subscriber is counted before it
// reads the current serial number. Any item with a higher serial number is therefore
// delivered live to the subscriber. All earlier items are accounted for in the Snapshot
// that is taken when the subscriber joins.
type Tail struct {
	// Immutable after NewTail.
	channel string
	limits  Limits

	sentSerial atomic.Uint64 // all items up to this serial number have been sent to the shards

	mu         sync.Mutex
	epoch      string  // the fields from here through t.closed are guarded by mu
	serial     uint64  // serial number of the last item
	seq        uint64  // the channel's current sequence number
	from       uint64  // t.items holds every publication after this sequence number
	items      []*Item // oldest first
	bytes      int     // total size of the items in bytes
	knownEmpty bool    // the channel's history is known to be empty
	closed     bool    // the channel's topic has been removed, so no more items are accepted

	// Guarded by Cache.mu.
	countedBytes int    // size in bytes at the last Cache.Update
	lastItemAt   uint32 // arrival time of the last item, in milliseconds
	listed       bool   // true if the Tail is in the Cache's list; declared here to fill struct padding
	older, newer *Tail
}

// NewTail returns an empty tail.
func NewTail(channel string, limits Limits) *Tail { return &Tail{channel: channel, limits: limits} }

// SetStart sets the starting position for live delivery. Publications may have arrived
// before the broker confirmed the subscription. SetStart discards any buffered publications
// up to p and retains the later ones.
func (t *Tail) SetStart(p *clientv1.Position) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.epoch != "" && t.epoch != p.GetIncarnation() {
		return // a notice of lost publications has already moved t to a newer epoch
	}
	t.epoch = p.GetIncarnation()
	for len(t.items) > 0 && t.items[0].Seq <= p.GetSeq() {
		t.dropOldest()
	}
	t.seq, t.from = max(t.seq, p.GetSeq()), max(t.from, p.GetSeq())
}

// Append adds the next publication and returns the Item that holds it. It returns nil if t
// is closed or has already reached the publication's position.
func (t *Tail) Append(p *clientv1.Publication, now uint32) *Item {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed || p.Seq <= t.seq {
		return nil
	}
	t.serial++
	t.seq = p.Seq
	return t.add(p, now)
}

// add appends a publication to the hot buffer.
func (t *Tail) add(p *clientv1.Publication, now uint32) *Item {
	labels, labelCost := labelsOf(p)
	it := &Item{Tail: t, Serial: t.serial, Seq: p.Seq, sender: p.Sender, Tags: p.Tags, data: p.Data, timeMs: p.TimeMs, labels: labels, at: now}
	t.items = append(t.items, it)
	t.knownEmpty = false
	t.addItemCost(it, itemCost+len(p.Data)+senderCost(p.Sender)+tagCost(p.Tags)+labelCost)
	return it
}

// SeedNewest takes the newest publication from the history response h, stores it in the
// empty hot buffer, and returns its Item. If the publication is ahead of t's position, it
// will arrive through live delivery. In that case, SeedNewest does not store the
// publication, and the second result is true.
//
// If the publication is behind t's position, either it came from a lagging replica or newer
// publications were deleted. Such a publication is stored only on the caller's last attempt
// (final == true).
func (t *Tail) SeedNewest(h *clientv1.History, now uint32, final bool) (it *Item, coming bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed || len(t.items) > 0 || h.GetPosition().GetIncarnation() != t.epoch {
		return nil, false
	}
	n := len(h.GetPublications())
	if n == 0 {
		t.knownEmpty = true
		return nil, false
	}
	p := h.Publications[n-1]
	if t.knownEmpty && p.Seq < t.seq {
		return nil, false // the response was read before a purge
	}
	if p.Seq > t.seq || p.Seq < t.seq && !final {
		return nil, p.Seq > t.seq
	}
	return t.add(p, now), false
}

// RecordLoss records that this node missed publications up to the position p. It empties
// the hot buffer and returns an Item that reports the missed publications. It returns nil
// if t is closed.
func (t *Tail) RecordLoss(p *clientv1.Position, now uint32) *Item {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return nil
	}
	t.clear()
	t.knownEmpty = false
	t.serial++
	after := uint64(0)
	if t.epoch == p.GetIncarnation() {
		after = min(t.seq, p.GetSeq())
	}
	t.epoch, t.seq, t.from = p.GetIncarnation(), p.GetSeq(), p.GetSeq()
	return &Item{Tail: t, Serial: t.serial, Seq: t.seq, at: now, Position: t.position(), LostAfter: after}
}

// RecordPurge records that the channel's history was deleted up to seq, and empties the hot
// buffer. It returns an Item that stands for the purge in the delivery order, and the
// channel's new position. The Item is nil if t is closed or has already reached seq.
func (t *Tail) RecordPurge(seq uint64, now uint32) (*Item, *clientv1.Position) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed || seq <= t.seq {
		return nil, nil
	}
	t.serial++
	t.seq, t.knownEmpty = seq, true
	t.clear()
	return &Item{Tail: t, Serial: t.serial, Seq: seq, at: now}, t.position()
}

// addItemCost increases an item's recorded size by the given number of bytes. It then trims
// the hot buffer to stay within t.limits.
func (t *Tail) addItemCost(it *Item, bytes int) {
	it.cost += int32(bytes)
	t.bytes += bytes
	for len(t.items) > 0 && t.exceedsLimits(it.at) {
		t.dropOldest()
	}
}

func (t *Tail) exceedsLimits(now uint32) bool {
	return len(t.items) > t.limits.Messages || t.bytes > t.limits.Bytes || int32(now-t.items[0].at) > t.limits.Age
}

// dropOldest removes the oldest item from the hot buffer.
func (t *Tail) dropOldest() {
	it := t.items[0]
	t.bytes -= int(it.cost)
	it.cost = 0
	t.from = max(t.from, it.Seq)
	t.items[0] = nil // release the item, because the backing array stays alive until append replaces it
	t.items = t.items[1:]
}

func (t *Tail) clear() {
	for _, it := range t.items {
		it.cost = 0
	}
	t.items, t.bytes, t.from = nil, 0, t.seq
}

// Evict empties the hot buffer but keeps the channel's position.
func (t *Tail) Evict() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.clear()
}

// close empties the hot buffer and makes t reject further items.
func (t *Tail) close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.clear()
	t.closed = true
}

// size returns the size of the hot buffer in bytes.
func (t *Tail) size() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.bytes
}

// CacheFrames stores an item's encoded frames. The frames count toward the hot buffer's
// size until the item is removed from the buffer.
func (t *Tail) CacheFrames(it *Item, frames *[ports.WireCount]*outbox.Frame) {
	bytes := 0
	for i, f := range frames {
		if f != nil && it.frames.At(i).CompareAndSwap(nil, f) {
			bytes += f.Len()
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if it.cost > 0 {
		t.addItemCost(it, bytes)
	}
}

// MarkSent records that an item has been sent to every shard that needs it.
func (t *Tail) MarkSent(it *Item) { t.sentSerial.Store(it.Serial) }

// IsSent reports whether all items up to the given serial number have been sent to the
// shards.
func (t *Tail) IsSent(serial uint64) bool { return t.sentSerial.Load() >= serial }

// position returns the channel's current position. The caller must hold t.mu.
func (t *Tail) position() *clientv1.Position {
	return &clientv1.Position{Incarnation: t.epoch, Seq: t.seq}
}

// Snapshot is a consistent view of a Tail, taken when a subscriber joins the channel.
type Snapshot struct {
	Serial   uint64
	Position *clientv1.Position // the channel's current position
	Coverage Coverage
	Missed   []*Item // the items after the client's position, if Coverage is Buffered
}

// Coverage describes whether the hot buffer contains the publications that a client has
// missed.
type Coverage uint8

// Coverage values.
const (
	Buffered   Coverage = iota // the buffer holds every publication after the client's position
	TooOld                     // the buffer lacks some publications after the client's position
	Ahead                      // the client's position is ahead of this node's position
	OtherEpoch                 // the client's position belongs to another epoch of the channel
)

// SnapshotSince returns the channel's current position and the buffered items that follow
// the given position. If the argument is nil, the snapshot does not contain any items.
func (t *Tail) SnapshotSince(since *clientv1.Position) Snapshot {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := Snapshot{Serial: t.serial, Position: t.position()}
	switch {
	case since == nil:
	case since.Incarnation != t.epoch:
		now.Coverage = OtherEpoch
	case since.Seq > t.seq:
		now.Coverage = Ahead
	case since.Seq < t.from:
		now.Coverage = TooOld
	default:
		now.Missed = t.itemsAfter(since.Seq)
	}
	return now
}

// SnapshotNewest is like SnapshotSince, but returns at most the newest publication.
func (t *Tail) SnapshotNewest(since *clientv1.Position) Snapshot {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := Snapshot{Serial: t.serial, Position: t.position()}
	switch known := since != nil && since.Incarnation == t.epoch; {
	case known && since.Seq > t.seq:
		now.Coverage = Ahead
	case known && since.Seq == t.seq || t.knownEmpty:
	case len(t.items) == 0:
		now.Coverage = TooOld
	case !known || since.Seq < t.items[len(t.items)-1].Seq:
		now.Missed = []*Item{t.items[len(t.items)-1]}
	}
	return now
}

// SnapshotNewestMatch is like SnapshotNewest, but for a client with a filter. The
// snapshot's Missed field contains the newest matching publication in the buffer that
// follows the client's position, if any. The second result is a sequence number: the buffer
// contains every publication after that number.
func (t *Tail) SnapshotNewestMatch(since *clientv1.Position, filter *tags.Filter) (now Snapshot, buffered uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now, after := Snapshot{Serial: t.serial, Position: t.position()}, uint64(0)
	if since.GetIncarnation() == t.epoch {
		after = since.GetSeq()
	}
	if after > t.seq {
		now.Coverage = Ahead
	}
	for i := len(t.items) - 1; i >= 0 && t.items[i].Seq > after; i-- {
		if filter.Fits(t.items[i].Tags) {
			now.Missed = []*Item{t.items[i]}
			break
		}
	}
	return now, t.from
}

// itemsAfter returns the buffered items after the given sequence number, in a new slice.
func (t *Tail) itemsAfter(seq uint64) []*Item {
	i := len(t.items)
	for i > 0 && t.items[i-1].Seq > seq {
		i--
	}
	return append([]*Item(nil), t.items[i:]...)
}

// Find returns the publication with the given sequence number, or nil if it is not in the
// hot buffer.
func (t *Tail) Find(seq uint64) *Item {
	t.mu.Lock()
	defer t.mu.Unlock()
	i, found := slices.BinarySearchFunc(t.items, seq, func(it *Item, seq uint64) int { return cmp.Compare(it.Seq, seq) })
	if !found {
		return nil
	}
	return t.items[i]
}

// maxPageBytes limits the data in a history page that is served from memory. It matches the
// limit in package fabric and is half of the default outbox size, which leaves room for
// encoding overhead.
const maxPageBytes = 128 << 10

// Page serves a history query from the hot buffer. The query must include a Since position.
// Page returns nil if the buffer does not contain all publications after that position.
func (t *Tail) Page(q *clientv1.GetHistory) *clientv1.History {
	now := t.SnapshotSince(q.Since)
	if now.Coverage != Buffered {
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
