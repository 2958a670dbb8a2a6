package state

import (
	"errors"
	"strings"
	"time"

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
	done := map[string]bool{}
	return s.visitRecords(g, r.LastSeq-allowed/2, func(m *streams.Message) error {
		if done[m.Subject] {
			return nil
		}
		done[m.Subject] = true
		err := s.relocate(g, m.Subject)
		if errors.Is(err, errConflict) || errors.Is(err, errBehind) || errors.Is(err, errDamaged) || errors.Is(err, errRefused) {
			return nil // the next sweep tries again, and the other channels can still be relocated
		}
		return err
	})
}

// relocate replaces a channel's log with a base that keeps the time of its last record.
func (s *Store) relocate(g *group, subject string) error {
	tenant, _, _ := strings.Cut(subject[len(g.stored):], ".")
	if g.stream.CheckFence(tenant) != nil || s.cfg.History.Of(g.stream, tenant) != g.stream {
		return nil // the channel is moving to its tenant's own stream
	}
	_, created := g.stream.Current()
	last, err := s.fetchLast(g.stream, subject)
	if err != nil || last == nil || last.Purge { // NATS removes a purge by itself
		return err
	}
	l, _, err := s.readLog(g.stream, subject, last, created.UnixNano())
	if err != nil || l.purged {
		return err
	}
	r := l.next(s.writer, s.numbers.Add(1), nil, true)
	r.StreamCreated, r.WrittenMs = created.UnixNano(), l.written.UnixMilli()
	data, err := proto.Marshal(r)
	if err != nil {
		return err
	}
	if _, err = s.publish(g.stream, subject, data, r, &r.PreviousSeq); err == nil {
		s.count.compactions.Add(1)
	}
	return err
}

// sweepRelocated purges the relocated channels that were last written before the given time. It
// reads the whole stream, because the order of the records does not reveal them.
func (s *Store) sweepRelocated(g *group, before time.Time) error {
	return s.visitRecords(g, g.stream.End(), func(m *streams.Message) error {
		var r statev1.Record
		if proto.Unmarshal(m.Data, &r) != nil || r.WrittenMs == 0 || r.WrittenMs >= before.UnixMilli() {
			return nil
		}
		return s.reclaim(g, m.Subject, m.Seq)
	})
}

// visitRecords calls visit for the records up to a sequence number, in order. It skips the rest if a
// read fails.
func (s *Store) visitRecords(g *group, end uint64, visit func(*streams.Message) error) error {
	for after := uint64(0); after < end; {
		page := s.fetchPage(g.stream, streams.Query{Seq: after + 1, NextFor: g.stored + ">"})
		if len(page) == 0 {
			break
		}
		for i := range page {
			if after = page[i].Seq; after > end {
				break
			}
			if err := visit(&page[i]); err != nil {
				return err
			}
		}
	}
	return nil
}
