package state

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"google.golang.org/protobuf/proto"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
	"hawser/proto/support/statemap"
	statev1 "hawser/proto/support/statemap/v1"
)

const (
	ioTimeout = 2 * time.Second // for one request to NATS
	// pageTimeout is short because the leader is asked if a replica does not respond.
	pageTimeout = time.Second
	// envelopeBytes is the part of max_payload that is reserved for headers, receipts and progress.
	envelopeBytes = 24 << 10
)

// JetStream API error codes, from errors.json in nats-server.
const (
	codeWrongSequence = 10071
	codeInProcess     = 10164 // wrong last sequence, because another message for the subject is not committed yet
)

// Errors of publish after which the record has certainly not been stored.
var (
	errConflict = errors.New("another record was stored first")
	errRefused  = errors.New("the record exceeds a NATS limit")
)

// maxStateBytes returns the size limit for the state of a channel and for one record.
func (s *Store) maxStateBytes() int {
	payload := int(s.Link.Connection.MaxPayload())
	room := max(payload-envelopeBytes, payload/2)
	if !s.cfg.Embedded {
		// An external leader sends a record in base64. A leaf node closes its connection if a
		// message exceeds max_payload (see processLeafMsgArgs in nats-server).
		room = room / 4 * 3
	}
	return min(statemap.MaxBytes, room)
}

// publish stores the encoded record r and returns its sequence number. If expected is not
// nil, it must be the sequence number of the subject's last message.
func (s *Store) publish(stream *history.Stream, subject string, data []byte, r *statev1.Record, expected *uint64) (uint64, error) {
	m := &nats.Msg{Subject: subject, Data: data, Header: nats.Header{}}
	if expected != nil {
		m.Header.Set(jetstream.ExpectedLastSubjSeqHeader, strconv.FormatUint(*expected, 10))
	}
	// A rollup can delete a file before the base is on the disk, so a power loss could take the only copy of the keys.
	removesLater := r.Snapshot != nil && (r.PreviousSeq > 0 || r.GetFloor() > 0) && s.cfg.History.HasSoleReplica(stream)
	if r.Snapshot != nil && !removesLater {
		m.Header.Set(jetstream.MsgRollup, jetstream.MsgRollupSubject)
	}
	stream.BeginWrite(len(data) + recordBytes)
	defer stream.EndWrite(len(data) + recordBytes)
	if err := s.waitForRoom(stream); err != nil {
		return 0, err
	}
	var ack struct {
		Seq   uint64              `json:"seq"`
		Error *jetstream.APIError `json:"error"`
	}
	switch err := s.request(s.ctx, m, &ack); {
	case errors.Is(err, nats.ErrMaxPayload):
		return 0, errRefused
	case err != nil:
		return 0, err
	case ack.Error == nil:
		if removesLater {
			_ = s.removeReplaced(stream, subject, ack.Seq) // readers skip these records, and the next base removes them
		}
		return ack.Seq, nil
	}
	switch e := ack.Error; {
	case e.ErrorCode == codeWrongSequence || e.ErrorCode == codeInProcess:
		return 0, errConflict
	case streams.IsFull(e):
		return 0, fmt.Errorf("%w: %w", errRefused, e)
	}
	return 0, ack.Error
}

// publishRecord is like publish, but encodes the record.
func (s *Store) publishRecord(stream *history.Stream, subject string, r *statev1.Record, expected *uint64) error {
	data, err := proto.Marshal(r)
	if err == nil {
		_, err = s.publish(stream, subject, data, r, expected)
	}
	return err
}

func (s *Store) newPurge(stream *history.Stream) *statev1.Record {
	_, created := stream.Current()
	return &statev1.Record{Writer: s.writer, Number: s.numbers.Add(1), Snapshot: new(statev1.Snapshot), Purge: true, StreamCreated: created.UnixNano()}
}

func (s *Store) publishPurge(stream *history.Stream, subject string, expected *uint64) error {
	return s.publishRecord(stream, subject, s.newPurge(stream), expected)
}

// removeReplaced is like removeRecords, but first makes sure that a power loss cannot take the later records.
func (s *Store) removeReplaced(stream *history.Stream, subject string, before uint64) error {
	if err := s.syncSoleReplica(stream); err != nil {
		return err
	}
	return s.removeRecords(stream, subject, before)
}

func (s *Store) syncSoleReplica(stream *history.Stream) error {
	ctx, cancel := context.WithTimeout(s.ctx, syncTimeout)
	defer cancel()
	return s.cfg.History.SyncSoleReplica(ctx, stream)
}

// removeRecords removes the records of a subject before a sequence number, which needs no space in the stream. The
// empty subject stands for all subjects, and 0 for all sequence numbers. NATS can restore the records after a crash.
func (s *Store) removeRecords(stream *history.Stream, subject string, before uint64) error {
	body, _ := json.Marshal(jetstream.StreamPurgeRequest{Subject: subject, Sequence: before}) // the request can always be encoded
	var response struct {
		Error *jetstream.APIError `json:"error"`
	}
	if err := s.request(s.ctx, &nats.Msg{Subject: s.api + "STREAM.PURGE." + stream.Name, Data: body}, &response); err != nil || response.Error == nil {
		return err
	}
	return response.Error
}

// request sends a request and decodes the JSON response.
func (s *Store) request(ctx context.Context, m *nats.Msg, response any) error {
	ctx, cancel := context.WithTimeout(ctx, ioTimeout)
	defer cancel()
	reply, err := s.Link.Connection.RequestMsgWithContext(ctx, m)
	if err != nil {
		return streams.ExplainError(err)
	}
	if s.isDropped(reply) {
		return nats.ErrTimeout
	}
	return json.Unmarshal(reply.Data, response)
}

// fetchLast returns the last record of a subject, or nil if there is none. A caller that has no earlier result to
// compare it with must be thorough. See streams.Query.IsThorough.
func (s *Store) fetchLast(stream *history.Stream, subject string, isThorough bool) (*record, error) {
	last, floor, err := s.fetchAboveFloors(stream, subject, isThorough)
	if err == nil && last.Seq > 0 && last.Seq < floor {
		// NATS has restored the record, and would refuse a write that does not expect it.
		if err = s.removeRecords(stream, subject, floor); err == nil {
			last, floor, err = s.fetchAboveFloors(stream, subject, isThorough)
		}
	}
	switch {
	case err != nil || last.Seq == 0:
		return nil, err
	case last.Seq < floor:
		return nil, errBehind
	}
	return decodeMessage(&last)
}

// A pageSource returns the next records that match a filter after a sequence number. The result is empty only if
// the replica that has responded has no such record.
type pageSource func(stream *history.Stream, filter string, after uint64) ([]streams.Message, error)

func pageQuery(filter string, after uint64) streams.Query {
	return streams.Query{Seq: after + 1, NextFor: filter, Batch: streams.PageMessages, MaxBytes: streams.PageBytes}
}

// fetchPage is a pageSource that reads from any replica.
func (s *Store) fetchPage(stream *history.Stream, filter string, after uint64) ([]streams.Message, error) {
	ctx, cancel := context.WithTimeout(s.ctx, pageTimeout)
	defer cancel()
	page := streams.Read(ctx, s.Link.Connection, s.cfg.History.ReadSubject(stream), pageQuery(filter, after))
	return page.Messages, status.OrNil(page.Err)
}

// fetchLeaderPage is a pageSource that reads from the stream's leader.
func (s *Store) fetchLeaderPage(stream *history.Stream, filter string, after uint64) ([]streams.Message, error) {
	return s.cfg.History.ReadFromLeader(s.ctx, stream, pageQuery(filter, after))
}

// fetchEpoch returns the epoch of a stream. It waits only if the epoch must be verified.
func (s *Store) fetchEpoch(stream *history.Stream) (string, error) {
	ctx, cancel := context.WithTimeout(s.ctx, ioTimeout)
	defer cancel()
	return stream.WaitForEpoch(ctx, false)
}

// waitForRoom waits until NATS has reserved the storage for the writes that have begun.
func (s *Store) waitForRoom(stream *history.Stream) error {
	if stream.HasRoom(0) {
		return nil
	}
	ctx, cancel := context.WithTimeout(s.ctx, ioTimeout)
	defer cancel()
	return stream.WaitForRoom(ctx)
}

// checkStream returns the current epoch and the last sequence number of a stream.
func (s *Store) checkStream(stream *history.Stream) (epoch string, end uint64, err error) {
	ctx, cancel := context.WithTimeout(s.ctx, ioTimeout)
	defer cancel()
	epoch, err = stream.WaitForEpoch(ctx, true)
	return epoch, stream.End(), err
}
