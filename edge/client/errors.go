package client

import (
	"errors"
	"fmt"
	"net/http"
	"time"

	clientv1 "hawser/proto/client/v1"

	"hawser/edge/client/machine"
	"hawser/proto/cause"
)

var (
	// ErrClosed is returned by every call after Close, and matches ErrNotSent. If Close interrupts a
	// command that has been sent, the error matches ErrClosed but not ErrNotSent.
	ErrClosed error = unsentError{errors.New("client: closed")}
	// ErrUserChanged matches the error of a command that was unfinished when the client changed to another
	// user. The command never runs as the new user. It may have run as the previous user, unless the error
	// also matches ErrNotSent.
	ErrUserChanged = errors.New("client: the user has changed")
	// ErrNotConnected is returned by calls made before the first call to Connect.
	ErrNotConnected error = unsentError{errors.New("client: not connected: call Connect first")}
	// ErrNotSent matches, with errors.Is, the error of a valid command that has certainly not been
	// executed, because the call ended while it was waiting to be sent. It is safe to repeat the command.
	// After any other error the command may have run, unless it was invalid or an *Error has a code below 500.
	ErrNotSent = errors.New("client: the command was not sent")
	// ErrSubscribed is returned by Subscribe if the client is already subscribed to the
	// channel. Share the existing Subscription, or unsubscribe first.
	ErrSubscribed = errors.New("client: already subscribed to the channel")
	// ErrStateChannel is wrapped by the error that Subscribe returns for a state channel.
	ErrStateChannel = errors.New("client: a state channel has no publications, so it requires Watch")
	// ErrNotStateChannel is wrapped by the error that Watch returns for any other channel.
	ErrNotStateChannel = errors.New(`client: Watch requires a channel whose rule has the class "state"`)
	// ErrNoAnswer is returned if a call without a deadline does not receive a response
	// within Config.CommandTimeout. The command may or may not have been executed, unless
	// the error also matches ErrNotSent.
	ErrNoAnswer = errors.New("client: timed out waiting for a response from the server")
	// ErrUnauthorized can be returned or wrapped by Config.Token to indicate that the user
	// is not allowed to obtain a token. The client then enters the Failed state instead of
	// retrying. From SubscriptionConfig.TokenFunc, it ends only that subscription.
	ErrUnauthorized = errors.New("client: user is not authorized")

	// errUnsent is returned for a command on a socket that is congested, has closed or has been
	// replaced. The command was not sent, so it is safe to retry.
	errUnsent = errors.New("client: command not sent")
)

// Error is the error response to a single command. The connection stays open.
type Error struct {
	// Code is modeled on HTTP status codes: 400, 401, 403, 404, 409, 410, 413, 429, 500, 503 or
	// 504. Backends should use 1000 and above for their own RPC errors.
	Code uint32
	// Message is a human-readable description.
	Message string
	// Temporary reports whether the same command might succeed if retried later.
	Temporary bool
}

// Error returns the message and the code.
func (e *Error) Error() string { return fmt.Sprintf("client: %s (code %d)", e.Message, e.Code) }

// unsentError makes an error match ErrNotSent without changing its text.
type unsentError struct{ error }

// Unwrap returns the original error and ErrNotSent.
func (e unsentError) Unwrap() []error { return []error{e.error, ErrNotSent} }

// markUnsent returns an error that also matches ErrNotSent. A *DisconnectError keeps its type.
func markUnsent(err error) error {
	switch e := err.(type) {
	case nil, unsentError:
		return err
	case *DisconnectError:
		marked := *e
		marked.original = e
		return &marked
	}
	return unsentError{err}
}

// badRequest returns a 400 error for a value that the server would reject or the codec
// would alter.
func badRequest(err error) *Error {
	return &Error{Code: http.StatusBadRequest, Message: err.Error()}
}

// errorFrom converts a protocol error to an *Error. It returns nil if e is nil.
func errorFrom(e *clientv1.Error) error {
	if e == nil {
		return nil
	}
	return &Error{Code: e.Code, Message: e.Message, Temporary: e.Temporary}
}

// DisconnectError describes why a connection ended or a connection attempt failed.
type DisconnectError struct {
	// Cause is the entry for Code in cause.All. If no close frame was received, Cause is
	// the PeerLost entry.
	Cause cause.Cause
	// Code is the close code as received, even if this version of the package does not
	// recognize it.
	Code cause.Code
	// Reason is the close reason sent by the server. It may be empty.
	Reason string
	// Advice determines whether the client reconnects. It is taken from the server's
	// disconnect message or, if the server did not send that message, from the Cause field.
	Advice cause.Advice
	// RetryAfter is the minimum delay that the server requested before the next attempt.
	RetryAfter time.Duration
	// URL is the server's redirect address for the next attempt. If it is empty or invalid,
	// the client uses its configured URLs.
	URL string
	// Err is the underlying local error, if any.
	Err error

	original *DisconnectError // set in a copy that matches ErrNotSent

	unanswered         bool // the server did not respond to the connect command
	blocked            bool // the server is reachable, but the WebSocket upgrade failed
	blockedPermanently bool // the response shows that WebSockets are permanently blocked

	moreURLs bool          // there are more URLs to try before backing off
	spent    time.Duration // duration of the failed attempt, if there are several URLs
}

// Error returns the cause, followed by the server's reason and the underlying error.
func (e *DisconnectError) Error() string {
	text := fmt.Sprintf("client: disconnected: %s (code %d)", e.Cause.Name, e.Code)
	if e.Reason != "" && e.Reason != e.Cause.Name {
		text += ": " + e.Reason
	}
	if e.Err != nil {
		text += ": " + e.Err.Error()
	}
	return text
}

// Unwrap returns the underlying error.
func (e *DisconnectError) Unwrap() error { return e.Err }

// Is reports whether target is ErrNotSent and the client had failed before the command could be sent.
// Such an error also matches the one that Client.State returns.
func (e *DisconnectError) Is(target error) bool {
	return e.original != nil && (target == ErrNotSent || target == error(e.original))
}

// toMachineEnd converts e to the form that the state machine uses.
func (e *DisconnectError) toMachineEnd() machine.End {
	return machine.End{Code: e.Cause.Code, Advice: e.Advice, RetryAfter: e.RetryAfter, URL: e.URL, Unanswered: e.unanswered,
		Unreachable: errors.As(e.Err, new(unreachableError)), MoreURLs: e.moreURLs, Spent: e.spent}
}

// withRetryAdvice returns a copy of e whose Advice is cause.Retry.
func (e *DisconnectError) withRetryAdvice() *DisconnectError {
	again := *e
	again.Advice = cause.Retry
	return &again
}

// newDisconnectError returns the error for a connection that closed with the given code.
func newDisconnectError(code cause.Code, reason string, err error) *DisconnectError {
	if code == cause.ClientGone && reason == "" {
		reason = "a proxy was stopped or reconfigured"
	}
	end := machine.EndOf(code)
	return &DisconnectError{Cause: cause.Of(end.Code), Code: code, Reason: reason, Advice: end.Advice, Err: err}
}

// lostPeer returns the error for a connection that ended without a close frame.
func lostPeer(err error) *DisconnectError { return newDisconnectError(cause.PeerLost, "", err) }

// newViolationError returns the error for a protocol violation by the server. The reconnect
// advice in cause.All is meant for the side that violated the protocol. The client
// ignores that advice and retries, because the likely cause is a faulty proxy.
func newViolationError(code cause.Code, err error) *DisconnectError {
	d := newDisconnectError(code, "", err)
	d.Advice = cause.Retry
	return d
}

// disconnectErrorFromMessage converts the server's disconnect message to an error. That
// message contains more detail than the close frame that follows it.
func disconnectErrorFromMessage(m *clientv1.Disconnect) *DisconnectError {
	d, end := newDisconnectError(cause.Code(m.Code), m.Reason, nil), machine.Announced(m)
	d.Advice, d.RetryAfter, d.URL = end.Advice, end.RetryAfter, end.URL
	return d
}
