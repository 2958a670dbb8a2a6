package centrifugo

import (
	"strings"

	"github.com/centrifugal/protocol"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/status"
)

// Error codes of the Centrifugo protocol.
const (
	errorInternal              = 100
	errorUnauthorized          = 101
	errorUnknownChannel        = 102
	errorPermissionDenied      = 103
	errorAlreadySubscribed     = 105
	errorLimitExceeded         = 106
	errorBadRequest            = 107
	errorNotAvailable          = 108
	errorTokenExpired          = 109
	errorExpired               = 110
	errorTooManyRequests       = 111
	errorUnrecoverablePosition = 112
)

// Codes of the unsubscribe push. A client subscribes again after a code of 2500 or more.
const (
	unsubscribeByServer          = 2000
	unsubscribeInsufficientState = 2500
	unsubscribeExpired           = 2501
)

// Close codes. A client reconnects after a code below 3500.
const (
	closeShutdown          = 3001
	closeServerError       = 3004
	closeExpired           = 3005
	closeSlow              = 3008
	closeInsufficientState = 3010
	closeNoPong            = 3012
	closeTooManyRequests   = 3013
	closeInvalidToken      = 3500
	closeBadRequest        = 3501
	closeForced            = 3503
	closeConnectionLimit   = 3504
	closeChannelLimit      = 3505
	closePermissionDenied  = 3507
)

// maxReasonBytes is the space for the reason in a close frame (RFC 6455 §5.5).
const maxReasonBytes = 123

var farewells = map[cause.Code]ports.Farewell{
	cause.MissedPublications: {Code: closeInsufficientState, Reason: "insufficient state"},

	cause.Shutdown: {Code: closeShutdown, Reason: "shutdown"},
	cause.Moved:    {Code: closeShutdown, Reason: "shutdown"},
	cause.Internal: {Code: closeServerError, Reason: "internal server error"},
	cause.NodeLost: {Code: closeServerError, Reason: "internal server error"},
	// The node may have caused the delay, so the client must retry.
	cause.ConnectTimeout:  {Code: closeServerError, Reason: "connect timeout"},
	cause.TokenExpired:    {Code: closeExpired, Reason: "connection expired"},
	cause.SlowConsumer:    {Code: closeSlow, Reason: "slow"},
	cause.PongTimeout:     {Code: closeNoPong, Reason: "no pong"},
	cause.Overload:        {Code: closeTooManyRequests, Reason: "server overloaded"},
	cause.AuthUnavailable: {Code: closeTooManyRequests, Reason: "authentication unavailable"},
	cause.RateLimited:     {Code: closeTooManyRequests, Reason: "too many requests"},
	cause.TenantSuspended: {Code: closeTooManyRequests, Reason: "tenant suspended"},
	cause.TenantLimit:     {Code: closeTooManyRequests, Reason: "tenant limit reached"},
	cause.TenantRemoved:   {Code: closeForced, Reason: "tenant removed"},
	cause.BadToken:        {Code: closeInvalidToken, Reason: "invalid token"},
	cause.BadRequest:      {Code: closeBadRequest, Reason: "bad request"},
	cause.WrongDataType:   {Code: closeBadRequest, Reason: "bad request"},
	cause.Kicked:          {Code: closeForced, Reason: "force disconnect"},
	cause.Replaced:        {Code: closeForced, Reason: "replaced"},
	cause.SessionLimit:    {Code: closeConnectionLimit, Reason: "connection limit"},
	cause.Forbidden:       {Code: closePermissionDenied, Reason: "permission denied"},
}

// Farewell implements ports.Dialect. The causes that RFC 6455 defines for errors in the WebSocket
// layer keep their codes.
func (d *Dialect) Farewell(c cause.Code) ports.Farewell {
	if f, ok := farewells[c]; ok {
		return f
	}
	return ports.Farewell{Code: uint16(c), Reason: c.String()}
}

// explain returns the farewell for a cause, with a detail added to its reason.
func explain(c cause.Code, detail string) *ports.Farewell { return withDetail(farewells[c], detail) }

func withDetail(f ports.Farewell, detail string) *ports.Farewell {
	f.Reason += ": " + detail
	return clipReason(f)
}

// firstApplicationCode is the lowest error code that hawser leaves to applications.
const firstApplicationCode = 1000

// errorOf translates the error of a command. It keeps hawser's message, because clients act only
// on the code.
func errorOf(k kind, e *clientv1.Error) *protocol.Error {
	code := errorCodeOf(k, e)
	isRefresh := k == kindRefresh || k == kindRelist || k == kindSubRefresh
	needsNewerToken := isRefresh && code == errorTokenExpired
	// The server cannot make a Centrifugo client fetch a new connection token. The error is temporary, so that the
	// client keeps retrying until its next scheduled refresh.
	awaitsRefresh := k == kindSubscribe && isWithdrawn(e) && code == errorPermissionDenied
	isTemporary := e.Temporary || code == errorInternal || needsNewerToken || awaitsRefresh
	return &protocol.Error{Code: code, Message: e.Message, Temporary: isTemporary}
}

func isWithdrawn(e *clientv1.Error) bool { return strings.HasPrefix(e.Message, session.TokenWithdrawn) }

func errorCodeOf(k kind, e *clientv1.Error) uint32 {
	switch {
	case e.Code >= firstApplicationCode:
		return e.Code
	case e.Code == status.TooManyRequests && e.Temporary:
		return errorTooManyRequests
	case k == kindRPC && e.Code == status.Unavailable:
		return errorNotAvailable
	case e.Code >= 500:
		return errorInternal
	case k == kindRPC: // the code may come from the service, and the protocol leaves codes from 400 to applications
		return e.Code
	case e.Temporary && !isWithdrawn(e):
		return errorInternal
	}
	switch e.Code {
	case statusTokenExpired:
		return errorTokenExpired
	case statusUnknownChannel:
		return errorUnknownChannel
	case status.Unauthorized:
		if k == kindSubscribe || k == kindSubRefresh { // see auth.Verifier.VerifySubscription
			return errorTokenExpired
		}
		return errorUnauthorized
	case status.Forbidden:
		if strings.HasPrefix(e.Message, "presence is not enabled") {
			return errorNotAvailable
		}
		return errorPermissionDenied
	case status.NotFound:
		if strings.HasPrefix(e.Message, "the channel has no history") {
			return errorNotAvailable
		}
		return errorUnknownChannel
	case status.Conflict:
		if k == kindSubscribe {
			return errorAlreadySubscribed
		}
	case status.TooManyRequests, 413:
		return errorLimitExceeded
	}
	return errorBadRequest
}
