package detector

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"time"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
	"hawser/proto/support/lateness"
)

// Gossip sends and receives messages between nodes. It is implemented by fabric.Fabric,
// whose methods document the contract. Publishing a message never blocks. Handlers are
// called one at a time and must not block.
type Gossip interface {
	Tell(subject string, data []byte) error
	Ask(ctx context.Context, subject string, data []byte) ([]byte, error)
	Listen(subject, queue string, fn func(subject string, data []byte, reply func(data []byte))) (stop func(), err error)
	Connected() bool
}

// Prober checks directly whether a node is alive. It is implemented by peer.Port. If
// nothing is listening at the address, the error wraps ECONNREFUSED.
type Prober interface {
	Probe(ctx context.Context, node, addr string) (answer *clusterv1.Probe, rtt time.Duration, err error)
}

// Placement is this node's interface to the Raft group. Propose is the only method that may
// block.
type Placement interface {
	// IsLeader reports whether this node is the leader.
	IsLeader() bool
	// Term returns this node's current Raft term.
	Term() uint64
	// Voters returns the IDs of all voters, including this node.
	Voters() []string
	// Propose commits a command to the Raft log. It fails unless this node is the leader.
	Propose(ctx context.Context, c *clusterv1.Command) (*clusterv1.Result, error)
}

// Deps holds the dependencies of a Monitor. Gossip, Prober, View and Self are required. Nil
// callbacks are skipped. Callbacks may be called from any goroutine and must not block.
type Deps struct {
	Gossip Gossip
	Prober Prober
	// BrokeAt returns when one of this node's NATS connections last broke. It may be nil.
	BrokeAt func() time.Time
	// Lateness extends the timeouts of heartbeats and probes. It may be nil.
	Lateness *lateness.Meter
	// View returns this node's current ring. It never returns nil.
	View func() *ring.View
	// Placement returns this node's Raft member, or nil if the node is not a voter. The
	// result may change at any time. If the function is nil, the node is never a voter.
	Placement func() Placement
	// Self returns a new heartbeat with the cluster ID, node ID, incarnation and node
	// statistics, or nil if the node should not send a heartbeat. The Monitor adds the
	// sequence number, ring version, ring hash, probe results and round-trip times.
	Self func() *clusterv1.Heartbeat
	// Register registers this node again after an eviction. It must use a higher
	// incarnation number, which the Self function must report from then on. It may register
	// the node with a health of 250 so that the load ramps up slowly. Register may block
	// until ctx is done, and it is retried if it fails. If Register is nil, the node stays
	// evicted until it is restarted.
	Register func(ctx context.Context) error
	// OnEvicted is called if the ring marks this node as DOWN while the node is running.
	// The node's sessions are then placed elsewhere. OnEvicted is called once per
	// incarnation.
	OnEvicted func(reason string)
	// OnReplaced is called if the ring contains a later incarnation of this node, which
	// means that another process has taken over the ID. OnReplaced is called at most once.
	OnReplaced func(incarnation uint64)
	// OnBehind is called if the leader has a newer or different ring.
	OnBehind func(ack *clusterv1.HeartbeatAck)
	// OnLoads is called with each load report from the leader.
	OnLoads func(l *clusterv1.Loads)
	// OnClock is called after a heartbeat is acknowledged. Its argument is how far this
	// node's clock is ahead of the median of all nodes' clocks.
	OnClock func(ahead time.Duration)
	// Now returns the wall-clock time that is compared with the clocks of other nodes. The
	// default is time.Now.
	Now func() time.Time
	// OnEvent is called with each event that is of interest to operators.
	OnEvent func(e Event)
	// Rand provides the jitter for heartbeats and retries. The default is a randomly seeded
	// generator. The Monitor serializes access to it.
	Rand *rand.Rand
	// Logger receives events and errors. If Logger is nil, nothing is logged.
	Logger *slog.Logger
	// Conditions, if set, is a shared log that is used instead of Logger.
	Conditions *conditions.Log
}

func (d *Deps) validate() error {
	if d.Gossip == nil || d.Prober == nil || d.View == nil || d.Self == nil {
		return errors.New("detector: Gossip, Prober, View and Self are required")
	}
	if d.Placement == nil {
		d.Placement = func() Placement { return nil }
	}
	if d.Now == nil {
		d.Now = time.Now
	}
	if d.Rand == nil {
		d.Rand = rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))
	}
	if d.Logger == nil {
		d.Logger = slog.New(slog.DiscardHandler)
	}
	return nil
}
