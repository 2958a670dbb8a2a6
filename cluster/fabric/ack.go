package fabric

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
	"hawser/proto/names"
)

// ackTimeout is how long a stream may take to say that it has a publication. A
// stream that lost its leader takes some 6s to have another; waiting for that
// would hold up clients that may do better by trying again.
const ackTimeout = 5 * time.Second

// publish stores o in s for a client, whose channel the stream may have to know.
func (h *following) publish(s *history.Stream, o bus.Outgoing, done func(error)) {
	if s.Knock() {
		h.storeIfKnown(s, o, done)
		return
	}
	h.store(s, o, done)
}

// store publishes o to its stream s. done is called once, on any goroutine, with nil
// when the stream has the publication.
func (h *following) store(s *history.Stream, o bus.Outgoing, done func(error)) {
	h.storeAfter(0, s, o, done)
}

// storeAfter is store for a publication that has already waited for another with the same id.
// That one may still be lost, so o is sent again until the stream stores it or reports a duplicate.
func (h *following) storeAfter(waited time.Duration, s *history.Stream, o bus.Outgoing, done func(error)) {
	h.acks.Ask(o, "the stream", h.history.Reader.Now(), func(answer []byte, err error) {
		err = ackError(&h.fabric.subjects, answer, err)
		if pause := min(max(waited, minDuplicatePause), maxDuplicatePause); err == errDuplicatePending && waited+pause <= maxDuplicateWait {
			time.AfterFunc(pause, func() { h.storeAfter(waited+pause, s, o, done) }) // fails at once if the fabric has closed
			return
		}
		if err == status.ErrNoStream || err == status.ErrAckUnknown {
			s.Suspect()
		}
		done(h.fabric.explain(err))
	})
}

// Error codes of the JetStream API.
const (
	apiTooLarge         = 10054 // the message is over the stream's limit
	apiDuplicatePending = 10158 // a message with the same id is being replicated
)

// The pause before a pending duplicate is sent again doubles from minDuplicatePause to
// maxDuplicatePause. All pauses together last at most maxDuplicateWait.
const (
	minDuplicatePause = 5 * time.Millisecond
	maxDuplicatePause = 250 * time.Millisecond
	maxDuplicateWait  = 3 * time.Second
)

var errDuplicatePending = status.Unavailable("a publication with the same idempotency key is still being stored: retry with the same key")

// ackError is what an answer, or the lack of one, means to the publisher. Any
// stream that has the subject answers, also one of an application: what that has
// reaches no client.
func ackError(s *bus.Subjects, answer []byte, err error) error {
	if e, ok := err.(*status.Error); ok && e.Code == status.CodeTimeout {
		return status.ErrAckUnknown
	}
	if err != nil {
		return err
	}
	var ack struct {
		Stream string              `json:"stream"`
		Error  *jetstream.APIError `json:"error"`
	}
	switch err := json.Unmarshal(answer, &ack); {
	case err != nil || ack.Error == nil && ack.Stream == "":
		return status.ErrAckUnknown
	case ack.Error == nil && string(answer) != notKept && !strings.HasPrefix(ack.Stream, s.Stream):
		return status.Unavailable(fmt.Sprintf("the stream %s, which is not hawser's, takes what is published to the channel: take %s out of its subjects", names.Clip(ack.Stream), s.Pub+">"))
	case ack.Error == nil:
		return nil
	case ack.Error.ErrorCode == apiDuplicatePending:
		return errDuplicatePending
	case ack.Error.ErrorCode == apiTooLarge:
		return &status.Error{Code: status.CodeTooLarge, Message: "message is above the limit of the channel's stream"}
	}
	return status.Unavailable("the stream of the channel refuses: " + ack.Error.Description)
}

// notKept answers a JetStream publish to a channel without history: its
// subscribers get it, and no stream keeps it.
const notKept = `{"stream":"none","seq":0}`
