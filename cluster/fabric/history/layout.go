package history

import (
	"reflect"
	"slices"
	"strings"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/proto/names"
)

// A layout is the part of a shared stream's configuration that depends on the other classes. The
// leader node's classes determine it. While those differ from this node's, the node follows the
// layout that it finds, so that the channels on which both agree keep working.
type layout struct {
	indirect, direct bool     // both are true while a direct stream is becoming indirect at run time
	excluded         []string // see metadataExcluded
}

// recordLayout stores the layout that a check has found.
func (s *Stream) recordLayout(c jetstream.StreamConfig) {
	if s.shared != nil || !s.Class().IsHistory() {
		return
	}
	found := &layout{indirect: s.rule.Load().indirect, excluded: splitLines(c.Metadata[metadataExcluded])}
	if c.Metadata[metadataTenants] == "" {
		found.indirect, found.direct = s.isIndirectIn(c), s.isDirectIn(c)
	}
	if before := s.layout.Swap(found); !reflect.DeepEqual(before, found) {
		s.onRouting()
	}
}

func splitLines(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == '\n' })
}

func (s *Stream) directSubject() string {
	filter, _ := s.Class().SubjectFilter()
	return s.prefix + ".pub.*." + filter
}

func (s *Stream) isDirectIn(c jetstream.StreamConfig) bool {
	return slices.Contains(c.Subjects, s.directSubject())
}

func (s *Stream) isIndirectIn(c jetstream.StreamConfig) bool {
	return slices.ContainsFunc(c.Subjects, func(subject string) bool { return isIndirectSubject(s.prefix, subject) })
}

func (s *Stream) hasForeignLayout() bool {
	found, r := s.layout.Load(), s.rule.Load()
	if found == nil {
		return false
	}
	hasWrongIntake := found.indirect != r.indirect && !s.StaysIndirect()
	listensOnBoth := found.direct && found.indirect
	return hasWrongIntake || listensOnBoth || !slices.Equal(found.excluded, r.excluded)
}

// StaysIndirect reports whether the stream is indirect only because of classes that have been removed.
func (s *Stream) StaysIndirect() bool {
	return s.isVersioned() && s.listensOnIntake() && !s.rule.Load().indirect
}

// wantsIndirect reports whether the stream, which has the given configuration, is expected to be
// indirect in a cluster without tenants. With stored settings, it never becomes direct again, because
// the forwarding node could not stop at the same moment, and publications would be stored twice.
func (s *Stream) wantsIndirect(have jetstream.StreamConfig) bool {
	if s.keeper.IsLeader() {
		if s.rule.Load().indirect {
			return true
		}
		return s.isVersioned() && s.isIndirectIn(have)
	}
	return s.isIndirectIn(have)
}

// listensOnIntake reports whether the stream is indirect in a cluster without tenants.
func (s *Stream) listensOnIntake() bool {
	if found := s.layout.Load(); found != nil {
		return found.indirect
	}
	return s.shared != nil || s.rule.Load().indirect
}

// HasForeignLayout reports whether a shared stream was last configured by a leader node whose
// classes differ from this node's.
func (h *History) HasForeignLayout() bool {
	return h != nil && slices.ContainsFunc(h.All(), (*Stream).hasForeignLayout)
}

// IsExcluded reports whether this node would store a channel in a stream from which the leader
// node's classes exclude it.
func (h *History) IsExcluded(channel string) bool {
	s := h.Find(channel)
	if s == nil {
		return false
	}
	found := s.layout.Load()
	return found != nil &&
		slices.ContainsFunc(found.excluded, func(pattern string) bool { return names.Match(pattern, channel) })
}
