package api

import (
	"context"
	"errors"
	"strings"

	"connectrpc.com/connect"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/statemap"
	"hawser/proto/support/status"
)

// statusError is an error that carries the status to return to the caller. It is
// implemented by status.Error and by the fabric's errors.
type statusError interface {
	error
	Status() (code uint32, message string, temporary bool)
}

// newError returns an error with one of the codes that are listed under "Errors" in
// proto/PROTOCOL.md. The code determines whether the error is temporary.
func newError(code uint32, message string) error {
	return status.Error{Code: code, Message: message, Temporary: code == status.TooManyRequests || code >= status.Unavailable}
}

var (
	errBusy       = newError(503, "too many calls are in progress on this node (see applications.max_calls); retry, or send the call to another node")
	errOverShare  = newError(503, "this API key or tenant has too many calls in progress on this node (each is limited to a share of applications.max_calls); retry, or send the call to another node")
	errTimeout    = newError(504, "the call timed out after the operation had started, so the operation may still take effect")
	errAborted    = newError(503, "this node is shutting down and cannot wait for the operation, which may still take effect; retry on another node")
	errNotStarted = newError(504, "the call timed out before this operation started, so the operation was not performed")
)

// explainAbort returns errAborted if err is a timeout that Close has caused, and err otherwise.
func explainAbort(ctx context.Context, err error) error {
	if statusOf(err).GetCode() == status.Timeout && errors.Is(context.Cause(ctx), errAborted) {
		return errAborted
	}
	return err
}

// statusOf converts err to the error that the caller receives. An error without a status
// indicates a bug, so its text is not revealed to the caller.
func statusOf(err error) *clientv1.Error {
	if err == nil {
		return nil
	}
	var e statusError
	switch {
	case errors.As(err, &e):
		code, message, temporary := e.Status()
		return &clientv1.Error{Code: code, Message: strings.ToValidUTF8(message, "\uFFFD"), Temporary: temporary} // protobuf requires UTF-8
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return statusOf(errTimeout)
	}
	return &clientv1.Error{Code: 500, Message: "internal error; see the node's log for details"}
}

// codes maps hawser's error codes to gRPC and Connect codes. Any other code maps to
// invalid_argument if it is below 500, and to internal otherwise.
var codes = map[uint32]connect.Code{
	status.Unauthorized:    connect.CodeUnauthenticated,
	status.Forbidden:       connect.CodePermissionDenied,
	status.NotFound:        connect.CodeNotFound,
	status.Conflict:        connect.CodeAborted,
	statemap.CodeEnded:     connect.CodeFailedPrecondition,
	status.TooManyRequests: connect.CodeResourceExhausted,
	status.Unavailable:     connect.CodeUnavailable,
	status.Timeout:         connect.CodeDeadlineExceeded,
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
	if e.GetCode() == 503 || e.GetCode() == 429 {
		wire.Meta().Set("Retry-After", "1")
	}
	return wire
}
