package admintest

import (
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// Tick simulates one second of activity. Draining nodes move sessions to an active node at
// their drain rate. An empty node leaves the cluster if its drain has the leave option set.
// A running rebalance also advances at its rate, and one node may change its role.
func (c *Cluster) Tick() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, n := range c.view.State.GetNodes() {
		if n.GetState() == clusterv1.NodeState_NODE_STATE_DRAINING {
			c.advanceDrain(n)
		}
	}
	if r := c.view.State.GetRebalance(); r.GetState() == clusterv1.RebalanceState_REBALANCE_STATE_RUNNING {
		c.advanceRebalance(r)
	}
	c.advanceRoles()
}

func (c *Cluster) advanceDrain(n *clusterv1.Node) {
	rate := ring.DrainRate(n.GetDrain(), int(c.done[n.GetId()])+int(c.sessions[n.GetId()]))
	moved := min(uint32(rate), c.sessions[n.GetId()])
	c.sessions[n.GetId()] -= moved
	c.done[n.GetId()] += uint64(moved)
	for _, other := range c.view.State.GetNodes() {
		if ring.Placeable(other) {
			c.sessions[other.GetId()] += moved // no test depends on which nodes receive the sessions
			break
		}
	}
	if c.sessions[n.GetId()] == 0 && n.GetDrain().GetLeave() {
		left := &clusterv1.SetNodeState{Id: n.GetId(), Incarnation: n.GetIncarnation(), State: clusterv1.NodeState_NODE_STATE_LEFT, Reason: "drained"}
		c.apply(&clusterv1.Command{Body: &clusterv1.Command_SetNodeState{SetNodeState: left}})
	}
}

func (c *Cluster) advanceRebalance(r *clusterv1.Rebalance) {
	budget := r.GetRate()
	report := &clusterv1.ReportRebalance{Id: r.GetId()}
	for _, t := range r.GetTransfers() {
		moved := min(budget, t.GetSessions()-t.GetMoved(), c.sessions[t.GetFrom()])
		budget -= moved
		c.sessions[t.GetFrom()] -= moved
		c.sessions[t.GetTo()] += moved
		report.Transfers = append(report.Transfers, &clusterv1.Transfer{From: t.GetFrom(), To: t.GetTo(), Sessions: t.GetSessions(), Moved: t.GetMoved() + moved})
	}
	c.apply(&clusterv1.Command{Body: &clusterv1.Command_ReportRebalance{ReportRebalance: report}})
}
