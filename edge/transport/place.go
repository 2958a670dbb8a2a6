package transport

import (
	"net/netip"
	"time"

	"hawser/actors"
	"hawser/actors/ports"
	"hawser/edge/transport/admission"
	"hawser/edge/transport/message"
)

// Modes of Config.Placement.
const (
	PlaceRelay    = "relay"
	PlaceRedirect = "redirect"
	PlaceAccept   = "accept"
)

// Placer says where sessions live. It answers from memory, from any goroutine.
type Placer interface {
	// Alone reports that there is no other node to place anything on.
	Alone() bool
	// Place finds the home of the session that a resume token names; without a
	// token, or with one that is no good, that of a session to be made.
	Place(tenant, resumeToken string) Placement
	// PlaceSession finds the home of a session by its id.
	PlaceSession(tenant, session string) Placement
}

// Placement is the home of a session.
type Placement struct {
	Here     bool   // it is this node; Node and URL say which that is
	Node     string // id
	PeerAddr string // where the node takes relays; empty: nowhere
	URL      string // where clients reach the node: ws or wss, without path; empty: nowhere
	Version  uint64 // of the ring that says so
	Fresh    bool   // the session is still to be made
}

// Decision is how one look for the home of a session ended: a metric label.
type Decision string

// The decisions.
const (
	DecideHere        Decision = "here"
	DecideRelay       Decision = "relay"
	DecideRedirect    Decision = "redirect"
	DecideUnreachable Decision = "unreachable" // the home did not answer, so the session is here
	DecideRefused     Decision = "refused"     // the home turned it away, so the session is here
	DecideUnusual     Decision = "unusual"     // the first message was no plain connect, or did not come: it is here
)

// Decisions holds every decision, for metrics, docs and tests.
var Decisions = []Decision{DecideHere, DecideRelay, DecideRedirect, DecideUnreachable, DecideRefused, DecideUnusual}

// pendingConn is a connection whose handshake is done, on its way to where it will
// be served.
type pendingConn struct {
	admission.Request
	remote netip.Addr       // what admission counted
	client netip.Addr       // the client that a balancer spoke for; invalid without one
	shaken time.Time        // when the handshake was done; zero: no matter
	early  []byte           // what the client has sent
	first  *message.Decoded // the message at the start of early, if a peek has decoded it
	from   string           // node that relays it; "" for a client's own socket
}

// looks reports whether a connection's first message decides where it goes.
func (e *core) looks() bool {
	return e.placer != nil && e.config.Placement != PlaceAccept && !e.placer.Alone()
}

// waits reports whether a connection begins with its first message, and not with the
// handshake. A handshake that came as early data may be another's copy: without the end of
// its TLS handshake no message follows, and so it has no effect.
func (e *core) waits(s *pendingConn) bool { return s.Early || e.looks() }

// keepsURL reports whether a client must stay with the URL that it knows, because the URLs of
// nodes are their listeners and would lead it past its proxy.
func (e *core) keepsURL(viaProxy bool) bool { return viaProxy && !e.config.PublicURLs }

// place decides about a connection whose first message has been seen. It
// counts all but a relay, whose end is open.
func (e *core) place(s *pendingConn, resumeToken string) (Placement, Decision) {
	if !e.looks() {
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

// wire is the form of the connection's frames.
func (s *pendingConn) wire() ports.Wire {
	return ports.Wire{Protocol: s.Protocol, Deflate: s.Deflate}
}

// attach makes a connection of a pending one. bind gets its Conn before anything
// can use the transport.
func (e *core) attach(t ports.Transport, s *pendingConn, bind func(message.Conn)) {
	params := actors.AttachParams{Transport: t, Wire: s.wire(), Tenant: s.Tenant, KeepsURL: e.keepsURL(s.ViaProxy), Handshake: ports.Handshake{Token: s.Token, Remote: addrText(s.address(t)), Header: s.Header, Path: s.Path}}
	if !s.shaken.IsZero() {
		params.Age = time.Since(s.shaken)
	}
	if s.from == "" {
		e.sessions.Attach(params, bind)
		return
	}
	e.sessions.Attach(params, func(c message.Conn) { bind(e.guests.Add(c, s.from)) })
}
