package api

import (
	"context"
	"errors"
	"strings"

	"connectrpc.com/connect"

	clientv1 "hawser/proto/client/v1"
)

// statusError is an error that carries the status to return to the caller. The fabric's
// errors implement it.
type statusError interface {
	error
	Status() (code uint32, message string, temporary bool)
}

// apiError is an error with one of the codes that are listed under "Errors" in
// proto/PROTOCOL.md.
type apiError struct {
	code    uint32
	message string
}

var _ statusError = (*apiError)(nil)

// Error implements the error interface.
func (f *apiError) Error() string { return f.message }

// Status implements statusError.
func (f *apiError) Status() (code uint32, message string, temporary bool) {
	return f.code, f.message, f.code == 429 || f.code >= 503
}

func newError(code uint32, message string) error { return &apiError{code, message} }

var (
	errBusy       = newError(503, "too many calls are in progress on this node (applications.max_calls); retry, or call another node")
	errOverShare  = newError(503, "this key or tenant has used its share of applications.max_calls on this node; retry, or call another node")
	errTimeout    = newError(504, "the call timed out; the operation had started and may still take effect")
	errNotStarted = newError(504, "the call timed out before this operation started; it had no effect")
)

// statusOf converts err to the error that the caller receives. An error without a status
// indicates a bug, so its text is not revealed to the caller.
func statusOf(err error) *clientv1.Error {
	var status statusError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &status):
		code, message, temporary := status.Status()
		return &clientv1.Error{Code: code, Message: strings.ToValidUTF8(message, "\uFFFD"), Temporary: temporary} // protobuf requires UTF-8
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return statusOf(errTimeout)
	}
	return &clientv1.Error{Code: 500, Message: "internal error; see the node's log for details"}
}

// codes maps hawser's error codes to gRPC and Connect codes. Any other code maps to
// invalid_argument if it is below 500, and to internal otherwise.
var codes = map[uint32]connect.Code{
	401: connect.CodeUnauthenticated,
	403: connect.CodePermissionDenied,
	404: connect.CodeNotFound,
	409: connect.CodeAborted,
	429: connect.CodeResourceExhausted,
	503: connect.CodeUnavailable,
	504: connect.CodeDeadlineExceeded,
}

// wireError converts e to the error response for an entire call.
func wireError(e *clientv1.Error) *connect.Error {
	code, known := codes[e.GetCode()]
	switch {
	case known:
	case e.GetCode() < 500:
		code = connect.CodeInvalidArgument
	default:
		code = connect.CodeInternal
	}
	wire := connect.NewError(code, errors.New(e.GetMessage()))
	if e.GetCode() == 503 {
		wire.Meta().Set("Retry-After", "1")
	}
	return wire
}
