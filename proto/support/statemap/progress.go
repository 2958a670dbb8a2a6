package statemap

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	clientv1 "hawser/proto/client/v1"
	statev1 "hawser/proto/support/statemap/v1"
	"hawser/proto/support/status"
)

const (
	// MaxWriters is the number of writers whose progress a channel remembers. With progressBytes
	// each, they fit into the part of a record that is not available to keys.
	MaxWriters          = 400
	progressBytes       = 40 // upper bound on the stored size of a writer's progress
	progressMemoryBytes = 112

	minWriterBytes, maxWriterBytes = 16, 64
	// tagBytes is the part of a writer's name that subscribers see. The rest stays secret, so that
	// one anonymous client cannot use up the numbers of another.
	tagBytes = 8
)

// Error codes for numbered updates.
const (
	CodeForgotten = 412 // it is unknown whether an earlier transmission was applied
	CodeTooEarly  = 425 // the update must follow one that has not been applied
)

var (
	// ErrRepeated is returned by Plan.Add for an update that has already been applied. The sender
	// must be told that the update has succeeded.
	ErrRepeated = errors.New("statemap: the update has already been applied")
	// ErrForgotten is returned by Plan.Add for a repeated update whose outcome is unknown.
	ErrForgotten error = status.Permanent(CodeForgotten, "the channel no longer remembers this writer, so the update may or may not have been stored; read the state before you repeat it")
	// ErrTooEarly is returned by Plan.Add for an update whose predecessor has not been applied.
	ErrTooEarly error = status.Temporary(CodeTooEarly, "the preceding update has not been applied; send this update again after it")
)

// A progressTable holds the progress of the most recent writers.
type progressTable struct {
	writers []*statev1.Progress // by increasing seq; the elements are immutable
	after   uint64              // no writer of a later record has been forgotten
}

func newProgressTable(s *statev1.Snapshot) progressTable {
	if s == nil || s.ProgressAfter == nil {
		return progressTable{after: s.GetVersion()}
	}
	return progressTable{writers: slices.Clone(s.Progress), after: *s.ProgressAfter}
}

func (t *progressTable) index(id uint64) int {
	i := len(t.writers) - 1
	for i >= 0 && t.writers[i].Id != id {
		i--
	}
	return i
}

func (t *progressTable) record(seq uint64, p *statev1.Progress) {
	if i := t.index(p.GetId()); i >= 0 {
		t.writers = slices.Delete(t.writers, i, i+1)
	} else if len(t.writers) >= MaxWriters {
		t.after = max(t.after, t.writers[0].Seq)
		t.writers = slices.Delete(t.writers, 0, 1)
	}
	t.writers = append(t.writers, &statev1.Progress{Id: p.GetId(), Number: p.GetNumber(), Tag: p.GetTag(), Seq: seq})
}

// ProgressBytes returns an upper bound on the size of the writers' progress in a snapshot.
func (m *Map) ProgressBytes() int { return len(m.progress.writers) * progressBytes }

// AppliedSince returns the value of State.Applied for a message with the changes after a version.
func (m *Map) AppliedSince(version uint64) (applied []*clientv1.Applied) {
	for _, p := range slices.Backward(m.progress.writers) {
		if p.Seq <= version {
			break
		}
		if p.Tag != "" {
			applied = append(applied, &clientv1.Applied{Writer: p.Tag, Number: p.Number})
		}
	}
	return applied
}

// VersionAfter returns the version for the response to a repeated update. It is that of the writer's
// last update. The current version would let an if_position overlook the changes of other writers.
func (m *Map) VersionAfter(u *clientv1.Update, w Writer) uint64 {
	if i := m.progress.index(writerID(w.User, u.Writer)); i >= 0 {
		return min(m.progress.writers[i].Seq, m.version)
	}
	return m.version
}

func writerID(user, writer string) uint64 {
	sum := sha256.Sum256([]byte(writer + " " + user))
	return binary.BigEndian.Uint64(sum[:])
}

// nextProgress returns the progress of an update's writer after the update, or an error if the update
// must not be applied now. The result is nil for an update without a number.
func (p *Plan) nextProgress(u *clientv1.Update, w Writer) (*statev1.Progress, error) {
	if u.Writer == "" {
		return nil, nil
	}
	id := writerID(w.User, u.Writer)
	var last *statev1.Progress
	if i := p.progress.index(id); i >= 0 {
		last = p.progress.writers[i]
	} else if i := p.base.progress.index(id); i >= 0 {
		last = p.base.progress.writers[i]
	}
	var sentAfter uint64
	if u.RetrySince.GetIncarnation() == p.options.Epoch {
		sentAfter = u.RetrySince.GetSeq()
	}
	switch {
	case u.Number <= last.GetNumber():
		return nil, ErrRepeated
	case last == nil && u.RetrySince != nil && p.base.hasForgotten(sentAfter):
		return nil, ErrForgotten
	case u.After > last.GetNumber():
		return nil, ErrTooEarly
	case len(p.progress.writers) == MaxWriters:
		return nil, ErrPlanFull
	}
	next := &statev1.Progress{Id: id, Number: u.Number, Tag: last.GetTag()}
	if slices.ContainsFunc(u.Ops, func(op *clientv1.Operation) bool { return op.Op == OpIncrement || op.Op == OpAppend }) {
		next.Tag = u.Writer[:tagBytes]
	}
	return next, nil
}

// hasForgotten reports whether the Map may have forgotten the writer of a record after the given version.
func (m *Map) hasForgotten(version uint64) bool {
	hasRestarted := version > 0 && (version < m.start || m.version == 0) // the record of the purge has been dropped
	return version < m.progress.after || hasRestarted
}

func validateNumbering(u *clientv1.Update) error {
	isInvalid := func(r rune) bool {
		return r != '-' && r != '_' && (r < '0' || r > '9') && (r < 'a' || r > 'z') && (r < 'A' || r > 'Z')
	}
	switch n := len(u.Writer); {
	case n == 0 && u.Number == 0 && u.After == 0 && u.RetrySince == nil:
		return nil
	case n < minWriterBytes || n > maxWriterBytes || strings.ContainsFunc(u.Writer, isInvalid):
		return fmt.Errorf("writer must consist of %d to %d letters, digits, hyphens or underscores", minWriterBytes, maxWriterBytes)
	case u.Number <= u.After:
		return errors.New(`number must be at least 1, and greater than "after"`)
	case len(u.RetrySince.GetIncarnation()) > maxEpochBytes:
		return errors.New("retry_since is not a position that the server has sent")
	}
	return nil
}
