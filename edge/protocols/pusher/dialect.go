package pusher

import (
	"net/http"
	"strconv"
	"strings"

	"hawser/actors/ports"
	"hawser/edge/protocols"
	"hawser/proto/cause"
	"hawser/proto/codec"
)

// The protocol's error codes, which are also its close codes. After a close, clients stay away
// (4000 to 4099), reconnect after a delay (4100 to 4199), or reconnect at once (4200 to 4299).
const (
	codeUnknownApp   = 4001
	codeBadVersion   = 4006
	codeUnsupported  = 4007
	codeUnauthorized = 4009
	codeOverCapacity = 4100
	codeReconnect    = 4200
	codePongTimeout  = 4201
	codeEventRefused = 4301
)

// The supported versions of the protocol. The Java client announces version 5, which does not
// differ from version 7 in any way that affects the server.
const (
	minVersion = 5
	maxVersion = 7
)

// Dialect is the endpoint and the only dialect of the protocol. It is safe for concurrent use.
type Dialect struct {
	apps     *Apps
	observer Observer // may be nil
}

var (
	_ protocols.Endpoint = (*Dialect)(nil)
	_ ports.Dialect      = (*Dialect)(nil)
)

// New returns a Dialect for the given apps, which may change later. The observer may be nil.
func New(apps *Apps, observer Observer) *Dialect { return &Dialect{apps: apps, observer: observer} }

// Protocol implements ports.Dialect.
func (*Dialect) Protocol() codec.Protocol { return codec.Pusher }

// ListsUsers implements ports.Dialect.
func (*Dialect) ListsUsers() bool { return true }

// Dialects implements protocols.Endpoint.
func (d *Dialect) Dialects() []ports.Dialect { return []ports.Dialect{d} }

// HealthResponse implements protocols.Endpoint. The path and the response are those of Reverb.
func (d *Dialect) HealthResponse(path string) (body string, ok bool) {
	return `{"health":"OK"}`, path == "/up"
}

// Match implements protocols.Endpoint. It accepts a URL without a version, because other servers
// do and some clients depend on that.
func (d *Dialect) Match(r *http.Request) (protocols.Match, bool) {
	key, ok := strings.CutPrefix(r.URL.Path, "/app/")
	if !ok || d.apps.Len() == 0 {
		return protocols.Match{}, false
	}
	m, app, text := protocols.Match{Dialect: d}, d.apps.ByKey(strings.TrimSuffix(key, "/")), r.URL.Query().Get("protocol")
	switch version, err := strconv.Atoi(text); {
	case app == nil && d.apps.MayBeIncomplete():
		m.Reject = stillLoading
	case app == nil:
		m.Reject = unknownApp
	case text != "" && err != nil:
		m.Reject = newRefusal(codeBadVersion, "the protocol version must be a number")
	case text != "" && (version < minVersion || version > maxVersion):
		m.Reject = newRefusal(codeUnsupported, "unsupported protocol version; use version 7")
	default:
		m.Tenant = app.Tenant
	}
	return m, true
}

var (
	unknownApp   = newRefusal(codeUnknownApp, "unknown app key; check the tenant's pusher.key, or pusher.apps in the server's configuration")
	stillLoading = &ports.Farewell{Code: codeOverCapacity, Reason: "overload: the node has not received all apps yet"}
)

// newRefusal returns the farewell for a client that must not reconnect. It includes an error
// event, because the Java and Swift clients do not report close codes to the application.
func newRefusal(code uint16, reason string) *ports.Farewell {
	return &ports.Farewell{Message: newError(code, reason), Code: code, Reason: reason}
}

// Farewell implements ports.Dialect. A client that has sent something invalid may return after a
// delay, because applications do not expect one bad event to end their connection for good.
//
// A shutdown also asks for a delay. If pusher-js finds the port closed, it waits 15 seconds before
// its next attempt, and an immediate attempt would always precede the restart of a single node.
func (*Dialect) Farewell(c cause.Code) ports.Farewell {
	code, reason := uint16(codeOverCapacity), c.String()
	if text := explanations[c]; text != "" {
		reason += ": " + text
	}
	switch c {
	case cause.BadToken, cause.Forbidden, cause.Kicked, cause.SessionLimit, cause.Replaced, cause.TenantRemoved:
		return *newRefusal(codeUnauthorized, reason)
	case cause.Moved, cause.TokenExpired, cause.MissedPublications:
		code = codeReconnect
	case cause.PongTimeout:
		code = codePongTimeout
	}
	return ports.Farewell{Code: code, Reason: reason}
}

// explanations describes close causes to developers who do not know hawser's names for them.
var explanations = map[cause.Code]string{
	cause.BadToken:     "the connect hook did not accept the client's credentials",
	cause.Forbidden:    "the origin is not in edge.origins, the user is blocked, or the connect hook refused the client",
	cause.Kicked:       "the backend or an operator has terminated the connection",
	cause.SessionLimit: "the user has more connections than auth.max_sessions_per_user allows",
	cause.Replaced:     "a newer connection has replaced this connection",
	cause.Shutdown:     "the node is stopping",
	cause.Moved:        "this node is releasing its clients; reconnect to reach another node",
	cause.TokenExpired: "the login has expired or was revoked, or the app's credentials have changed",
	cause.PongTimeout:  "the client did not answer a ping",
	cause.TooBig:       "a message exceeded edge.max_message_bytes",
	cause.SlowConsumer: "the client read its events too slowly",
	cause.TenantLimit:  "the tenant has reached its limit on connections",
	cause.RateLimited:  "the client kept exceeding edge.rate_messages",
	cause.Overload:     "the node is temporarily unable to accept the client",

	cause.MissedPublications: "events may have been lost between the nodes",
}
