package recent

import (
	"sync/atomic"

	"hawser/actors/outbox"
	"hawser/actors/ports"
	clientv1 "hawser/proto/client/v1"
)

// Item is one thing that happened to a channel with history: a publication,
// or the loss of some. It is shared by the hot buffer and the shards.
type Item struct {
	// Immutable after Tail.Append or Tail.Lose, but for Reached, Missed and Filtered.
	Tail     *Tail
	Turn     uint64 // counts the items of the tail
	Seq      uint64 // of the publication, or where it goes on after the loss
	from     *clientv1.Sender
	Tags     map[string]string
	data     []byte
	at       uint32             // milliseconds
	Reached  atomic.Uint32      // connections that got it as it came; see actors.Fate
	Position *clientv1.Position // of a loss; nil for a publication
	// LostAfter is the seq at which the channel stood before a loss, or 0 if the epoch has changed.
	LostAfter uint64

	frames [ports.WireCount]atomic.Pointer[outbox.Frame] // by Wire.Index; nil until a client needs the form

	Missed atomic.Uint32 // connections that did not, though they were subscribed
	cost   int32         // guarded by tail.mu; bytes on the books, 0 once it is trimmed

	Filtered atomic.Uint32 // connections whose filter left it out
}

// itemCost is what an item takes beside its data and frames, in bytes.
const itemCost = 160

// senderCost is what a sender adds, in bytes.
func senderCost(from *clientv1.Sender) int {
	if from == nil {
		return 0
	}
	return 96 + len(from.User) + len(from.Claims)
}

// tagCost is what tags add, in bytes.
func tagCost(all map[string]string) (bytes int) {
	for name, value := range all {
		bytes += 48 + len(name) + len(value)
	}
	return bytes
}

// Publication is the item as clients get it.
func (it *Item) Publication() *clientv1.Publication {
	return &clientv1.Publication{Channel: it.Tail.channel, Seq: it.Seq, Sender: it.from, Tags: it.Tags, Data: it.data}
}

// Frame is the item in the form w; nil until it is kept.
func (it *Item) Frame(w ports.Wire) *outbox.Frame { return it.frames[w.Index()].Load() }

// Mark says what a listener has already, though the shard has not passed it.
type Mark struct {
	Turn  uint64 // items up to it
	Epoch string
	Seq   uint64 // publications up to it: the client was on a node that is ahead of this one
}

// Covers reports whether the listener has what it brings.
func (m Mark) Covers(it *Item) bool {
	switch {
	case it.Turn <= m.Turn:
		return true
	case it.Position != nil && it.Position.Incarnation != m.Epoch:
		return false
	}
	return it.Seq <= m.Seq
}
