package membership

import (
	"context"
	"net"
	"net/http"
	"time"

	"hawser/cluster/fabric"
	"hawser/cluster/peer"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
)

// Config is a node's place in its cluster. The keys of cluster.* say more.
type Config struct {
	DataDir string
	// Record is what the node says of itself. Open adds its Incarnation, and the
	// peer port's address where PeerAddr is empty.
	Record *clusterv1.Node
	// Peer is the peer port; its ClusterID is cluster.name. Open adds Incarnation.
	Peer            peer.Config
	Join            []string // admin URLs of nodes that are in the cluster, or found it
	JoinToken       string
	BootstrapExpect int // nodes that found the cluster; 0: it is there
	Voters          int // that the cluster is to have
	LeaderTimeout   time.Duration
}

// founds reports whether the node founds its cluster alone, and waits for no other.
func (c Config) founds() bool { return c.BootstrapExpect == 1 }

// Deps are what a Member works with. Fabric, Web, Log and Leader are required; a
// nil function is not called, and the network's are then the system's.
type Deps struct {
	Fabric *fabric.Fabric
	Web    *http.Client // to the admin endpoints of other nodes
	Log    *conditions.Log
	Leader *Leader // Open fills it
	Listen func(network, address string) (net.Listener, error)
	Dial   func(ctx context.Context, network, address string) (net.Conn, error)
	// OnLeader is called with each new leader, on a voter.
	OnLeader func(leader string)
	// OnIncarnation is called when this process has a new one.
	OnIncarnation func(incarnation uint64)
	// OnEntered is called once the node is in the ring. Enter goes on when it
	// returns.
	OnEntered func(ctx context.Context)
}
