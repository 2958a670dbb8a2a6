package transport

import (
	"errors"
	"net"
	"net/netip"

	"hawser/actors"
	"hawser/actors/ports"
	"hawser/edge/transport/admission"
	"hawser/edge/transport/internal/relay"
	"hawser/edge/transport/message"
	clusterv1 "hawser/proto/cluster/v1"
)

// RelaySide identifies one end of a relay. It is used as a metric label.
type RelaySide string

// The two ends of a relay.
const (
	RelayEntry RelaySide = "entry" // the node that accepted the client's socket
	RelayHome  RelaySide = "home"  // the node that runs the client's session
)

// RelaySides lists all values of RelaySide.
var RelaySides = []RelaySide{RelayEntry, RelayHome}

// ServeRelay accepts relayed clients from other nodes until Close is called, and then
// returns nil. It trusts every connection from ln, so ln must authenticate its peers. The
// listeners of cluster/peer meet this requirement.
func (s *Server) ServeRelay(ln net.Listener) error { return s.relayHome.Serve(ln) }

// Tunnels returns the number of clients that this node relays to other nodes.
func (s *Server) Tunnels() int { return s.engine.sharedCore().relays.Tunnels() }

// RelayHomes returns the IDs of the nodes to which this node has an open relay connection.
func (s *Server) RelayHomes() []string { return s.engine.sharedCore().relays.Homes() }

// CloseRelays disconnects the clients that are relayed to the given node.
func (s *Server) CloseRelays(node string) { s.engine.sharedCore().relays.Disconnect(node) }

// Guest is a connection that another node relays to this node.
type Guest struct {
	Conn  *actors.Conn
	Entry string // ID of the relaying node
}

// Guests returns the connections that other nodes relay to this node.
func (s *Server) Guests() (all []Guest) {
	s.guests.Each(func(c message.Conn, entryNode string) {
		if conn, ok := c.(*actors.Conn); ok {
			all = append(all, Guest{conn, entryNode})
		}
	})
	return all
}

// GuestsFrom returns the number of connections that are relayed to this node, keyed by the
// ID of the relaying node.
func (s *Server) GuestsFrom() map[string]int { return s.guests.CountByEntry() }

func (c Config) relayConfig() relay.Config {
	return relay.Config{ClusterID: c.ClusterID, NodeID: c.NodeID, OpenTimeout: c.RelayTimeout, RequestTimeout: c.HeaderTimeout,
		StallTimeout: c.RelayStall, CloseTimeout: c.CloseTimeout, Compression: c.Compression, FrameLimits: c.frameLimits}
}

// relayRequest builds the request that asks the home node to accept a client.
func (e *core) relayRequest(s *pendingConn, to Placement) relay.Request {
	open := &clusterv1.RelayOpen{ClusterId: e.config.ClusterID, From: e.config.NodeID, To: to.Node, Version: to.Version,
		Tenant: s.Tenant, Subprotocol: s.Protocol.Subprotocol(), Deflate: s.Deflate, Token: s.Token,
		Remote: addrText(s.client), ViaProxy: s.ViaProxy, Fresh: to.Fresh, Header: s.Header, Path: s.Path}
	return relay.Request{Open: open, Addr: to.PeerAddr, Early: s.early, Remote: s.remote}
}

// recordRelayFailure records that a client is served locally because its home node rejected the
// relay request or was unreachable.
func (e *core) recordRelayFailure(to Placement, err error) {
	decision := DecideUnreachable
	if refused := relay.RefusedError(""); errors.As(err, &refused) {
		decision = DecideRefused
	}
	e.recorder.Placed(decision)
	e.log.Debug("relay failed; serving the session locally", "peer", to.Node, "ring_version", to.Version, "err", err)
}

// relayClient relays a client to its home node, or serves the client locally if the relay
// fails. It takes ownership of the socket and its admission slot. The call blocks, so it
// must run on its own goroutine.
func (e *goroutineEngine) relayClient(client net.Conn, s *pendingConn, to Placement) {
	if !s.client.IsValid() {
		s.client = peerAddr(client.RemoteAddr())
	}
	err := e.relays.Relay(client, e.relayRequest(s, to))
	if err == nil {
		return
	}
	e.recordRelayFailure(to, err)
	if err := e.adopt(client, s); err != nil {
		e.log.Debug("cannot serve the client locally after a failed relay", "err", err)
		client.Close()
		e.releaseSlot(s.remote)
	}
}

// relayEngine adapts a socket engine to relay.Engine. Per-IP limits apply only on the entry
// node, so relayed clients are counted without an address.
type relayEngine struct{ adopter }

var _ relay.Engine = relayEngine{}

// Admit implements relay.Engine.
func (e relayEngine) Admit() *admission.Refusal {
	common := e.sharedCore()
	refusal := common.admission.EnterRelayed()
	if refusal == nil {
		common.conns.Add(1)
	}
	return refusal
}

// Readmit implements relay.Engine.
func (e relayEngine) Readmit() {
	e.sharedCore().admission.EnterInherited(netip.Addr{})
	e.sharedCore().conns.Add(1)
}

// Release implements relay.Engine.
func (e relayEngine) Release() { e.releaseSlot(netip.Addr{}) }

// Adopt implements relay.Engine.
func (e relayEngine) Adopt(nc net.Conn, c relay.Client) error { return e.adopt(nc, pendingGuest(c)) }

// Attach implements relay.Engine.
func (e relayEngine) Attach(t ports.Transport, c relay.Client, bind func(message.Conn)) {
	e.sharedCore().attach(t, pendingGuest(c), bind)
}

func pendingGuest(c relay.Client) *pendingConn {
	return &pendingConn{Request: c.Request, client: c.Addr, entryNode: c.EntryNode, kind: kindGuest}
}

// relayRecorder adapts a Recorder to relay.Recorder.
type relayRecorder struct{ Recorder }

// TunnelOpened implements relay.Recorder.
func (r relayRecorder) TunnelOpened() {
	r.Placed(DecideRelay)
	r.RelayOpened(RelayEntry)
}

// TunnelClosed implements relay.Recorder.
func (r relayRecorder) TunnelClosed() { r.RelayClosed(RelayEntry) }

// GuestOpened implements relay.Recorder.
func (r relayRecorder) GuestOpened() { r.RelayOpened(RelayHome) }

// GuestClosed implements relay.Recorder.
func (r relayRecorder) GuestClosed() { r.RelayClosed(RelayHome) }
