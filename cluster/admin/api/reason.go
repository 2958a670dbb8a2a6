package api

import "fmt"

// Reason is a machine-readable error code. The meaning of a reason does not change between
// releases.
type Reason string

// The error reasons. See Reasons for the HTTP status and description of each.
const (
	ReasonBadRequest         Reason = "bad_request"
	ReasonInvalid            Reason = "invalid"
	ReasonUnauthorized       Reason = "unauthorized"
	ReasonForbidden          Reason = "forbidden"
	ReasonBadOrigin          Reason = "bad_origin"
	ReasonRefused            Reason = "refused"
	ReasonNotFound           Reason = "not_found"
	ReasonMethodNotAllowed   Reason = "method_not_allowed"
	ReasonNotAcceptable      Reason = "not_acceptable"
	ReasonConflict           Reason = "conflict"
	ReasonUnsafe             Reason = "unsafe"
	ReasonPreconditionFailed Reason = "precondition_failed"
	ReasonDeadlinePassed     Reason = "deadline_passed"
	ReasonTooLarge           Reason = "too_large"
	ReasonMediaType          Reason = "unsupported_media_type"
	ReasonNotLeader          Reason = "not_leader"
	ReasonTooManyStreams     Reason = "too_many_streams"
	ReasonTooManyRequests    Reason = "too_many_requests"
	ReasonInternal           Reason = "internal"
	ReasonUnsupported        Reason = "unsupported"
	ReasonForwardFailed      Reason = "forward_failed"
	ReasonNoLeader           Reason = "no_leader"
	ReasonLeaderChanged      Reason = "leader_changed"
	ReasonUnavailable        Reason = "unavailable"
	ReasonAuditFailed        Reason = "audit_failed"
	ReasonUnknownOutcome     Reason = "unknown_outcome"
)

// ReasonInfo describes one error reason.
type ReasonInfo struct {
	// Reason is the value of the "reason" field in the error response.
	Reason Reason
	// Status is the HTTP status.
	Status int
	// Temporary is true if retrying the request later might succeed. Retry with the same
	// Idempotency-Key.
	Temporary bool
	// Sentence explains the error and its remedy, for use in documentation.
	Sentence string
}

// Reasons lists all error reasons, ordered by HTTP status. The OpenAPI document and the
// manual are generated from it.
var Reasons = []ReasonInfo{
	{ReasonBadRequest, 400, false, "The request is malformed. Correct the path, query or JSON body as described in the error message."},
	{ReasonInvalid, 400, false, "A value is missing or out of range. The error message identifies the value and states the accepted range."},
	{ReasonUnauthorized, 401, false, "Credentials are missing or invalid. Send a bearer token or a client certificate. To join the cluster, a node needs a join token that has not expired or been used up."},
	{ReasonForbidden, 403, false, "The caller's role is insufficient. The error message states the required role."},
	{ReasonBadOrigin, 403, false, "The request came from another site or has an unexpected Host header. Open the console at the node's own admin address."},
	{ReasonRefused, 403, false, "The request is intended for another cluster, or the join token does not permit the request. See the error message for details."},
	{ReasonNotFound, 404, false, "The path or the requested resource does not exist."},
	{ReasonMethodNotAllowed, 405, false, "The path does not support this method. Use a method from the Allow header."},
	{ReasonNotAcceptable, 406, false, "The requested response format is not supported. Set the Accept header to application/json or the operation's documented media type."},
	{ReasonConflict, 409, false, "The request conflicts with the current state, or another machine uses this node ID. Check the state before you retry."},
	{ReasonUnsafe, 409, false, "The cluster would be unavailable while the node is stopped. The error message states what depends on the node."},
	{ReasonPreconditionFailed, 412, false, "The resource has changed, so the index in the request is out of date. Read the resource again before you retry."},
	{ReasonDeadlinePassed, 412, false, "The request arrived after its Hawser-Deadline, so nothing was changed."},
	{ReasonTooLarge, 413, false, "The request body is too large. The error message states the limit."},
	{ReasonMediaType, 415, false, "The request body has the wrong media type. Send Content-Type: application/json or the operation's documented media type."},
	{ReasonNotLeader, 421, true, "The request was forwarded to a node that is no longer the leader. Retry on any node."},
	{ReasonTooManyStreams, 429, true, "This node has reached its limit of event streams or long polls. Close a stream or poll, or use another node."},
	{ReasonTooManyRequests, 429, true, "This node has reached its concurrency limit for this kind of request. Retry after the delay in Retry-After, or use another node."},
	{ReasonInternal, 500, false, "An internal error occurred. Report it as a bug and include the request ID."},
	{ReasonUnsupported, 501, false, "This node does not provide the feature, or some voters do not support the command. If the command is unsupported, upgrade all nodes and then enable the newer set of Raft commands."},
	{ReasonForwardFailed, 502, true, "This node could not reach the leader. A change may or may not have been applied. Retry with the same Idempotency-Key."},
	{ReasonNoLeader, 503, true, "The cluster has no leader. A majority of the voters must be running. Until a leader is elected, changes to nodes, placement and tenants are refused, but reads with consistency=stale still work."},
	{ReasonLeaderChanged, 503, true, "The leader changed during the request. Retry with the same Idempotency-Key."},
	{ReasonUnavailable, 503, true, "This node cannot serve the request right now. It may be shutting down or waiting for the ring, or the request may have timed out."},
	{ReasonAuditFailed, 503, true, "The audit file cannot be written, so nothing was changed. Free up disk space or correct admin.audit_file."},
	{ReasonUnknownOutcome, 504, true, "Contact with the leader was lost or the request timed out, so the command may or may not have been applied. Retry with the same Idempotency-Key."},
}

// Info returns the entry for r in Reasons. For an unknown reason, it returns the entry for
// ReasonInternal.
func (r Reason) Info() ReasonInfo {
	internal := ReasonInfo{}
	for _, info := range Reasons {
		if info.Reason == r {
			return info
		}
		if info.Reason == ReasonInternal {
			internal = info
		}
	}
	return internal
}

// Error describes a failed request. Go clients can obtain it with errors.As.
type Error struct {
	// Code is the HTTP status.
	Code int `json:"code"`
	// Reason is the machine-readable error code.
	Reason Reason `json:"reason"`
	// Message is a human-readable description, often with a suggested remedy.
	Message string `json:"message"`
	// Temporary is true if retrying the request later might succeed.
	Temporary bool `json:"temporary"`
	// RequestID identifies the request in the node's log and in the audit log.
	RequestID string `json:"request_id,omitempty"`
	// Leader is the ID of the current leader, if the responding node has that information.
	Leader string `json:"leader,omitempty"`
	// LeaderURL is the URL of the leader's admin API.
	LeaderURL string `json:"leader_url,omitempty"`
	// Unknown is "operation" if the node does not know the request's path or method, and "option"
	// if it does not know a parameter or a field. If the request is correct, the node runs an
	// older release.
	Unknown Unknown `json:"unknown,omitempty"`
}

// Unknown identifies the part of a request that a node does not know.
type Unknown string

// The values of Error.Unknown.
const (
	UnknownOperation Unknown = "operation"
	UnknownOption    Unknown = "option"
)

// WithUnknown sets e.Unknown and returns e.
func (e *Error) WithUnknown(part Unknown) *Error {
	e.Unknown = part
	return e
}

// Failure is the body of every error response.
type Failure struct {
	// Error describes the failure.
	Error Error `json:"error"`
}

// Errorf returns an Error with a formatted message. The HTTP status and the Temporary flag
// are taken from Reasons.
func Errorf(reason Reason, format string, args ...any) *Error {
	info := reason.Info()
	return &Error{Code: info.Status, Reason: info.Reason, Message: fmt.Sprintf(format, args...), Temporary: info.Temporary}
}

// Error implements the error interface.
func (e *Error) Error() string {
	return fmt.Sprintf("admin: %d %s: %s", e.Code, e.Reason, e.Message)
}
