package api

import (
	"context"
	"errors"
	"strings"

	"connectrpc.com/connect"

	clientv1 "hawser/proto/client/v1"
)

// statusError is an error that says how to answer, as those of the fabric do.
type statusError interface {
	error
	Status() (code uint32, message string, temporary bool)
}

// failure is an error with a code of PROTOCOL.md, "Errors".
type failure struct {
	code    uint32
	message string
}

var _ statusError = (*failure)(nil)

// Error makes f an error.
func (f *failure) Error() string { return f.message }

// Status implements statusError.
func (f *failure) Status() (code uint32, message string, temporary bool) {
	return f.code, f.message, f.code == 429 || f.code >= 503
}

func refusal(code uint32, message string) error { return &failure{code, message} }

var (
	errBusy       = refusal(503, "too many calls are in progress on this node (applications.max_calls): retry, or call another node")
	errOverShare  = refusal(503, "too many calls of this key or tenant are in progress on this node (its share of applications.max_calls): retry, or call another node")
	errTimeout    = refusal(504, "the call timed out; the operation had started and may still take effect")
	errNotStarted = refusal(504, "the call timed out before this operation started; it had no effect")
)

// statusOf is err as the answer to one item of a call. An error without a status
// is a defect, and says nothing to callers.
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
	return &clientv1.Error{Code: 500, Message: "hawser failed; the log of the node has the reason"}
}

// codes are those of gRPC and Connect. What is not here is invalid_argument below
// 500, and internal from there on.
var codes = map[uint32]connect.Code{
	401: connect.CodeUnauthenticated,
	403: connect.CodePermissionDenied,
	404: connect.CodeNotFound,
	409: connect.CodeAborted,
	429: connect.CodeResourceExhausted,
	503: connect.CodeUnavailable,
	504: connect.CodeDeadlineExceeded,
}

// wireError is e as the answer to a whole call.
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
