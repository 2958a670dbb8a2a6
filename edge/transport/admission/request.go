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
	"time"

	"hawser/edge/transport/message"
	"hawser/proto/codec"
	"hawser/proto/names"
)

// Request is a parsed handshake, before anything was allocated for it.
type Request struct {
	HTTP     *http.Request
	Health   bool              // GET /ws/health
	Fallback bool              // for the HTTP server: not for /ws/, or an event stream
	Tenant   string            // else
	Path     string            // as it came, where more follows the tenant; else ""
	Client   netip.Addr        // as a proxy in front names it; invalid without one
	ViaProxy bool              // it came through a proxy, listed or not
	Protocol codec.Protocol    // else
	Early    bool              // it came before the end of the TLS handshake, so maybe again and again
	Deflate  bool              // permessage-deflate is agreed on; set by the engine
	Token    string            // of Authorization: Bearer, or ""
	Header   map[string]string // that the application wants; set by the engine, nil: none
}

// WebSocketPath is where clients connect; their tenant follows.
const WebSocketPath = "/ws/"

// headReader is what http.ReadRequest wants to read from. Making one for each
// handshake was a third of all bytes that a storm of connections allocated. A
// request that passes has no body, so nothing reads from it later.
type headReader struct {
	source   bytes.Reader
	buffered bufio.Reader
}

var headReaders = sync.Pool{New: func() any { return new(headReader) }}

// parseRequest reads one HTTP request head; head ends with the blank line.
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
		return nil, RefuseBadRequest
	}
	return r, nil
}

// Route reads the request of a socket and checks it in the order of cost: who may come,
// then its shape, then origin. The token is the session's business, as it may also come
// with connect. Where the request names the client, the socket counts for that one.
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
		a.claim(in, client)
	} else {
		a.noteProxy(in.from, r.Header)
	}
	if in.refusal != nil && bypassesLimits(r, in.refusal) {
		a.admitExtra(in, sender)
	}
	if in.refusal != nil {
		return Request{HTTP: r}, in.refusal
	}
	request, refusal := a.route(r)
	request.Client, request.ViaProxy = client, request.ViaProxy || in.viaProxy
	return request, refusal
}

func (a *Admission) route(r *http.Request) (Request, *Refusal) {
	name, found := strings.CutPrefix(r.URL.Path, WebSocketPath)
	if !found || name == names.Reserved && !offersWebSocket(r) {
		return Request{HTTP: r, Fallback: true}, nil
	}
	if wantsStream(r) {
		if isEarly(r) {
			return Request{HTTP: r}, RefuseEarly // its commands have come, too
		}
		return Request{HTTP: r, Fallback: true}, nil
	}
	if refusal := checkUpgrade(r); refusal != nil {
		return Request{HTTP: r}, refusal
	}
	if name == names.Reserved {
		return Request{HTTP: r, Health: true}, nil
	}
	return a.settle(r)
}

// settle checks what a handshake is for, however it came.
func (a *Admission) settle(r *http.Request) (Request, *Refusal) {
	tenant, path, refusal := a.ReadPath(r)
	if refusal != nil {
		return Request{HTTP: r}, refusal
	}
	if p, page := a.pages.Load(), r.Header.Get("Origin"); !p.allow(page, r.Host) {
		a.origins.refused(p, page, r.Host, time.Now())
		return Request{HTTP: r}, RefuseOrigin
	}
	protocol, ok := chooseProtocol(r.Header)
	if !ok {
		return Request{HTTP: r}, RefuseSubprotocol
	}
	return Request{HTTP: r, Tenant: tenant, Path: path, Protocol: protocol, ViaProxy: ViaProxy(r), Early: isEarly(r), Token: Bearer(r.Header.Get("Authorization"))}, nil
}

// isEarly reports whether a balancer got a request as TLS early data, which others may send
// again (RFC 8470). A client that says so itself only gets less.
func isEarly(r *http.Request) bool { return r.Header.Get("Early-Data") == "1" }

// ReadPath reads /ws/TENANT, and what follows where a rule allows it. path is the whole
// then, escaped as it came, and else "".
func (a *Admission) ReadPath(r *http.Request) (tenant, path string, refusal *Refusal) {
	tenant, more, longer := strings.Cut(strings.TrimPrefix(r.URL.Path, WebSocketPath), "/")
	switch {
	case names.CheckTenant(tenant) != nil:
		return "", "", RefuseTenant
	case !longer:
		return tenant, "", nil
	}
	path = r.URL.EscapedPath()
	if len(path) > names.MaxPathBytes || !slices.ContainsFunc(a.paths, func(pattern string) bool { return names.MatchPath(pattern, more) }) {
		return "", "", RefusePath
	}
	return tenant, path, nil
}

// Bearer is the token of an Authorization header, with its scheme or alone. What
// has another scheme, as that of a site behind a password, is for others.
func Bearer(authorization string) string {
	scheme, token, found := strings.Cut(strings.TrimSpace(authorization), " ")
	switch {
	case strings.EqualFold(scheme, "Bearer"): // RFC 9110 §11.1: in any case
		return strings.TrimSpace(token)
	case !found:
		return scheme
	}
	return ""
}

// checkUpgrade is RFC 6455 §4.2.1.
func checkUpgrade(r *http.Request) *Refusal {
	switch {
	case !r.ProtoAtLeast(1, 1): // RFC 9110 §7.8: HTTP/1.0 upgrades to nothing
		return RefuseBadRequest.because("a WebSocket begins with HTTP/1.1: behind nginx, set proxy_http_version 1.1")
	case r.Host == "":
		return RefuseBadRequest
	case r.Method != http.MethodGet:
		return RefuseMethod
	case !lists(r.Header.Values("Connection"), "upgrade"), !lists(r.Header.Values("Upgrade"), "websocket"), r.Header.Get("Sec-Websocket-Version") != "13":
		return RefuseNotWebSocket
	case r.ContentLength > 0 || len(r.TransferEncoding) > 0:
		return RefuseBadRequest.because("a WebSocket handshake has no body")
	}
	if key, err := base64.StdEncoding.DecodeString(r.Header.Get("Sec-Websocket-Key")); err != nil || len(key) != 16 {
		return RefuseKey
	}
	return nil
}

// lists reports whether a header holds token, in any case. Its lines are one
// list, RFC 9110 §5.3.
func lists(lines []string, token string) bool {
	for _, line := range lines {
		for part := range strings.SplitSeq(line, ",") {
			if strings.EqualFold(strings.TrimSpace(part), token) {
				return true
			}
		}
	}
	return false
}

// chooseProtocol takes the first subprotocol of the client that we speak: the
// client's order is its preference, RFC 6455 §4.1.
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

// Accept is the 101 to a request that checkUpgrade has passed, RFC 6455 §4.2.2.
func (r *Request) Accept() []byte {
	const guid = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
	b := append(make([]byte, 0, 288), "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"...)
	if r.Deflate {
		b = append(b, "Sec-WebSocket-Extensions: "+message.DeflateTerms+"\r\n"...)
	}
	sum := sha1.Sum([]byte(r.HTTP.Header.Get("Sec-Websocket-Key") + guid))
	b = base64.StdEncoding.AppendEncode(append(b, "Sec-WebSocket-Accept: "...), sum[:])
	if !r.Health {
		b = append(append(b, "\r\nSec-WebSocket-Protocol: "...), r.Protocol.Subprotocol()...)
	}
	return append(b, "\r\n\r\n"...)
}

// Select returns the named headers of a request, keyed as in names, or nil if it has none.
func Select(r *http.Request, names []string) (chosen map[string]string) {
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
