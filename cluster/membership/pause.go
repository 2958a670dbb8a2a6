package membership

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/ticks"
)

// pausePoll is how often Pause checks the conditions that it waits for.
const pausePoll = 10 * time.Millisecond

// CheckPause returns an error that explains why this node cannot pause, or nil if it can.
func (m *Member) CheckPause() error {
	if err := m.Ready(); err != nil {
		return err
	}
	if !m.registered.Load() {
		return errOutside
	}
	return nil
}

// AwaitRegistration waits briefly until this process has registered. A node that has just restarted
// is ready before that, but cannot pause yet.
func (m *Member) AwaitRegistration(ctx context.Context) {
	const timeout = 5 * time.Second
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	_ = ticks.Await(ctx, pausePoll, m.registered.Load) // the caller proceeds after a timeout too
}

// Pause tells the cluster that this node is about to be silent for up to ring.MaxPause. If
// this node is the leader, Pause first transfers the leadership. Pause waits for the pauses of
// other nodes to end, except that several client nodes may pause together unless they are voters.
// The next process ends the pause when it registers (see Config.Continues). If Pause fails, the
// caller must call CancelPause.
func (m *Member) Pause(ctx context.Context) error {
	if err := m.CheckPause(); err != nil {
		return err
	}
	if m.hasRunningPeers() {
		if err := m.announceInTurn(ctx); err != nil {
			return err
		}
	}
	if m.Group != nil {
		_ = m.Group.Snapshot(ctx) // without a current snapshot, the next process writes one during the pause
	}
	return nil
}

// announceInTurn announces the pause as soon as no other pause prevents it.
func (m *Member) announceInTurn(ctx context.Context) error {
	// A registration that is still in progress would withdraw the announcement.
	if ticks.Await(ctx, pausePoll, m.entering.TryLock) != nil {
		return errors.Join(errOutside, m.JoinError())
	}
	defer m.entering.Unlock()
	for {
		var other *clusterv1.Node
		if ticks.Await(ctx, pausePoll, func() bool { other = m.earlierPause(); return other == nil }) != nil {
			return fmt.Errorf("node %s is being upgraded; try again when it has finished", other.GetId())
		}
		if err := m.ResignLeadership(ctx); err != nil {
			return fmt.Errorf("cannot transfer the Raft leadership: %w", err)
		}
		if err := m.announce(ctx, time.Now().UnixMilli()); err != nil {
			return err
		}
		if m.earlierPause() == nil {
			return nil
		}
		if err := m.announce(ctx, 0); err != nil { // another node announced a pause just before this one
			return fmt.Errorf("cannot withdraw the pause: %w", err)
		}
	}
}

// CancelPause withdraws the announcement of a pause. If the leader cannot be reached, Enter
// withdraws it later.
func (m *Member) CancelPause(ctx context.Context) {
	if m.pausedAtMs.Load() == 0 {
		return
	}
	if err := m.announce(ctx, 0); err != nil {
		m.log.Info("cannot tell the cluster that the pause is over yet; retrying", "node", m.Self, "err", err)
	}
}

func (m *Member) hasRunningPeers() bool {
	return slices.ContainsFunc(m.View().State.GetNodes(), func(n *clusterv1.Node) bool {
		return n.GetId() != m.Self && ring.IsUp(n)
	})
}

// earlierPause returns another node whose pause must end before this node's can begin, or nil.
func (m *Member) earlierPause() *clusterv1.Node {
	view := m.View()
	self := view.Node(m.Self)
	var earlier []*clusterv1.Node
	for _, n := range view.State.GetNodes() {
		if n.GetId() == m.Self || !ring.IsPaused(n, time.Now()) {
			continue
		}
		if m.pausedAtMs.Load() == 0 || n.GetModifyIndex() < self.GetModifyIndex() {
			earlier = append(earlier, n)
		}
	}
	var voters []string
	if m.Group != nil {
		voters = raftPlacement{m.Group}.Voters()
	}
	if len(earlier) == 0 || mayPauseTogether(view.State, append(earlier, self), voters) {
		return nil
	}
	return earlier[0]
}

// mayPauseTogether reports whether the cluster can spare all the given nodes, because none of them counts
// toward a quorum. If the voters are unknown, every eligible node may be one.
func mayPauseTogether(state *clusterv1.State, nodes []*clusterv1.Node, voters []string) bool {
	isInQuorum := func(n *clusterv1.Node) bool {
		mayBeVoter := len(voters) == 0 && n.GetVoterEligible()
		return !n.GetNatsClient() || slices.Contains(voters, n.GetId()) || mayBeVoter
	}
	return len(nodes) <= ring.MaxAbsent(len(state.GetNodes()), state.GetHealth().GetFreezePermille()) &&
		!slices.ContainsFunc(nodes, isInQuorum)
}

// ResignLeadership transfers the leadership, if this node has it, to a node that is not excluded.
// The only voter of a cluster remains its leader, because no node can be evicted without it.
func (m *Member) ResignLeadership(ctx context.Context, excluded ...string) error {
	if !m.leader.IsLocal() || len(m.Voters()) < 2 {
		return nil
	}
	_, err := m.Group.HandOverExcept(ctx, false, excluded)
	return err
}

// announce sets paused_at_ms in this node's record, and waits until this node's ring shows it.
func (m *Member) announce(ctx context.Context, pausedAtMs int64) error {
	m.pausedAtMs.Store(pausedAtMs)
	command := &clusterv1.Command{
		ClusterId: m.ClusterID(),
		Body:      &clusterv1.Command_RegisterNode{RegisterNode: &clusterv1.RegisterNode{Node: m.Record()}},
	}
	if err := awaitLeader(ctx, leaveTimeout, func() error { return m.proposeWithTimeout(ctx, command) }); err != nil {
		return err
	}
	m.requestRingFetch()
	return ticks.Await(ctx, pausePoll, func() bool { return m.View().Node(m.Self).GetPausedAtMs() == pausedAtMs })
}

// keepPort replaces a port of 0 in a listen address with the port in the node's record, because
// an incarnation cannot change its peer address.
func keepPort(listen string, record *clusterv1.Node) string {
	host, port, _ := net.SplitHostPort(listen) // an invalid address is reported when the port is opened
	if _, chosen, err := net.SplitHostPort(record.GetPeerAddr()); err == nil && port == "0" {
		return net.JoinHostPort(host, chosen)
	}
	return listen
}

// continueIncarnation marks the incarnation of the previous process as registered.
func (m *Member) continueIncarnation() {
	m.proposed.Store(m.id.Incarnation)
	m.accepted.Store(m.id.Incarnation)
	m.registeredAt.Store(m.View().State.GetModifyIndex())
	m.registered.Store(true)
}
