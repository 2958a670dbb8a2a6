package clustering

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"

	"hawser/cluster/admin"
	"hawser/cluster/detector"
	"hawser/cluster/fabric"
	"hawser/cluster/membership"
	"hawser/edge/node/component"
	"hawser/edge/node/machine"
	clusterv1 "hawser/proto/cluster/v1"
)

// Deps holds the dependencies of a Member.
type Deps struct {
	Standing Standing
	Host     machine.Host
	Web      *http.Client // client for the admin endpoints of other nodes
	Fabric   *fabric.Fabric
	Leader   *membership.Leader // updated by the member
	// OnEntered is called when the node has entered the cluster.
	OnEntered func(context.Context)
	// OnIncarnation is called when the node has a new incarnation number.
	OnIncarnation func(uint64)
}

// Member is the node's membership in its cluster, including its peer port.
type Member struct {
	env     component.Env
	deps    Deps
	member  *membership.Member
	events  eventRelay
	removed chan error // capacity 1; never closed
}

var (
	_ component.Runner        = (*Member)(nil)
	_ component.ServingRunner = (*Member)(nil)
	_ component.PeerListener  = (*Member)(nil)
	_ component.Closer        = (*Member)(nil)
	_ component.AdminExtender = (*Member)(nil)
	_ component.RouteAdder    = (*Member)(nil)
)

// Open opens the peer port and the node's copy of the placement ring.
func Open(ctx context.Context, env component.Env, deps Deps) (m *Member, err error) {
	m = &Member{env: env, deps: deps, removed: make(chan error, 1)}
	m.member, err = membership.Open(ctx, deps.Standing.config, deps.Standing.status, membership.Deps{
		Fabric:        deps.Fabric,
		Web:           deps.Web,
		Log:           env.Conditions,
		Leader:        deps.Leader,
		Listen:        deps.Host.Listen,
		Dial:          deps.Host.Dial,
		OnLeader:      m.events.LeaderChanged,
		OnEntered:     deps.OnEntered,
		OnIncarnation: deps.OnIncarnation,
	})
	return m, err
}

// Membership returns the interface to the cluster that other components use.
func (m *Member) Membership() *membership.Member { return m.member }

// Announce sends an event to the event streams of all nodes.
func (m *Member) Announce(e detector.Event) { m.member.BroadcastEvent(e, m.events.Event) }

// ForwardEvents starts passing the cluster's events to the admin API.
func (m *Member) ForwardEvents(to *admin.Server) { m.events.Attach(to) }

// Removed returns a channel that receives an error when the node has been removed from its cluster.
func (m *Member) Removed() <-chan error { return m.removed }

// Run implements component.Runner.
func (m *Member) Run(ctx context.Context) {
	component.RunAll(ctx, m.member.FollowRing, m.member.FollowRole, func(ctx context.Context) {
		m.removed <- m.member.AwaitRemoval(ctx)
	})
}

// RunUntilStop implements component.ServingRunner.
func (m *Member) RunUntilStop(ctx context.Context) { m.member.Enter(ctx) }

// ListenToPeers implements component.PeerListener.
func (m *Member) ListenToPeers() (stop func(), err error) {
	return membership.ListenAll(m.member.Listen, func() (func(), error) {
		return m.member.ListenEvents(m.events.Event)
	})
}

// AddRoutes implements component.RouteAdder.
func (m *Member) AddRoutes(mux *http.ServeMux) { mux.HandleFunc("GET /v1/hello", m.member.ServeHello) }

// ExtendAdmin implements component.AdminExtender.
func (m *Member) ExtendAdmin(d *admin.Deps) {
	d.Feed, d.Leader, d.Incarnation = m.member, m.deps.Leader.ID, m.member.Incarnation
	d.Reachability, d.Intermediary = m.member.Reachability, m.member.Intermediary
	d.Forward = m.member.AdminTransport(m.deps.Web.Transport)
	if m.member.Group != nil {
		voter := admin.VoterOf(m.member.Group)
		d.Voter = func() *admin.Voter { return voter }
	}
}

// Close implements component.Closer.
func (m *Member) Close(ctx context.Context) error { return m.member.Close(ctx) }

var errDraining = errors.New("node: draining")

// DrainErr returns an error if the node is shutting down or an operator has taken it out of
// the placement ring.
func (m *Member) DrainErr() error {
	if !m.env.Life.HasStarted() {
		return nil
	}
	if m.env.Life.IsDraining() {
		return errDraining
	}
	if m.member.IsRemoved() {
		return membership.ErrRemoved
	}
	own := m.member.View().Node(m.env.Node)
	if own.GetIncarnation() != m.member.Incarnation() {
		return nil
	}
	switch own.GetState() {
	case clusterv1.NodeState_NODE_STATE_DRAINING:
		return fmt.Errorf("%w at an operator's request: %s", errDraining, cmp.Or(own.GetReason(), "no reason given"))
	case clusterv1.NodeState_NODE_STATE_LEFT:
		return fmt.Errorf("%w: it has left the placement ring and must be stopped or restarted", errDraining)
	}
	return nil
}

// OtherActiveNodes returns the IDs of the active nodes other than m.
func OtherActiveNodes(m *membership.Member) (ids []string) {
	for _, node := range m.View().State.GetNodes() {
		if node.GetId() != m.Self && node.GetState() == clusterv1.NodeState_NODE_STATE_ACTIVE {
			ids = append(ids, node.GetId())
		}
	}
	return ids
}
