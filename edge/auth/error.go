package auth

import (
	"errors"
	"fmt"
	"time"

	"hawser/actors/ports"
	"hawser/proto/support/status"
)

// Reason is the result of a verification. The set of values is fixed, so that it can be
// used as a metric label.
type Reason uint8

// The possible results, listed in the same order as the checks.
const (
	ReasonOK Reason = iota
	ReasonMissing
	ReasonTooLong
	ReasonMalformed
	ReasonOverflow
	ReasonKeysUnavailable
	ReasonUnknownKey
	ReasonBadSignature
	ReasonBadClaims
	ReasonExpired
	ReasonNotYet
	ReasonWrongIssuer
	ReasonWrongAudience
	ReasonWrongTenant
	ReasonWrongScope

	reasonCount
)

// reasons holds the metric label and the description of each Reason.
var reasons = [reasonCount]struct{ name, sentence string }{
	ReasonOK:              {"ok", "the token is valid"},
	ReasonMissing:         {"missing", "the client did not send a token, and anonymous clients are not allowed"},
	ReasonTooLong:         {"too_long", "the token exceeds the length limit and was not parsed"},
	ReasonMalformed:       {"malformed", "the token is not a signed JWT in compact form"},
	ReasonOverflow:        {"overflow", "too many tokens are waiting for the signing keys (JWKS) to be fetched; the client can retry"},
	ReasonKeysUnavailable: {"keys_unavailable", "the signing keys (JWKS) cannot be fetched at the moment, or the node has not loaded the tenants yet; the client can retry"},
	ReasonUnknownKey:      {"unknown_key", "no key matches the token's key ID"},
	ReasonBadSignature:    {"bad_signature", "the signature is invalid, or the key does not support the token's algorithm"},
	ReasonBadClaims:       {"bad_claims", "a claim is missing, has the wrong type, or is out of range"},
	ReasonExpired:         {"expired", "the token has expired"},
	ReasonNotYet:          {"not_yet", "the token's \"nbf\" or \"iat\" claim is in the future"},
	ReasonWrongIssuer:     {"wrong_issuer", "the token's \"iss\" claim does not match a configured issuer"},
	ReasonWrongAudience:   {"wrong_audience", "the token's \"aud\" claim does not contain a configured audience"},
	ReasonWrongTenant:     {"wrong_tenant", "the token is not valid for the tenant in the URL path"},
	ReasonWrongScope:      {"wrong_scope", "a subscription token is for another user or channel, or a connection token and a subscription token were confused"},
}

// Reasons returns all Reason values. Callers use the list to generate documentation and to
// create the metrics in advance.
func Reasons() []Reason {
	all := make([]Reason, reasonCount)
	for i := range all {
		all[i] = Reason(i)
	}
	return all
}

// String returns the metric label, such as "bad_signature".
func (r Reason) String() string {
	if r >= reasonCount {
		return fmt.Sprintf("reason_%d", uint8(r))
	}
	return reasons[r].name
}

// Description returns a description of the reason for operators.
func (r Reason) Description() string {
	if r >= reasonCount {
		return "unknown reason"
	}
	return reasons[r].sentence
}

// Error describes why a token was rejected.
type Error struct {
	Reason Reason
	// Temporary is true if the same token may be accepted later. The client should retry,
	// and does not need a new token.
	Temporary bool
	// Message is intended for the client's developer. It never contains the token or any
	// information about the server's keys.
	Message string
}

var _ ports.StatusError = (*Error)(nil)

// Error returns e.Message.
func (e *Error) Error() string { return e.Message }

// Status implements ports.StatusError. The code is 503 if the error is temporary, and 401
// otherwise.
func (e *Error) Status() (code uint32, message string, temporary bool) {
	if e.Temporary {
		return status.Unavailable, e.Message, true
	}
	return status.Unauthorized, e.Message, false
}

// ReasonOf returns the Reason of a verification error, or ReasonOK if err is nil. All
// verification errors from this package have type *Error. For any other error, it returns
// ReasonMalformed.
func ReasonOf(err error) Reason {
	if err == nil {
		return ReasonOK
	}
	var e *Error
	if errors.As(err, &e) {
		return e.Reason
	}
	return ReasonMalformed
}

// permanentError returns an Error that will recur if the client retries with the same
// token.
func permanentError(reason Reason, format string, args ...any) *Error {
	return &Error{Reason: reason, Message: fmt.Sprintf(format, args...)}
}

// temporaryError returns a temporary Error. The client can retry with the same token.
func temporaryError(reason Reason, format string, args ...any) *Error {
	return &Error{Reason: reason, Temporary: true, Message: fmt.Sprintf(format, args...)}
}

// formatDuration formats a duration with a single unit, such as "42s", "3m", "5h" or "12d".
func formatDuration(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d < time.Minute:
		return fmt.Sprintf("%ds", d/time.Second)
	case d < time.Hour:
		return fmt.Sprintf("%dm", d/time.Minute)
	case d < 2*day:
		return fmt.Sprintf("%dh", d/time.Hour)
	default:
		return fmt.Sprintf("%dd", d/day)
	}
}
