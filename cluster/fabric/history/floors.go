package history

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"google.golang.org/protobuf/proto"

	"hawser/cluster/fabric/streams"
	statev1 "hawser/proto/support/statemap/v1"
)

// After a crash, nats-server can restore any removed record whose bytes are still in its files. Whatever deletes
// state therefore leaves a floor, which is a record that invalidates earlier records. See "State channels" in ../DESIGN.md.

// streamFloorToken takes the place of the tenant in the subject of a stream's floor. It is not a valid tenant name.
const streamFloorToken = "$floor"

// FloorSubjects returns the subjects of the floors that cover a whole state stream and one of its tenants.
func (s *Stream) FloorSubjects(tenant string) (ofStream, ofTenant string) {
	return s.intake + streamFloorToken, s.intake + tenant
}

// DecodeFloor decodes a record on one of the FloorSubjects. It returns nil if the record was written for an earlier
// stream, because its sequence numbers may have been reused.
func (s *Stream) DecodeFloor(data []byte) *statev1.Record {
	_, created := s.Current()
	r := new(statev1.Record)
	if proto.Unmarshal(data, r) != nil || r.StreamCreated != created.UnixNano() {
		return nil
	}
	return r
}

// SetFloorCount records how many subjects of a state stream have only a floor, and are therefore not channels.
func (s *Stream) SetFloorCount(n uint64) {
	if s.floors.Swap(n) > n {
		s.wake() // the last check has counted the subjects that have been dropped since
	}
}

// SubjectsUsed is like ChannelsUsed, but includes the subjects that have only a floor.
func (s *Stream) SubjectsUsed() float64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return float64(s.info.NumSubjects) / float64(s.maxStateChannels())
}

// isPurge reports whether a message of a state stream is a floor.
func (m storedMessage) isPurge() bool {
	var r statev1.Record
	return proto.Unmarshal(m.Data, &r) == nil && r.Purge
}

// purgeState deletes state records from a stream that does not serve them, and reports whether there were any. The
// filter selects one channel, or all channels of a tenant if it ends with ">". It may also have other wildcards.
func (h *History) purgeState(ctx context.Context, name, filter string) (wasFound bool, err error) {
	prefix, isTenant := strings.CutSuffix(filter, ".>")
	last, err := h.getFromLeader(ctx, name, leaderQuery{LastFor: filter})
	if last.Seq == 0 || !isTenant && last.isPurge() {
		return false, err
	}
	stream, err := h.api.Stream(ctx, name)
	if err != nil {
		return true, err
	}
	info := stream.CachedInfo()
	floor := &statev1.Record{
		Writer:        rand.Uint64() | 1,
		Snapshot:      new(statev1.Snapshot),
		Purge:         true,
		StreamCreated: streams.Created(info).UnixNano(),
	}
	end, subject := max(info.State.LastSeq, last.Seq)+1, last.Subject
	if isTenant {
		floor.Floor = end
		subject = strings.Join(strings.Split(subject, ".")[:strings.Count(prefix, ".")+1], ".")
	}
	remove := func() error {
		return stream.Purge(ctx, jetstream.WithPurgeSubject(filter), jetstream.WithPurgeSequence(end))
	}
	err = h.publishFloor(ctx, info.Config, subject, floor)
	if streams.IsFull(err) {
		if err = remove(); err == nil {
			err = h.publishFloor(ctx, info.Config, subject, floor)
		}
	}
	if err == nil && isTenant {
		err = remove()
	}
	return true, err
}

// publishFloor replaces the records of a subject with a floor, even if the stream is retired.
func (h *History) publishFloor(ctx context.Context, c jetstream.StreamConfig, subject string, floor *statev1.Record) error {
	if streams.IsRestoring(c) {
		return errors.New("the stream is being restored")
	}
	if retired := RetiredSubject(h.cfg.Prefix, c.Name); slices.Contains(c.Subjects, retired) {
		if want := withRetiredFloors(c, h.cfg.Prefix); !slices.Equal(c.Subjects, want.Subjects) {
			if _, err := h.api.UpdateStream(ctx, want); err != nil { // an earlier release has retired the stream
				return err
			}
		}
		subject = retired + strings.TrimPrefix(subject, "_"+h.cfg.Prefix)
	}
	data, err := proto.Marshal(floor)
	if err != nil {
		return err
	}
	m := &nats.Msg{Subject: subject, Data: data, Header: nats.Header{jetstream.MsgRollup: {jetstream.MsgRollupSubject}}}
	_, err = h.api.PublishMsg(ctx, m)
	return err
}

// withRetiredFloors returns the configuration of a retired state stream. Such a stream accepts floors below its
// RetiredSubject, and stores them under the subjects that it had.
func withRetiredFloors(c jetstream.StreamConfig, prefix string) jetstream.StreamConfig {
	retired := RetiredSubject(prefix, c.Name)
	c.Subjects = []string{retired, retired + ".>"}
	c.SubjectTransform = &jetstream.SubjectTransformConfig{Source: retired + ".>", Destination: "_" + prefix + ".>"}
	return c
}

// removeRestored removes a tenant's records below the floors of a shared state stream, because a mirror would copy them
// without those floors.
func (h *History) removeRestored(ctx context.Context, shared *Stream, stream jetstream.Stream, tenant string) error {
	var floor uint64
	ofStream, ofTenant := shared.FloorSubjects(tenant)
	for _, subject := range []string{ofStream, ofTenant} {
		m, err := h.getFromLeader(ctx, shared.Name, leaderQuery{LastFor: subject})
		if err != nil {
			return err
		}
		floor = max(floor, min(m.Seq, shared.DecodeFloor(m.Data).GetFloor()))
	}
	if floor == 0 {
		return nil
	}
	return stream.Purge(ctx, jetstream.WithPurgeSubject(shared.sharedSubjects(tenant)), jetstream.WithPurgeSequence(floor))
}
