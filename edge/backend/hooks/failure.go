package hooks

import (
	"cmp"
	"errors"
	"fmt"

	"hawser/actors/ports"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/status"
)

// Reason classifies why a hook request failed.
type Reason string

// Failure reasons. The values are used as metric labels.
const (
	Unreachable  Reason = "unreachable"  // a connection could not be established
	Unavailable  Reason = "unavailable"  // 502, 503, 504, gRPC UNAVAILABLE, or no NATS responders
	Timeout      Reason = "timeout"      // no response within Config.Timeout
	Disconnected Reason = "disconnected" // the connection closed before a response began
	Invalid      Reason = "invalid"      // an invalid response, or a configuration error
	Busy         Reason = "busy"         // the request was not sent because the node reached its limit on hook requests
)

// Reasons lists all failure reasons, so that their metrics can be created in advance.
var Reasons = [...]Reason{Unreachable, Unavailable, Timeout, Disconnected, Invalid, Busy}

// Failure describes a hook request that the backend neither approved nor denied. Its
// message is intended for operators, not for clients.
type Failure struct {
	Reason Reason
	Err    error
}

// Error returns the message of the underlying error.
func (f *Failure) Error() string { return f.Err.Error() }

func newFailure(reason Reason, format string, args ...any) *Failure {
	return &Failure{reason, fmt.Errorf(format, args...)}
}

func failInvalid(err error) *Failure { return newFailure(Invalid, "invalid response: %w", err) }

var (
	errStopping      = &Failure{Busy, errors.New("the node is stopping")}
	errQueueFull     = &Failure{Busy, errors.New("too many hook requests are queued; either the backend is too slow for the load, or hooks.max_in_flight is too low")}
	errWaitedTooLong = &Failure{Busy, errors.New("the hook request timed out in the queue; either the backend is too slow for the load, or hooks.max_in_flight is too low")}
	errOwnQueueFull  = &Failure{Busy, errors.New("too many hook requests are queued for a single user or IP address")}
)

// errInterrupted is the error that a client receives if the node stops or is upgraded while the
// backend may be handling the request.
var errInterrupted = status.Temporary(status.Unavailable, "the node stopped waiting for the application because of a shutdown or an upgrade; the request may or may not have taken effect")

// denial is the error that a client receives when the backend denies its request. The Error
// method returns the backend's message unchanged, for logs and traces. The Status method
// fills in a default code and message if the backend omitted them.
type denial struct{ err *clientv1.Error }

var _ ports.StatusError = denial{}

// Error implements error.
func (r denial) Error() string { return r.err.GetMessage() }

// Status implements ports.StatusError.
func (r denial) Status() (code uint32, message string, temporary bool) {
	return cmp.Or(r.err.Code, status.Forbidden), cmp.Or(r.err.Message, "the application refused the request"), r.err.Temporary
}

// IsFromApplication marks the error for status.LogText.
func (denial) IsFromApplication() {}

// clientError returns the error to send to the client. It omits the details of the failure,
// which are only logged.
func (f *Failure) clientError() error {
	message := "the application is unavailable; try again later"
	switch f.Reason {
	case Invalid:
		message = "the application sent an invalid response; try again later"
	case Busy:
		message = "too many requests are waiting for the application; try again later"
	}
	return status.Temporary(status.Unavailable, message)
}
