package index

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"math"
	"slices"
	"time"
)

// The stored index depends on Buckets and KeyOf, so neither may change.
const (
	// Buckets is the number of buckets per stream. A bucket has about 16 KiB if the stream has
	// had a million channels.
	Buckets = 1024
	// maxSpans makes the index exact for channels that retain up to 256 messages, which is the
	// default. fewSpans applies in a bucket that would otherwise exceed its size.
	maxSpans, fewSpans = 257, 4
)

// A Key identifies a channel. If two channels have the same key, they share their spans.
type Key uint64

// KeyOf returns the key of the channel that is stored under the subject.
func KeyOf(subject string) Key {
	sum := sha256.Sum256([]byte(subject))
	return Key(binary.BigEndian.Uint64(sum[:]))
}

// Bucket returns the number of the key's bucket.
func (k Key) Bucket() int { return int(k % Buckets) }

// A Head describes the index of one epoch of a stream. It is stored as JSON, after the buckets
// that it describes.
type Head struct {
	Stream string `json:"stream"`
	// The buckets cover the sequence numbers above Floor, up to and including Through. They may
	// omit a message that was removed by the message limit of its own channel.
	Floor   uint64 `json:"floor"`
	Through uint64 `json:"through"`
	// Linked is the sequence number from which the buckets omit no message's predecessor in its channel,
	// unless that predecessor is at or below Floor. It is 0 if unknown, as in a head of the first format.
	Linked uint64 `json:"linked,omitempty"`
	// Time is no later than the timestamps of the messages after Through.
	Time time.Time `json:"time,omitzero"`
}

// Links reports whether the buckets list the predecessor of the message at seq, provided that
// the head covers that predecessor.
func (h Head) Links(seq uint64) bool { return h.Linked > 0 && seq >= h.Linked }

// A Bucket is the encoded form of the spans of several channels. The zero value is an empty bucket.
//
// A bucket starts with its floor, which is the highest sequence number of any evicted channel.
// Each channel follows with its key in 8 bytes and its number of spans. Each span consists of its
// distance from the previous span and its length. All numbers except the keys are varints.
type Bucket []byte

// corrupt is the floor of a bucket that cannot be decoded. Its channels may have had any message.
const corrupt = math.MaxInt64

// Find returns the spans of a channel.
func (b Bucket) Find(key Key) Spans {
	var found Spans
	floor := b.each(func(k Key, ss Spans) {
		if k == key {
			found = slices.Clone(ss)
		}
	})
	if found == nil || floor == corrupt {
		return evictedSpans(floor)
	}
	return found
}

// evictedSpans returns the spans of a channel that a bucket does not list.
func evictedSpans(floor uint64) Spans {
	if floor == 0 {
		return nil
	}
	return Spans{{1, floor}}
}

// each calls visit for each channel and returns the floor. The spans are valid only during the call.
func (b Bucket) each(visit func(Key, Spans)) (floor uint64) {
	if len(b) == 0 {
		return 0
	}
	valid := true
	next := func() uint64 {
		v, n := binary.Uvarint(b)
		if n <= 0 {
			b, valid = nil, false
			return 0
		}
		b = b[n:]
		return v
	}
	floor = next()
	var ss Spans
	for len(b) >= 8 {
		key := Key(binary.BigEndian.Uint64(b))
		b, ss = b[8:], ss[:0]
		for n := next(); n > 0 && valid; n-- {
			first := ss.Newest() + next()
			ss = append(ss, Span{first, first + next()})
		}
		visit(key, ss)
	}
	if !valid || len(b) > 0 {
		return corrupt
	}
	return floor
}

func appendChannel(b Bucket, key Key, ss Spans) Bucket {
	b = binary.AppendUvarint(binary.BigEndian.AppendUint64(b, uint64(key)), uint64(len(ss)))
	previous := uint64(0)
	for _, s := range ss {
		b = binary.AppendUvarint(binary.AppendUvarint(b, s.First-previous), s.Last-s.First)
		previous = s.Last
	}
	return b
}

// Limits determines what a bucket retains.
type Limits struct {
	Bytes    int    // maximum size of the bucket
	Oldest   uint64 // sequence number of the stream's oldest message
	Retained int    // number of messages that the stream retains per channel, or 0 for no limit
}

// Merge returns a bucket that also has the added spans. If they do not fit, it evicts the channels
// that have been quiet for the longest time, and returns their number.
func (b Bucket) Merge(added map[Key]Spans, limits Limits) (merged Bucket, evicted int) {
	channels, floor := b.with(added)
	if floor == corrupt {
		return binary.AppendUvarint(nil, corrupt), 0
	}
	slices.SortFunc(channels, func(a, b channel) int {
		return cmp.Or(cmp.Compare(b.spans.Newest(), a.spans.Newest()), cmp.Compare(a.key, b.key))
	})
	body, kept := encode(channels, maxSpans, limits)
	if kept < len(channels) {
		body, kept = encode(channels, fewSpans, limits)
	}
	if kept < len(channels) {
		floor = max(floor, channels[kept].spans.Newest())
	}
	return append(binary.AppendUvarint(nil, floor), body...), len(channels) - kept
}

type channel struct {
	key   Key
	spans Spans
}

// with returns the bucket's channels with the added spans, and the bucket's floor.
func (b Bucket) with(added map[Key]Spans) (channels []channel, floor uint64) {
	unlisted := maps.Clone(added)
	floor = b.each(func(key Key, ss Spans) {
		channels = append(channels, channel{key, slices.Clone(ss).with(added[key]...)})
		delete(unlisted, key)
	})
	for key, ss := range unlisted {
		channels = append(channels, channel{key, evictedSpans(floor).with(ss...)})
	}
	return channels, floor
}

// encode shortens the channels to the given number of spans, and encodes as many as fit.
func encode(channels []channel, spans int, limits Limits) (body Bucket, n int) {
	for i := range channels {
		c := &channels[i]
		c.spans = c.spans.joinRemoved(limits.Oldest).shorten(spans, limits.Retained)
		longer := appendChannel(body, c.key, c.spans)
		if len(longer)+binary.MaxVarintLen64 > limits.Bytes {
			return body, i
		}
		body = longer
	}
	return body, len(channels)
}
