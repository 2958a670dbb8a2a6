package membership

import (
	"context"
	"errors"
	"time"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/ticks"
)

// leaveTimeout limits each request to the cluster during shutdown, because the cluster may
// have no leader.
const leaveTimeout = 3 * time.Second

// CloseTimeout limits how long each component of a node may take to close after Leave. The
// node's sockets may stay open while it closes. The leader therefore waits for CloseTimeout
// before it seals the node's journal segment.
const CloseTimeout = 5 * time.Second

// StartDrain asks the cluster to drain this node at the given rate, in sessions per second.
// The deadline of ctx becomes the drain's deadline. If there is no leader, StartDrain
// retries until the "wait" timeout expires. It returns an error if it cannot reach a leader
// or if the drain is rejected.
func (m *Member) StartDrain(ctx context.Context, rate int, wait time.Duration) error {
	if m.isSuperseded() {
		return errSuperseded
	}
	deadline, _ := ctx.Deadline()
	command := shutdownDrain(m.Self, m.Incarnation(), m.View().Node(m.Self), rate, deadline)
	return awaitLeader(ctx, wait, func() error { return m.proposeWithTimeout(ctx, command) })
}

// isSuperseded reports whether the record with this node's ID belongs to another process.
// In that case, this process must not put the record in the DRAINING or LEFT state.
func (m *Member) isSuperseded() bool {
	return m.isNameReused() || errors.Is(m.Ready(), errSuperseded)
}

// awaitLeader calls propose repeatedly until a leader responds, the "wait" timeout expires,
// or ctx is done. It returns the result of the last call.
func awaitLeader(ctx context.Context, wait time.Duration, propose func() error) error {
	const pause = 100 * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	var err error
	_ = ticks.Await(ctx, pause, func() bool { // ignore the context's error, because err is more informative
		err = propose()
		return !errors.Is(err, errNoLeader)
	})
	return err
}

// ReportRebalance reports this node's rebalance progress to the leader. It uses a short
// timeout, because a lost report is superseded by the next report.
func (m *Member) ReportRebalance(ctx context.Context, id string, t []*clusterv1.Transfer) error {
	return m.proposeWithTimeout(ctx, &clusterv1.Command{
		Body: &clusterv1.Command_ReportRebalance{ReportRebalance: &clusterv1.ReportRebalance{Id: id, Transfers: t}}})
}

// proposeWithTimeout calls Propose with leaveTimeout as the timeout. It converts a
// rejection to an error.
func (m *Member) proposeWithTimeout(ctx context.Context, c *clusterv1.Command) error {
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	result, err := m.Propose(ctx, c)
	if err == nil && !ring.IsDone(result) {
		err = errors.New(result.GetMessage())
	}
	return err
}

// ReportLeft asks the cluster to put this node in the LEFT state. It reports whether the
// leader responded.
func (m *Member) ReportLeft(ctx context.Context) bool {
	if m.isSuperseded() {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	_, err := m.Propose(ctx, &clusterv1.Command{Body: &clusterv1.Command_SetNodeState{SetNodeState: &clusterv1.SetNodeState{
		Id: m.Self, Incarnation: m.Incarnation(), State: clusterv1.NodeState_NODE_STATE_LEFT, Reason: "stopped"}}})
	if err != nil {
		m.log.Debug("cannot report this node's departure to the cluster", "node", m.Self, "err", err)
	}
	return err == nil
}

// ReportDown asks the cluster to evict this node. The node registers again when its fabric is no longer suspended.
func (m *Member) ReportDown(ctx context.Context, reason string) error {
	return m.proposeWithTimeout(ctx, &clusterv1.Command{Body: &clusterv1.Command_SetNodeState{SetNodeState: &clusterv1.SetNodeState{
		Id: m.Self, Incarnation: m.Incarnation(), State: clusterv1.NodeState_NODE_STATE_DOWN, Reason: reason}}})
}

// Leave notifies the cluster that this node is shutting down, so that the cluster does not
// have to wait for the failure detector.
//
// If this node is a voter and the number of voters is even, the other voters might lose
// their quorum when it stops. In that case, Leave waits for the leader to remove this node
// from the set of voters. The wait ends early if leaveTimeout elapses or ctx is done. If
// the number of voters is odd, the node remains a voter, because it may only be restarting.
func (m *Member) Leave(ctx context.Context) {
	if !m.registered.Load() {
		return
	}
	if !m.ReportLeft(context.WithoutCancel(ctx)) {
		m.log.Info("cannot report this node's shutdown to the cluster; the other nodes will notice it when the heartbeats stop", "node", m.Self)
		return
	}
	if m.Group == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	const pollInterval = 50 * time.Millisecond
	_ = ticks.Await(ctx, pollInterval, func() bool { return !m.isOneOfEvenVoters() }) // on timeout, the node stops anyway
}

// isOneOfEvenVoters reports whether this node is a voter and the number of voters is even.
func (m *Member) isOneOfEvenVoters() bool {
	servers, _, err := m.Group.Servers()
	voters, voting := 0, false
	for _, s := range servers {
		if s.Voter {
			voters++
			voting = voting || s.ID == m.Self
		}
	}
	return err == nil && voting && voters%2 == 0
}
