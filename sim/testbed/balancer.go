package testbed

import (
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"sync"
)

// BalancerAddress is the placeholder address of a cluster's load balancer. Clients dial a node
// directly only when the server asks them to move to that node.
const BalancerAddress = "balancer:80"

// Balancer is an in-process load balancer. It sends each connection to the next node in
// service and skips nodes that it cannot reach.
type Balancer struct {
	// If Through is set, Dial calls it to connect to an external load balancer instead of
	// dialing the nodes.
	Through func(context.Context) (net.Conn, error)
	// DialNode opens the connections to the nodes. If it is nil, a net.Dialer is used.
	DialNode func(ctx context.Context, network, address string) (net.Conn, error)

	mu    sync.Mutex
	edges map[string]string // maps node ID to host:port
	ids   map[string]string // maps host:port to node ID, also for nodes that are out of service
	next  int
}

// Route adds a node to the load balancer's rotation at the address edge. If edge is empty,
// Route removes the node instead.
func (b *Balancer) Route(id, edge string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.edges == nil {
		b.edges, b.ids = make(map[string]string), make(map[string]string)
	}
	if edge == "" {
		delete(b.edges, id)
		return
	}
	b.edges[id], b.ids[edge] = edge, id
}

// NodeOf returns the ID of the node that has accepted a connection, or "" if it is unknown.
func (b *Balancer) NodeOf(conn net.Conn) string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.ids[conn.RemoteAddr().String()]
}

// inService returns the nodes' addresses, starting with the preferred node or else with the next node in the rotation.
func (b *Balancer) inService(preferred string) []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	all := slices.Sorted(maps.Values(b.edges))
	if len(all) == 0 {
		return nil
	}
	if i := slices.Index(all, b.edges[preferred]); i >= 0 {
		return slices.Concat(all[i:], all[:i])
	}
	b.next = (b.next + 1) % len(all)
	return slices.Concat(all[b.next:], all[:b.next])
}

// Dial connects to the next reachable node. It can be used as client.Config.Dial.
func (b *Balancer) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return b.DialPreferring(ctx, network, address, "")
}

// DialPreferring is like Dial, but first tries the node with the given ID if that node is in service.
func (b *Balancer) DialPreferring(ctx context.Context, network, address, id string) (net.Conn, error) {
	dial := b.DialNode
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	if address != BalancerAddress {
		return dial(ctx, network, address)
	}
	if b.Through != nil {
		return b.Through(ctx)
	}
	err := errors.New("no nodes are in service behind the load balancer")
	for _, edge := range b.inService(id) {
		var conn net.Conn
		if conn, err = dial(ctx, network, edge); err == nil {
			return conn, nil
		}
	}
	return nil, err
}
