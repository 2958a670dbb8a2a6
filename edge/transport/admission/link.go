package admission

import (
	"net/http"
	"net/netip"
	"strings"
	"sync"

	"hawser/proto/names"
)

// Link is a connection of HTTP/2, in which a client may have many WebSockets. It counts as
// one connection while it has none, and else each WebSocket does. So a page with one is
// worth as much as over HTTP/1.1. Event streams count as WebSockets do.
type Link struct {
	// Immutable after NewLink.
	admission *Admission
	client    netip.Addr // invalid while only requests name it
	forwarded bool       // they do
	viaProxy  bool

	mu      sync.Mutex
	in      Entry // guarded by mu, but for refusal; Counted while the link itself counts
	streams int   // guarded by mu
	closed  bool  // guarded by mu
}

// NewLink takes over the Entry of a socket.
func (a *Admission) NewLink(in Entry) *Link {
	l := &Link{admission: a, client: in.from, forwarded: in.Forwarded, viaProxy: in.viaProxy, in: in}
	if l.forwarded {
		l.client = netip.Addr{}
	}
	return l
}

// ViaProxy reports whether the peer is a proxy that the configuration lists.
func (l *Link) ViaProxy() bool { return l.viaProxy }

// Client returns the address of the client that a request is from; invalid: unknown.
func (l *Link) Client(r *http.Request) netip.Addr {
	if l.forwarded {
		return l.admission.clientOf(r.Header)
	}
	return l.client
}

// Check returns the refusal of a link that was beyond a limit when it opened, or nil. Such a
// link still carries a command for an open event stream or a health check. In both cases the response asks the
// client to close the link, because the link never becomes usable.
func (l *Link) Check(w http.ResponseWriter, r *http.Request) *Refusal {
	if l.in.refusal == nil {
		return nil
	}
	w.Header().Set("Connection", "close")
	if bypassesLimits(r, l.in.refusal) {
		return nil
	}
	return l.in.refusal
}

// Enter counts a WebSocket of a client in, or returns why not. remote is for Leave, and
// Exit must follow that.
func (l *Link) Enter(client netip.Addr) (remote netip.Addr, refusal *Refusal) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.admission.draining.Load():
		return netip.Addr{}, RefuseDraining
	case l.in.Counted && l.forwarded:
		remote, refusal = l.admission.countClient(countedAddr(client))
	case l.in.Counted:
		remote = l.in.Remote
	default:
		remote, refusal = l.admission.countIn(countedAddr(client), 0)
	}
	if refusal != nil {
		return netip.Addr{}, refusal
	}
	l.in.Counted = false
	l.streams++
	return remote, nil
}

// Exit ends a WebSocket. With the last one gone, the link counts again.
func (l *Link) Exit() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.streams--; l.streams == 0 && !l.closed {
		l.in.Counted, l.in.Remote = true, l.admission.countAgain(countedAddr(l.client))
	}
}

// Do counts a request that is not for a WebSocket while f serves it, or returns why not. A
// request that opens an event stream counts as a WebSocket does. Other requests are short and
// use the allowance of countExtra.
func (l *Link) Do(r *http.Request, client netip.Addr, f func()) *Refusal {
	if !wantsStream(r) || isCommand(r) || r.Method == http.MethodOptions {
		remote, refusal := l.admission.countExtra(client)
		if refusal == nil {
			defer l.admission.Leave(remote)
			f()
		}
		return refusal
	}
	remote, refusal := l.Enter(client)
	if refusal != nil {
		return refusal
	}
	defer l.Exit()
	defer l.admission.Leave(remote)
	f()
	return nil
}

// Close ends the link.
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

// countAgain counts a socket that is up, whatever the limits are.
func (a *Admission) countAgain(client netip.Addr) netip.Addr {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.conns++
	return a.countAddr(client)
}

// RouteStream is Route for a request of a Link. Only WebSockets are not Fallback, RFC 8441.
func (a *Admission) RouteStream(r *http.Request) (Request, *Refusal) {
	name, found := strings.CutPrefix(r.URL.Path, WebSocketPath)
	switch {
	case r.Method != http.MethodConnect && (!found || name == names.Reserved || wantsStream(r)):
		return a.route(r)
	case r.Method == http.MethodGet:
		return Request{HTTP: r}, RefuseNotWebSocket
	case r.Method != http.MethodConnect:
		return Request{HTTP: r}, RefuseMethod
	case !found:
		return Request{HTTP: r}, RefuseNotFound
	case r.Header.Get(":protocol") != "websocket", r.Header.Get("Sec-Websocket-Version") != "13":
		return Request{HTTP: r}, RefuseNotWebSocket
	case name == names.Reserved:
		return Request{HTTP: r, Health: true}, nil
	}
	return a.settle(r)
}

// Refuse answers a request. Where another node might take the client, its browser is told
// to open another connection.
func (l *Link) Refuse(w http.ResponseWriter, r *http.Request, refusal *Refusal) {
	l.admission.refused(refusal, func() netip.Addr { return l.Client(r) })
	h := w.Header()
	if refusal.Status == http.StatusServiceUnavailable {
		h.Set("Connection", "close")
	}
	if wantsStream(r) {
		l.admission.RefuseStream(w, r, refusal)
		return
	}
	if protocol, known := chooseProtocol(r.Header); refusal.Close != 0 && r.Header.Get("Origin") != "" && known {
		h.Set("Sec-WebSocket-Protocol", protocol.Subprotocol())
		w.WriteHeader(http.StatusOK)
		w.Write(refusal.disconnect(protocol)) // an error means that the client has gone
		return
	}
	if refusal.url != "" {
		h.Set("Location", refusal.url+r.URL.RequestURI())
	}
	refusal.Answer(w)
}
