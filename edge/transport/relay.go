package transport

import (
	"errors"
	"net"
	"net/netip"
	"sync"
	"time"

	"hawser/edge/transport/internal/relay"
	"hawser/edge/transport/tcp"
	clusterv1 "hawser/proto/cluster/v1"
)

// RelaySide says on which end of a relay a socket is counted: a metric label.
type RelaySide string

// The sides.
const (
	RelayEntry RelaySide = "entry" // the node that the client connected to
	RelayHome  RelaySide = "home"  // the node that serves it
)

// RelaySides holds both, for metrics.
var RelaySides = []RelaySide{RelayEntry, RelayHome}

// cutter is a tunnel that goroutines carry.
type cutter interface{ cut() }

// tunnels are the relayed sockets of an engine, on the client's side.
type tunnels struct {
	links *relay.Links // immutable

	mu     sync.Mutex
	open   map[cutter]struct{} // guarded by mu
	polled int                 // guarded by mu; more of them, that epoll loops own
	closed bool                // guarded by mu
}

func newTunnels(l *relay.Links) *tunnels {
	return &tunnels{links: l, open: make(map[cutter]struct{})}
}

// add reports false when the engine is closing.
func (t *tunnels) add(one cutter) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return false
	}
	t.open[one] = struct{}{}
	return true
}

func (t *tunnels) remove(one cutter) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.open, one)
}

// enter counts in a tunnel that an epoll loop owns. It reports false when the
// engine is closing; otherwise the tunnel owes a leave.
func (t *tunnels) enter() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return false
	}
	t.polled++
	return true
}

func (t *tunnels) leave() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.polled--
}

// size is how many there are.
func (t *tunnels) size() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.open) + t.polled
}

// goroutines is how many carry them now. One that has a connection of its own to the home
// needs two.
func (t *tunnels) goroutines() (n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for one := range t.open {
		if n++; isAlone(one) {
			n++
		}
	}
	return n
}

func isAlone(c cutter) bool { _, alone := c.(*tunnel); return alone }

// close cuts all tunnels and lets no more begin. Their goroutines are joined
// by core.conns.
func (t *tunnels) close() {
	t.links.Close()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.closed = true
	for one := range t.open {
		one.cut()
	}
}

// carry relays a client to its home, or serves it here when that fails. It
// owns the client's socket and its place in admission. Run it on a goroutine
// of its own, joined by conns.
func (e *goroutineEngine) carry(client net.Conn, s *pendingConn, to Placement) {
	if !s.client.IsValid() {
		s.client = peerAddr(client.RemoteAddr())
	}
	shared := newLineTunnel(&e.core, client)
	if !e.tunnels.add(shared) {
		client.Close()
		e.leave(s.remote)
		return
	}
	err := shared.ask(s, to)
	if err == nil {
		e.recorder.Placed(DecideRelay)
		e.recorder.RelayOpened(RelayEntry)
		go shared.run(s.early, s.remote) // a fresh goroutine: this one's stack has grown
		return
	}
	if errors.Is(err, relay.ErrUnshared) {
		err = e.carryAlone(client, s, to)
	}
	e.tunnels.remove(shared)
	if err == nil {
		return
	}
	e.fellBack(to, err)
	if err := e.adopt(client, s); err != nil {
		e.log.Debug("client lost", "err", err)
		client.Close()
		e.leave(s.remote)
	}
}

// carryAlone relays a client on a connection of its own.
func (e *core) carryAlone(client net.Conn, s *pendingConn, to Placement) error {
	home, err := e.openRelay(s, to)
	if err == nil {
		e.begin(&tunnel{core: e, client: client, home: home}, s.remote)
	}
	return err
}

// begin runs a tunnel, unless the engine closes.
func (e *core) begin(t *tunnel, remote netip.Addr) {
	if !e.tunnels.add(t) {
		t.cut()
		e.leave(remote)
		return
	}
	e.recorder.Placed(DecideRelay)
	e.recorder.RelayOpened(RelayEntry)
	go t.run(remote) // a fresh goroutine: the dial has grown this one's stack
}

// fellBack counts a client that is served here because its home could not take
// it: a session in the wrong place is better than none.
func (e *core) fellBack(to Placement, why error) {
	how := DecideUnreachable
	if refused := relay.Refused(""); errors.As(why, &refused) {
		how = DecideRefused
	}
	e.recorder.Placed(how)
	e.log.Debug("relay failed: the session is served here", "peer", to.Node, "ring_version", to.Version, "err", why)
}

// openRelay opens a stream of its own for a client, and sends its home the client's
// first bytes. None of them leaves before the home has agreed, so after an error the
// client can still be served here.
func (e *core) openRelay(s *pendingConn, to Placement) (net.Conn, error) {
	home, err := e.links.Open(to.PeerAddr, e.relayOpen(s, to))
	if err != nil {
		return nil, err
	}
	tcp.BoundReceive(home)
	home.SetDeadline(time.Now().Add(e.config.RelayStall))
	home.Write(s.early) // an error comes again, as the tunnel's
	home.SetDeadline(time.Time{})
	return home, nil
}

func (e *core) relayOpen(s *pendingConn, to Placement) *clusterv1.RelayOpen {
	return &clusterv1.RelayOpen{ClusterId: e.config.ClusterID, From: e.config.NodeID, To: to.Node, Version: to.Version,
		Tenant: s.Tenant, Subprotocol: s.Protocol.Subprotocol(), Deflate: s.Deflate, Token: s.Token,
		Remote: addrText(s.client), ViaProxy: s.ViaProxy, Fresh: to.Fresh, Header: s.Header, Path: s.Path}
}

func addrText(a netip.Addr) string {
	if !a.IsValid() {
		return ""
	}
	return a.String()
}
