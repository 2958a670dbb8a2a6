package recent

import (
	"sync/atomic"

	"hawser/actors/outbox"
	"hawser/actors/ports"
	clientv1 "hawser/proto/client/v1"
)

// Item is an event on a channel with history. It is either a publication or a notice that
// publications were lost. The hot buffer and the shards share the same Item.
type Item struct {
	// These fields are immutable after Tail.Append or Tail.RecordLoss, except for the
	// counters Reached, Missed and Filtered.
	Tail     *Tail
	Serial   uint64 // index of this item in the sequence of all items added to the Tail
	Seq      uint64 // the publication's sequence number; for a loss notice, the channel's sequence number after the lost publications
	sender   *clientv1.Sender
	Tags     map[string]string
	data     []byte
	timeMs   uint64             // see Publication.TimeMs
	labels   *labels            // nil if the publication has none of these fields
	at       uint32             // arrival time in milliseconds
	Reached  atomic.Uint32      // number of connections that received the publication live; see actors.DeliveryStats
	Position *clientv1.Position // the channel's position after the lost publications; nil unless the item is a loss notice
	// LostAfter is the channel's last sequence number before the lost publications. It is 0
	// if the channel's epoch changed.
	LostAfter uint64

	frames ports.PerWire[atomic.Pointer[outbox.Frame]] // cached encodings, indexed by Wire.Index; each is nil until a client needs that format

	Missed atomic.Uint32 // number of subscribed connections that did not receive the publication
	cost   int32         // guarded by Tail.mu; bytes counted toward the hot buffer's size, or 0 once the item is removed

	Filtered atomic.Uint32 // number of connections whose filter excluded the publication
}

// labels holds the fields that most publications do not have.
type labels struct {
	event, excludeSession string
	fromClient            bool
}

// onlyFromClient is shared by all publications that have no other label.
var onlyFromClient = &labels{fromClient: true}

// labelsOf returns the labels of p and their size in bytes.
func labelsOf(p *clientv1.Publication) (*labels, int) {
	switch {
	case p.Event != "" || p.ExcludeSession != "":
		return &labels{p.Event, p.ExcludeSession, p.FromClient}, 48 + len(p.Event) + len(p.ExcludeSession)
	case p.FromClient:
		return onlyFromClient, 0
	}
	return nil, 0
}

// itemCost is the size of an Item in bytes, excluding its publication data and encoded
// frames.
const itemCost = 176

// senderCost returns the estimated memory usage of a publication's sender information, in
// bytes.
func senderCost(from *clientv1.Sender) int {
	if from == nil {
		return 0
	}
	return 128 + len(from.User) + len(from.Claims) + len(from.Session) + len(from.Data)
}

// tagCost returns the estimated size of a set of tags in bytes.
func tagCost(all map[string]string) (bytes int) {
	for name, value := range all {
		bytes += 48 + len(name) + len(value)
	}
	return bytes
}

// Publication returns the item as a protocol message.
func (it *Item) Publication() *clientv1.Publication {
	p := &clientv1.Publication{Channel: it.Tail.channel, Seq: it.Seq, Sender: it.sender, Tags: it.Tags, TimeMs: it.timeMs, Data: it.data}
	if it.labels != nil {
		p.Event, p.ExcludeSession, p.FromClient = it.labels.event, it.labels.excludeSession, it.labels.fromClient
	}
	return p
}

// ExcludeSession returns the session that must not receive the publication, or "".
func (it *Item) ExcludeSession() string {
	if it.labels == nil {
		return ""
	}
	return it.labels.excludeSession
}

// Frame returns the item's cached encoding in the wire format w, or nil if none is cached.
func (it *Item) Frame(w ports.Wire) *outbox.Frame {
	if cached := it.frames.Find(w.Index()); cached != nil {
		return cached.Load()
	}
	return nil
}

// Mark records the history items that a subscriber has already received, even though the
// subscriber's shard may not have processed those items yet.
type Mark struct {
	Serial uint64 // the subscriber has received all items up to this serial number
	Epoch  string
	Seq    uint64 // the subscriber already received all publications up to this sequence number from another node that is ahead
}

// Covers reports whether the subscriber has already received the item.
func (m Mark) Covers(it *Item) bool {
	switch {
	case it.Serial <= m.Serial:
		return true
	case it.Position != nil && it.Position.Incarnation != m.Epoch:
		return false
	}
	return it.Seq <= m.Seq
}
