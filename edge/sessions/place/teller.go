package place

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"hawser/cluster/ring"
	"hawser/edge/balancer/xds"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
)

// renamed is how soon a balancer hears that a node's name leads elsewhere.
const renamed = 30 * time.Second

// Listeners are those of a node that balancers lead to, as host:port. Empty is none.
// Where the host is not one IP address, the node's peer address stands for it.
type Listeners struct{ Clients, Applications string }

// Teller sends the ring to balancers that speak xDS.
type Teller struct {
	// Immutable.
	Ports   Listeners            // without hosts; the same on all nodes but those of Beside
	Beside  map[string]Listeners // by id
	Proxy   bool                 // nodes take the PROXY protocol
	View    func() *ring.View
	Changed func() <-chan struct{} // closed when View returns another one
	Unknown *conditions.Condition  // nodes without an address

	hosts map[string]netip.Addr // by name: Envoy takes addresses only. Owned by Run
}

// Run calls tell with the ring, and with each one that differs, until ctx ends. A node that
// knows no ring yet sends nothing, and balancers go by what they have.
func (t *Teller) Run(ctx context.Context, tell func(xds.Ring)) {
	t.hosts = map[string]netip.Addr{}
	again := time.NewTicker(renamed)
	defer again.Stop()
	for fresh := true; ; {
		changed := t.Changed()
		if view := t.View(); len(view.State.GetNodes()) > 0 {
			tell(t.ring(ctx, view, fresh))
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
			fresh = false
		case <-again.C:
			fresh = true
		}
	}
}

// ring has the nodes that serve clients, those that drain too. fresh asks for known names
// again.
func (t *Teller) ring(ctx context.Context, view *ring.View, fresh bool) xds.Ring {
	told := xds.Ring{Proxy: t.Proxy}
	var failed error
	for _, n := range view.State.GetNodes() {
		if s := n.GetState(); s != clusterv1.NodeState_NODE_STATE_ACTIVE && s != clusterv1.NodeState_NODE_STATE_DRAINING {
			continue
		}
		at, err := t.address(ctx, n.GetPeerAddr(), fresh)
		if err != nil {
			failed = errors.Join(failed, fmt.Errorf("%s: %w", n.GetId(), err))
		}
		if !at.IsValid() {
			continue
		}
		listeners, beside := t.Beside[n.GetId()]
		if !beside {
			listeners = t.Ports
		}
		told.Nodes = append(told.Nodes, xds.Node{ID: n.GetId(), Points: view.Ring.Points(n.GetId()),
			Clients: endpoint(listeners.Clients, at), Applications: endpoint(listeners.Applications, at)})
	}
	t.Unknown.Report(failed)
	return told
}

// endpoint returns where a balancer reaches a listener of the node at peer, or the zero
// value for an empty listener.
func endpoint(listener string, peer netip.Addr) netip.AddrPort {
	host, text, _ := net.SplitHostPort(listener)
	port, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return netip.AddrPort{}
	}
	at, err := netip.ParseAddr(host)
	if err != nil || at.IsUnspecified() {
		at = peer
	}
	return netip.AddrPortFrom(at.Unmap(), uint16(port))
}

// address is that of a node by its peer address. A name that has no answer now keeps the
// last one.
func (t *Teller) address(ctx context.Context, peer string, fresh bool) (netip.Addr, error) {
	host, _, err := net.SplitHostPort(peer)
	if err != nil {
		return netip.Addr{}, err
	}
	if at, err := netip.ParseAddr(host); err == nil {
		return at.Unmap(), nil
	}
	known := t.hosts[host]
	if known.IsValid() && !fresh {
		return known, nil
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	found, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return known, err
	}
	t.hosts[host] = slices.MinFunc(found, netip.Addr.Compare).Unmap() // the same of several each time
	return t.hosts[host], nil
}
