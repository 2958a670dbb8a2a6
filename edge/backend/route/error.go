package route

import (
	"cmp"
	"errors"
	"fmt"

	"connectrpc.com/connect"

	"hawser/actors/ports"
)

// failure is an error as a client gets it.
type failure struct {
	code      uint32
	message   string
	temporary bool
}

var _ ports.StatusError = failure{}

// Error makes f an error.
func (f failure) Error() string { return f.message }

// Status implements actors.StatusError.
func (f failure) Status() (code uint32, message string, temporary bool) {
	return f.code, f.message, f.temporary
}

var (
	errStopping = failure{503, "the node is stopping: call the method again after reconnecting", true}
	errAway     = failure{503, "the service does not answer: try again later", true}
	errBroken   = failure{503, "the service went away in the middle of its answers", true}
	errLate     = failure{504, "the service did not answer in time", true}
	errTooLong  = failure{500, fmt.Sprintf("the service answers with over %d bytes", maxAnswer), false}
	errNoSchema = failure{500, "the node has no usable schema of this service: the operator must correct the route or set its descriptor_file", false}
)

// schemaError reports that the schema of a service is missing or invalid.
type schemaError struct{ error }

// IsPermanent reports whether the error of a backend lasts until the service or the route is
// changed.
func IsPermanent(err error) bool {
	_, ok := errors.AsType[schemaError](err)
	return ok
}

// codes are the errors of the client protocol for those of gRPC. CANCELLED, UNKNOWN,
// INTERNAL and DATA_LOSS are 500.
var codes = map[connect.Code]uint32{
	connect.CodeInvalidArgument:    400,
	connect.CodeOutOfRange:         400,
	connect.CodeUnauthenticated:    401,
	connect.CodePermissionDenied:   403,
	connect.CodeNotFound:           404,
	connect.CodeUnimplemented:      404,
	connect.CodeAlreadyExists:      409,
	connect.CodeAborted:            409,
	connect.CodeFailedPrecondition: 409,
	connect.CodeResourceExhausted:  429,
	connect.CodeUnavailable:        503,
	connect.CodeDeadlineExceeded:   504,
}

// failureOf returns the error that a client gets. A status of the service is passed on;
// details of the network and the schema are for the operator only.
func failureOf(err error) ports.StatusError {
	if own, ok := errors.AsType[ports.StatusError](err); ok {
		return own
	}
	switch code := connect.CodeOf(err); {
	case IsPermanent(err):
		return errNoSchema
	case connect.IsWireError(err):
		status, _ := errors.AsType[*connect.Error](err)
		return failure{cmp.Or(codes[code], 500), cmp.Or(status.Message(), "the service says "+code.String()), isTemporary(code)}
	case code == connect.CodeDeadlineExceeded:
		return errLate
	case code == connect.CodeResourceExhausted:
		return errTooLong
	}
	return errAway
}

// isTemporary reports whether a call that failed with a gRPC code may succeed later.
func isTemporary(code connect.Code) bool {
	return code == connect.CodeResourceExhausted || code == connect.CodeUnavailable || code == connect.CodeDeadlineExceeded
}
