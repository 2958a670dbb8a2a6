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

// Refusal is why a handshake was turned down: an HTTP status, a metric label and a
// sentence for the developer of the client.
type Refusal struct {
	Status     int
	Reason     string // metric label: [a-z_]
	Sentence   string
	RetryAfter int        // seconds for Retry-After; 0: no such header
	Close      cause.Code // with which a page is told, as its browser hides HTTP answers; 0: it is not

	wait time.Duration // RetryAfter to the millisecond; 0: as RetryAfter says
	url  string        // where the session lives; its path is that of the request
}

// NewRefusal returns one for a service beside the handshake. It is not among Refusals, and
// not counted.
func NewRefusal(status int, reason, sentence string, retryAfter int) *Refusal {
	return &Refusal{Status: status, Reason: reason, Sentence: sentence, RetryAfter: retryAfter}
}

// toPages has pages told as well.
func (r *Refusal) toPages(code cause.Code) *Refusal {
	r.Close = code
	return r
}

// At is r with the URL of the node to connect to; its path is that of the request.
func (r *Refusal) At(url string) *Refusal {
	one := *r
	one.url = url
	return &one
}

// because is r with a sentence about one request.
func (r *Refusal) because(sentence string) *Refusal {
	one := *r
	one.Sentence = sentence
	return &one
}

// The refusals, in the order in which a handshake meets them.
//
// Pages are told of what they, or their developers, can act on. full and
// draining are not among these: a balancer that sees 503 asks another node, and
// so does an SDK that knows several.
var (
	RefuseFull          = NewRefusal(503, "full", "this node holds all the connections it may", 5)
	RefuseRate          = NewRefusal(503, "accept_rate", "too many new connections right now", 1).toPages(cause.Overload)
	RefusePerIP         = NewRefusal(429, "per_ip", "too many connections from this address", 30).toPages(cause.Overload)
	RefuseDraining      = NewRefusal(503, "draining", "this node is stopping; connect again for another", 1)
	RefuseHeaderTimeout = NewRefusal(408, "header_timeout", "the request did not arrive in time", 0)
	RefuseHeaderTooBig  = NewRefusal(431, "header_too_big", "the request header is too large", 0)
	RefuseBadRequest    = NewRefusal(400, "bad_request", "not an HTTP/1.1 request", 0)
	RefuseNotFound      = NewRefusal(404, "not_found", "nothing here: clients connect to /ws/{tenant}", 0)
	RefuseMethod        = NewRefusal(405, "method", "use GET", 0)
	RefuseNotWebSocket  = NewRefusal(426, "not_websocket", "this is a WebSocket endpoint: send Upgrade: websocket, Connection: Upgrade and Sec-WebSocket-Version: 13", 0)
	RefuseKey           = NewRefusal(400, "bad_key", "Sec-WebSocket-Key must be 16 bytes in base64", 0)
	RefuseTenant        = NewRefusal(404, "bad_tenant", "the tenant in the path must be 1 to 64 letters, digits, _ or -", 0).toPages(cause.BadRequest)
	RefusePath          = NewRefusal(404, "bad_path", "no entry of paths allows what follows the tenant in this path", 0).toPages(cause.BadRequest)
	RefuseEarly         = NewRefusal(425, "early_data", "this came as TLS early data, which others could send again: repeat it when the handshake is done", 0)
	RefuseOrigin        = NewRefusal(403, "origin", "pages of this origin may not connect: see edge.origins", 0).toPages(cause.Forbidden)
	RefuseSubprotocol   = NewRefusal(400, "subprotocol", "ask for the subprotocol hawser.v1.json or hawser.v1.proto", 0)
	RefuseMoved         = NewRefusal(307, "moved", "this session lives on another node: connect to its Location", 0).toPages(cause.Moved)
	RefuseNotReady      = NewRefusal(503, "not_ready", "this node is not delivering", 1)
	RefuseSaturated     = NewRefusal(503, "saturated", "health check only: this node is full or rate-limited, and another node has room", 1)
)

// Refusals holds every refusal, for metrics, docs and tests.
var Refusals = []*Refusal{RefuseFull, RefuseRate, RefusePerIP, RefuseDraining, RefuseHeaderTimeout, RefuseHeaderTooBig,
	RefuseBadRequest, RefuseNotFound, RefuseMethod, RefuseNotWebSocket, RefuseKey, RefuseTenant, RefusePath, RefuseEarly, RefuseOrigin,
	RefuseSubprotocol, RefuseMoved, RefuseNotReady, RefuseSaturated}

// Error implements error.
func (r *Refusal) Error() string { return r.Sentence }

// response is the whole HTTP answer of a refusal.
func (r *Refusal) response(path string) []byte {
	body, _ := json.Marshal(r.body())
	var b bytes.Buffer
	fmt.Fprintf(&b, "HTTP/1.1 %d %s\r\nContent-Type: application/json\r\nContent-Length: %d\r\n", r.Status, http.StatusText(r.Status), len(body))
	switch r.Status {
	case http.StatusUpgradeRequired: // RFC 9110 §15.5.22 and §7.8, RFC 6455 §4.4
		b.WriteString("Connection: close, Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n")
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

// body is the answer of a refusal, in the form of an error message of the
// protocol.
func (r *Refusal) body() any {
	return map[string]any{"error": map[string]any{
		"code": r.Status, "reason": r.Reason, "message": r.Sentence, "temporary": r.RetryAfter > 0}}
}

// delay is how long the client should wait before it tries again.
func (r *Refusal) delay() time.Duration {
	return cmp.Or(r.wait, time.Duration(r.RetryAfter)*time.Second)
}

// disconnect returns the frames that tell a page about the refusal. The page is told to
// reconnect unless its path is wrong. That includes a refused origin, although the advice for
// 4403 is to stop: a page that was sent to a node's own host name must return to its usual URL.
func (r *Refusal) disconnect(protocol codec.Protocol) []byte {
	return message.Goodbye(protocol, &clientv1.Disconnect{Code: uint32(r.Close), Reason: r.Reason, Reconnect: r.Close != cause.BadRequest,
		RetryAfterMs: uint32(r.delay().Milliseconds()), Url: r.url}, r.Reason+": "+r.Sentence)
}

// farewell is what a client that is refused gets: an HTTP answer, or for the
// handshake of a page a WebSocket that says why and ends in the same write.
// There is no connection behind it, and nothing that the page sends is read.
// request is nil when none came.
func (r *Refusal) farewell(request *http.Request) []byte {
	if request == nil {
		return r.response("")
	}
	if r.Close != 0 && request.Header.Get("Origin") != "" && checkUpgrade(request) == nil {
		if protocol, known := chooseProtocol(request.Header); known {
			shaken := Request{HTTP: request, Protocol: protocol}
			return append(shaken.Accept(), r.disconnect(protocol)...)
		}
	}
	return r.response(request.URL.RequestURI())
}

// Answer is the answer to a request that the HTTP server has.
func (r *Refusal) Answer(w http.ResponseWriter) {
	w.Header().Set("Content-Type", "application/json")
	if r.RetryAfter > 0 {
		w.Header().Set("Retry-After", strconv.Itoa(r.RetryAfter))
	}
	if r.Status == http.StatusUnauthorized {
		w.Header().Set("WWW-Authenticate", "Bearer") // required by RFC 9110 §15.5.2
	}
	w.WriteHeader(r.Status)
	json.NewEncoder(w).Encode(r.body()) // an error means that the client has gone
}
