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
)

// Gossip carries messages between nodes; cluster/fabric is one. Its contract
// is that of Fabric.Tell, Ask, Listen and Connected: Tell never blocks, and
// handlers are called one after the other and must not block either.
type Gossip interface {
	Tell(subject string, data []byte) error
	Ask(ctx context.Context, subject string, data []byte) ([]byte, error)
	Listen(subject, queue string, fn func(subject string, data []byte, reply func(data []byte))) (stop func(), err error)
	Connected() bool
}

// Prober asks a node directly whether it lives, until ctx ends; peer.Port is one. The
// error of a port without a listener wraps ECONNREFUSED.
type Prober interface {
	Probe(ctx context.Context, node, addr string) (answer *clusterv1.Probe, rtt time.Duration, err error)
}

// Placement is this node's part in the group that agrees on the ring. All but
// Propose answer from memory.
type Placement interface {
	// IsLeader reports whether this node leads.
	IsLeader() bool
	// Term is the Raft term that this node is in.
	Term() uint64
	// Voters are the ids of all voters, this node's included.
	Voters() []string
	// Propose has a command agreed on; it fails on a node that does not lead.
	Propose(ctx context.Context, c *clusterv1.Command) (*clusterv1.Result, error)
}

// Deps are what a Control works with. Gossip, Prober, View and Self are
// required; a nil function is not called. Callbacks must not block, and are
// called on any goroutine.
type Deps struct {
	Gossip Gossip
	Prober Prober
	// View is the ring of this node. It is never nil.
	View func() *ring.View
	// Placement is nil while this node is no voter, which may change at any
	// time. A nil function: it never is one.
	Placement func() Placement
	// Self fills a new heartbeat with cluster id, node, incarnation and the node's
	// figures. Control adds seq, version, ring hash, peers and round trips. A nil
	// heartbeat: the node sends none yet.
	Self func() *clusterv1.Heartbeat
	// Register registers this node anew after an eviction, with a higher
	// incarnation, which Self must return from then on. Health 250 makes it
	// begin slowly. It may block until ctx ends; an error is tried again. Nil:
	// the node stays out until it is restarted.
	Register func(ctx context.Context) error
	// OnEvicted is called when the ring has this node DOWN while it runs: its sessions
	// live elsewhere now. Once for each incarnation.
	OnEvicted func(reason string)
	// OnReplaced is called when the ring has a later incarnation of this node than it
	// is: another process took the id. Once.
	OnReplaced func(incarnation uint64)
	// OnBehind is called when the leader has another ring than this node.
	OnBehind func(ack *clusterv1.HeartbeatAck)
	// OnLoads is called with the leader's message of all nodes' sessions.
	OnLoads func(l *clusterv1.Loads)
	// OnClock is called, once a heartbeat was answered, with how far this node's clock
	// is ahead of the middle of all nodes' clocks.
	OnClock func(ahead time.Duration)
	// Now is the machine's clock, for comparing it. Nil: time.Now.
	Now func() time.Time
	// OnEvent is called with what happens, for operators.
	OnEvent func(e Event)
	// Rand spreads heartbeats and retries. Nil: a random one. Control guards it.
	Rand *rand.Rand
	// Logger gets the events and what goes wrong. Nil discards them.
	Logger *slog.Logger
	// Conditions gets them instead, where several parts share one.
	Conditions *conditions.Log
}

func (d *Deps) validate() error {
	if d.Gossip == nil || d.Prober == nil || d.View == nil || d.Self == nil {
		return errors.New("control: Gossip, Prober, View and Self: want all of them")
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
