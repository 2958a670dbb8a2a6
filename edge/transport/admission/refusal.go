package admission

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"hawser/edge/transport/message"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
)

// Refusal describes why a request was rejected. It contains an HTTP status, a metric label
// and a message for the client's developer.
type Refusal struct {
	Status     int
	Reason     string // metric label; lowercase letters and underscores only
	Message    string
	RetryAfter int        // Retry-After value in seconds; 0 omits the header
	Close      cause.Code // WebSocket close code for browsers; if 0, browsers get the HTTP response instead

	wait      time.Duration // the retry delay with sub-second precision; if 0, RetryAfter is used
	challenge string        // the WWW-Authenticate header for status 401; the default is Bearer
	url       string        // base URL of the node to redirect to
	problem   string        // replaces Message in the log
	advice    string        // replaces the log's usual advice for Reason
	stripped  *http.Request // the request without its path prefix, which selects the protocol of the response
}

// NewRefusal returns a Refusal. Metrics count only the refusals that are listed in the
// Refusals variable.
func NewRefusal(status int, reason, sentence string, retryAfter int) *Refusal {
	return &Refusal{Status: status, Reason: reason, Message: sentence, RetryAfter: retryAfter}
}

// withCloseCode sets the close code that browsers receive for this refusal. It returns r.
func (r *Refusal) withCloseCode(code cause.Code) *Refusal {
	r.Close = code
	return r
}

// RedirectTo returns a copy of r that redirects to the given base URL. The request's path
// is appended to form the Location header.
func (r *Refusal) RedirectTo(url string) *Refusal {
	c := *r
	c.url = url
	return &c
}

// withMessage returns a copy of r with a more specific message.
func (r *Refusal) withMessage(sentence string) *Refusal {
	c := *r
	c.Message = sentence
	return &c
}

// withAdvice sets the likely cause and the remedy for the log. It returns r.
func (r *Refusal) withAdvice(text string) *Refusal {
	r.advice = text
	return r
}

// These are the refusals for a handshake, listed in the order in which the server checks
// for them.
//
// A refusal includes a close code if a web page or its developer can act on it. RefuseFull
// and RefuseDraining do not include one, because status 503 makes load balancers and SDKs
// try another node.
var (
	RefuseFull          = NewRefusal(503, "full", "this node has reached its connection limit", 5)
	RefuseRate          = NewRefusal(503, "accept_rate", "too many new connections; retry later", 1).withCloseCode(cause.Overload)
	RefusePerIP         = NewRefusal(429, "per_ip", "too many connections from this IP address", 30).withCloseCode(cause.Overload)
	RefuseDraining      = NewRefusal(503, "draining", "this node is shutting down; reconnect to reach another node", 1)
	RefuseHeaderTimeout = NewRefusal(408, "header_timeout", "timed out waiting for the request headers", 0)
	RefuseHeaderTooBig  = NewRefusal(431, "header_too_big", "the request headers are too large", 0)
	RefuseBadRequest    = NewRefusal(400, "bad_request", "the request is not valid HTTP/1.1", 0)
	RefusePlaintext     = NewRefusal(400, "tls_required", "this port requires TLS; use wss:// or https://", 0)
	RefuseNotFound      = NewRefusal(404, "not_found", "not found: clients connect to /ws/{tenant} on this port; to call the backend API, use the address in applications.listen", 0)
	RefuseMethod        = NewRefusal(405, "method", "method not allowed: use GET", 0)
	RefuseNotWebSocket  = NewRefusal(426, "not_websocket", "this endpoint requires a WebSocket handshake with the headers Upgrade: websocket, Connection: Upgrade and Sec-WebSocket-Version: 13", 0)
	RefuseKey           = NewRefusal(400, "bad_key", "Sec-WebSocket-Key must be a base64-encoded 16-byte value", 0)
	RefuseTenant        = NewRefusal(404, "bad_tenant", "the tenant in the path must be 1 to 64 letters, digits, underscores or hyphens", 0).withCloseCode(cause.BadRequest)
	RefusePath          = NewRefusal(404, "bad_path", `the path after the tenant does not match any pattern in the "paths" setting`, 0).withCloseCode(cause.BadRequest)
	RefusePrefix        = NewRefusal(404, "path_prefix", "the path has a prefix that a proxy must strip; the actual message names the prefix", 0).withCloseCode(cause.BadRequest)
	RefuseEarly         = NewRefusal(425, "early_data", "TLS early data is not accepted for this request; retry after the TLS handshake completes", 0)
	RefuseOrigin        = NewRefusal(403, "origin", "this origin is not allowed to connect; see edge.origins", 0).withCloseCode(cause.Forbidden)
	RefuseSubprotocol   = NewRefusal(400, "subprotocol", "Sec-WebSocket-Protocol must include hawser.v1.json or hawser.v1.proto", 0)
	RefuseOverloaded    = NewRefusal(503, "overloaded", "this node cannot serve new connections as fast as they arrive; retry later", 1).withCloseCode(cause.Overload)
	RefuseMoved         = NewRefusal(307, "moved", "this session belongs to another node; connect to the URL in the Location header", 0).withCloseCode(cause.Moved)
	RefuseNotReady      = NewRefusal(503, "not_ready", "this node is not ready to deliver messages", 1)
	RefuseSaturated     = NewRefusal(503, "saturated", "health check failed: this node has reached its connection or rate limit, and another node has capacity", 1)
)

// Refusals lists all handshake refusals.
var Refusals = []*Refusal{RefuseFull, RefuseRate, RefusePerIP, RefuseDraining, RefuseHeaderTimeout, RefuseHeaderTooBig,
	RefuseBadRequest, RefusePlaintext, RefuseNotFound, RefuseMethod, RefuseNotWebSocket, RefuseKey, RefuseTenant,
	RefusePath, RefusePrefix, RefuseEarly, RefuseOrigin, RefuseSubprotocol, RefuseDialect, RefuseLogin,
	RefuseLoginUnavailable, RefuseTenantLimit, RefuseOverloaded, RefuseMoved, RefuseNotReady, RefuseSaturated}

// Error implements error.
func (r *Refusal) Error() string { return r.Message }

// response returns r as a complete HTTP/1.1 response. For a redirect, the given path is
// appended to the URL.
func (r *Refusal) response(path string) []byte {
	body, _ := json.Marshal(r.body())
	var b bytes.Buffer
	fmt.Fprintf(&b, "HTTP/1.1 %d %s\r\nContent-Type: application/json\r\nContent-Length: %d\r\n", r.Status, http.StatusText(r.Status), len(body))
	switch r.Status {
	case http.StatusUpgradeRequired: // RFC 9110 §15.5.22 and §7.8, RFC 6455 §4.4
		b.WriteString("Connection: close, Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n")
	case http.StatusUnauthorized: // RFC 9110 §15.5.2
		fmt.Fprintf(&b, "Connection: close\r\nWWW-Authenticate: %s\r\n", cmp.Or(r.challenge, "Bearer"))
	case http.StatusMethodNotAllowed:
		b.WriteString("Connection: close\r\nAllow: GET\r\n")
	default:
		b.WriteString("Connection: close\r\n")
	}
	if r.url != "" {
		fmt.Fprintf(&b, "Location: %s\r\n", r.url+path)
	}
	if r.RetryAfter > 0 {
		fmt.Fprintf(&b, "Retry-After: %d\r\n", r.RetryAfter)
	}
	b.WriteString("\r\n")
	b.Write(body)
	return b.Bytes()
}

// body returns the JSON body of the response, which has the same form as the protocol's
// error message.
func (r *Refusal) body() any {
	return map[string]any{"error": map[string]any{
		"code": r.Status, "reason": r.Reason, "message": r.Message, "temporary": r.RetryAfter > 0}}
}

// retryDelay returns how long the client should wait before retrying.
func (r *Refusal) retryDelay() time.Duration {
	return cmp.Or(r.wait, time.Duration(r.RetryAfter)*time.Second)
}

// disconnectFrames returns the frames that report r to a browser. The frames instruct the
// client to reconnect unless the path is invalid.
//
// The client reconnects even if its origin was rejected, although code 4403 normally tells
// a client to stop. Reconnecting lets a page return to its original URL after being
// redirected to a node's own host name.
func (r *Refusal) disconnectFrames(protocol codec.Protocol) []byte {
	return message.DisconnectFrames(protocol, &clientv1.Disconnect{Code: uint32(r.Close), Reason: r.Reason, Reconnect: r.Close != cause.BadRequest,
		RetryAfterMs: uint32(r.retryDelay().Milliseconds()), Url: r.url}, r.Reason+": "+r.Message)
}

// needsCloseFrame reports whether r must be sent over a WebSocket, because the client may be unable
// to read an HTTP error. A browser, which sends Origin, never can. JavaScript runtimes hide the
// response too, but other clients need its status and headers, except after a wrong path prefix.
func (r *Refusal) needsCloseFrame(request *http.Request) bool {
	return r.Close != 0 && (pageOf(request) != "" || r.Reason == RefusePrefix.Reason)
}

// finalResponse returns the bytes to send to a refused client. The argument is nil if no
// request was parsed.
//
// If r needs a close frame, the handshake receives a 101 response. A disconnect
// message and a close frame follow. No connection is created, and the client's frames are
// not processed. In all other cases, the result is an HTTP error.
func (r *Refusal) finalResponse(request *http.Request) []byte {
	if request == nil {
		return r.response("")
	}
	if r.needsCloseFrame(request) && checkUpgrade(request) == nil {
		if protocol, known := chooseProtocol(request.Header); known {
			upgrade := Request{HTTP: request, Protocol: protocol}
			return append(upgrade.Accept(), r.disconnectFrames(protocol)...)
		}
	}
	return r.response(request.URL.RequestURI())
}

// Respond writes r to w as an HTTP error with a JSON body.
func (r *Refusal) Respond(w http.ResponseWriter) {
	w.Header().Set("Content-Type", "application/json")
	if r.RetryAfter > 0 {
		w.Header().Set("Retry-After", strconv.Itoa(r.RetryAfter))
	}
	if r.Status == http.StatusUnauthorized {
		w.Header().Set("WWW-Authenticate", cmp.Or(r.challenge, "Bearer")) // required by RFC 9110 §15.5.2
	}
	w.WriteHeader(r.Status)
	json.NewEncoder(w).Encode(r.body()) // fails only if the client has disconnected
}
