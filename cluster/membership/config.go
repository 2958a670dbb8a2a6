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

// Config configures a Member. Most fields correspond to the cluster.* configuration keys.
type Config struct {
	DataDir string
	// Record describes this node and is registered in the ring. Open sets its Incarnation
	// field. If its PeerAddr field is empty, Open fills in the peer port's address.
	Record *clusterv1.Node
	// Peer configures the peer port. Peer.ClusterID is the value of cluster.name. Open sets
	// Peer.Incarnation.
	Peer            peer.Config
	Join            []string // admin URLs of existing members or of the bootstrapping nodes
	JoinToken       string
	BootstrapExpect int // number of nodes that bootstrap the cluster; 0 to join an existing cluster
	Voters          int // target number of voters
	LeaderTimeout   time.Duration
	HasNATSRoutes   bool // whether nats.routes is set
	HasJetStream    bool // whether the embedded NATS server stores streams
	// Continues is true if this process replaces one that has paused (see Member.Pause). It
	// keeps the incarnation, and it numbers its heartbeats from HeartbeatSeq.
	Continues    bool
	HeartbeatSeq uint64
}

// bootstrapsAlone reports whether the node creates the cluster without waiting for other
// nodes.
func (c Config) bootstrapsAlone() bool { return c.BootstrapExpect == 1 }

// Deps holds the dependencies of a Member. Fabric, Web, Log and Leader are required. Nil
// callbacks are skipped. If Listen or Dial is nil, the system's network is used.
type Deps struct {
	Fabric *fabric.Fabric
	Web    *http.Client // client for the admin endpoints of other nodes
	Log    *conditions.Log
	Leader *Leader // initialized by Open
	Listen func(network, address string) (net.Listener, error)
	Dial   func(ctx context.Context, network, address string) (net.Conn, error)
	// OnLeader is called on a voter whenever the leader changes.
	OnLeader func(leader string)
	// OnIncarnation is called when this process switches to a new incarnation number.
	OnIncarnation func(incarnation uint64)
	// OnEntered is called once the node is in the ring. Enter waits for the callback to
	// return.
	OnEntered func(ctx context.Context)
}
