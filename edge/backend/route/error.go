package route

import (
	"cmp"
	"errors"
	"fmt"

	"connectrpc.com/connect"

	"hawser/actors/ports"
)

// failure is an error in the form that a client receives.
type failure struct {
	code      uint32
	message   string
	temporary bool
}

var _ ports.StatusError = failure{}

// Error implements the error interface.
func (f failure) Error() string { return f.message }

// Status implements ports.StatusError.
func (f failure) Status() (code uint32, message string, temporary bool) {
	return f.code, f.message, f.temporary
}

var (
	errStopping     = failure{503, "the node is stopping; call the method again after reconnecting", true}
	errUnavailable  = failure{503, "the service is unavailable; try again later", true}
	errStreamBroken = failure{503, "the connection to the service was lost during the stream", true}
	errTimeout      = failure{504, "the service did not respond in time", true}
	errTooLarge     = failure{500, fmt.Sprintf("the service's response is larger than %d bytes", maxResponseBytes), false}
	errNoSchema     = failure{500, "the node has no usable schema for this service; the operator must correct the route or set its descriptor_file", false}
)

// schemaError reports that the schema of a service is missing or invalid.
type schemaError struct{ error }

// IsPermanent reports whether a backend's error will persist until the service or the route
// is changed.
func IsPermanent(err error) bool {
	_, ok := errors.AsType[schemaError](err)
	return ok
}

// codes maps gRPC codes to error codes of the client protocol. CANCELLED, UNKNOWN, INTERNAL
// and DATA_LOSS are not listed and map to 500.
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

// failureOf converts err to the error that the client receives. A status that the service
// returned is passed through. Details of network and schema errors are shown only to the
// operator.
func failureOf(err error) ports.StatusError {
	if own, ok := errors.AsType[ports.StatusError](err); ok {
		return own
	}
	switch code := connect.CodeOf(err); {
	case IsPermanent(err):
		return errNoSchema
	case connect.IsWireError(err):
		status, _ := errors.AsType[*connect.Error](err)
		return failure{cmp.Or(codes[code], 500), cmp.Or(status.Message(), "the service returned "+code.String()), isTemporary(code)}
	case code == connect.CodeDeadlineExceeded:
		return errTimeout
	case code == connect.CodeResourceExhausted:
		return errTooLarge
	}
	return errUnavailable
}

// isTemporary reports whether a call that failed with a gRPC code may succeed later.
func isTemporary(code connect.Code) bool {
	return code == connect.CodeResourceExhausted || code == connect.CodeUnavailable || code == connect.CodeDeadlineExceeded
}
