package harness

import (
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"sync"
)

// FrontAddress is the placeholder address of a cluster's load balancer. Clients dial a node
// directly only when the server asks them to move to that node.
const FrontAddress = "balancer:80"

// RoundRobin is an in-process load balancer. It sends each connection to the next node in
// service and skips nodes that it cannot reach.
type RoundRobin struct {
	// If Through is set, Dial calls it to connect to an external load balancer instead of
	// dialing the nodes.
	Through func(context.Context) (net.Conn, error)

	mu    sync.Mutex
	edges map[string]string // maps node ID to host:port
	next  int
}

// Route adds a node to the load balancer's rotation at the address edge. If edge is empty,
// Route removes the node instead.
func (r *RoundRobin) Route(id, edge string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.edges == nil {
		r.edges = make(map[string]string)
	}
	if edge == "" {
		delete(r.edges, id)
		return
	}
	r.edges[id] = edge
}

// inService returns the nodes' addresses, starting with the next node in the rotation.
func (r *RoundRobin) inService() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := slices.Sorted(maps.Values(r.edges))
	if len(all) == 0 {
		return nil
	}
	r.next = (r.next + 1) % len(all)
	return slices.Concat(all[r.next:], all[:r.next])
}

// Dial connects to the next reachable node. It can be used as client.Config.Dial.
func (r *RoundRobin) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	var dialer net.Dialer
	if address != FrontAddress {
		return dialer.DialContext(ctx, network, address)
	}
	if r.Through != nil {
		return r.Through(ctx)
	}
	err := errors.New("no nodes are in service behind the load balancer")
	for _, edge := range r.inService() {
		var conn net.Conn
		if conn, err = dialer.DialContext(ctx, network, edge); err == nil {
			return conn, nil
		}
	}
	return nil, err
}
