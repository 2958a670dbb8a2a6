package centrifugoapi

import (
	"errors"
	"fmt"
	"net/http"

	"hawser/edge/backend/api"
)

// errorKind is one of the errors that Centrifugo's API defines.
type errorKind struct {
	code      uint32
	text      string
	transport int    // the HTTP status if the caller selects the transport error mode
	status    uint32 // the equivalent code of hawser, for metrics
}

var (
	internalError         = errorKind{100, "internal server error", http.StatusInternalServerError, 500}
	unknownChannel        = errorKind{102, "unknown channel", http.StatusNotFound, 404}
	permissionDenied      = errorKind{103, "permission denied", http.StatusForbidden, 403}
	notFound              = errorKind{104, "not found", http.StatusNotFound, 404}
	limitExceeded         = errorKind{106, "limit exceeded", http.StatusBadRequest, 413}
	badRequest            = errorKind{107, "bad request", http.StatusBadRequest, 400}
	notAvailable          = errorKind{108, "not available", http.StatusBadRequest, 400}
	tooManyRequests       = errorKind{111, "too many requests", http.StatusTooManyRequests, 429}
	unrecoverablePosition = errorKind{112, "unrecoverable position", http.StatusRequestedRangeNotSatisfiable, 409}
)

// commandError is the error of one item, in the form in which it is sent. The message starts with
// Centrifugo's text for the code.
type commandError struct {
	Code    uint32 `json:"code"`
	Message string `json:"message"`
	// Temporary is set for a rate limit. Centrifugo's server SDKs also retry internalError without it.
	Temporary bool `json:"temporary,omitempty"`

	kind errorKind
}

func (e *commandError) Error() string { return e.Message }

// Status lets package api count the error.
func (e *commandError) Status() (code uint32, message string, temporary bool) {
	return e.kind.status, e.Message, e.Temporary
}

// errorf returns an error of kind k with an explanation.
func (k errorKind) errorf(format string, args ...any) *commandError {
	e := k.plain()
	e.Message += ": " + fmt.Sprintf(format, args...)
	return e
}

// plain returns an error of kind k without an explanation.
func (k errorKind) plain() *commandError {
	return &commandError{Code: k.code, Message: k.text, Temporary: k == tooManyRequests, kind: k}
}

// translateError converts an error from package api.
func translateError(err error) *commandError {
	if e, ok := errors.AsType[*commandError](err); ok {
		return e
	}
	status, kind := api.StatusOf(err), internalError
	switch status.GetCode() {
	case 400, 409:
		kind = badRequest
	case 401, 403:
		kind = permissionDenied
	case 404:
		return unknownChannel.plain()
	case 413, 429:
		kind = limitExceeded
		if status.GetTemporary() {
			kind = tooManyRequests
		}
	}
	return kind.errorf("%s", status.GetMessage())
}

// refuseOption returns an error if a command uses an option that hawser does not have.
func refuseOption(name string, used bool) error {
	if !used {
		return nil
	}
	return notAvailable.errorf("hawser does not support the %q option", name)
}
