package hooks

import (
	"cmp"
	"errors"
	"fmt"

	"hawser/actors/ports"
	clientv1 "hawser/proto/client/v1"
)

// Reason classifies a failure.
type Reason string

// The reasons for which a request fails.
const (
	Unreachable  Reason = "unreachable"  // no connection could be established
	Unavailable  Reason = "unavailable"  // 502, 503, 504, gRPC UNAVAILABLE, or no NATS responders
	Timeout      Reason = "timeout"      // no response within Config.Timeout
	Disconnected Reason = "disconnected" // the connection closed before a response began
	Invalid      Reason = "invalid"      // a response that is not a decision, or a misconfiguration
	Busy         Reason = "busy"         // a limit of the node kept the request from being sent
)

// Reasons lists all reasons, for metrics.
var Reasons = [...]Reason{Unreachable, Unavailable, Timeout, Disconnected, Invalid, Busy}

// Failure describes a request that ended without a decision. Its text is for the operator.
type Failure struct {
	Reason Reason
	Err    error
}

// Error returns the text of the cause.
func (f *Failure) Error() string { return f.Err.Error() }

func fail(reason Reason, format string, args ...any) *Failure {
	return &Failure{reason, fmt.Errorf(format, args...)}
}

func failInvalid(err error) *Failure { return fail(Invalid, "invalid response: %w", err) }

var (
	errStopping      = &Failure{Busy, errors.New("the node is stopping")}
	errQueueFull     = &Failure{Busy, errors.New("too many requests are waiting: the application is too slow for the load, or hooks.max_in_flight is too low")}
	errWaitedTooLong = &Failure{Busy, errors.New("a request waited too long for its turn: the application is too slow for the load, or hooks.max_in_flight is too low")}
	errOwnQueueFull  = &Failure{Busy, errors.New("one user or address has too many waiting requests")}
)

// refusal is the error of a decision, as the client receives it.
type refusal struct{ of *clientv1.Error }

var _ ports.StatusError = refusal{}

// Error implements error.
func (r refusal) Error() string { return r.of.GetMessage() }

// Status implements actors.StatusError.
func (r refusal) Status() (code uint32, message string, temporary bool) {
	return cmp.Or(r.of.Code, 403), cmp.Or(r.of.Message, "the application refused the request"), r.of.Temporary
}

// clientError returns the error that the client receives. The details are in the log.
func (f *Failure) clientError() error {
	message := "the application is unavailable: try again later"
	switch f.Reason {
	case Invalid:
		message = "the application sent an invalid response: try again later"
	case Busy:
		message = "too many requests are waiting for the application: try again later"
	}
	return refusal{&clientv1.Error{Code: 503, Message: message, Temporary: true}}
}
