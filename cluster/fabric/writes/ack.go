package writes

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
	"hawser/proto/names"
)

// ErrOvertaken is the error of a publication whose channel no longer ends where the publisher expects.
var ErrOvertaken = &status.Error{
	Code:      http.StatusPreconditionFailed,
	Message:   "another publication was stored in the channel first",
	Temporary: true,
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

var errDuplicatePending = status.Unavailable(
	"a publication with the same idempotency key is still being stored; retry with the same key",
)

// An Ack is a JetStream acknowledgement.
type Ack struct {
	Stream    string              `json:"stream"`
	Seq       uint64              `json:"seq"` // for a duplicate, the sequence number of the original message
	Duplicate bool                `json:"duplicate"`
	Error     *jetstream.APIError `json:"error"`
}

// ReadAck parses a JetStream acknowledgement and returns the error for the publisher, if
// any. It also handles the case where no acknowledgement arrived.
func ReadAck(s *bus.Subjects, answer []byte, err error) (a Ack, _ error) {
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
func decodeAck(answer []byte) (Ack, error) {
	rest, opened := strings.CutPrefix(string(answer), `{"stream":"`)
	stream, rest, _ := strings.Cut(rest, `","seq":`)
	digits, closed := strings.CutSuffix(rest, "}")
	if seq, err := strconv.ParseUint(digits, 10, 64); err == nil && opened && closed && names.IsToken(stream) {
		return Ack{Stream: stream, Seq: seq}, nil
	}
	var a Ack
	err := json.Unmarshal(answer, &a)
	return a, err
}

// ackError returns the error that an acknowledgement reports. An acknowledgement from a
// backend's own stream is treated as an error, because publications stored in that stream
// never reach clients.
func ackError(s *bus.Subjects, ack Ack, answer []byte) error {
	switch {
	case ack.Error == nil && ack.Stream == "":
		return status.ErrAckUnknown
	case ack.Error == nil && string(answer) != AckNotStored && !strings.HasPrefix(ack.Stream, s.Stream):
		return status.Unavailable(fmt.Sprintf("the channel's publications are captured by stream %s, "+
			"which does not belong to hawser; remove %s from that stream's subjects",
			names.Clip(ack.Stream), s.Pub+">"))
	case ack.Error == nil:
		return nil
	case ack.Error.ErrorCode == apiDuplicatePending:
		return errDuplicatePending
	case ack.Error.ErrorCode == apiWrongSequence || ack.Error.ErrorCode == apiSubjectBusy:
		return ErrOvertaken
	case ack.Error.ErrorCode == apiTooLarge:
		return &status.Error{
			Code:    status.CodeTooLarge,
			Message: "message exceeds the size limit of the channel's history stream",
		}
	}
	return status.Unavailable("the channel's history stream rejected the publication: " + ack.Error.Description)
}

// AckNotStored is the response to a JetStream publish on a channel without history. The
// subscribers receive the publication, but no stream stores it.
const AckNotStored = `{"stream":"none","seq":0}`
