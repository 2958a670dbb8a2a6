package admission

import (
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"

	"hawser/proto/names"
)

// Link holds the admission state of an HTTP/2 or HTTP/3 connection, which can carry many
// WebSockets and event streams. Each WebSocket or event stream uses one slot of the
// connection limit. The HTTP connection itself uses a slot only while it is not carrying a
// WebSocket or event stream. A page with one WebSocket therefore uses one slot, the same as
// over HTTP/1.1.
type Link struct {
	// Immutable after NewLink.
	admission *Admission
	client    netip.Addr // the client's address; invalid if the address must be read from each request
	forwarded bool       // the client's address is in X-Forwarded-For
	viaProxy  bool
	caller    caller

	hasTurn    atomic.Bool // no stream has used the turn of the TLS handshake yet
	hasRequest atomic.Bool // the first request has arrived

	mu      sync.Mutex
	in      Entry // guarded by mu, except for its refusal field; Counted is true while the HTTP connection itself uses a slot
	streams int   // guarded by mu
	closed  bool  // guarded by mu
}

// NewLink returns a Link that takes over the admission slot of the given Entry.
func (a *Admission) NewLink(in Entry) *Link {
	l := &Link{admission: a, client: in.from, forwarded: in.Forwarded, viaProxy: in.viaProxy, caller: in.caller, in: in}
	l.hasTurn.Store(in.hasTurn)
	if l.forwarded {
		l.client = netip.Addr{}
	}
	return l
}

// ViaProxy reports whether the peer is a configured proxy.
func (l *Link) ViaProxy() bool { return l.viaProxy }

// Client returns the address of the client that sent r. The result is invalid if the
// address is unknown.
func (l *Link) Client(r *http.Request) netip.Addr {
	if l.forwarded {
		return l.admission.clientOf(r.Header)
	}
	return l.client
}

// Check returns a refusal if the HTTP connection exceeded a limit when it was opened, and
// nil otherwise. Event stream commands, health checks and a backend's requests are allowed even
// on such a connection. Because the connection never becomes usable for other requests, every
// response instructs the client to close it.
func (l *Link) Check(w http.ResponseWriter, r *http.Request) *Refusal {
	if a := l.admission; l.caller != 0 && !l.hasRequest.Swap(true) && (a.isUrgent(r) || a.IsBackend(r)) {
		a.recordUrgent(&l.in)
	}
	if l.in.refusal == nil {
		return nil
	}
	w.Header().Set("Connection", "close")
	if bypassesLimits(r, l.in.refusal) || l.in.refusal != RefuseDraining && l.admission.IsBackend(r) {
		return nil
	}
	return l.in.refusal
}

// Enter counts a new WebSocket or event stream and waits for its turn, or returns the reason for refusing it.
// When it ends, the caller must pass the returned address to Admission.Leave and then call Exit.
func (l *Link) Enter(request *Request, client netip.Addr) (remote netip.Addr, refusal *Refusal) {
	a := l.admission
	in, refusal := l.countStream(client)
	if refusal != nil {
		return netip.Addr{}, refusal
	}
	if tenant, canResume := a.limitedTenant(request); tenant != "" {
		refusal = a.admitTenant(&in, tenant, canResume)
	}
	if refusal == nil {
		refusal = l.awaitTurn(&in, request.HTTP)
	}
	if refusal != nil {
		a.Leave(in.Remote)
		l.Exit()
	}
	return in.Remote, refusal
}

// countStream applies the node's limits to a new WebSocket or event stream.
func (l *Link) countStream(client netip.Addr) (in Entry, refusal *Refusal) {
	in = Entry{Counted: true, caller: l.caller}
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.admission.draining.Load():
		return Entry{}, RefuseDraining
	case l.in.Counted && l.forwarded:
		in.Remote, refusal = l.admission.countClient(countedAddr(client))
	case l.in.Counted:
		in.Remote = l.in.Remote
	default:
		in.Remote, refusal = l.admission.countIn(countedAddr(client), 0)
	}
	if refusal != nil {
		return Entry{}, refusal
	}
	in.hasToken = l.in.hasToken || !l.in.Counted
	l.in.Counted, l.in.hasToken = false, false
	l.streams++
	return in, nil
}

// Exit records the end of a WebSocket. After the last WebSocket ends, the underlying HTTP
// connection counts against the connection limit again.
func (l *Link) Exit() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.streams--; l.streams == 0 && !l.closed {
		l.in.Counted, l.in.Remote = true, l.admission.countAgain(countedAddr(l.client))
	}
}

// Do runs f to serve a request that is not a WebSocket handshake, or returns the reason for
// refusing the request. A request that opens an event stream counts as a connection while f
// runs. Other requests count against the separate limit for short requests.
func (l *Link) Do(r *http.Request, client netip.Addr, f func()) *Refusal {
	if !wantsStream(r) || isCommand(r) || r.Method == http.MethodOptions {
		if l.admission.IsBackend(r) {
			client = netip.Addr{} // exempt from the per-IP limit
		}
		remote, refusal := l.admission.countExtra(client)
		if refusal == nil {
			defer l.admission.Leave(remote)
			f()
		}
		return refusal
	}
	remote, refusal := l.Enter(&Request{HTTP: r, Fallback: true}, client)
	if refusal != nil {
		return refusal
	}
	defer l.Exit()
	defer l.admission.Leave(remote)
	f()
	return nil
}

// Close frees the link's admission slot.
func (l *Link) Close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	switch {
	case l.in.refusal != nil && !l.in.Counted:
		l.admission.Release()
	case l.in.Counted:
		l.in.Counted = false
		l.admission.Leave(l.in.Remote)
	}
}

// countAgain counts an established connection without applying any limits.
func (a *Admission) countAgain(client netip.Addr) netip.Addr {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.conns++
	return a.countAddr(client)
}

// RouteStream is like Route for a request on a Link, where WebSockets use extended CONNECT
// (RFC 8441).
func (a *Admission) RouteStream(r *http.Request) (Request, *Refusal) {
	request, refusal := a.routeStream(r)
	return a.explainPrefix(r, request, refusal)
}

func (a *Admission) routeStream(r *http.Request) (Request, *Refusal) {
	name, found := strings.CutPrefix(r.URL.Path, WebSocketPath)
	dialect, isDialect := a.matchDialect(r)
	switch {
	case r.Method != http.MethodConnect && (!found || name == names.Reserved || wantsStream(r)):
		return a.route(r)
	case r.Method == http.MethodGet:
		return Request{HTTP: r}, RefuseNotWebSocket
	case r.Method != http.MethodConnect:
		return Request{HTTP: r}, RefuseMethod
	case !found && !isDialect:
		return Request{HTTP: r}, RefuseNotFound
	case r.Header.Get(":protocol") != "websocket", r.Header.Get("Sec-Websocket-Version") != "13":
		return Request{HTTP: r}, RefuseNotWebSocket
	case isDialect:
		return a.checkDialect(r, dialect)
	case name == names.Reserved:
		return Request{HTTP: r, Health: true}, nil
	}
	return a.checkHandshake(r)
}

// Refuse records a refusal and writes it to w. For status 503, it also asks the client to
// close the connection, so that a retry can reach another node.
func (l *Link) Refuse(w http.ResponseWriter, r *http.Request, refusal *Refusal) {
	l.admission.recordRefusal(r, refusal, func() netip.Addr { return l.Client(r) })
	l.admission.countDowngraded(r, refusal)
	if refusal.stripped != nil {
		r = refusal.stripped
	}
	h := w.Header()
	if refusal.Status == http.StatusServiceUnavailable {
		h.Set("Connection", "close")
	}
	if wantsStream(r) {
		l.admission.RefuseStream(w, r, refusal)
		return
	}
	if upgrade, frames := l.admission.dialectRefusal(r, refusal); frames != nil && r.Method == http.MethodConnect {
		upgrade.SetSubprotocol(h)
		w.WriteHeader(http.StatusOK)
		w.Write(frames) // fails only if the client has disconnected
		return
	}
	if protocol, known := chooseProtocol(r.Header); refusal.needsCloseFrame(r) && known {
		h.Set("Sec-WebSocket-Protocol", protocol.Subprotocol())
		w.WriteHeader(http.StatusOK)
		w.Write(refusal.disconnectFrames(protocol)) // fails only if the client has disconnected
		return
	}
	if refusal.url != "" {
		h.Set("Location", refusal.url+r.URL.RequestURI())
	}
	refusal.Respond(w)
}
