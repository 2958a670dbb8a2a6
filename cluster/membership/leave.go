package membership

import (
	"context"
	"errors"
	"time"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/ticks"
)

// leaveTimeout bounds what a stop asks of the cluster, which may have no
// leader.
const leaveTimeout = 3 * time.Second

// CloseTimeout bounds the close of each part of a node after SayGoodbye. Its sockets may
// end as late as that, so the leader waits as long before it closes the node's accounts.
const CloseTimeout = 5 * time.Second

// StartDrain has the cluster take this node out of the ring, so that its sessions
// move, at rate a second and until ctx ends. While no node leads it asks again, until
// wait has passed. An error is that there is no leader, or that it refuses.
func (m *Member) StartDrain(ctx context.Context, rate int, wait time.Duration) error {
	if m.isSuperseded() {
		return errSuperseded
	}
	deadline, _ := ctx.Deadline()
	command := departure(m.Self, m.Incarnation(), m.View().Node(m.Self), rate, deadline)
	return awaitLeader(ctx, wait, func() error { return m.proposeSoon(ctx, command) })
}

// isSuperseded reports whether the record with this node's id belongs to another process,
// which a drain or a goodbye of this process would take out of the ring.
func (m *Member) isSuperseded() bool {
	return m.isNameReused() || errors.Is(m.Ready(), errSuperseded)
}

// awaitLeader calls propose until a leader has answered, wait has passed or ctx has
// ended, and returns the last result.
func awaitLeader(ctx context.Context, wait time.Duration, propose func() error) error {
	const pause = 100 * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	var err error
	_ = ticks.Await(ctx, pause, func() bool { // at its end, err says more than ctx
		err = propose()
		return !errors.Is(err, errNoLeader)
	})
	return err
}

// ReportRebalance reports how far this node's part of a rebalance is. It gives up
// soon: the next report says more.
func (m *Member) ReportRebalance(ctx context.Context, id string, t []*clusterv1.Transfer) error {
	return m.proposeSoon(ctx, &clusterv1.Command{
		Body: &clusterv1.Command_ReportRebalance{ReportRebalance: &clusterv1.ReportRebalance{Id: id, Transfers: t}}})
}

// proposeSoon is Propose within leaveTimeout. A refusal is an error.
func (m *Member) proposeSoon(ctx context.Context, c *clusterv1.Command) error {
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	result, err := m.Propose(ctx, c)
	if err == nil && !ring.IsDone(result) {
		err = errors.New(result.GetMessage())
	}
	return err
}

// ReportLeft has the cluster note that this node has left on purpose. It returns
// whether the cluster has.
func (m *Member) ReportLeft(ctx context.Context) bool {
	if m.isSuperseded() {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	_, err := m.Propose(ctx, &clusterv1.Command{Body: &clusterv1.Command_SetNodeState{SetNodeState: &clusterv1.SetNodeState{
		Id: m.Self, Incarnation: m.Incarnation(), State: clusterv1.NodeState_NODE_STATE_LEFT, Reason: "stopped"}}})
	if err != nil {
		m.log.Debug("the cluster did not note that this node leaves", "node", m.Self, "err", err)
	}
	return err == nil
}

// SayGoodbye reports that this node is gone on purpose, so that the others need not
// find out. Then it waits, for leaveTimeout and until ctx ends at most, while this
// node is one of an even number of voters: without its vote they may have no
// majority, so the leader first takes it out. Of an odd number it stays a member, as
// it may come back.
func (m *Member) SayGoodbye(ctx context.Context) {
	if !m.registered.Load() {
		return
	}
	if !m.ReportLeft(context.WithoutCancel(ctx)) {
		m.log.Info("the cluster did not note that this node stops; it will find out", "node", m.Self)
		return
	}
	if m.Group == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	const look = 50 * time.Millisecond
	_ = ticks.Await(ctx, look, func() bool { return !m.isNeeded() }) // the others then find out
}

// isNeeded reports whether the voters, an even number, count on this one.
func (m *Member) isNeeded() bool {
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
