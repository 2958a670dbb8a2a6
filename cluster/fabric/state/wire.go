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
	"hawser/cluster/fabric/streams"
	"hawser/proto/support/statemap"
	statev1 "hawser/proto/support/statemap/v1"
)

const (
	ioTimeout = 2 * time.Second // for one request to NATS
	// pageTimeout is short because the leader is asked if a replica does not respond.
	pageTimeout = time.Second
	// purgeLife is how long NATS keeps a purge if nothing follows it. A node that has missed
	// it finds the channel's subject empty, which has the same meaning.
	purgeLife = "1m"
	// envelopeBytes is the part of max_payload that is reserved for headers, receipts and progress.
	envelopeBytes = 24 << 10
)

// JetStream API error codes, from errors.json in nats-server.
const (
	codeNoMessage     = 10037
	codeWrongSequence = 10071
	codeInProcess     = 10164 // wrong last sequence, because another message for the subject is not committed yet
	codeAccountFull   = 10002
	codeStoreFailed   = 10077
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
		// fetchFromLeader receives a record in base64. A leaf node closes its connection if a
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
	if r.Snapshot != nil {
		m.Header.Set(jetstream.MsgRollup, jetstream.MsgRollupSubject)
	}
	if r.Purge {
		m.Header.Set(jetstream.MsgTTLHeader, purgeLife)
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
		return ack.Seq, nil
	}
	switch e := ack.Error; {
	case e.ErrorCode == codeWrongSequence || e.ErrorCode == codeInProcess:
		return 0, errConflict
	case e.ErrorCode == codeAccountFull || e.ErrorCode == streams.CodeNoResources || e.ErrorCode == codeStoreFailed && e.Description == "maximum bytes exceeded":
		return 0, fmt.Errorf("%w: %w", errRefused, e)
	}
	return 0, ack.Error
}

func (s *Store) publishPurge(stream *history.Stream, subject string, expected *uint64) error {
	_, created := stream.Current()
	r := &statev1.Record{Writer: s.writer, Number: s.numbers.Add(1), Snapshot: new(statev1.Snapshot), Purge: true, StreamCreated: created.UnixNano()}
	data, err := proto.Marshal(r)
	if err == nil {
		_, err = s.publish(stream, subject, data, r, expected)
	}
	return err
}

// removeRecords removes all records of a subject at once, which needs no space in the stream.
func (s *Store) removeRecords(stream *history.Stream, subject string) error {
	body, _ := json.Marshal(jetstream.StreamPurgeRequest{Subject: subject}) // the request can always be encoded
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

// fetchLast returns the last record of a subject, or nil if there is none.
func (s *Store) fetchLast(stream *history.Stream, subject string) (*record, error) {
	return s.fetchFromLeader(stream, map[string]any{"last_by_subj": subject})
}

// fetchNext returns the first record of a subject after a sequence number, or nil if there
// is none.
func (s *Store) fetchNext(stream *history.Stream, subject string, after uint64) (*record, error) {
	return s.fetchFromLeader(stream, map[string]any{"next_by_subj": subject, "seq": after + 1})
}

// fetchFromLeader reads one record. Unlike a direct get, this request is answered only by the
// stream's leader (see jsMsgGetRequest in nats-server).
func (s *Store) fetchFromLeader(stream *history.Stream, query map[string]any) (*record, error) {
	body, err := json.Marshal(query)
	if err != nil {
		return nil, err
	}
	var response struct {
		Message struct {
			Seq  uint64    `json:"seq"`
			Data []byte    `json:"data"`
			Time time.Time `json:"time"`
		} `json:"message"`
		Error *jetstream.APIError `json:"error"`
	}
	err = stream.AskLeader(s.ctx, func(ctx context.Context) error {
		return s.request(ctx, &nats.Msg{Subject: s.api + "STREAM.MSG.GET." + stream.Name, Data: body}, &response)
	})
	switch {
	case err != nil:
		return nil, err
	case response.Error == nil:
		return decodeRecord(response.Message.Seq, response.Message.Time, response.Message.Data)
	case response.Error.ErrorCode == codeNoMessage:
		return nil, nil
	}
	return nil, response.Error
}

// fetchPage reads one page from any replica. The result is empty if the read fails.
func (s *Store) fetchPage(stream *history.Stream, q streams.Query) []streams.Message {
	q.Batch, q.MaxBytes = streams.PageMessages, streams.PageBytes
	ctx, cancel := context.WithTimeout(s.ctx, pageTimeout)
	defer cancel()
	return streams.Read(ctx, s.Link.Connection, s.cfg.History.ReadSubject(stream), q).Messages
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
