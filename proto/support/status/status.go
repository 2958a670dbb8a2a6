// Package status defines the error that the server returns to a client or a backend. The
// error has a code, a message, and a flag that marks the error as retryable.
//
// Callers should read these values through an interface with the Status method, because
// errors that carry more data have their own types. This package is not public API.
package status

import "errors"

// The error codes that are listed under "Errors" in proto/PROTOCOL.md. They follow HTTP
// status codes.
const (
	BadRequest      = 400
	Unauthorized    = 401
	Forbidden       = 403
	NotFound        = 404
	Conflict        = 409
	TooLarge        = 413
	TooManyRequests = 429
	Internal        = 500
	Unavailable     = 503
	Timeout         = 504
)

// Error describes a failure in a form that can be sent to a client. Two values of this type
// are equal if their fields are equal.
type Error struct {
	Code      uint32
	Message   string // shown to the client, so it must not reveal internals
	Temporary bool   // the request can be retried
}

// Permanent returns an Error for a request that should not be retried unchanged.
func Permanent(code uint32, message string) Error {
	return Error{Code: code, Message: message}
}

// Temporary returns an Error for a request that can be retried.
func Temporary(code uint32, message string) Error {
	return Error{Code: code, Message: message, Temporary: true}
}

// Error returns e.Message.
func (e Error) Error() string { return e.Message }

// Status returns the code, message and retry flag to send to the client.
func (e Error) Status() (code uint32, message string, temporary bool) {
	return e.Code, e.Message, e.Temporary
}

// Denial is an Error whose message the application has written, in a hook, a proxy or a filter.
type Denial Error

// Error returns d.Message.
func (d Denial) Error() string { return d.Message }

// Status is like Error.Status.
func (d Denial) Status() (code uint32, message string, temporary bool) { return Error(d).Status() }

// IsFromApplication marks an error for LogText.
func (Denial) IsFromApplication() {}

// Denied replaces the application's own message in the log.
const Denied = "the application has denied the request in a hook, a proxy, a filter or a service; only the client receives its message"

// LogText returns message, which describes err, unless the application has written it. Such a message
// may repeat the client's credentials.
func LogText(err error, message string) string {
	if errors.As(err, new(interface{ IsFromApplication() })) {
		return Denied
	}
	return message
}
