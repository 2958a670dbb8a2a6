package bus

import (
	"fmt"
	"log/slog"
	"time"

	"hawser/proto/names"
	"hawser/proto/support/conditions"
	"hawser/proto/support/refusals"
)

// DropMessage is the message of every log line about a backend's message that was dropped.
const DropMessage = "NATS message dropped"

// NewDropLog returns the value of Endpoint.Drops. It logs warnings, because only backends can cause them.
func NewDropLog(log *conditions.Log) *refusals.Log {
	return refusals.NewLogFor(DropMessage, "NATS messages are dropped",
		func(message string, attrs ...any) { log.Log(slog.LevelWarn, message, attrs...) })
}

// LogDrop says why a backend's message on the given subject was dropped, unless that cause has been logged recently.
func (e *Endpoint) LogDrop(subject string, why refusals.Refusal) {
	e.Drops.Record(time.Now(), why, func() []string { return []string{"subject", subject} })
}

// DropBadSubject counts and logs a backend's message whose subject contains an invalid name.
func (e *Endpoint) DropBadSubject(subject string, err error) {
	e.Foreign.Add(1)
	e.LogDrop(subject, refusals.Refusal{
		Reason:  "bad_subject",
		Problem: err.Error(),
		Advice:  "write the tenant and then the channel, user, session or method as the last parts of the subject",
	})
}

// DropBadReply counts and logs a backend's message whose reply subject fails Subjects.CanReply. The consequence
// completes the sentence about it.
func (e *Endpoint) DropBadReply(subject, reply, consequence string) {
	e.Foreign.Add(1)
	e.LogDrop(subject, refusals.Refusal{
		Reason:  "bad_reply_subject",
		Problem: fmt.Sprintf("the reply subject %q is not allowed, so %s", names.Clip(reply), consequence),
		Advice:  "give the NATS client another inbox prefix, such as _INBOX.orders",
	})
}
