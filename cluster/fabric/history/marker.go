package history

import (
	"slices"
	"strconv"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
)

// HeaderPurge identifies a purge marker, which is an empty message that ends a channel's
// earlier history. The header's value is the number of markers that the same purge writes
// after this one. See "Purges" in DESIGN.md.
const HeaderPurge = "Hw-Purge"

// IsMarker reports whether a message with the given headers and payload is a purge marker.
func IsMarker(h nats.Header, data []byte) bool { return len(data) == 0 && h[HeaderPurge] != nil }

// readMarker records in m whether the headers are those of a purge marker.
func readMarker(h nats.Header, m *streams.Message) {
	if values := h[HeaderPurge]; len(values) > 0 {
		following, err := strconv.ParseUint(values[0], 10, 32)
		m.Marker, m.Following = err == nil && len(m.Data) == 0, uint32(following)
	}
}

// CrossesPurge reports whether the result includes a purge marker. Such a result repairs a
// gap on this node, but it does not recover a client.
func (a *FetchResult) CrossesPurge() bool {
	return slices.ContainsFunc(a.Messages, func(m streams.Message) bool { return m.Marker })
}

// skipMarkers advances from the purge marker m toward the last marker of its purge, without
// reading the markers in between. It stops when at most "within" markers follow, and calls
// done on readLoop with the marker that it has reached.
//
// The last marker is at least m.Following sequence numbers after m. A jump counts only if
// it lands on a marker, so an interrupted purge cannot make it skip later publications.
func (r *Reader) skipMarkers(s *Stream, subject string, m streams.Message, within uint32, done func(streams.Message)) {
	if m.Following <= within {
		done(m)
		return
	}
	r.queueGet(s, streams.Query{Seq: m.Seq + uint64(m.Following), NextFor: subject, Batch: 1},
		func(a streams.Response) {
			if len(a.Messages) == 0 || !a.Messages[0].Marker {
				done(m)
				return
			}
			r.skipMarkers(s, subject, a.Messages[0], within, done)
		})
}

// Oldest calls done with the sequence number of a channel's oldest message, or with 0 if the
// responding replica has none. The callback may run on any goroutine and must not block.
func (r *Reader) Oldest(s *Stream, subject string, done func(seq uint64, err *status.Error)) {
	asked := r.Do(func() {
		r.getStored(s, streams.Query{Seq: 1, NextFor: subject, Batch: 1}, nil, func(a streams.Response) {
			if len(a.Messages) == 0 {
				done(0, a.Err)
				return
			}
			done(a.Messages[0].Seq, nil)
		})
	})
	if !asked {
		done(0, status.ErrStopping)
	}
}

// MayHaveEvicted calls done with true if the byte limit may have recently removed messages of a channel whose oldest
// message is now the given marker. A crash could restore them. The callback may run on any goroutine and must not block.
func (r *Reader) MayHaveEvicted(s *Stream, subject string, marker uint64, done func(bool)) {
	if isFull, _ := s.isFullAt(0); !isFull {
		done(false)
		return
	}
	next := []streams.Message{{Seq: marker}}
	r.proveNoGap(s, subject, 0, 0, next, len(next), func(isUnused bool, _ uint64, _ *status.Error) { done(!isUnused) })
}

// MessageLimit returns the number of messages that the stream retains per channel.
func (v CheckResult) MessageLimit() int64 { return v.maxMessages }
