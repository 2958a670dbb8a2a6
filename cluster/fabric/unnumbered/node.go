package unnumbered

import (
	"context"

	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/live"
	"hawser/cluster/fabric/peers"
)

// Cluster provides the calls between the peer ports of the nodes.
type Cluster interface {
	CallPeer(ctx context.Context, node, path string, request []byte) ([]byte, error)
	HandleCallsFrom(path string, handle func(ctx context.Context, caller string, request []byte) ([]byte, error))
}

// Peers reports on the other nodes. Its methods must not block.
type Peers interface {
	State() *peers.State
	// Observe brings the State up to date.
	Observe()
	// HasJustLostPeer reports whether another node has announced its exit in the last seconds.
	HasJustLostPeer() bool
}

// Node holds the parts of the fabric that this package uses.
type Node struct {
	Endpoint *bus.Endpoint
	Live     *live.Delivery
	Peers    Peers
}
