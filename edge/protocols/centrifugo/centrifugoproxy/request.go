package centrifugoproxy

import (
	"bytes"
	"encoding/json"
	"maps"
	"net/http"
	"strings"
	"time"
	"unicode/utf8"

	"hawser/edge/backend/hooks"
	"hawser/proto/support/status"
)

// Kind is the event that a proxy handles. The values are also the names of hawser's hooks.
type Kind string

// The values of Kind.
const (
	Connect   Kind = "connect"
	Refresh   Kind = "refresh"
	Subscribe Kind = "subscribe"
	Publish   Kind = "publish"
	RPC       Kind = "rpc"
)

// Proxy is one endpoint of a backend. It is immutable after Pool.Use. Header names are in canonical form.
type Proxy struct {
	Kind                   Kind
	URL                    string
	Timeout                time.Duration
	Namespaces             []string // empty for all namespaces
	Headers, ClientHeaders []string
	StaticHeaders          http.Header
	Binary, IncludeMeta    bool
	Concurrent             bool
	Statuses               map[int]Response // the refusals that HTTP statuses stand for

	// send is the Send method of the proxy's client, or nil. With a *hooks.Client in its place, every package
	// that uses the configuration would compile the client's generic code again (go.dev/issue/56718).
	send func(hooks.Post, func(error))
}

// Caller holds what a connection keeps for its requests. It contains credentials, and is passed
// only to the proxies and to the next process of an in-place upgrade. Its maps are immutable.
type Caller struct {
	Header       map[string]string `json:"header,omitempty"`
	ClientHeader map[string]string `json:"client_header,omitempty"`
	Meta         []byte            `json:"meta,omitempty"`
}

// Request describes an event. Fields that do not apply to the event are empty.
type Request struct {
	Client   string `json:"client"`
	Protocol string `json:"protocol"`
	User     string `json:"-"`
	Name     string `json:"name,omitempty"`
	Version  string `json:"version,omitempty"`
	Channel  string `json:"channel,omitempty"`
	Method   string `json:"method,omitempty"`

	Channels []string `json:"channels,omitempty"` // the server-side subscriptions of the client's previous connection

	Payload               []byte `json:"-"`
	Caller                Caller `json:"-"`
	Tenant, Remote, Trace string `json:"-"`
}

var (
	errNotJSON = status.Permanent(http.StatusBadRequest,
		"the data must be JSON, because the proxy does not use the binary encoding")
	errUnusable = status.Temporary(status.Unavailable, "the proxy is unavailable; try again later")
)

// Send calls the backend without blocking, and calls done exactly once. The error is meant for the
// client, and is nil if the backend has given a valid response.
func (p *Proxy) Send(r Request, done func(*Response, error)) {
	body, ok := p.encode(r)
	switch {
	case !ok:
		done(nil, errNotJSON)
		return
	case p.send == nil:
		done(nil, errUnusable)
		return
	}
	response := new(Response)
	p.send(hooks.Post{
		Hook:    string(p.Kind),
		Tenant:  r.Tenant,
		User:    r.User,
		Session: r.Client,
		Remote:  r.Remote,
		Trace:   r.Trace,
		Header:  p.headerOf(r.Caller),
		Body:    body,
		IsFinal: func(status int) bool {
			_, isListed := p.Statuses[status]
			return isListed
		},
		Read: func(last hooks.PostResponse) (refused bool, err error) {
			*response, err = p.read(last.Status, last.Body)
			if err == nil && last.LostRequest {
				err = p.checkUninformed(response)
			}
			return response.IsRefusal(), err
		},
	}, func(err error) {
		if err != nil {
			done(nil, err)
			return
		}
		done(response, nil)
	})
}

func (p *Proxy) encode(r Request) (body []byte, ok bool) {
	wire := struct {
		Request
		User      *string         `json:"user,omitempty"`
		Transport string          `json:"transport"`
		Encoding  string          `json:"encoding"`
		Data      json.RawMessage `json:"data,omitempty"`
		B64Data   []byte          `json:"b64data,omitempty"`
		Meta      json.RawMessage `json:"meta,omitempty"`
	}{Request: r, Transport: "websocket", Encoding: "json", Data: r.Payload}
	if p.Binary {
		wire.Encoding, wire.Data, wire.B64Data = "binary", nil, r.Payload
	}
	if p.Kind != Connect { // a backend may recognize a guest by the empty string
		wire.User = &r.User
	}
	if p.IncludeMeta && p.Kind != Connect {
		wire.Meta = r.Caller.Meta
	}
	var b bytes.Buffer
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(wire) // validates the data, so that a client cannot add fields
	return b.Bytes(), err == nil && utf8.Valid(wire.Data)
}

// headerOf gives the handshake precedence over the connect command, and both precedence over the
// static headers, as Centrifugo does.
func (p *Proxy) headerOf(c Caller) http.Header {
	h := http.Header{"User-Agent": {"hawser"}}
	maps.Copy(h, p.StaticHeaders)
	add := func(names []string, values map[string]string) {
		for _, name := range names {
			if value, ok := values[name]; ok && IsHeaderValue(value) {
				h.Set(name, value)
			}
		}
	}
	add(p.ClientHeaders, c.ClientHeader)
	add(p.Headers, c.Header)
	for _, name := range transportHeaders {
		h.Del(name)
	}
	return h
}

// transportHeaders would change how the request or its response is transferred.
var transportHeaders = []string{
	"Accept-Encoding", "Connection", "Content-Encoding", "Expect", "Idempotency-Key", "Te", "Transfer-Encoding",
	"Upgrade", "X-Idempotency-Key",
}

// IsHeaderValue reports whether HTTP can carry the value in a header.
func IsHeaderValue(value string) bool {
	return !strings.ContainsFunc(value, func(r rune) bool {
		isControl := r < ' ' || r == 0x7f
		return isControl && r != '\t'
	})
}
