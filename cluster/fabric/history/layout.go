package history

import (
	"slices"
	"strings"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/proto/names"
)

// A layout is the part of a shared stream's configuration that depends on the other classes. The
// leader node's classes determine it. While those differ from this node's, the node follows the
// layout that it finds, so that the channels on which both agree keep working.
type layout struct {
	indirect bool
	excluded []string // see metadataExcluded
}

// recordLayout stores the layout that a check has found.
func (s *Stream) recordLayout(c jetstream.StreamConfig) {
	if s.shared != nil || !s.Class.IsHistory() {
		return
	}
	found := &layout{indirect: s.indirect, excluded: strings.FieldsFunc(c.Metadata[metadataExcluded], func(r rune) bool { return r == '\n' })}
	if c.Metadata[metadataTenants] == "" {
		found.indirect = c.SubjectTransform != nil
	}
	if found.indirect == s.indirect && slices.Equal(found.excluded, s.excluded) {
		found = nil
	}
	before := s.foreign.Swap(found)
	if (before == nil) != (found == nil) || before != nil && before.indirect != found.indirect {
		s.onRouting()
	}
}

// wantsIndirect reports whether the stream, which has the given configuration, is expected to be
// indirect in a cluster without tenants.
func (s *Stream) wantsIndirect(have jetstream.StreamConfig) bool {
	if s.keeper.IsLeader() {
		return s.indirect
	}
	return have.SubjectTransform != nil
}

// listensOnIntake reports whether the stream is indirect in a cluster without tenants.
func (s *Stream) listensOnIntake() bool {
	if found := s.foreign.Load(); found != nil {
		return found.indirect
	}
	return s.indirect
}

// HasForeignLayout reports whether a shared stream was last configured by a leader node whose
// classes differ from this node's.
func (h *History) HasForeignLayout() bool {
	return h != nil && slices.ContainsFunc(h.All(), func(s *Stream) bool { return s.foreign.Load() != nil })
}

// IsExcluded reports whether this node would store a channel in a stream from which the leader
// node's classes exclude it.
func (h *History) IsExcluded(channel string) bool {
	s := h.Find(channel)
	if s == nil {
		return false
	}
	found := s.foreign.Load()
	return found != nil && slices.ContainsFunc(found.excluded, func(pattern string) bool { return names.Match(pattern, channel) })
}

// IsDirectNow reports whether a subject is the intake of a stream that this node's classes make
// indirect, but that is currently direct.
func (h *History) IsDirectNow(subject string) bool {
	return h != nil && slices.ContainsFunc(h.All(), func(s *Stream) bool { return !s.IsIndirect() && strings.HasPrefix(subject, s.intake) })
}
