package centrifugo

import (
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"

	"hawser/actors/ports"
	"hawser/edge/auth"
	"hawser/edge/protocols"
	"hawser/edge/protocols/centrifugo/centrifugoproxy"
	"hawser/proto/codec"
)

// Path is the URL path of the WebSocket endpoint.
const Path = "/connection/websocket"

// Endpoint recognizes the handshakes of Centrifugo clients.
type Endpoint struct{ json, protobuf *Dialect }

var _ protocols.Endpoint = (*Endpoint)(nil)

// NewEndpoint returns an endpoint with the settings that Configure describes. Clients receive the
// version in the connect reply.
func NewEndpoint(tenant, version string, verifier *auth.Verifier, joinLeave ...string) *Endpoint {
	shared := new(atomic.Pointer[settings])
	shared.Store(&settings{tenant: tenant, joinLeave: joinLeave})
	backlogs := new(backlogMemory)
	return &Endpoint{
		&Dialect{codec.CentrifugoJSON, version, verifier, shared, backlogs},
		&Dialect{codec.CentrifugoProto, version, verifier, shared, backlogs},
	}
}

// settings holds the arguments of Configure. It is immutable.
type settings struct {
	tenant    string
	joinLeave []string
	policy    centrifugoproxy.Policy
	log       *slog.Logger

	// These fields describe what a connection must keep for the proxies.
	headers, clientHeaders []string
	keepsMeta              bool
}

// Configure sets the tenant of all clients, and returns the previous tenant. If they differ, the caller
// must close the existing connections. If the tenant is empty, the endpoint matches no request. New
// subscribers of the channels that match a pattern in joinLeave receive join and leave events without
// asking for them. The logger must suppress repeated lines.
func (e *Endpoint) Configure(tenant string, joinLeave []string, policy centrifugoproxy.Policy, log *slog.Logger) (previous string) {
	s := &settings{tenant: tenant, joinLeave: joinLeave, policy: policy, log: log}
	for _, p := range policy.Proxies {
		s.headers, s.clientHeaders = append(s.headers, p.Headers...), append(s.clientHeaders, p.ClientHeaders...)
		s.keepsMeta = s.keepsMeta || p.IncludeMeta
	}
	slices.Sort(s.headers)
	s.headers = slices.Compact(s.headers)
	return e.json.settings.Swap(s).tenant
}

// IsUnknown is centrifugoproxy.Policy.IsUnknown for the current policy.
func (e *Endpoint) IsUnknown(channel string) bool { return e.json.policy().IsUnknown(channel) }

// Match implements protocols.Endpoint.
func (e *Endpoint) Match(r *http.Request) (protocols.Match, bool) {
	tenant := e.json.tenant()
	if r.URL.Path != Path || tenant == "" {
		return protocols.Match{}, false
	}
	d := e.json
	if asksForProtobuf(r) {
		d = e.protobuf
	}
	return protocols.Match{Dialect: d, Tenant: tenant, Headers: d.settings.Load().headers}, true
}

// Dialects implements protocols.Endpoint.
func (e *Endpoint) Dialects() []ports.Dialect { return []ports.Dialect{e.json, e.protobuf} }

// HealthResponse implements protocols.Endpoint.
func (e *Endpoint) HealthResponse(path string) (body string, ok bool) {
	return "{}", path == "/health"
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
