package admission

import (
	"cmp"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"hawser/proto/names"
	"hawser/proto/origin"
	"hawser/proto/support/refusals"
)

// advice holds the likely cause and the remedy for each reason whose message does not include them.
// The message is written for the client's developer, and the advice for the operator.
var advice = map[string]string{
	RefuseFull.Reason: "raise edge.max_connections and the open file limit, or add nodes",
	RefuseRate.Reason: "this is normal while many clients reconnect; otherwise, raise edge.accept_rate",
	RefuseOverloaded.Reason: "this is normal while many clients reconnect, and the clients try again; " +
		"if it continues, add CPU time to this node and the core nodes, or add nodes",
	RefusePerIP.Reason: "raise edge.max_connections_per_ip; if the address belongs to a proxy, " +
		"add it to edge.forwarded_from or edge.proxy_protocol_from",
	RefuseDraining.Reason: "this is normal during a drain or a shutdown, and the client tries again",
	RefuseNotReady.Reason: `this is normal while a node starts or leaves; if it continues, run "hawser doctor"`,
	RefuseHeaderTimeout.Reason: "the peer sent no complete request within edge.header_timeout; it may be a scanner, " +
		"a browser's spare connection, or a client that waits for another protocol, such as NATS, whose port is nats.listen",
	RefuseHeaderTooBig.Reason: "large cookies are the usual cause; raise edge.max_header_bytes",
	RefusePlaintext.Reason: "a client or a proxy sent plain HTTP to a port with TLS; make it use wss:// or https:// " +
		"(in nginx, proxy_pass https://), or remove the node's certificate (edge.tls_cert_file or acme.domains) if the proxy terminates TLS",
	RefuseMethod.Reason: "backends call the API at the address in applications.listen, and health checks use GET /ws/health",
	RefuseKey.Reason:    "check that the proxy forwards the Sec-WebSocket-Key header",
	RefuseTenant.Reason: "the client's URL must end in /ws/TENANT, as in /ws/demo",
	RefusePath.Reason: "the client's URL must end in /ws/TENANT, without a final slash, " +
		"unless the paths setting lists the rest of the path",
	RefuseSubprotocol.Reason: "use an SDK or pass the subprotocol to the WebSocket, and check that the proxy forwards the header; " +
		"a device with its own protocol needs a raw path, Pusher clients use /app/KEY, and Centrifugo clients /connection/websocket",
	RefuseLogin.Reason:            "check the device's credentials, and the connect hook of its raw path",
	RefuseLoginUnavailable.Reason: `run "hawser doctor", which names a hook that fails`,
	RefuseTenantLimit.Reason:      `raise the limit with "hawser tenant set"`,
	"stream_secret":               "update the client's SDK, because each command for an event stream must include the stream's secret",
}

// forwardUpgrades is the advice for a handshake that a proxy has turned into an ordinary request.
const forwardUpgrades = "make every proxy or tunnel forward WebSocket upgrades; in nginx, set proxy_http_version 1.1, " +
	`proxy_set_header Upgrade $http_upgrade and proxy_set_header Connection "upgrade"`

// LogRefusal logs a refusal by the rule of package refusals, without counting it. r is the request
// as net/http has passed it to a handler.
func (a *Admission) LogRefusal(r *http.Request, refusal *Refusal) {
	a.logRefusal(r, refusal, func() netip.Addr { return parseHop(r.RemoteAddr) })
}

// Reject logs a refusal and sends it as the response to r.
func (a *Admission) Reject(w http.ResponseWriter, r *http.Request, refusal *Refusal) {
	a.LogRefusal(r, refusal)
	refusal.Respond(w)
}

// logRefusal is like LogRefusal, but r may be nil.
func (a *Admission) logRefusal(r *http.Request, refusal *Refusal, from func() netip.Addr) {
	isLogged := refusal.Reason == RefuseOrigin.Reason // by logOrigin, which knows the policy
	if isLogged || refusal.Reason == RefuseMoved.Reason || isFailedHealthCheck(r, refusal) {
		return
	}
	line := refusals.Refusal{
		Reason:  refusal.Reason,
		Problem: cmp.Or(refusal.problem, refusal.Message),
		Advice:  cmp.Or(refusal.advice, advice[refusal.Reason]),
	}
	switch {
	case refusal == RefuseBadRequest:
		line.Advice = "unless the peer is a scanner, check that it sends HTTP/1.1, and that a proxy forwards the request unchanged"
	case r == nil:
	case refusal == RefuseNotWebSocket:
		line.Problem, line.Advice = explainMissingUpgrade(r)
	case refusal == RefuseNotFound:
		line.Problem, line.Advice = explainUnknownPath(r)
	case refusal == RefuseDialect:
		if m, _ := a.matchDialect(r); m.Reject != nil {
			line.Problem = m.Reject.Reason
		}
	}
	a.refusals.Record(time.Now(), line, func() []string {
		remote, _ := from().MarshalText() // never fails; empty if the address is unknown
		return []string{"remote", string(remote), "path", loggedPath(r)}
	})
}

// isFailedHealthCheck reports whether a refusal only tells a load balancer the node's state.
func isFailedHealthCheck(r *http.Request, refusal *Refusal) bool {
	if r == nil { // the engines pass no request for a health check
		return refusal == RefuseNotReady || refusal == RefuseSaturated
	}
	return r.URL.Path == WebSocketPath+names.Reserved && refusal.Status == http.StatusServiceUnavailable
}

// loggedPath returns the first segment of the path, and the second one if it is a tenant or a
// transport. The rest can be a credential, such as a Pusher secret in the place of the key.
func loggedPath(r *http.Request) string {
	if r == nil {
		return ""
	}
	kept := 2 // the text before the first slash is empty
	if strings.HasPrefix(r.URL.Path, WebSocketPath) || strings.HasPrefix(r.URL.Path, "/connection/") {
		kept++
	}
	segments := strings.SplitN(r.URL.Path, "/", kept+1)
	if len(segments) > kept && segments[kept] != "" {
		segments[kept] = "…"
	}
	return strings.Join(segments, "/")
}

// isHandshake reports whether r began as a WebSocket handshake, even if a proxy has removed the upgrade.
func isHandshake(r *http.Request) bool {
	return r.Header.Get("Sec-Websocket-Key") != "" || r.Header.Get(":protocol") != ""
}

func explainMissingUpgrade(r *http.Request) (problem, advice string) {
	switch {
	case !isHandshake(r) && !offersWebSocket(r):
		return "a plain HTTP request has reached a WebSocket endpoint",
			"health checks use /ws/health; if the request came from a WebSocket client, " + forwardUpgrades
	case r.ProtoMajor == 1 && !offersWebSocket(r):
		return "the handshake lacks the header Upgrade: websocket", forwardUpgrades
	case r.ProtoMajor == 1 && !hasToken(r.Header.Values("Connection"), "upgrade"):
		return "the handshake lacks the header Connection: Upgrade", forwardUpgrades
	case r.Header.Get("Sec-Websocket-Version") != "13":
		return "the handshake lacks the header Sec-WebSocket-Version: 13",
			"update the client's library, and check that the proxy forwards the header"
	}
	return "a handshake over HTTP/2 or HTTP/3 is not an extended CONNECT request", "make the proxy use HTTP/1.1"
}

func explainUnknownPath(r *http.Request) (problem, advice string) {
	problem = "nothing is served at the path of a request"
	if isHandshake(r) {
		problem = "a WebSocket handshake has a path that is not an endpoint"
	}
	switch first, rest, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/"); {
	case first == "app", first == "apps":
		return problem, "Pusher clients connect to /app/KEY, and their backends call /apps/ID/; " +
			`both need an app in pusher.apps, or one from "hawser tenant add --pusher"`
	case first == "connection" && rest != "websocket":
		return problem, "Centrifugo clients must use the WebSocket transport, at /connection/websocket"
	case first == "connection", first == "api":
		return problem, "Centrifugo clients and their backends are served only if centrifugo.tenant is set"
	case isHandshake(r):
		return problem, "hawser's clients connect to /ws/TENANT, Pusher clients to /app/KEY, and Centrifugo clients to " +
			"/connection/websocket; check the client's URL, and that a proxy does not remove a part of the path"
	case first == "v1", strings.HasPrefix(first, "hawser.") && rest != "":
		return problem, "this is the port for clients; backends use the address in applications.listen, and operators admin.listen"
	}
	return problem, "clients connect to /ws/TENANT, and health checks use /ws/health; scanners often send such requests"
}

// ServeOther passes a request that no endpoint has claimed to next, and logs it if its path is unknown.
func (a *Admission) ServeOther(w http.ResponseWriter, r *http.Request, next http.Handler) {
	if a.isAPICall(r) {
		next.ServeHTTP(w, r)
		return
	}
	response := &statusWriter{ResponseWriter: w}
	next.ServeHTTP(response, r)
	hasReachedPage := isHandshake(r) && response.status < http.StatusBadRequest
	if response.status == http.StatusNotFound || hasReachedPage {
		a.LogRefusal(r, RefuseNotFound)
	}
}

// statusWriter remembers the status of a response.
type statusWriter struct {
	http.ResponseWriter
	status int // 0 unless WriteHeader was called
}

// WriteHeader implements http.ResponseWriter.
func (w *statusWriter) WriteHeader(status int) {
	w.status = status
	w.ResponseWriter.WriteHeader(status)
}

// Unwrap supports http.ResponseController.
func (w *statusWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// logOrigin logs a request that p does not allow. Each origin is a separate cause, so that the pages
// of other sites do not hide the operator's own page.
func (a *Admission) logOrigin(p *originPolicy, r *http.Request) {
	page := cmp.Or(pageOf(r), "http://"+r.Host) // a request without an origin comes from a page on the same host
	line := refusals.Refusal{
		Reason:  RefuseOrigin.Reason,
		Problem: "origin not allowed",
		Advice: "to accept connections from this web page, add its origin to edge.origins; " +
			"if the page has the same host as the WebSocket URL, make the proxy forward the Host header",
		Subject: p.tenant + " " + page + " " + p.String(),
	}
	switch {
	case isEmbedded(r):
		page, line.Subject = "", ""
		line.Advice = "a link or an element on another site has caused a request without an origin; use an EventSource, or fetch with CORS"
	case p.tenant != "":
		line.Advice = "to accept connections from this web page, add its origin to the tenant's origins"
	case page == origin.Null.String():
		line.Advice = "the page is a local file or a sandboxed frame; " +
			"serve it over HTTP (for example, with python3 -m http.server) and add its origin to edge.origins"
	}
	a.refusals.Record(time.Now(), line, func() []string {
		return []string{"tenant", p.tenant, "origin", page, "host", r.Host, "allowed", p.String()}
	})
}
