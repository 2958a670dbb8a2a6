package fabric

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/embedded"
	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/writes"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/names"
)

// ackTimeout is how long to wait for a stream to acknowledge one attempt to store a publication.
const ackTimeout = 5 * time.Second

// idPrefixLength is the number of random characters in the Nats-Msg-Id that a node gives a publication. The ID is
// stored with the publication, so it is kept short.
const idPrefixLength = 10

// publish stores a client's publication in the stream s. It enforces the limit on the
// number of channels in that stream.
func (h *historyClient) publish(s *history.Stream, o bus.Outgoing, done func(*clientv1.Position, error)) {
	if s.BeginChannelLookup() {
		h.storeIfKnown(s, o, done)
		return
	}
	h.store(s, o, done)
}

// store publishes o to the stream s and calls done once, on any goroutine. The error is nil
// if the stream stored the publication. See Stream.PositionOf for the position.
func (h *historyClient) store(s *history.Stream, o bus.Outgoing, done func(*clientv1.Position, error)) {
	if h.history.HasTenants() {
		h.storeInTurn(s, o, done)
		return
	}
	if err := h.fabric.checkWrite(s, o); err != nil {
		done(nil, err)
		return
	}
	o.Subject = s.PublishSubject(o.Subject)
	h.storeAfter(0, s, o, done)
}

// withChannelEpoch returns a callback that converts a position in s to a position of the channel, and passes it to done.
func withChannelEpoch(s *history.Stream, channel string, done func(*clientv1.Position, error)) func(*clientv1.Position, error) {
	if !s.MayHaveOwnEpoch(channel) {
		return done
	}
	return func(p *clientv1.Position, err error) {
		if p != nil {
			p.Incarnation = s.ChannelEpoch(p.Incarnation, channel)
		}
		done(p, err)
	}
}

// checkWrite returns an error if a stream cannot accept a publication, whose subject is on hw.pub.
// Purge markers are accepted by a paused stream, because they free space.
func (f *Fabric) checkWrite(s *history.Stream, o bus.Outgoing) *status.Error {
	if f.disk.isPaused(s.Name) && (len(o.Data) > 0 || o.Header.Get(history.HeaderPurge) == "") {
		if f.Halted() != nil { // the pause outlasts the streams by one measurement
			return embedded.ErrDiskFull
		}
		f.countDiskRefusal(f.subjects.TenantOf(o.Subject))
		return status.ErrDiskShare
	}
	return s.CheckSize(len(o.Data) + o.HeaderBytes())
}

// storeAfter implements store. An earlier publication with the same message ID may still be
// in flight and could yet be lost. In that case, storeAfter resends o until the stream
// stores it or reports a duplicate. The "waited" parameter is the time already spent on
// these retries.
func (h *historyClient) storeAfter(waited time.Duration, s *history.Stream, o bus.Outgoing, done func(*clientv1.Position, error)) {
	before := s.Baseline()
	h.send(s, o, func(answer []byte, err error) {
		ack, err := readAck(&h.fabric.subjects, answer, err)
		if pause := min(max(waited, minDuplicatePause), maxDuplicatePause); err == errDuplicatePending && waited+pause <= maxDuplicateWait {
			time.AfterFunc(pause, func() { h.storeAfter(waited+pause, s, o, done) }) // fails immediately if the fabric has closed
			return
		}
		if err == status.ErrNoStream || err == status.ErrAckUnknown {
			s.ScheduleCheck()
		}
		if err != nil || ack.Seq == 0 {
			done(nil, h.fabric.explainPublishError(err))
			return
		}
		s.PositionOf(before, ack.Seq, ack.Duplicate, func(p *clientv1.Position) { done(p, nil) })
	})
}

// send passes o to its stream. Only a replicated stream can recover within the caller's timeout, so the
// other streams are spared the cost of repeatable writes.
func (h *historyClient) send(s *history.Stream, o bus.Outgoing, done writes.Done) {
	if s.IsReplicated() {
		h.writer.Store(s, o, done)
	} else {
		h.sendOnce(o, done)
	}
}

func (h *historyClient) sendOnce(o bus.Outgoing, done func([]byte, error)) {
	h.acks.Send(o, "the stream", h.history.Reader.Now(), done)
}

func isDuplicatePending(answer []byte) bool {
	a, err := decodeAck(answer)
	return err == nil && a.Error != nil && a.Error.ErrorCode == apiDuplicatePending
}

// JetStream API error codes.
const (
	apiTooLarge         = 10054 // the message exceeds the stream's size limit
	apiDuplicatePending = 10158 // a message with the same ID is being replicated
	apiWrongSequence    = 10071 // the subject's last message is not the expected one
	apiSubjectBusy      = 10164 // like apiWrongSequence, but the other message is still being replicated
)

// Backoff for resending a publication whose duplicate is still in flight. The pause doubles
// from minDuplicatePause to maxDuplicatePause, and the total wait is at most
// maxDuplicateWait.
const (
	minDuplicatePause = 5 * time.Millisecond
	maxDuplicatePause = 250 * time.Millisecond
	maxDuplicateWait  = 3 * time.Second
)

var errDuplicatePending = status.Unavailable("a publication with the same idempotency key is still being stored; retry with the same key")

// An ack is a JetStream acknowledgement.
type ack struct {
	Stream    string              `json:"stream"`
	Seq       uint64              `json:"seq"` // for a duplicate, the sequence number of the original message
	Duplicate bool                `json:"duplicate"`
	Error     *jetstream.APIError `json:"error"`
}

// readAck parses a JetStream acknowledgement and returns the error for the publisher, if
// any. It also handles the case where no acknowledgement arrived.
func readAck(s *bus.Subjects, answer []byte, err error) (a ack, _ error) {
	if e, ok := err.(*status.Error); ok && e.Code == status.CodeTimeout {
		return a, status.ErrAckUnknown
	}
	if err != nil {
		return a, err
	}
	if a, err = decodeAck(answer); err != nil {
		return a, status.ErrAckUnknown
	}
	return a, ackError(s, a, answer)
}

// decodeAck decodes an acknowledgement. It avoids encoding/json for the usual form,
// {"stream":"NAME","seq":N}.
func decodeAck(answer []byte) (ack, error) {
	rest, opened := strings.CutPrefix(string(answer), `{"stream":"`)
	stream, rest, _ := strings.Cut(rest, `","seq":`)
	digits, closed := strings.CutSuffix(rest, "}")
	if seq, err := strconv.ParseUint(digits, 10, 64); err == nil && opened && closed && names.IsToken(stream) {
		return ack{Stream: stream, Seq: seq}, nil
	}
	var a ack
	err := json.Unmarshal(answer, &a)
	return a, err
}

// ackError returns the error that an acknowledgement reports. An acknowledgement from a
// backend's own stream is treated as an error, because publications stored in that stream
// never reach clients.
func ackError(s *bus.Subjects, ack ack, answer []byte) error {
	switch {
	case ack.Error == nil && ack.Stream == "":
		return status.ErrAckUnknown
	case ack.Error == nil && string(answer) != ackNotStored && !strings.HasPrefix(ack.Stream, s.Stream):
		return status.Unavailable(fmt.Sprintf("the channel's publications are captured by stream %s, which does not belong to hawser; remove %s from that stream's subjects", names.Clip(ack.Stream), s.Pub+">"))
	case ack.Error == nil:
		return nil
	case ack.Error.ErrorCode == apiDuplicatePending:
		return errDuplicatePending
	case ack.Error.ErrorCode == apiWrongSequence || ack.Error.ErrorCode == apiSubjectBusy:
		return errOvertaken
	case ack.Error.ErrorCode == apiTooLarge:
		return &status.Error{Code: status.CodeTooLarge, Message: "message exceeds the size limit of the channel's history stream"}
	}
	return status.Unavailable("the channel's history stream rejected the publication: " + ack.Error.Description)
}

// ackNotStored is the response to a JetStream publish on a channel without history. The
// subscribers receive the publication, but no stream stores it.
const ackNotStored = `{"stream":"none","seq":0}`
