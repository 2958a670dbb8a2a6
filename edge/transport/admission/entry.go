package admission

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"net/netip"
	"time"
)

// Entry holds the admission state of an accepted socket.
type Entry struct {
	Accepted  time.Time
	Remote    netip.Addr // the address to which the per-IP connection limit applies; pass it to Leave
	Proxied   bool       // a PROXY header is expected; see ApplyProxyHeader
	Forwarded bool       // the client's address is in X-Forwarded-For; see Route
	Counted   bool       // the socket counts as a connection; false if it stays open only to receive a refusal
	// CloseAtOnce is true if the engine must close a refused socket without waiting for the
	// client, because a flood of such sockets could otherwise fill the node.
	CloseAtOnce bool
	hasToken    bool       // the socket has been charged to the accept rate
	viaProxy    bool       // the peer is a configured proxy
	from        netip.Addr // the best known client address, for logging
	refusal     *Refusal   // if set, the refusal to send once the request has arrived

	// These fields are set only if the socket uses TLS.
	caller        caller
	hasTurn       bool  // the socket has taken a turn for its TLS handshake
	handshakeCost uint8 // what the socket has been charged to Admission.refusedHandshakes
}

// NodeUnavailable reports whether the socket was refused because the node is full or draining.
func (in *Entry) NodeUnavailable() bool {
	return in.refusal == RefuseFull || in.refusal == RefuseDraining
}

// Enter applies the limits to a new socket. If ok is false, the caller must send the
// response from RefuseImmediately and close the socket. Otherwise, the caller must free the
// slot when the socket closes. Use Leave if in.Counted is true, and Release if it is false.
func (a *Admission) Enter(from netip.Addr, descriptor int) (in Entry, ok bool) {
	a.arrivals.Add(1)
	in = Entry{Accepted: time.Now(), Proxied: a.proxyFrom.has(from), Forwarded: a.forwardedFrom.has(from), from: from}
	var remote netip.Addr
	if in.viaProxy = in.Proxied || in.Forwarded; !in.viaProxy {
		remote = countedAddr(from)
	}
	if in.Remote, in.refusal = a.countIn(remote, descriptor); in.refusal != nil {
		if ok = a.canHoldRefused(descriptor); !ok { // a refused socket that stays open may still be admitted, so Refuse records the refusal later
			a.recordRefusal(nil, in.refusal, func() netip.Addr { return from })
		}
		return in, ok
	}
	in.Counted, in.hasToken = true, true
	return in, true
}

// Arrivals returns the number of calls to Enter.
func (a *Admission) Arrivals() uint64 { return a.arrivals.Load() }

// ApplyProxyHeader records the client address from a PROXY header and applies the per-IP
// limit to it. If the address belongs to another trusted proxy, the limit is applied later
// by Route.
func (a *Admission) ApplyProxyHeader(in *Entry, client netip.Addr) {
	in.Proxied, in.Forwarded, in.from = false, a.forwardedFrom.has(client), client
	if !in.Forwarded {
		a.applyClientLimit(in, client)
	}
}

// applyClientLimit applies the per-IP limit to a counted socket once its client's address
// is known.
func (a *Admission) applyClientLimit(in *Entry, client netip.Addr) {
	if !in.Counted {
		return
	}
	in.Remote, in.refusal = a.countClient(countedAddr(client))
}

// Refuse records a refusal and returns the response to send. The request is nil if none was
// parsed. An earlier refusal from Enter or ApplyProxyHeader takes precedence over the one
// that is passed in.
func (a *Admission) Refuse(in *Entry, r *http.Request, refusal *Refusal) []byte {
	refusal = a.recordEntryRefusal(in, r, refusal)
	a.countDowngraded(r, refusal)
	return a.finalResponse(r, refusal)
}

// recordEntryRefusal is like Refuse, but returns the refusal that has taken precedence instead of a response.
func (a *Admission) recordEntryRefusal(in *Entry, r *http.Request, refusal *Refusal) *Refusal {
	refusal = cmp.Or(in.refusal, refusal)
	a.recordRefusal(r, refusal, func() netip.Addr { return in.from })
	return refusal
}

// countDowngraded counts a refused request if it began as a WebSocket handshake and a proxy has removed the upgrade.
// Scanners and health checks get the same refusals, but their requests have no Sec-WebSocket-Key. r may be nil.
func (a *Admission) countDowngraded(r *http.Request, refusal *Refusal) {
	isMalformed := refusal.Reason == RefuseNotWebSocket.Reason || refusal.Reason == RefuseBadRequest.Reason
	if isMalformed && r != nil && r.Header.Get("Sec-Websocket-Key") != "" {
		a.downgraded.Add(1)
	}
}

// DowngradedHandshakes returns the number of handshakes that were refused because a proxy had removed the upgrade.
// They have already been recorded as RefuseNotWebSocket or RefuseBadRequest.
func (a *Admission) DowngradedHandshakes() uint64 { return a.downgraded.Load() }

// recordRefusal counts a refused handshake and logs it. The debug level has a line for each one. r may be nil.
func (a *Admission) recordRefusal(r *http.Request, refusal *Refusal, from func() netip.Addr) {
	a.recorder.Refused(refusal)
	a.recordShedding(refusal)
	a.logRefusal(r, refusal, from)
	if a.log.Enabled(context.Background(), slog.LevelDebug) {
		a.log.Debug("handshake refused", "remote", from(), "reason", refusal.Reason, "status", refusal.Status, "err", cmp.Or(refusal.problem, refusal.Message))
	}
}
