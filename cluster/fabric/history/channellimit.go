package history

import "time"

// NATS keeps an entry in memory for every channel in a stream, so clients that may publish
// to arbitrary channel names could exhaust the server's memory. To prevent this, clients
// can publish only to existing channels once a stream contains Class.HistoryChannels channels.

// MaxChannelLookups is the maximum number of publications per stream that can wait while
// the node checks whether their channels exist. Further publications fail with
// ErrPublishFull. If edge.max_message_bytes is 64 KiB, the waiting publications use up to
// 64 MiB.
const MaxChannelLookups = 1024

// BeginChannelLookup reports whether the caller must verify that a channel exists before
// storing a client's publication in it. A lookup is necessary if the stream is at its
// channel limit. It is also necessary while other lookups are pending, to keep publications
// in order. If the result is true, the caller must call EndChannelLookup.
func (s *Stream) BeginChannelLookup() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	full := s.Class().HistoryChannels > 0 && s.info.NumSubjects >= uint64(s.Class().HistoryChannels)
	if full || s.lookups > 0 {
		s.lookups++
		return true
	}
	s.recountIfFilling()
	return false
}

// recountPause is the minimum time between two counts of the channels in a stream. Clients
// can exceed Class.HistoryChannels by the number of channels that they create in this time.
const recountPause = 100 * time.Millisecond

// recountIfFilling counts a publication that may create a channel. It schedules an early
// stream check if there have been enough such publications to reach the channel limit. The
// caller must hold mu.
func (s *Stream) recountIfFilling() {
	s.uncounted++
	if s.Class().HistoryChannels == 0 || s.info.NumSubjects+s.uncounted < uint64(s.Class().HistoryChannels) {
		return
	}
	if now := s.now(); s.problem == nil && now.Sub(s.recountedAt) >= recountPause {
		s.recountedAt = now
		s.wake()
	}
}

// EndChannelLookup ends a lookup that was started by BeginChannelLookup.
func (s *Stream) EndChannelLookup() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lookups--
}

// HasTooManyLookups reports whether the number of publications waiting for a channel lookup
// exceeds MaxChannelLookups.
func (s *Stream) HasTooManyLookups() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lookups > MaxChannelLookups
}
