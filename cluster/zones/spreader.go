package zones

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"hawser/cluster/admin/api"
	"hawser/cluster/fabric/embedded"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/backoff"
	"hawser/proto/support/ticks"
)

const (
	checkInterval = time.Second
	// stableFor is how long the cluster must be healthy, with the same nodes and zones,
	// before a replica is moved. It equals the time that autopilot waits before promoting a
	// voter.
	stableFor = 10 * time.Second
	// moveTimeout is long enough to copy 10 GiB (the default nats.max_store) at 6 MB/s.
	moveTimeout = 30 * time.Minute
)

// moveBackoff is how long the Spreader waits after a failure before it tries to move that
// stream to the same node again.
var moveBackoff = backoff.Policy{First: 30 * time.Second, Max: time.Hour}

// Replicas reads and changes the location of replicas. *core.Manager implements it.
type Replicas interface {
	// Placement returns a stream's replicas as reported by the stream's leader.
	Placement(ctx context.Context, stream string) (embedded.Placement, error)
	// MoveReplica starts moving a replica. NATS completes the move in the background.
	MoveReplica(ctx context.Context, stream, from, to string) error
	// CancelMove cancels the replica move in progress for a stream and restores the
	// stream's previous replicas.
	CancelMove(ctx context.Context, stream string) error
}

// Spreader moves replicas until every stream is spread across the zones as evenly as the
// nodes allow. Set the exported fields before calling Run.
type Spreader struct {
	Replicas Replicas
	Leads    func() bool
	View     func() *ring.View
	// Returns the cached state of the NATS cluster, which may be outdated, or nil if the state is unknown.
	NATS     func() *api.NATS
	OnChange func() // called when the cached NATS state is known to be outdated
	Log      *slog.Logger

	moved, failed atomic.Uint64

	// These fields are accessed only by the Run method.
	nodes       map[string]nodeState // the state of each node when the cluster was last checked
	stableSince time.Time
	current     *activeMove // nil if this leader is not moving a replica
	backoffs    map[target]retryState
}

type nodeState struct {
	zone        string
	incarnation uint64
}

type activeMove struct {
	move
	began time.Time
}

type target struct{ stream, node string }

type retryState struct {
	delay time.Duration
	until time.Time
	// rejected is true if NATS refused to start moving the replica. Restarting the target
	// node may fix the problem.
	rejected bool
}

// Stats counts the completed and failed replica moves that this node started as the leader.
type Stats struct {
	// Number of JetStream stream replicas that this node moved to another zone while it was the leader.
	Moved uint64 `metric:"hawser_cluster_replica_moves_total"`
	// Number of JetStream replica moves that were either rejected by NATS or canceled.
	Failed uint64 `metric:"hawser_cluster_replica_move_failures_total"`
}

// Stats returns the numbers of completed and failed replica moves. It may be called from
// any goroutine.
func (s *Spreader) Stats() Stats { return Stats{Moved: s.moved.Load(), Failed: s.failed.Load()} }

// Run moves replicas whenever this node is the leader. It returns when ctx is done.
func (s *Spreader) Run(ctx context.Context) {
	for now := range ticks.Each(ctx, checkInterval) {
		s.step(ctx, now)
	}
}

func (s *Spreader) step(ctx context.Context, now time.Time) {
	if !s.Leads() {
		// NATS finishes moving any replica that is in transit, and the next leader waits for that move.
		s.current, s.nodes = nil, nil
		return
	}
	view := s.View()
	if s.current == nil &&
		!slices.ContainsFunc(view.State.GetNodes(), func(n *clusterv1.Node) bool { return n.GetZone() != "" }) {
		return
	}
	nats := s.NATS()
	s.trackStability(view, nats, now)
	switch {
	case s.current != nil:
		s.followMove(ctx, nats, now)
	case now.Sub(s.stableSince) >= stableFor:
		s.startMove(ctx, zonesByServer(view), nats, now)
	}
}

// trackStability restarts the stableFor waiting period if the cluster is unhealthy or its
// nodes have changed.
func (s *Spreader) trackStability(view *ring.View, nats *api.NATS, now time.Time) {
	nodes := map[string]nodeState{}
	for _, n := range view.State.GetNodes() {
		if !n.GetNatsClient() {
			nodes[n.GetId()] = nodeState{n.GetZone(), n.GetIncarnation()}
		}
	}
	if !maps.Equal(nodes, s.nodes) || !isHealthy(view, nats) {
		s.stableSince = now
	}
	maps.DeleteFunc(s.backoffs, func(t target, b retryState) bool {
		node, isMember := nodes[t.node]
		mayAcceptNow := b.rejected && node != s.nodes[t.node]
		return !isMember || mayAcceptNow
	})
	s.nodes = nodes
}

// isHealthy reports whether every core node is active and is running an embedded NATS server. It
// returns false during a rolling restart, during a node removal or a change of roles, and while the
// ring is frozen.
func isHealthy(view *ring.View, nats *api.NATS) bool {
	if nats == nil || nats.Leader == "" || view.State.GetFrozen() {
		return false
	}
	nodes := slices.DeleteFunc(slices.Clone(view.State.GetNodes()), (*clusterv1.Node).GetNatsClient)
	isUnavailable := func(s api.NATSServer) bool { return !s.Up || !s.Member }
	isInactive := func(n *clusterv1.Node) bool { return n.GetState() != clusterv1.NodeState_NODE_STATE_ACTIVE }
	hasAllServers := len(nats.Servers) == len(nodes) && !slices.ContainsFunc(nats.Servers, isUnavailable)
	return hasAllServers && !slices.ContainsFunc(nodes, isInactive)
}

// zonesByServer returns the zones of the nodes that can store replicas.
func zonesByServer(view *ring.View) map[string]string {
	zoneOf := zonesByNode(view)
	maps.DeleteFunc(zoneOf, func(node, _ string) bool { return view.Node(node).GetNatsClient() })
	return zoneOf
}

// startMove starts moving the next replica, if necessary. It uses the cached NATS state
// only to decide whether to query NATS for the current state.
func (s *Spreader) startMove(ctx context.Context, zoneOf map[string]string, nats *api.NATS, now time.Time) {
	if _, needed := s.nextMove(cachedLayouts(nats), zoneOf, now); !needed {
		return
	}
	var layouts []layout
	for _, stream := range nats.Streams {
		p, err := s.Replicas.Placement(ctx, stream.Name)
		if err != nil || p.Changing || !p.Complete {
			return
		}
		layouts = append(layouts, layout{stream.Name, p.Leader, p.Servers})
	}
	m, needed := s.nextMove(layouts, zoneOf, now)
	if !needed {
		s.OnChange()
		return
	}
	err := s.Replicas.MoveReplica(ctx, m.stream, m.from, m.to)
	if errors.Is(err, embedded.ErrMoveRejected) {
		s.recordFailure(m, err, now)
		return
	}
	// NATS may have started moving the replica even if the request timed out, so track the
	// move in that case too.
	s.current = &activeMove{m, now}
	s.Log.Info("moving a stream replica to another zone",
		"stream", m.stream, "from", m.from, "from_zone", zoneOf[m.from], "to", m.to, "to_zone", zoneOf[m.to])
}

func cachedLayouts(nats *api.NATS) (all []layout) {
	for _, s := range nats.Streams {
		l := layout{stream: s.Name, leader: s.Leader}
		for _, c := range s.Copies {
			l.replicas = append(l.replicas, c.Server)
		}
		all = append(all, l)
	}
	return all
}

func (s *Spreader) nextMove(layouts []layout, zoneOf map[string]string, now time.Time) (move, bool) {
	load := map[string]int{}
	for _, l := range layouts {
		for _, node := range l.replicas {
			load[node]++
		}
	}
	allowed := func(m move) bool { return !now.Before(s.backoffs[target{m.stream, m.to}].until) }
	for _, l := range layouts {
		if m, ok := planMove(l, zoneOf, load, allowed); ok {
			return m, true
		}
	}
	return move{}, false
}

// followMove checks whether the current replica move has finished. If the move cannot
// complete, followMove cancels it.
func (s *Spreader) followMove(ctx context.Context, nats *api.NATS, now time.Time) {
	m := s.current
	p, err := s.Replicas.Placement(ctx, m.stream)
	settled := err == nil && !p.Changing
	isDownTarget := func(server api.NATSServer) bool { return server.Node == m.to && !server.Up }
	switch {
	case settled && slices.Contains(p.Servers, m.to) && !slices.Contains(p.Servers, m.from):
		s.moved.Add(1)
		delete(s.backoffs, target{m.stream, m.to})
		s.Log.Info("stream replica moved",
			"stream", m.stream, "from", m.from, "to", m.to, "took", now.Sub(m.began).Round(time.Second).String())
	case settled && now.Sub(m.began) >= stableFor:
		// Wait for stableFor, because the request may not have reached the stream's leader yet.
		s.recordFailure(m.move, errors.New("NATS did not finish moving the replica"), now)
	case nats != nil && slices.ContainsFunc(nats.Servers, isDownTarget):
		s.recordFailure(m.move,
			errors.Join(errors.New("the target node is down"), s.Replicas.CancelMove(ctx, m.stream)), now)
	case now.Sub(m.began) >= moveTimeout:
		s.recordFailure(m.move, errors.Join(fmt.Errorf("the replica was not moved within %v", moveTimeout),
			s.Replicas.CancelMove(ctx, m.stream)), now)
	default:
		return
	}
	s.current = nil
	s.OnChange()
}

func (s *Spreader) recordFailure(m move, err error, now time.Time) {
	t := target{m.stream, m.to}
	delay := moveBackoff.Next(s.backoffs[t].delay)
	if s.backoffs == nil {
		s.backoffs = map[target]retryState{}
	}
	s.backoffs[t] = retryState{delay: delay, until: now.Add(delay), rejected: errors.Is(err, embedded.ErrMoveRejected)}
	s.failed.Add(1)
	s.Log.Warn("cannot move a stream replica to another zone",
		"stream", m.stream, "from", m.from, "to", m.to, "retry_in", delay.String(), "err", err)
}
