package history

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
)

// A classTable holds the current classes. It is immutable.
type classTable struct {
	classes Classes
	streams []*Stream // indexed like classes; nil for a class without a stream
}

// A rule is what this node's classes require of the streams of one class. It is immutable.
type rule struct {
	Class
	indirect bool     // see Classes.IsIndirect
	excluded []string // see metadataExcluded
	// keepsDirect makes a stream that becomes indirect listen on hw.pub too, until EndOverlap is called.
	keepsDirect bool
}

func (cs Classes) ruleOf(i int) *rule {
	return &rule{Class: cs[i], indirect: cs.IsIndirect(i), excluded: cs.excludedFrom(i)}
}

// Class returns the stream's current class, which must not be modified. Its kind and its pattern never change.
func (s *Stream) Class() *Class { return &s.rule.Load().Class }

// SetClasses replaces the classes, and reports whether a stream has lost its class. It does not block.
// Calls must not overlap with each other or with EndOverlap, which must follow.
func (h *History) SetClasses(classes Classes) (hasObsolete bool) {
	if h == nil {
		return false
	}
	all, obsolete := &h.tenants, h.All()
	t := &classTable{classes, make([]*Stream, len(classes))}
	var added []*Stream
	for i, class := range classes {
		if !class.HasStream() {
			continue
		}
		j := slices.IndexFunc(obsolete, func(s *Stream) bool {
			return s.Name == class.StreamName(h.cfg.Prefix) && s.Class().Pattern == class.Pattern
		})
		if j < 0 {
			t.streams[i] = h.newSharedStream(classes, i)
			t.streams[i].applied.Store(nil)
			added = append(added, t.streams[i])
			continue
		}
		t.streams[i] = obsolete[j]
		t.streams[i].setRule(classes.ruleOf(i))
		obsolete = slices.Delete(obsolete, j, j+1)
	}
	all.mu.Lock()
	h.table.Store(t)
	for _, s := range added {
		h.startStream(all.ctx, s)
	}
	for _, s := range obsolete {
		s.removed.Store(true)
	}
	for key, s := range all.open {
		if key.shared.removed.Load() {
			delete(all.open, key)
			obsolete = append(obsolete, s)
		}
	}
	all.mu.Unlock()
	for _, s := range obsolete {
		h.stopStream(s, status.ErrRuleChanging)
	}
	h.UpdateTenants() // applies the new limits
	return len(obsolete) > 0
}

func (s *Stream) setRule(next *rule) {
	if old := s.rule.Load(); old.Class != next.Class || old.indirect != next.indirect || !slices.Equal(old.excluded, next.excluded) {
		next.keepsDirect = next.indirect && !s.IsIndirect()
		s.limit.Store(next.MaxBytes())
		s.rule.Store(next)
	}
}

// CheckOverlap is like CheckApplied, but only for the streams that are becoming indirect. They are
// ready when they listen on both of their subjects.
func (h *History) CheckOverlap() error {
	return checkApplied(slices.DeleteFunc(h.All(), func(s *Stream) bool { return !s.rule.Load().keepsDirect }))
}

// EndOverlap makes the streams that have become indirect stop listening on hw.pub.
func (h *History) EndOverlap() {
	for _, s := range h.All() {
		if next := *s.rule.Load(); next.keepsDirect {
			next.keepsDirect = false
			s.rule.Store(&next)
		}
	}
}

// CheckApplied returns an error if a stream has not been found to have the configuration that
// SetClasses gave it. It schedules a check of each such stream, and does not block.
func (h *History) CheckApplied() error { return checkApplied(h.allWithTenants()) }

func checkApplied(all []*Stream) (first error) {
	for _, s := range all {
		if s.applied.Load() == s.rule.Load() {
			continue
		}
		if s.wake(); first == nil {
			first = cmp.Or(s.Report().Err, fmt.Errorf("stream %s has its earlier configuration; %w to update it", s.Name, streams.ErrAwaitsLeader))
		}
	}
	return first
}

// isInEffect reports whether the stream's configuration follows a rule.
func (s *Stream) isInEffect(r *rule, c jetstream.StreamConfig) bool {
	switch {
	case r.Replicas > 0 && c.Replicas != r.Replicas:
		return false
	case r.IsState():
		return s.own != nil || c.MaxBytes >= r.MaxBytes() // a lower limit waits until the contents fit
	case c.MaxMsgsPerSubject != int64(r.HistoryMessages) || c.MaxAge != r.MaxAge() || !slices.Equal(splitLines(c.Metadata[metadataExcluded]), r.excluded):
		return false
	case s.own != nil:
		return c.MaxBytes <= r.MaxBytes()
	}
	return c.MaxBytes == r.MaxBytes() && (!r.indirect || s.isIndirectIn(c) && (r.keepsDirect || !s.isDirectIn(c)))
}

// RetireObsolete retires the streams that have no class. Any node but the leader only returns an
// error if a shared stream has yet to be retired.
func (h *History) RetireObsolete(ctx context.Context) error {
	if err := h.retirer.retireStreams(ctx, h.api); err != nil || !h.HasTenants() || !h.cfg.IsLeader() {
		return err
	}
	return h.reviewStreams(ctx)
}
