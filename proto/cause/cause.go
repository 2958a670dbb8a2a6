// Package cause defines the causes of a disconnect. It is the single source of close codes
// for the server, metrics, tests, PROTOCOL.md and the SDKs. Every accepted connection ends
// with exactly one cause.
//
// A cause uses an RFC 6455 code if a suitable one exists. Otherwise its code is 4000 plus
// the equivalent HTTP status, or the next free number above that.
package cause

import "slices"

// Who identifies the side that ended a connection.
type Who string

// The sides that can end a connection.
const (
	Client  Who = "client"
	Server  Who = "server"
	Network Who = "network" // neither the client nor the server chose to close; the network or a process failed
)

// Advice specifies whether and how a client should reconnect after a close.
type Advice string

// The kinds of reconnect advice.
const (
	Retry Advice = "retry" // reconnect with backoff and jitter, honoring retry_after_ms
	Token Advice = "token" // reconnect with a new token
	Stop  Advice = "stop"  // do not reconnect until the user or the application requests it
)

// Code is a WebSocket close code, as defined in RFC 6455 §7.4.
type Code uint16

// The WebSocket close codes. The All function returns their descriptions.
const (
	ClientClosed    Code = 1000
	ClientGone      Code = 1001
	ProtocolError   Code = 1002
	WrongDataType   Code = 1003
	NoStatus        Code = 1005 // never sent on the wire (RFC 6455 §7.4.1)
	PeerLost        Code = 1006 // never sent on the wire (RFC 6455 §7.4.1)
	BadUTF8         Code = 1007
	TooBig          Code = 1009
	Internal        Code = 1011
	Shutdown        Code = 1012
	Overload        Code = 1013
	BadToken        Code = 4001
	Moved           Code = 4307
	BadRequest      Code = 4400
	TokenExpired    Code = 4401
	Forbidden       Code = 4403
	TenantRemoved   Code = 4404
	PongTimeout     Code = 4408
	Replaced        Code = 4409
	Kicked          Code = 4410
	SlowConsumer    Code = 4413
	TenantSuspended Code = 4423
	RateLimited     Code = 4429
	SessionLimit    Code = 4430
	TenantLimit     Code = 4431
	ConnectTimeout  Code = 4440
	// NodeLost appears only in records and metrics, because a lost node cannot send a close
	// frame. The value is outside the range of close codes that RFC 6455 §7.4.2 defines,
	// which ends at 4999.
	NodeLost Code = 5006
	// AuthUnavailable appears only in records and metrics. The client receives the Overload
	// close code instead.
	AuthUnavailable Code = 5013
	// MissedPublications appears only in records and metrics. It applies to Pusher, Centrifugo and raw
	// clients, which receive a code of their own protocol.
	MissedPublications Code = 5014
)

// Cause describes a close code.
type Cause struct {
	Code     Code
	Name     string // metric label and close reason; matches [a-z_]+
	Who      Who
	Advice   Advice
	OnWire   bool   // the code can appear in a close frame
	Sentence string // human-readable description and remedy
}

// table lists every cause, sorted by code.
var table = []Cause{
	{ClientClosed, "client_closed", Client, Stop, true, "The client closed the connection normally."},
	{ClientGone, "client_gone", Client, Retry, true,
		"The page was closed or the app was suspended. The client reconnects when it is active again."},
	{ProtocolError, "protocol_error", Server, Stop, true,
		"The client violated RFC 6455, for example with an unmasked frame, " +
			"a reserved opcode or invalid fragmentation. Fix the client."},
	{WrongDataType, "wrong_data_type", Server, Stop, true,
		"The client sent a binary frame on hawser.v1.json or a text frame on hawser.v1.proto. Fix the client."},
	{NoStatus, "no_status", Client, Retry, false, "The client sent a close frame without a code."},
	{PeerLost, "peer_lost", Network, Retry, false,
		"The TCP connection ended without a close frame because of a reset, a network failure or a killed process."},
	{BadUTF8, "bad_utf8", Server, Stop, true, "A text message was not valid UTF-8. Fix the client."},
	{TooBig, "too_big", Server, Stop, true,
		"A message exceeded edge.max_message_bytes. Send smaller messages or raise the limit."},
	{Internal, "internal", Server, Retry, true, "An internal server error occurred. See the node's log for details."},
	{Shutdown, "shutdown", Server, Retry, true, "The node is shutting down. Reconnect after the suggested delay."},
	{Overload, "overload", Server, Retry, true,
		"The node is overloaded or temporarily unable to authenticate the client. " +
			"Reconnect after the suggested delay."},
	{BadToken, "bad_token", Server, Token, true,
		"The token is missing, invalid, expired or issued for another tenant, or the backend rejected the login. " +
			"Obtain new credentials."},
	{Moved, "moved", Server, Retry, true,
		"The session has moved to another node. Reconnect to the URL in the disconnect message, " +
			"or to the configured URL."},
	{BadRequest, "bad_request", Server, Stop, true,
		"A message could not be decoded, or the first command was not \"connect\". Fix the client."},
	{TokenExpired, "token_expired", Server, Token, true,
		"The token has expired or was revoked. Refresh tokens before they expire, or reconnect with a new token."},
	{Forbidden, "forbidden", Server, Stop, true,
		"The client is not allowed to connect, for example because its user is blocked."},
	{TenantRemoved, "tenant_removed", Server, Stop, true, "An operator removed the tenant."},
	{PongTimeout, "pong_timeout", Server, Retry, true,
		"The client did not respond to a ping within edge.pong_timeout. It may have crashed, " +
			"been suspended or lost its network."},
	{Replaced, "replaced", Server, Stop, true, "A newer connection resumed the session and replaced this connection."},
	{Kicked, "kicked", Server, Stop, true, "An operator or the backend ended the session."},
	{SlowConsumer, "slow_consumer", Server, Retry, true,
		"The client read too slowly, so its send queue exceeded edge.outbox_bytes."},
	{TenantSuspended, "tenant_suspended", Server, Retry, true,
		"An operator suspended the tenant. Reconnect after the suggested delay."},
	{RateLimited, "rate_limited", Server, Retry, true,
		"The client kept exceeding the edge.rate_messages limit after receiving 429 errors."},
	{SessionLimit, "session_limit", Server, Stop, true,
		"The user exceeded auth.max_sessions_per_user, and this was the user's oldest session. " +
			"Reconnecting will end another of the user's sessions."},
	{TenantLimit, "tenant_limit", Server, Retry, true,
		"The tenant has reached a limit on connections. The error names the limit. " +
			"Reconnect after the suggested delay."},
	{ConnectTimeout, "connect_timeout", Server, Retry, true,
		"The client did not send the \"connect\" command or complete a required login within edge.connect_timeout."},
	{NodeLost, "node_lost", Network, Retry, false,
		"The node crashed, hung or lost contact with the cluster. Another node recorded the disconnect, " +
			"so the connection may have lasted longer than reported."},
	{AuthUnavailable, "auth_unavailable", Server, Retry, false,
		"The client could not be authenticated because the connect hook failed or the token keys were unavailable. " +
			"The client received code 1013."},
	{MissedPublications, "missed_publications", Server, Retry, false,
		"A Pusher, Centrifugo or raw client was disconnected to tell it that it may have missed publications."},
}

// All returns every cause, sorted by code.
func All() []Cause { return slices.Clone(table) }

// Of returns the description of the close code c. A client may send any code in its close
// frame, so unknown codes map to ClientClosed.
func Of(c Code) Cause {
	for _, row := range table {
		if row.Code == c {
			return row
		}
	}
	return Of(ClientClosed)
}

// Reconnect reports whether a client should reconnect automatically.
func (c Cause) Reconnect() bool { return c.Advice != Stop }

// String returns the name of the cause.
func (c Code) String() string { return Of(c).Name }
