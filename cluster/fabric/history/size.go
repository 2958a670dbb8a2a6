package history

import (
	"fmt"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/status"
)

// NATS accepts a message that is larger than its stream, and then enforces the stream's limit by
// removing every message, including the new one. Such a publication must be refused instead.

const (
	// storageOverhead covers what NATS stores in addition to the headers and the payload: the
	// subject, which can hold a channel name of 765 bytes after escaping, and 34 bytes of framing.
	storageOverhead = 1 << 10
	messageFraming  = 34
	// maxNATSPayload is the highest max_payload that nats-server accepts by default.
	maxNATSPayload = 64 << 20
)

// CheckSize returns an error if the stream cannot hold a publication whose headers and payload
// have n bytes.
func (s *Stream) CheckSize(n int) *status.Error {
	size, limit := int64(n)+storageOverhead, s.limit.Load()
	if size > limit {
		owner := "channel rule's"
		if limit < s.Class().MaxBytes() {
			owner = "tenant's"
		}
		return &status.Error{Code: status.CodeTooLarge,
			Message: fmt.Sprintf("the publication needs up to %d bytes of storage, which exceeds the %s limit of %d bytes (history_bytes)", size, owner, limit)}
	}
	if s.own == nil || size <= firstReservation {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if room := s.capacity(); size > room {
		return status.Unavailable(fmt.Sprintf("the publication needs up to %d bytes of storage, but NATS can reserve only %d bytes for the tenant's history", size, room))
	}
	return nil
}

// withSizeLimit makes NATS apply the rule of CheckSize, because backends can publish to a shared
// stream without passing through a node. It keeps a lower limit that the operator has set.
func withSizeLimit(have, want jetstream.StreamConfig) jetstream.StreamConfig {
	if hasDerivedSizeLimit(have) {
		want.MaxMsgSize = -1
	}
	if most := want.MaxBytes - storageOverhead; most < maxNATSPayload && (want.MaxMsgSize <= 0 || int64(want.MaxMsgSize) > most) {
		want.MaxMsgSize = int32(most)
	}
	return want
}

// hasDerivedSizeLimit reports whether withSizeLimit has set the stream's limit for one message.
func hasDerivedSizeLimit(c jetstream.StreamConfig) bool {
	return c.MaxMsgSize > 0 && int64(c.MaxMsgSize) == c.MaxBytes-storageOverhead
}
