package protocols

import (
	"net/http"

	"hawser/actors/ports"
)

// Endpoint recognizes the WebSocket handshakes of one protocol. It is safe for concurrent use.
type Endpoint interface {
	// Match inspects a request whose path is outside /ws/. It returns false if the path does not
	// belong to the protocol's WebSocket endpoint or the protocol is not configured.
	Match(r *http.Request) (Match, bool)
	// Dialects returns every dialect that Match can select.
	Dialects() []ports.Dialect
	// HealthResponse returns the JSON with which a healthy node responds to a request for path. It
	// returns false if path is not the protocol's health check. It responds even if the protocol is
	// not configured, because deployment tools use the same paths.
	HealthResponse(path string) (body string, ok bool)
}

// Match is the result of Endpoint.Match.
type Match struct {
	Dialect ports.Dialect
	Tenant  string
	// Headers names the handshake headers that the dialect needs, in addition to those of the connect hook.
	Headers []string
	// Reject, if not nil, is sent directly after the handshake, and the connection is then
	// closed. The Tenant field is ignored in that case.
	Reject *ports.Farewell
}
