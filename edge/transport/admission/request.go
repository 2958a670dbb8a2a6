package admission

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/sha1"
	"encoding/base64"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"hawser/actors/session"
	"hawser/edge/transport/message"
	"hawser/proto/codec"
	"hawser/proto/names"
)

// Request is a parsed and classified client request. If neither Health nor Fallback is set,
// it is a WebSocket handshake for a client connection.
type Request struct {
	HTTP     *http.Request
	Health   bool              // a WebSocket handshake for /ws/health
	Fallback bool              // a plain HTTP request, including event stream requests
	Tenant   string            // the tenant from the URL path
	Path     string            // the escaped URL path if it continues after the tenant; otherwise empty
	Client   netip.Addr        // client address from a trusted X-Forwarded-For header, if any
	ViaProxy bool              // the request came through a proxy, whether trusted or not
	Protocol codec.Protocol    // the negotiated subprotocol
	Early    bool              // the request arrived as TLS early data and may be a replay
	Deflate  bool              // permessage-deflate was negotiated; set by the engine
	Token    string            // bearer token from the Authorization header, if any
	Header   map[string]string // headers to pass to the backend; set by the engine
	// Raw is set on a raw path. The engine must then call Approve before it accepts the handshake.
	Raw *session.RawHandshake
}

// WebSocketPath is the prefix of the client endpoint. It is followed by the tenant.
const WebSocketPath = "/ws/"

// headReader is a pooled bufio.Reader for http.ReadRequest. Without pooling, these readers
// would account for a third of the memory allocated during a connection storm. Reuse is
// safe, because the body of the parsed request is never read.
type headReader struct {
	source   bytes.Reader
	buffered bufio.Reader
}

var headReaders = sync.Pool{New: func() any { return new(headReader) }}

// parseRequest parses an HTTP/1.x request head, which must end with the blank line.
func parseRequest(head []byte) (*http.Request, *Refusal) {
	reader := headReaders.Get().(*headReader)
	defer func() {
		reader.source.Reset(nil)
		headReaders.Put(reader)
	}()
	reader.source.Reset(head)
	reader.buffered.Reset(&reader.source)
	r, err := http.ReadRequest(&reader.buffered)
	if err != nil || r.ProtoMajor != 1 {
		return nil, cmp.Or(CheckStart(head), RefuseBadRequest)
	}
	MergeSlashes(r)
	return r, nil
}

// Route parses and validates the request on a socket. The cheapest checks come first: the
// limits, then the form of the request, and then the origin. If a trusted proxy reports the
// client's address, the per-IP limit is applied to that address.
//
// Route does not verify the token. The session verifies it, because the token may also
// arrive in the connect message.
func (a *Admission) Route(head []byte, in *Entry) (Request, *Refusal) {
	a.responses.Add(1)
	r, refusal := parseRequest(head)
	if refusal != nil {
		return Request{}, refusal
	}
	var client netip.Addr
	sender := in.from
	if in.Forwarded {
		client = a.clientOf(r.Header)
		sender, in.from = client, cmp.Or(client, in.from)
		a.applyClientLimit(in, client)
	} else {
		a.logUntrustedProxy(in.from, r.Header)
	}
	isBackend := a.IsBackend(r)
	if in.caller != 0 && (isBackend || a.isUrgent(r)) {
		a.recordUrgent(in)
	}
	if isBackend {
		a.admitBackend(in)
	} else if in.refusal != nil && bypassesLimits(r, in.refusal) {
		a.admitExtra(in, sender)
	}
	mayLiftRefusal := in.refusal != nil && in.refusal.Reason == RefuseRate.Reason && a.limiter != nil
	if in.refusal != nil && !mayLiftRefusal {
		return Request{HTTP: r}, in.refusal
	}
	request, refusal := a.route(r)
	request, refusal = a.explainPrefix(r, request, refusal)
	if tenant, canResume := a.limitedTenant(&request); refusal == nil && tenant != "" {
		refusal = a.admitTenant(in, tenant, canResume)
	}
	if in.refusal != nil {
		return Request{HTTP: r}, in.refusal
	}
	request.Client, request.ViaProxy = client, request.ViaProxy || in.viaProxy
	return request, refusal
}

func (a *Admission) route(r *http.Request) (Request, *Refusal) {
	if m, ok := a.matchDialect(r); ok {
		if refusal := checkUpgrade(r); refusal != nil {
			return Request{HTTP: r}, refusal
		}
		return a.checkDialect(r, m)
	}
	name, found := strings.CutPrefix(r.URL.Path, WebSocketPath)
	isReservedHTTP := found && name == names.Reserved && !offersWebSocket(r)
	if !found || isReservedHTTP {
		return Request{HTTP: r, Fallback: true}, nil
	}
	if wantsStream(r) {
		if isEarly(r) {
			return Request{HTTP: r}, RefuseEarly // a replay would repeat the commands in the request
		}
		return Request{HTTP: r, Fallback: true}, nil
	}
	if refusal := checkUpgrade(r); refusal != nil {
		return Request{HTTP: r}, refusal
	}
	if name == names.Reserved {
		return Request{HTTP: r, Health: true}, nil
	}
	return a.checkHandshake(r)
}

// checkHandshake validates the path, origin and subprotocol of a handshake in any HTTP
// version.
func (a *Admission) checkHandshake(r *http.Request) (Request, *Refusal) {
	tenant, path, refusal := a.readPath(r)
	if refusal != nil {
		return Request{HTTP: r}, refusal
	}
	rawProtocol, allowed, isRaw := a.matchRaw(path)
	if refusal := a.CheckNewClient(!isRaw); refusal != nil {
		return Request{HTTP: r}, refusal
	}
	if refusal := a.checkOrigin(r, tenant); refusal != nil {
		return Request{HTTP: r}, refusal
	}
	if isRaw {
		return checkRaw(Request{HTTP: r, Tenant: tenant, Path: path, Protocol: rawProtocol}, allowed)
	}
	protocol, ok := chooseProtocol(r.Header)
	if !ok {
		return Request{HTTP: r}, RefuseSubprotocol
	}
	return Request{
		HTTP:     r,
		Tenant:   tenant,
		Path:     path,
		Protocol: protocol,
		ViaProxy: ViaProxy(r),
		Early:    isEarly(r),
		Token:    Bearer(r.Header.Get("Authorization")),
	}, nil
}

var refuseCatchingUp = RefuseNotReady.withMessage(
	"this node has not received the current settings yet; reconnect to reach another node",
)

func (a *Admission) isCatchingUp() bool { return a.catchingUp != nil && a.catchingUp() }

var refuseBehind = RefuseNotReady.withMessage(
	"this node is out of contact with its cluster and may have missed the removal of a user or a key; " +
		"reconnect to reach another node",
)

// CheckNewClient returns a refusal if a new client must try another node. See Config.RefusesClient and Config.IsBehind.
func (a *Admission) CheckNewClient(canMove bool) *Refusal {
	switch {
	case a.isBehind != nil && a.isBehind():
		return refuseBehind
	case a.refusesClient != nil && a.refusesClient(canMove):
		return RefuseNotReady
	}
	return nil
}

// isEarly reports whether a proxy received the request as TLS early data, which can be
// replayed (RFC 8470). The Early-Data header is trusted from any client, because setting it
// can only restrict the request.
func isEarly(r *http.Request) bool { return r.Header.Get("Early-Data") == "1" }

// ReadPath extracts the tenant from a path of the form /ws/TENANT. The path may continue
// after the tenant if a configured pattern allows it. In that case, the second result is
// the full escaped path. Otherwise the second result is empty. A raw path is refused.
func (a *Admission) ReadPath(r *http.Request) (tenant, path string, refusal *Refusal) {
	tenant, path, refusal = a.readPath(r)
	if _, _, isRaw := a.matchRaw(path); isRaw {
		return "", "", RefusePath.withMessage("a raw path accepts only WebSocket connections")
	}
	return tenant, path, refusal
}

func (a *Admission) readPath(r *http.Request) (tenant, path string, refusal *Refusal) {
	tenant, more, longer := strings.Cut(strings.TrimPrefix(r.URL.Path, WebSocketPath), "/")
	switch {
	case names.CheckTenant(tenant) != nil:
		return "", "", RefuseTenant
	case a.isCatchingUp():
		return "", "", refuseCatchingUp
	case !longer:
		return tenant, "", nil
	}
	path = r.URL.EscapedPath()
	matches := func(pattern string) bool { return names.MatchPath(pattern, more) }
	if len(path) > names.MaxPathBytes || !slices.ContainsFunc(a.requests.Load().paths, matches) {
		return "", "", RefusePath
	}
	return tenant, path, nil
}

// Bearer returns the token from an Authorization header. The "Bearer" prefix is optional.
// It returns "" for other schemes, such as the Basic credentials of a password-protected
// site.
func Bearer(authorization string) string {
	scheme, token, found := strings.Cut(strings.TrimSpace(authorization), " ")
	switch {
	case strings.EqualFold(scheme, "Bearer"): // the scheme is case-insensitive (RFC 9110 §11.1)
		return strings.TrimSpace(token)
	case !found:
		return scheme
	}
	return ""
}

// checkUpgrade validates an HTTP/1.1 WebSocket handshake as required by RFC 6455 §4.2.1.
func checkUpgrade(r *http.Request) *Refusal {
	switch {
	case !r.ProtoAtLeast(1, 1): // HTTP/1.0 does not support upgrades (RFC 9110 §7.8)
		return RefuseBadRequest.withMessage(
			"a WebSocket handshake requires HTTP/1.1; if you use nginx, set proxy_http_version 1.1",
		).withAdvice(forwardUpgrades)
	case r.Host == "":
		return RefuseBadRequest.withMessage("the handshake lacks the Host header")
	case r.Method != http.MethodGet:
		return RefuseMethod
	case !hasToken(r.Header.Values("Connection"), "upgrade"), !hasToken(r.Header.Values("Upgrade"), "websocket"),
		r.Header.Get("Sec-Websocket-Version") != "13":
		return RefuseNotWebSocket
	case r.ContentLength > 0 || len(r.TransferEncoding) > 0:
		return RefuseBadRequest.withMessage("a WebSocket handshake must not include a request body")
	}
	if key, err := base64.StdEncoding.DecodeString(r.Header.Get("Sec-Websocket-Key")); err != nil || len(key) != 16 {
		return RefuseKey
	}
	return nil
}

// hasToken reports whether a comma-separated header contains token, ignoring case. Multiple
// lines form a single list (RFC 9110 §5.3).
func hasToken(lines []string, token string) bool {
	for _, line := range lines {
		for part := range strings.SplitSeq(line, ",") {
			if strings.EqualFold(strings.TrimSpace(part), token) {
				return true
			}
		}
	}
	return false
}

// chooseProtocol returns the first supported subprotocol that the client offers. Clients
// list subprotocols in order of preference (RFC 6455 §4.1).
func chooseProtocol(h http.Header) (codec.Protocol, bool) {
	for _, line := range h.Values("Sec-Websocket-Protocol") {
		for name := range strings.SplitSeq(line, ",") {
			if p, ok := codec.Parse(strings.TrimSpace(name)); ok {
				return p, true
			}
		}
	}
	return 0, false
}

// Accept returns the 101 response for a valid handshake (RFC 6455 §4.2.2).
func (r *Request) Accept() []byte {
	const guid = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
	b := append(make([]byte, 0, 288),
		"HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"...)
	if r.Deflate {
		b = append(b, "Sec-WebSocket-Extensions: "+message.DeflateExtension+"\r\n"...)
	}
	sum := sha1.Sum([]byte(r.HTTP.Header.Get("Sec-Websocket-Key") + guid))
	b = base64.StdEncoding.AppendEncode(append(b, "Sec-WebSocket-Accept: "...), sum[:])
	if name := r.subprotocol(); name != "" && !r.Health {
		b = append(append(b, "\r\nSec-WebSocket-Protocol: "...), name...)
	}
	return append(b, "\r\n\r\n"...)
}

// SelectHeaders returns the values of the specified headers in r. The keys of the result
// use the same spelling as the names argument. It returns nil if r does not contain any of
// the headers.
func SelectHeaders(r *http.Request, names []string) (chosen map[string]string) {
	for _, name := range names {
		values := r.Header.Values(name)
		if r.Host != "" && strings.EqualFold(name, "Host") { // net/http moves Host and :authority out of Header
			values = []string{r.Host}
		}
		if len(values) == 0 {
			continue
		}
		if chosen == nil {
			chosen = make(map[string]string, len(names))
		}
		separator := ", " // RFC 9110 §5.3
		if strings.EqualFold(name, "Cookie") {
			separator = "; " // RFC 9113 §8.2.3
		}
		chosen[name] = strings.Join(values, separator)
	}
	return chosen
}
