package membership

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"time"

	"hawser/cluster/fabric/core"
	"hawser/cluster/fabric/embedded"
	"hawser/cluster/peer"
	"hawser/cluster/ring"
	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
)

// roleTimeout limits one attempt to change this node's role.
const roleTimeout = 2 * time.Minute

var _ core.Cluster = (*Member)(nil)

// rankedCores is the result of rankCores for one view of the ring. The view is nil if the list comes from a
// seed node.
type rankedCores struct {
	view  *ring.View
	nodes []string
}

// Cores implements core.Cluster.
func (m *Member) Cores() []string {
	view, cached := m.View(), m.cores.Load()
	if cached != nil {
		usesSeedRanking := cached.view == nil && !m.registered.Load()
		if cached.view == view || usesSeedRanking {
			return cached.nodes
		}
	}
	ranked := &rankedCores{view, rankCores(view.State, m.Self)}
	m.cores.CompareAndSwap(cached, ranked)
	return ranked.nodes
}

// DialUplink implements core.Cluster.
func (m *Member) DialUplink(ctx context.Context, node string) (net.Conn, error) {
	return m.dialPeer(ctx, m.Port.Layer(peer.Uplink), node+":0")
}

// attachFabric lets the fabric use the peer port.
func (m *Member) attachFabric(ctx context.Context) {
	m.fabric.Attach(ctx, m, func() net.Listener { return m.Port.Layer(peer.Uplink) })
}

// useCoresOf makes this node use the core nodes that a seed node has listed.
func (m *Member) useCoresOf(ctx context.Context, seed hello) error {
	hinted := new(rankedCores)
	for _, core := range seed.Cores {
		m.hintPeer(core.Node, core.PeerAddr)
		hinted.nodes = append(hinted.nodes, core.Node)
	}
	m.cores.Store(hinted)
	if m.fabric.Role().HasRole(true) {
		return nil
	}
	return m.fabric.Role().BecomeClient(ctx)
}

// FollowRole gives this node the role that the ring assigns to it, until ctx is done.
func (m *Member) FollowRole(ctx context.Context) {
	failing := m.log.New(conditions.Kind{
		Began: "this node cannot take its new role as a core node or client yet; retrying",
		Over:  "this node has taken its new role",
		Level: slog.LevelError,
		Grace: 30 * time.Second, // moving the replicas away takes time
	}, "node", m.Self)
	hasStore := true
	for range ticks.Each(ctx, RetryEvery) {
		view := m.View()
		own := view.Node(m.Self)
		if !m.hasRegisteredAsOf(view) || own.GetNatsRoute() == "" {
			continue
		}
		if m.left.Load() || m.pausedAtMs.Load() != 0 {
			continue
		}
		var err error
		if !m.fabric.Role().HasRole(own.GetNatsClient()) {
			hasStore, err = true, m.takeRole(ctx, view)
		}
		if err == nil && own.GetNatsClient() && hasStore {
			err = m.retireStore()
			hasStore = err != nil
		}
		if ctx.Err() == nil {
			failing.Report(err)
		}
	}
}

func (m *Member) takeRole(ctx context.Context, view *ring.View) error {
	ctx, cancel := context.WithTimeout(ctx, roleTimeout)
	defer cancel()
	if view.Node(m.Self).GetNatsClient() {
		if err := m.fabric.Role().BecomeClient(ctx); err != nil {
			return err
		}
		m.log.Info("stopped the NATS server, because this node is no longer a core node", "node", m.Self)
		return nil
	}
	cores := m.Cores()
	if len(cores) == 0 {
		return errors.New("there is no other core node to join")
	}
	if err := m.fabric.Role().BecomeCore(ctx, cores[0], NATSRoutes(view, m.Self)); err != nil {
		return err
	}
	m.log.Info("started a NATS server, because this node is now a core node", "node", m.Self)
	return nil
}

func (m *Member) retireStore() error {
	kept, err := embedded.RetireStore(m.cfg.DataDir)
	if kept != "" {
		m.log.Warn("this node lost its role as a core node while it was down; its old copies of the streams are no longer used and can be deleted",
			"path", kept)
	}
	return err
}
