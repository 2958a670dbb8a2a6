package history

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/streams"
)

// A message that a limit has removed gets no tombstone. After a crash, NATS finds it in its files again, and keeps it if
// the limit has been raised since. A stream therefore lists its raises, from which a floorSearch recognizes such messages.

// metadataRaises is the metadata key for that list. Its value has "<time> <limit> <first> <last>" for each raise,
// separated by commas. See the type raise.
const metadataRaises = "hawser.raises"

// A raise describes a stream just before one of its limits was raised.
type raise struct {
	at          int64  // in Unix nanoseconds
	limit       int64  // messages per channel
	first, last uint64 // sequence numbers
}

// mayFollow reports whether the raise may have happened after m was stored. Sequence numbers cannot tell, because a
// stream reuses them after a loss.
func (r raise) mayFollow(m *streams.Message) bool {
	return storedAt(m.Time).Before(time.Unix(0, r.at).Add(2 * maxClockSkew))
}

// raises lists the raises of a stream, oldest first. It is immutable.
type raises []raise

// raisesOf includes the raise that releases up to 0.7.0 recorded without sequence numbers.
func raisesOf(c jetstream.StreamConfig) raises {
	all, old := parseRaises(c), raisedLimitOf(c)
	if old.from > 0 {
		all = append(all, raise{at: time.Unix(old.at, 0).UnixNano(), limit: old.from})
	}
	return all
}

func parseRaises(c jetstream.StreamConfig) (all raises) {
	for text := range strings.SplitSeq(c.Metadata[metadataRaises], ",") {
		var r raise
		if _, err := fmt.Sscan(text, &r.at, &r.limit, &r.first, &r.last); err == nil && r.limit > 0 {
			all = append(all, r)
		}
	}
	return all
}

// latest returns the time of the latest raise, or 0.
func (rs raises) latest() (at int64) {
	for _, r := range rs {
		at = max(at, r.at)
	}
	return at
}

// mayHaveRestored reports whether an earlier limit may have removed m. count is the number of the channel's messages
// from m onward.
func (rs raises) mayHaveRestored(m *streams.Message, count int) bool {
	return slices.ContainsFunc(rs, func(r raise) bool { return (m.Seq < r.first || int64(count) > r.limit) && r.mayFollow(m) })
}

// withRaise records in want that it raises a limit of have. It drops the raises that are no longer needed.
func withRaise(have, want jetstream.StreamConfig, state jetstream.StreamState) jetstream.StreamConfig {
	isRaised := func(from, to int64) bool { return from > 0 && (to > from || to <= 0) }
	if have.MaxMsgsPerSubject <= 0 || !isRaised(have.MaxMsgsPerSubject, want.MaxMsgsPerSubject) &&
		!isRaised(int64(have.MaxAge), int64(want.MaxAge)) && !isRaised(have.MaxBytes, want.MaxBytes) {
		return want
	}
	all, first := parseRaises(have), state.FirstSeq
	if len(all) > 0 { // a crash may have moved the stream's start backward
		first = max(first, all[len(all)-1].first)
	}
	all = append(all, raise{time.Now().UnixNano(), have.MaxMsgsPerSubject, first, state.LastSeq})
	var texts []string
	for i, lowest := len(all)-1, int64(math.MaxInt64); i >= 0; i-- {
		if r := all[i]; r.limit < lowest { // a later raise from the same or a lower limit hides at least as much
			lowest, texts = r.limit, append(texts, fmt.Sprintf("%d %d %d %d", r.at, r.limit, r.first, r.last))
		}
	}
	slices.Reverse(texts)
	return withMetadata(withRaisedLimit(have, want), metadataRaises, strings.Join(texts, ","))
}
