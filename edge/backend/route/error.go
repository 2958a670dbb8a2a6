package route

import (
	"cmp"
	"errors"
	"fmt"

	"connectrpc.com/connect"

	"hawser/actors/ports"
	"hawser/proto/support/status"
)

var (
	errStopping     = status.Temporary(status.Unavailable, "the node is stopping; call the method again after reconnecting")
	errUnavailable  = status.Temporary(status.Unavailable, "the service is unavailable; try again later")
	errStreamBroken = status.Temporary(status.Unavailable, "the connection to the service was lost while the response was being streamed")
	errTimeout      = status.Temporary(status.Timeout, "the service did not respond in time")
	errTooLarge     = status.Permanent(status.Internal, fmt.Sprintf("the service's response is larger than %d bytes", maxResponseBytes))
	errNoSchema     = status.Permanent(status.Internal, "a usable schema is not available for this service; the operator must correct the route or set the route's descriptor_file")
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
	connect.CodeInvalidArgument:    status.BadRequest,
	connect.CodeOutOfRange:         status.BadRequest,
	connect.CodeUnauthenticated:    status.Unauthorized,
	connect.CodePermissionDenied:   status.Forbidden,
	connect.CodeNotFound:           status.NotFound,
	connect.CodeUnimplemented:      status.NotFound,
	connect.CodeAlreadyExists:      status.Conflict,
	connect.CodeAborted:            status.Conflict,
	connect.CodeFailedPrecondition: status.Conflict,
	connect.CodeResourceExhausted:  status.TooManyRequests,
	connect.CodeUnavailable:        status.Unavailable,
	connect.CodeDeadlineExceeded:   status.Timeout,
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
		wire, _ := errors.AsType[*connect.Error](err)
		return status.Error{Code: cmp.Or(codes[code], status.Internal), Message: cmp.Or(wire.Message(), "the service returned "+code.String()), Temporary: isTemporary(code)}
	case code == connect.CodeDeadlineExceeded:
		return errTimeout
	case code == connect.CodeResourceExhausted:
		return errTooLarge
	}
	return errUnavailable
}

// isTemporary reports whether a call that failed with a gRPC code might succeed if retried
// later.
func isTemporary(code connect.Code) bool {
	return code == connect.CodeResourceExhausted || code == connect.CodeUnavailable || code == connect.CodeDeadlineExceeded
}
