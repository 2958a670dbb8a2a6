package admin

import (
	"net/http"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/admin/access"
	"hawser/cluster/admin/api"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

var nodeOperations = []operation{
	{id: "listNodes", method: http.MethodGet, path: "/v1/nodes", role: access.Viewer, place: reading, tag: "nodes",
		summary: "List all nodes with their latest heartbeat status.", output: api.Nodes{}, serve: (*Server).listNodes},
	{id: "getNode", method: http.MethodGet, path: "/v1/nodes/{id}", role: access.Viewer, place: reading, tag: "nodes",
		summary: "Get a node. To make a later change to the node conditional, send the returned ETag in the If-Match header.", output: api.Node{}, serve: (*Server).getNode},
	{id: "setWeight", method: http.MethodPut, path: "/v1/nodes/{id}/weight", role: access.Operator, place: onLeader, tag: "nodes",
		summary: "Set a node's weight. The weight affects new sessions; existing sessions move only during a drain or a rebalance.",
		input:   api.SetWeight{}, output: api.Outcome{}, command: true, serve: (*Server).setNodeWeight},
	{id: "startDrain", method: http.MethodPost, path: "/v1/nodes/{id}/drain", role: access.Operator, place: onLeader, tag: "nodes",
		summary: "Take a node out of the ring and move its sessions to other nodes. If the node is already draining, update only the given fields.",
		input:   api.StartDrain{}, output: api.Outcome{}, command: true, serve: (*Server).startDrain},
	{id: "getDrain", method: http.MethodGet, path: "/v1/nodes/{id}/drain", role: access.Viewer, place: reading, tag: "nodes",
		summary: "Get the progress and the estimated remaining time of a drain.", output: api.DrainProgress{}, serve: (*Server).getDrain},
	{id: "cancelDrain", method: http.MethodPost, path: "/v1/nodes/{id}/undrain", role: access.Operator, place: onLeader, tag: "nodes",
		summary: "Cancel a drain and return the node to the ring. Sessions that have already moved do not move back.",
		input:   api.Note{}, output: api.Outcome{}, command: true, serve: (*Server).cancelDrain},
	{id: "setDown", method: http.MethodPost, path: "/v1/nodes/{id}/down", role: access.Operator, place: onLeader, tag: "nodes",
		summary: "Evict a failed node without waiting for the failure detector. If the node is still running, it rejoins automatically.",
		input:   api.Note{}, output: api.Outcome{}, command: true, serve: (*Server).setDown},
	{id: "restartNode", method: http.MethodPost, path: "/v1/nodes/{id}/restart", role: access.Operator, place: here, tag: "nodes", audited: true, dry: true,
		summary: "Drain and stop a node so that its supervisor restarts it. Fails if the node has no supervisor. " +
			"Unless \"force\" is true, it also fails if a quorum or the clients depend on the node.",
		input: api.RestartNode{}, output: api.Outcome{}, serve: (*Server).restartNode},
	prepareStopOperation,
	{id: "upgradeNode", method: http.MethodPost, path: "/v1/nodes/{id}/upgrade", role: access.Admin, place: here, tag: "nodes", audited: true, dry: true, long: true,
		summary: "Replace a node's running binary with the file at the path from which it was started, without closing its client connections. The response is sent when the new binary has passed its checks.",
		input:   api.UpgradeNode{}, output: api.Upgrade{}, serve: (*Server).upgradeNode},
	{id: "getUpgrade", method: http.MethodGet, path: "/v1/nodes/{id}/upgrade", role: access.Viewer, place: here, tag: "nodes",
		summary: "Get a node's current or most recent in-place upgrade.", output: api.Upgrade{}, serve: (*Server).getUpgrade},
	{id: "removeNode", method: http.MethodPost, path: "/v1/nodes/{id}/remove", role: access.Admin, place: onLeader, tag: "nodes",
		summary: "Remove a node from the ring, the Raft group and JetStream. Sessions that were pinned (manually assigned) to the node are unpinned. To remove an active node, set \"force\" to true. A node that a quorum depends on is never removed. The node needs a new join token to rejoin.",
		input:   api.RemoveNode{}, output: api.Outcome{}, command: true, serve: (*Server).removeNode},
}

func (s *Server) listNodes(c *call) (any, error) {
	leader, statuses, differences := s.leaderID(), s.statusByNode(), s.compareSettings(c.view)
	out := api.Nodes{Nodes: []api.Node{}, Source: c.source}
	for _, n := range c.view.State.GetNodes() {
		out.Nodes = append(out.Nodes, s.nodeWithStatus(c.view, n, leader, statuses[n.GetId()], differences[n.GetId()]))
	}
	return out, nil
}

func (s *Server) getNode(c *call) (any, error) {
	n, err := c.nodeFromPath()
	if err != nil {
		return nil, err
	}
	c.source.ModifyIndex = n.GetModifyIndex() // use the node record's index as the ETag
	return s.nodeWithStatus(c.view, n, s.leaderID(), s.statusByNode()[n.GetId()], s.compareSettings(c.view)[n.GetId()]), nil
}

// nodeFromPath returns the record of the node specified in the request path.
func (c *call) nodeFromPath() (*clusterv1.Node, error) {
	id := c.r.PathValue("id")
	if n := c.view.Node(id); n != nil {
		return n, nil
	}
	return nil, api.Errorf(api.ReasonNotFound, "node %q not found; run hawser node ls to list the nodes", access.Clip(id))
}

func (s *Server) setNodeWeight(c *call) (any, error) {
	var input api.SetWeight
	if err := c.decode(&input); err != nil {
		return nil, err
	}
	if input.Weight == nil {
		return nil, api.Errorf(api.ReasonInvalid, "the \"weight\" field is required and must be between 0 and %d", ring.MaxWeight)
	}
	return c.submitCommand(setWeight(c.r.PathValue("id"), *input.Weight))
}

func setWeight(id string, weight uint32) *clusterv1.Command {
	return &clusterv1.Command{Body: &clusterv1.Command_SetWeight{SetWeight: &clusterv1.SetWeight{Id: id, Weight: weight}}}
}

func (s *Server) startDrain(c *call) (any, error) {
	var input api.StartDrain
	if err := c.decode(&input); err != nil {
		return nil, err
	}
	id := c.r.PathValue("id")
	if input.Leave != nil && *input.Leave { // the node is stopped afterward
		v, unlock, err := c.lockMembers()
		if err != nil {
			return nil, err
		}
		defer unlock()
		if err := c.checkQuorumsWithout(v, id); err != nil {
			return nil, err
		}
	}
	cmd := &clusterv1.Command{}
	drain := &clusterv1.Drain{Id: "d" + s.randomID(6)}
	if n := c.view.Node(id); n.GetDrain() != nil {
		// The Raft command replaces all settings of the drain, so apply it only if the
		// node's record is unchanged. Otherwise, it could overwrite a concurrent update.
		drain, cmd.IfModifyIndex = proto.CloneOf(n.GetDrain()), n.GetModifyIndex()
	}
	s.fillDrain(drain, input)
	cmd.Body = &clusterv1.Command_StartDrain{StartDrain: &clusterv1.StartDrain{Id: id, Drain: drain, Reason: input.Reason}}
	return c.submitCommand(cmd)
}

// fillDrain copies the fields that are set in input to drain.
func (s *Server) fillDrain(drain *clusterv1.Drain, input api.StartDrain) {
	if input.Rate != nil {
		drain.Rate = *input.Rate
	}
	if input.Leave != nil {
		drain.Leave = *input.Leave
	}
	switch timeout := input.TimeoutSeconds; {
	case timeout == nil:
	case *timeout == 0:
		drain.DeadlineMs = 0
	default:
		drain.DeadlineMs = s.deps.Now().Add(time.Duration(*timeout) * time.Second).UnixMilli()
	}
}

func (s *Server) cancelDrain(c *call) (any, error) {
	if err := c.decode(&api.Note{}); err != nil {
		return nil, err
	}
	return c.submitCommand(&clusterv1.Command{Body: &clusterv1.Command_CancelDrain{CancelDrain: &clusterv1.CancelDrain{Id: c.r.PathValue("id")}}})
}

func (s *Server) setDown(c *call) (any, error) {
	var note api.Note
	if err := c.decode(&note); err != nil {
		return nil, err
	}
	n, err := c.nodeFromPath()
	if err != nil {
		return nil, err
	}
	down := &clusterv1.SetNodeState{Id: n.GetId(), Incarnation: n.GetIncarnation(), State: clusterv1.NodeState_NODE_STATE_DOWN, Reason: note.Reason}
	return c.submitCommand(&clusterv1.Command{Body: &clusterv1.Command_SetNodeState{SetNodeState: down}})
}

func (s *Server) getDrain(c *call) (any, error) {
	n, err := c.nodeFromPath()
	if err != nil {
		return nil, err
	}
	c.source.ModifyIndex = n.GetModifyIndex()
	p := api.DrainProgress{Node: n.GetId(), State: ring.StateName(n.GetState()), Drain: drainOf(n.GetDrain()), Source: c.source}
	if st, known := s.statusByNode()[n.GetId()]; known && st.Heartbeat != nil && st.Heartbeat.GetIncarnation() == n.GetIncarnation() {
		s.fillDrainProgress(&p, n, st.Heartbeat)
	}
	return p, nil
}

// fillDrainProgress computes the progress of a drain from the node's heartbeat. Until the
// node reports how many sessions still have to move, all of its sessions are considered
// pending.
func (s *Server) fillDrainProgress(p *api.DrainProgress, n *clusterv1.Node, h *clusterv1.Heartbeat) {
	p.Known, p.Pending, p.Done = true, uint64(h.GetMovesPending()), h.GetMovesDone()
	if own := uint64(h.GetConnections()); p.Drain != nil && p.Pending > own {
		p.Relayed = p.Pending - own
	}
	if p.Drain != nil && p.Pending == 0 {
		p.Pending = uint64(h.GetSessions())
	}
	p.Percent = percentOf(p.Done, p.Done+p.Pending)
	p.Rate = uint32(ring.DrainRate(n.GetDrain(), int(p.Done+p.Pending)))
	own := p.Pending - p.Relayed
	p.Waiting = min(own, uint64(h.GetMoveStatus().GetWaiting()))
	p.ETASeconds = secondsToMove(own, p.Rate)
	if own > 0 && p.Waiting == own {
		p.ETASeconds = secondsToMove(uint64(h.GetMoveStatus().GetWaitMs()), 1000)
	}
	if p.Drain != nil && p.Drain.Deadline != nil {
		left := max(0, p.Drain.Deadline.Sub(s.deps.Now()))
		p.ETASeconds = min(p.ETASeconds, uint64((left+time.Second-1)/time.Second))
	}
}
