package admission

import (
	"net/http"
	"strings"

	"hawser/actors/ports"
	"hawser/edge/protocols"
	"hawser/edge/transport/message"
	"hawser/proto/cause"
)

// RefuseDialect rejects a handshake for a reason that the client's own protocol defines, such as
// an unknown Pusher app key. The client receives the reason in that protocol.
var RefuseDialect = NewRefusal(400, "dialect", "a Pusher handshake is not valid; the client receives a Pusher close code instead", 0).withCloseCode(cause.BadRequest)

// matchDialect reports whether r is addressed to the WebSocket endpoint of a dialect.
func (a *Admission) matchDialect(r *http.Request) (protocols.Match, bool) {
	if !strings.HasPrefix(r.URL.Path, WebSocketPath) {
		for _, e := range a.endpoints {
			if m, ok := e.Match(r); ok {
				return m, true
			}
		}
	}
	return protocols.Match{}, false
}

// DialectHealth returns the healthy response if path is the health check of a dialect.
func (a *Admission) DialectHealth(path string) (body string, ok bool) {
	for _, e := range a.endpoints {
		if body, ok := e.HealthResponse(path); ok {
			return body, true
		}
	}
	return "", false
}

// checkDialect is like checkHandshake for the endpoint of a dialect.
func (a *Admission) checkDialect(r *http.Request, m protocols.Match) (Request, *Refusal) {
	if a.isCatchingUp() {
		return Request{HTTP: r}, refuseCatchingUp
	}
	if refusal := a.CheckNewClient(false); refusal != nil {
		return Request{HTTP: r}, refusal
	}
	if m.Reject != nil {
		return Request{HTTP: r}, RefuseDialect
	}
	if isEarly(r) { // the server may speak first, so it cannot wait for a message that disproves a replay
		return Request{HTTP: r}, RefuseEarly
	}
	if refusal := a.checkOrigin(r, m.Tenant); refusal != nil {
		return Request{HTTP: r}, refusal
	}
	return Request{HTTP: r, Tenant: m.Tenant, Protocol: m.Dialect.Protocol(), ViaProxy: ViaProxy(r), Token: Bearer(r.Header.Get("Authorization")),
		Header: SelectHeaders(r, m.Headers)}, nil
}

// dialectRefusal returns the handshake to accept and the frames that then report the refusal in
// the client's dialect. The frames are nil if the client must receive an HTTP error instead.
func (a *Admission) dialectRefusal(r *http.Request, refusal *Refusal) (upgrade Request, frames []byte) {
	code := refusal.Close
	// After an HTTP error, pusher-js waits for its connect timeout, which exceeds the presence grace period.
	if refusal == RefuseDraining || refusal == refuseCatchingUp || refusal == refuseBehind {
		code = cause.Overload
	}
	if code == 0 {
		return Request{}, nil
	}
	m, ok := a.matchDialect(r)
	if !ok {
		return Request{}, nil
	}
	var farewell ports.Farewell
	if refusal == RefuseDialect && m.Reject != nil {
		farewell = *m.Reject
	} else {
		farewell = m.Dialect.Farewell(code)
		farewell.Reason = refusal.Reason + ": " + refusal.Message
	}
	if refusal == RefuseDraining { // these clients are also refused by a drained node that keeps running
		farewell.Reason = refusal.Reason + ": this node is draining or stopping; reconnect to reach another node"
	}
	return Request{HTTP: r, Protocol: m.Dialect.Protocol()}, message.FarewellFrames(m.Dialect.Protocol(), farewell)
}

// subprotocol returns the subprotocol to name in the response, or "". A dialect's client may select
// its encoding by URL, and must then not receive a name that it did not offer (RFC 6455 §4.1).
func (r *Request) subprotocol() string {
	if r.Raw != nil {
		return r.Raw.Approval.Identity.Subprotocol
	}
	name := r.Protocol.Subprotocol()
	if !r.Protocol.IsDialect() {
		return name
	}
	for offered := range strings.SplitSeq(strings.Join(r.HTTP.Header.Values("Sec-Websocket-Protocol"), ","), ",") {
		if strings.TrimSpace(offered) == name {
			return name
		}
	}
	return ""
}

// SetSubprotocol adds the negotiated subprotocol, if any, to the response to an extended CONNECT
// request.
func (r *Request) SetSubprotocol(h http.Header) {
	if name := r.subprotocol(); name != "" {
		h.Set("Sec-WebSocket-Protocol", name)
	}
}
