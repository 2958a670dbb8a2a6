package state

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	"hawser/cluster/fabric/streams"
	statev1 "hawser/proto/support/statemap/v1"
)

// nats-server writes a tombstone for each record that a base removes. Compaction keeps a tombstone
// for as long as the removed record's file has both an earlier and a later record (see
// compactWithFloor in filestore.go). The records of quiet channels would therefore make a stream
// grow with every update of its busy channels. The leader node relocates quiet channels, which
// means that it writes a new base at the end of the stream.

const (
	tombstoneBytes = 30 // emptyRecordLen in nats-server
	// minTombstones is the number of tombstones, 4 MiB, that any stream may have.
	minTombstones = (4 << 20) / tombstoneBytes
	// scansPerAge is how often within Class.MaxAge the leader looks for relocated channels that
	// have been abandoned.
	scansPerAge = 64
)

// relocateQuiet relocates the oldest channels if the stream may have too many tombstones. The
// allowance grows with the stream's size, which limits the rewriting per update.
func (s *Store) relocateQuiet(g *group, least uint64) error {
	r := g.stream.Report()
	allowed := least + r.Bytes/2/tombstoneBytes
	if g.stream.Class().IsInMemory() || r.Messages == 0 || r.LastSeq-r.FirstSeq+1 <= r.Messages+allowed {
		return nil
	}
	return s.relocateUpTo(s.ctx, g, r.LastSeq-allowed/2)
}

// relocateUpTo relocates the subjects that have records up to a sequence number, until ctx is done.
func (s *Store) relocateUpTo(ctx context.Context, g *group, end uint64) error {
	relocate := func(subject string) error {
		err := s.relocate(g, subject)
		if errors.Is(err, errDamaged) {
			tenant, channel := splitSubject(subject[len(g.stored):])
			s.logDamage(g.stream, tenant, channel)
		}
		if errors.Is(err, errConflict) || errors.Is(err, errBehind) || errors.Is(err, errDamaged) || errors.Is(err, errRefused) {
			return nil // the next sweep tries again, and the other channels can still be relocated
		}
		return err
	}
	floors, ctx := errgroup.WithContext(ctx)
	floors.SetLimit(parallelFloors)
	done := map[string]bool{}
	err := s.visitRecords(ctx, g, 0, end, func(m *streams.Message) error {
		if done[m.Subject] {
			return nil
		}
		done[m.Subject] = true
		if decodePurge(m) == nil { // several large bases at once could use up the reserve of a full stream
			return relocate(m.Subject)
		}
		floors.Go(func() error { return relocate(m.Subject) })
		return nil
	})
	return cmp.Or(floors.Wait(), err)
}

// relocate replaces a subject's log with a base that keeps the time of its last record, or with a copy of its floor.
func (s *Store) relocate(g *group, subject string) error {
	last, err := s.fetchLast(g.stream, subject, true)
	if err != nil || last == nil || g.isChannel(subject) && s.isLeaving(g, subject) {
		return err
	}
	_, created := g.stream.Current()
	if last.Purge {
		r := last.Record
		r.Writer, r.Number = s.writer, s.numbers.Add(1)
		if g.isChannel(subject) {
			r.Floor, r.StreamCreated = last.floor(), created.UnixNano()
		}
		return s.publishRecord(g.stream, subject, r, &last.seq)
	}
	l, _, err := s.readLog(g.stream, subject, last, created.UnixNano())
	if err != nil || l.purged {
		return err
	}
	r := l.next(s.writer, s.numbers.Add(1), nil, true)
	r.StreamCreated, r.WrittenMs = created.UnixNano(), l.written.UnixMilli()
	if err = s.publishRecord(g.stream, subject, r, &r.PreviousSeq); err == nil {
		s.count.compactions.Add(1)
	}
	return err
}

// isLeaving reports whether a channel may be moving to its tenant's own stream, whose mirror could miss a relocated record.
func (s *Store) isLeaving(g *group, subject string) bool {
	tenant, _, _ := strings.Cut(subject[len(g.stored):], ".")
	current := s.cfg.History.Of(g.stream, tenant)
	if current == g.stream {
		return g.stream.CheckFence(tenant) != nil
	}
	epoch, _ := current.Current()
	return epoch == ""
}

// sweepRelocated purges the relocated channels that were last written before the given time. It
// reads the whole stream, because the order of the records does not reveal them.
func (s *Store) sweepRelocated(g *group, before time.Time) error {
	return s.visitRecords(s.ctx, g, 0, g.stream.End(), func(m *streams.Message) error {
		var r statev1.Record
		if proto.Unmarshal(m.Data, &r) != nil || r.WrittenMs == 0 || r.WrittenMs >= before.UnixMilli() {
			return nil
		}
		return s.reclaim(g, m.Subject, m.Seq)
	})
}

// visitRecords calls visit in order for the records after one sequence number and up to another. It returns early, and
// without an error, when ctx is done.
func (s *Store) visitRecords(ctx context.Context, g *group, after, end uint64, visit func(*streams.Message) error) error {
	for after < end && ctx.Err() == nil {
		page, err := s.fetchPage(g.stream, g.stored+">", after)
		if err != nil || len(page) == 0 {
			return err
		}
		for i := range page {
			if after = page[i].Seq; after > end || ctx.Err() != nil {
				break
			}
			if err := visit(&page[i]); err != nil {
				return err
			}
		}
	}
	return nil
}
