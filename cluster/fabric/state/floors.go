package state

import (
	"cmp"
	"context"
	"maps"
	"strings"

	"golang.org/x/sync/errgroup"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/streams"
	statev1 "hawser/proto/support/statemap/v1"
)

// The floor of a purged channel or a removed tenant must last for as long as nats-server can restore an earlier record,
// and no node can tell which bytes the files of every replica still have. The leader node therefore replaces such
// floors with the floor of the whole stream. It relocates everything before them, raises the stream's floor to the
// first sequence number that is left, and only then drops them. See "State channels" in ../DESIGN.md.

const (
	// floorShare is the part of a stream's bytes that floors may take before they are dropped, which can require
	// rewriting the whole stream. They are not even counted until the stream has that part of its subjects.
	floorShare = 1.0 / 32
	// maxFloorBytes exceeds the size of every floor's record.
	maxFloorBytes = 128
	// parallelFloors is the number of floors that are relocated or dropped at once.
	parallelFloors = 16
)

// A floorList has the floors that the leader node has found in one stream, other than the stream's own.
type floorList struct {
	epoch     string
	after     uint64 // sequence number of the last record that has been examined
	bySubject map[string]listedFloor
	// target is the first sequence number that the relocation must reach, or 0. It is not raised until then, so that a
	// channel that cannot be relocated does not make every sweep rewrite the stream.
	target uint64
}

type listedFloor struct {
	seq, floor uint64
	bytes      int
}

// decodePurge returns nil unless a message is a floor.
func decodePurge(m *streams.Message) *record {
	if len(m.Data) > maxFloorBytes {
		return nil
	}
	if r, err := decodeMessage(m); err == nil && r.Purge {
		return r
	}
	return nil
}

// fetchAboveFloors returns a subject's last message, and the sequence number below which the floors of its stream and
// its tenant have invalidated all records. The message has the sequence number 0 if there is none.
func (s *Store) fetchAboveFloors(stream *history.Stream, subject string, isThorough bool) (last streams.Message, floor uint64, err error) {
	stored, _ := stream.StateSubjects()
	tenant, _, isChannel := strings.Cut(strings.TrimPrefix(subject, stored), ".")
	ofStream, ofTenant := stream.FloorSubjects(tenant)
	q := streams.Query{MultiLast: []string{subject}, IsThorough: isThorough}
	if isChannel {
		q.MultiLast = append(q.MultiLast, ofStream, ofTenant)
	}
	q.Batch = len(q.MultiLast)
	found, err := s.cfg.History.ReadFromLeader(s.ctx, stream, q)
	if err != nil {
		return last, 0, err
	}
	var count uint64
	for _, m := range found {
		if m.Subject == subject {
			last = m
		}
		if m.Subject == ofStream || m.Subject == ofTenant {
			r := stream.DecodeFloor(m.Data)
			floor, count = max(floor, min(m.Seq, r.GetFloor())), max(count, r.GetFloorCount())
		}
	}
	if isChannel || subject == ofStream {
		stream.SetFloorCount(count)
	}
	return last, floor, nil
}

// fetchStreamFloor returns the record with a stream's floor, or nil if it has no valid one, and the last sequence
// number of that record's subject. It also updates the stream's count of floors.
func (s *Store) fetchStreamFloor(stream *history.Stream) (r *statev1.Record, seq uint64, err error) {
	subject, _ := stream.FloorSubjects("")
	m, _, err := s.fetchAboveFloors(stream, subject, false)
	return stream.DecodeFloor(m.Data), m.Seq, err
}

// sweepFloors counts the floors of a stream, and drops them once they take the given share of it. It stops relocating
// and dropping when ctx is done.
func (s *Store) sweepFloors(ctx context.Context, g *group, l *floorList, share float64) error {
	own, _, err := s.fetchStreamFloor(g.stream)
	if err != nil {
		return err
	}
	if r := g.stream.Report(); r.Messages > 0 && r.FirstSeq < own.GetFloor() { // NATS may have restored records
		if err := s.removeReplaced(g.stream, "", own.GetFloor()); err != nil {
			return err
		}
	}
	if own.GetFloorCount() == 0 && g.stream.SubjectsUsed() < share {
		return nil
	}
	if err := s.listFloors(g, l); err != nil {
		return err
	}
	if err := s.storeStreamFloor(g, l, 0); err != nil {
		return err
	}
	bytes, highest := 0, uint64(0)
	for _, f := range l.bySubject {
		bytes, highest = bytes+f.bytes, max(highest, f.floor)
	}
	if l.target == 0 && float64(bytes) >= share*float64(g.stream.MaxBytes()) {
		l.target = highest
	}
	if l.target == 0 {
		return nil
	}
	if err := s.relocateUpTo(ctx, g, l.target-1); err != nil {
		return err
	}
	return s.dropFloors(ctx, g, l)
}

// listFloors brings the list up to the end of the stream.
func (s *Store) listFloors(g *group, l *floorList) error {
	epoch, end, err := s.checkStream(g.stream)
	if err != nil {
		return err
	}
	if epoch != l.epoch {
		*l = floorList{epoch: epoch, bySubject: map[string]listedFloor{}}
	}
	ofStream, _ := g.stream.FloorSubjects("")
	return s.visitRecords(s.ctx, g, l.after, end, func(m *streams.Message) error {
		l.after = m.Seq
		r := decodePurge(m)
		if r == nil || m.Subject == ofStream {
			delete(l.bySubject, m.Subject)
			return nil
		}
		if !g.isChannel(m.Subject) {
			maps.DeleteFunc(l.bySubject, func(subject string, f listedFloor) bool {
				return f.seq < r.Floor && strings.HasPrefix(subject, m.Subject+".")
			})
		}
		l.bySubject[m.Subject] = listedFloor{seq: r.seq, floor: r.floor(), bytes: len(m.Subject) + r.bytes}
		return nil
	})
}

// dropFloors raises the stream's floor to its first record, and removes the floors that this makes redundant.
func (s *Store) dropFloors(ctx context.Context, g *group, l *floorList) error {
	if err := s.listFloors(g, l); err != nil { // the relocation has changed their sequence numbers
		return err
	}
	// The stream's state alone would not do, because a damaged replica can have lost its first records.
	oldest, err := s.cfg.History.ReadFromLeader(s.ctx, g.stream, streams.Query{Seq: 1, NextFor: g.stored + ">", Batch: 1})
	if err != nil || len(oldest) == 0 {
		return err
	}
	first := min(oldest[0].Seq, g.stream.Report().FirstSeq)
	if err := s.storeStreamFloor(g, l, first); err != nil {
		return err
	}
	removals, failed := errgroup.WithContext(ctx)
	removals.SetLimit(parallelFloors)
	var dropped []string
	for subject, f := range l.bySubject {
		if f.floor <= first && failed.Err() == nil {
			dropped = append(dropped, subject)
			removals.Go(func() error { return s.removeReplaced(g.stream, subject, f.seq+1) })
		}
	}
	if err := removals.Wait(); err != nil {
		*l = floorList{} // the next sweep finds out which floors are left
		return err
	}
	for _, subject := range dropped {
		delete(l.bySubject, subject)
	}
	if first >= l.target && ctx.Err() == nil {
		l.target = 0
	}
	return s.storeStreamFloor(g, l, first)
}

// storeStreamFloor raises the floor of a stream to at least the given sequence number, and stores the number of
// its other floors. It writes nothing if neither has changed.
func (s *Store) storeStreamFloor(g *group, l *floorList, floor uint64) error {
	have, seq, err := s.fetchStreamFloor(g.stream)
	floor, count := max(floor, have.GetFloor()), uint64(len(l.bySubject))+1
	if err != nil || floor == have.GetFloor() && count == cmp.Or(have.GetFloorCount(), 1) {
		return err
	}
	r := s.newPurge(g.stream)
	r.Floor, r.FloorCount = floor, count
	if epoch, _ := g.stream.Current(); epoch != l.epoch { // the floor would invalidate records that have reused its numbers
		return errBehind
	}
	subject, _ := g.stream.FloorSubjects("")
	if err = s.publishRecord(g.stream, subject, r, &seq); err == nil {
		g.stream.SetFloorCount(count)
	}
	return err
}

// isChannel reports whether a subject belongs to a channel, and not to the floor of the stream or of a tenant.
func (g *group) isChannel(subject string) bool { return strings.Contains(subject[len(g.stored):], ".") }
