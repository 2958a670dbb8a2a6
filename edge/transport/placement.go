package transport

import (
	"net/netip"
	"time"

	"hawser/actors"
	"hawser/actors/ports"
	"hawser/edge/transport/admission"
	"hawser/edge/transport/message"
	"hawser/edge/transport/sse"
)

// Values for Config.Placement.
const (
	PlaceRelay    = "relay"
	PlaceRedirect = "redirect"
	PlaceAccept   = "accept"
)

// Placer looks up the home node of a session. Its methods must be safe for concurrent use
// and must not perform I/O.
type Placer interface {
	// Alone reports whether this is the only node that can host sessions.
	Alone() bool
	// IsLeaving reports whether this node is being drained or has been drained or removed, and
	// another node can host its sessions.
	IsLeaving() bool
	// Place returns the home node of the session in a resume token. If the token is empty
	// or invalid, it returns the home node for a new session.
	Place(tenant, resumeToken string) Placement
	// PlaceSession returns the home node of the session with the given ID.
	PlaceSession(tenant, session string) Placement
}

// Placement describes the home node of a session.
type Placement struct {
	Here     bool   // true if this node is the home node; Node and URL are still set
	Node     string // node ID
	PeerAddr string // address for relay connections; empty if there is none
	URL      string // ws or wss URL for clients, without a path; empty if there is none
	Version  uint64 // version of the placement ring that was used for the lookup
	Fresh    bool   // true if the session has not been created yet
}

// Decision is the outcome of placing a connection. It is used as a metric label.
type Decision string

// Placement outcomes. The client is served locally unless it is relayed or redirected.
const (
	DecideHere        Decision = "here"
	DecideRelay       Decision = "relay"
	DecideRedirect    Decision = "redirect"
	DecideUnreachable Decision = "unreachable" // the home node did not respond
	DecideRefused     Decision = "refused"     // the home node rejected the relay request
	DecideUnusual     Decision = "unusual"     // the first message timed out or was not a simple connect message
)

// Decisions lists all values of Decision.
var Decisions = []Decision{DecideHere, DecideRelay, DecideRedirect, DecideUnreachable, DecideRefused, DecideUnusual}

// pendingConn describes a connection that has completed its handshake but is not yet
// attached to an actor.
type pendingConn struct {
	admission.Request
	remote      netip.Addr       // the address to which the per-IP connection limit applies
	client      netip.Addr       // client address reported by a proxy or an entry node, if any
	acceptedAt  time.Time        // see ports.Handshake.AcceptedAt
	handshakeAt time.Time        // when the handshake completed; zero if the connection did not wait afterward
	early       []byte           // bytes already read from the client
	first       *message.Decoded // the decoded form of the first message in s.early; nil if not decoded yet
	entryNode   string           // ID of the relaying node; empty for a direct client
	stream      *sse.Direct      // nil unless the poll engine is to serve an event stream
	kind        connKind         // why the goroutine engine serves the connection
}

// placementEnabled reports whether connections may have to be relayed or redirected to
// another node.
func (e *core) placementEnabled() bool {
	return e.placer != nil && e.config.Placement != PlaceAccept && !e.placer.Alone()
}

// needsFirstMessage reports whether to wait for the client's first message before attaching
// the connection. Placement depends on that message. The server also waits if the request
// arrived as TLS early data, because an attacker may have replayed the request. A replayed
// request cannot complete the TLS handshake, so no message ever arrives and the request has
// no effect. A client of a dialect is always served by the node that accepted it, because it
// cannot be moved back from a relay without noticing.
func (e *core) needsFirstMessage(s *pendingConn) bool {
	return !s.Protocol.IsDialect() && s.stream == nil && (s.Early || e.placementEnabled())
}

// keepsURL reports whether a client must keep using its current URL. It returns true if the
// client is behind a proxy and node URLs are derived from listen addresses. A client that
// used such a node URL would bypass the proxy.
func (e *core) keepsURL(viaProxy bool) bool { return viaProxy && !e.config.PublicURLs }

// decidePlacement decides where to serve a connection, based on the resume token in its first
// message. It records every decision except DecideRelay, which is recorded once the home
// node has accepted the client.
func (e *core) decidePlacement(s *pendingConn, resumeToken string) (Placement, Decision) {
	if !e.placementEnabled() {
		return Placement{Here: true}, DecideHere
	}
	p := e.placer.Place(s.Tenant, resumeToken)
	how := DecideHere
	switch {
	case p.Here:
	case e.config.Placement == PlaceRedirect && p.URL != "" && !e.keepsURL(s.ViaProxy):
		how = DecideRedirect
	case e.config.Placement == PlaceRelay && p.PeerAddr != "" && e.relays.Enabled():
		return p, DecideRelay
	}
	e.recorder.Placed(how)
	return p, how
}

// wireFormat returns the connection's wire format.
func (s *pendingConn) wireFormat() ports.Wire {
	return ports.Wire{Protocol: s.Protocol, Deflate: s.Deflate}
}

// attach starts the actor for a pending connection. It passes the new Conn to the bind
// callback before any other code can use t.
func (e *core) attach(t ports.Transport, s *pendingConn, bind func(message.Conn)) {
	params := actors.AttachParams{Transport: t, Wire: s.wireFormat(), Tenant: s.Tenant, KeepsURL: e.keepsURL(s.ViaProxy), Handshake: ports.Handshake{Token: s.Token, Remote: addrText(s.clientAddr(t)), Header: s.Header, Path: s.Path, Raw: s.Raw}}
	params.Handshake.AcceptedAt = s.acceptedAt
	if !s.handshakeAt.IsZero() {
		params.Age = time.Since(s.handshakeAt)
	}
	if s.entryNode == "" {
		e.sessions.Attach(params, bind)
		return
	}
	e.sessions.Attach(params, func(c message.Conn) { bind(e.guests.Add(c, s.entryNode)) })
}
