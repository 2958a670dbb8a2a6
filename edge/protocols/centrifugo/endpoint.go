package centrifugo

import (
	"net/http"
	"strings"

	"hawser/actors/ports"
	"hawser/edge/auth"
	"hawser/edge/protocols"
	"hawser/proto/codec"
)

// Path is the URL path of the WebSocket endpoint.
const Path = "/connection/websocket"

// Endpoint recognizes the handshakes of Centrifugo clients.
type Endpoint struct{ json, protobuf *Dialect }

var _ protocols.Endpoint = (*Endpoint)(nil)

// NewEndpoint returns an endpoint whose clients all belong to the given tenant. If the tenant is
// empty, the endpoint matches no request. Subscribers of the channels that match a pattern in
// joinLeave receive join and leave events without asking for them. Clients receive the version
// in the connect reply.
func NewEndpoint(tenant, version string, verifier *auth.Verifier, joinLeave ...string) *Endpoint {
	return &Endpoint{&Dialect{codec.CentrifugoJSON, tenant, version, verifier, joinLeave}, &Dialect{codec.CentrifugoProto, tenant, version, verifier, joinLeave}}
}

// Match implements protocols.Endpoint.
func (e *Endpoint) Match(r *http.Request) (protocols.Match, bool) {
	if r.URL.Path != Path || e.json.tenant == "" {
		return protocols.Match{}, false
	}
	d := e.json
	if asksForProtobuf(r) {
		d = e.protobuf
	}
	return protocols.Match{Dialect: d, Tenant: d.tenant}, true
}

// Dialects implements protocols.Endpoint.
func (e *Endpoint) Dialects() []ports.Dialect { return []ports.Dialect{e.json, e.protobuf} }

// HealthResponse implements protocols.Endpoint.
func (e *Endpoint) HealthResponse(path string) (body string, ok bool) {
	return "{}", path == "/health" && e.json.tenant != ""
}

// asksForProtobuf reports whether the client selects protobuf, by URL or by subprotocol.
func asksForProtobuf(r *http.Request) bool {
	if query := r.URL.Query(); query.Get("format") == "protobuf" || query.Get("cf_protocol") == "protobuf" {
		return true
	}
	for _, line := range r.Header.Values("Sec-WebSocket-Protocol") {
		for name := range strings.SplitSeq(line, ",") {
			if strings.TrimSpace(name) == codec.CentrifugoProto.Subprotocol() {
				return true
			}
		}
	}
	return false
}
