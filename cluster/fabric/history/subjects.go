package history

import (
	"slices"
	"strings"

	"hawser/proto/names"
)

// A direct stream listens on the hw.pub subjects of its channels. That is impossible if
// NATS cannot express the class's pattern, or if some of the subjects belong to the stream
// of an earlier class. Such a class has an indirect stream, which listens on an internal
// subject and rewrites it to hw.pub before it stores a message. Both kinds of stream
// therefore store the same subjects and are read in the same way, and a stream keeps its
// messages when it changes from one kind to the other.

// SubjectFilter returns the subject tokens that match all channels of the class. If exact
// is false, they also match other channels.
func (c Class) SubjectFilter() (filter string, exact bool) {
	filter, exact = names.SubjectFilter(c.Pattern)
	tokens := strings.Split(filter, ".")
	// In a subject mapping, NATS reads "$1" and "{{...}}" as placeholders, which cannot be
	// escaped.
	if i := slices.IndexFunc(tokens, func(t string) bool { return t[0] == '$' || strings.Contains(t, "{{") }); i >= 0 {
		return strings.Join(append(tokens[:i], ">"), "."), false
	}
	return filter, exact
}

// IsIndirect reports whether class i has an indirect stream.
func (cs Classes) IsIndirect(i int) bool {
	if !cs[i].IsHistory() {
		return false
	}
	_, exact := cs[i].SubjectFilter()
	return !exact || cs[i].IsDiverted() || slices.ContainsFunc(cs[:i], func(c Class) bool {
		takesPublications := c.IsHistory() || c.IsDiverted()
		return takesPublications && names.Overlap(c.Pattern, cs[i].Pattern)
	})
}

// IndirectPrefix returns the prefix that replaces "hw.pub." in the subjects of the class's
// stream if that stream is indirect.
func (c Class) IndirectPrefix(prefix string) string {
	return indirectRoot(prefix) + c.streamToken() + "."
}

// isIndirectSubject reports whether a shared indirect stream listens on the subject.
func isIndirectSubject(prefix, subject string) bool {
	return strings.HasPrefix(subject, indirectRoot(prefix))
}

func indirectRoot(prefix string) string { return "_" + prefix + ".store." }

// IsIndirect reports whether the stream listens only on an internal subject. All history streams do
// so after a tenant has been registered.
func (s *Stream) IsIndirect() bool {
	found := s.layout.Load()
	isKnownDirect := found != nil && found.direct
	listensOnlyOnIntake := s.listensOnIntake() && !isKnownDirect
	return listensOnlyOnIntake || s.separated.Load()
}

// PublishSubject converts the hw.pub subject of a channel to the subject on which the
// stream receives that channel's publications in a cluster without tenants.
func (s *Stream) PublishSubject(subject string) string {
	if !s.listensOnIntake() {
		return subject
	}
	return s.intake + strings.TrimPrefix(subject, s.prefix+".pub.")
}

// SeparatedSubject is like PublishSubject, but for a cluster with tenants. The caller must
// confirm the publication with ConfirmWrite.
func (s *Stream) SeparatedSubject(subject string) string {
	return s.separatedIntake() + strings.TrimPrefix(subject, s.prefix+".pub.")
}

// separatedIntake returns the prefix of the stream's subjects in a cluster with tenants. For a
// shared stream it differs from intake, so that a node or a subject mapping that is unaware of
// tenants cannot reach the stream.
func (s *Stream) separatedIntake() string {
	if s.shared != nil {
		return s.intake
	}
	return strings.TrimSuffix(s.intake, ".") + tenantSeparator + "."
}

// HasDirectStream reports whether a direct stream listens on the channel's hw.pub subject,
// even if the channel belongs to an earlier class without history.
func (h *History) HasDirectStream(channel string) bool {
	return h != nil && slices.ContainsFunc(h.table.Load().streams, func(s *Stream) bool {
		return s != nil && s.Class().IsHistory() && !s.IsIndirect() && names.Match(s.Class().Pattern, channel)
	})
}

// Mixed reports whether the subjects of class i may also carry the publications of a class
// that has the opposite History setting. This is the case if the pattern overlaps the
// pattern of such an earlier class, or if NATS cannot express the pattern.
// Classes that have PubOnly set or are diverted are disregarded.
func (cs Classes) Mixed(i int) bool {
	if cs[i].PubOnly || cs[i].IsDiverted() {
		return false
	}
	isOpposite := func(c Class) bool {
		isDisregarded := c.IsState() || c.PubOnly || c.IsDiverted() // state channels have no publications
		return !isDisregarded && c.IsHistory() != cs[i].IsHistory()
	}
	if filter, exact := cs[i].SubjectFilter(); !exact && !cs[i].IsState() {
		return slices.ContainsFunc(cs, func(c Class) bool {
			other, _ := c.SubjectFilter()
			return isOpposite(c) && names.Overlap(filter, other)
		})
	}
	return slices.ContainsFunc(cs[:i], func(c Class) bool {
		return isOpposite(c) && names.Overlap(c.Pattern, cs[i].Pattern)
	})
}

// Index returns the index of the class that applies to a channel, or -1 if there is none.
func (cs Classes) Index(channel string) int {
	return slices.IndexFunc(cs, func(c Class) bool { return names.Match(c.Pattern, channel) })
}

// Forwards reports whether publications sent to the wrong subject for a channel are certain
// to reach its subscribers when NATS is external. See Fabric.Forwards.
func (cs Classes) Forwards(channel string) bool {
	i := cs.Index(channel)
	return i >= 0 && !cs.Mixed(i) && !cs[i].PubOnly
}
