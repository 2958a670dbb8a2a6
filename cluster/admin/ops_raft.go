package admin

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"slices"

	"hawser/cluster/admin/access"
	"hawser/cluster/admin/api"
	"hawser/cluster/placement"
	clusterv1 "hawser/proto/cluster/v1"
)

// mediaSnapshot is the media type of a snapshot.
const mediaSnapshot = "application/octet-stream"

var raftOperations = []operation{
	{
		id:      "getRaftServers",
		method:  http.MethodGet,
		path:    "/v1/raft/servers",
		role:    access.Viewer,
		place:   reading,
		tag:     "raft",
		summary: "List the members of the Raft group.",
		output:  api.RaftServers{},
		serve:   (*Server).getServers,
	},
	{
		id:      "getRaftStats",
		method:  http.MethodGet,
		path:    "/v1/raft/stats",
		role:    access.Viewer,
		place:   here,
		tag:     "raft",
		summary: "Get the Raft statistics of the node that receives the request.",
		output:  api.RaftStats{},
		serve:   (*Server).getStats,
	},
	{
		id:      "getRaftAutopilot",
		method:  http.MethodGet,
		path:    "/v1/raft/autopilot",
		role:    access.Viewer,
		place:   reading,
		tag:     "raft",
		summary: "Get the leader's assessment of the health of each Raft member.",
		output:  api.RaftAutopilot{},
		serve:   (*Server).getAutopilot,
	},
	{
		id:     "removeRaftServer",
		method: http.MethodPost,
		path:   "/v1/raft/remove",
		role:   access.Admin,
		place:  onLeader,
		tag:    "raft",
		summary: "Remove a member from the Raft group, unless the quorum depends on it. " +
			"To remove the leader, transfer leadership first.",
		input:  api.RaftMember{},
		output: api.RaftDone{},
		dry:    true,
		serve:  (*Server).removeServer,
	},
	{
		id:      "promoteRaftServer",
		method:  http.MethodPost,
		path:    "/v1/raft/promote",
		role:    access.Admin,
		place:   onLeader,
		tag:     "raft",
		summary: "Promote a node to voter. The node must be allowed to vote, and must be following the leader.",
		input:   api.RaftMember{},
		output:  api.RaftDone{},
		dry:     true,
		serve:   (*Server).promoteServer,
	},
	{
		id:      "demoteRaftServer",
		method:  http.MethodPost,
		path:    "/v1/raft/demote",
		role:    access.Admin,
		place:   onLeader,
		tag:     "raft",
		summary: "Demote a voter to non-voter, unless the quorum depends on it.",
		input:   api.RaftMember{},
		output:  api.RaftDone{},
		dry:     true,
		serve:   (*Server).demoteServer,
	},
	{
		id:      "transferLeadership",
		method:  http.MethodPost,
		path:    "/v1/raft/transfer-leadership",
		role:    access.Operator,
		place:   onLeader,
		tag:     "raft",
		summary: "Transfer leadership to another voter.",
		input:   api.RaftTransfer{},
		output:  api.RaftDone{},
		dry:     true,
		serve:   (*Server).transferLeadership,
	},
	{
		id:      "makeSnapshot",
		method:  http.MethodPost,
		path:    "/v1/raft/snapshot",
		role:    access.Operator,
		place:   onLeader,
		tag:     "raft",
		summary: "Write a snapshot to the leader's disk and compact its Raft log.",
		input:   api.Note{},
		output:  api.RaftDone{},
		serve:   (*Server).makeSnapshot,
	},
	{
		id:      "getSnapshot",
		method:  http.MethodGet,
		path:    "/v1/raft/snapshot",
		role:    access.Admin,
		place:   onLeader,
		tag:     "raft",
		long:    true,
		summary: "Download a snapshot as a backup. It omits the stored settings.",
		media:   mediaSnapshot,
		serve:   (*Server).getSnapshot,
	},
	{
		id:     "restoreSnapshot",
		method: http.MethodPut,
		path:   "/v1/raft/snapshot",
		role:   access.Admin,
		place:  onLeader,
		tag:    "raft",
		long:   true,
		summary: "Restore node weights, pinned sessions, ring settings, join tokens and tenants from a snapshot. " +
			"Cluster membership does not change.",
		inputMedia: mediaSnapshot,
		output:     api.RaftDone{},
		serve:      (*Server).restoreSnapshot,
	},
}

// requireVoter returns this node's interfaces to the Raft group, or an error if the node is not a
// member.
func (s *Server) requireVoter() (*Voter, error) {
	if v := s.deps.Voter(); v != nil {
		return v, nil
	}
	return nil, api.Errorf(api.ReasonUnsupported, "%s is not a member of the Raft group; send the request to a voter",
		s.cfg.NodeID)
}

func (s *Server) getServers(c *call) (any, error) {
	v, err := s.requireVoter()
	if err != nil {
		return nil, err
	}
	members, index, err := v.Members.Servers()
	if err != nil {
		return nil, err
	}
	out := api.RaftServers{
		Servers: []api.RaftServer{},
		Index:   index,
		Pending: v.RaftNode.PendingVoterChange(),
		Source:  c.source,
	}
	health, leader, voters := s.healthOfMembers(v), s.leaderID(), 0
	for _, m := range members {
		if m.Voter {
			voters++
		}
		addr := cmp.Or(c.view.Node(m.ID).GetPeerAddr(), m.Addr)
		out.Servers = append(out.Servers, api.RaftServer{
			ID:      m.ID,
			Addr:    addr,
			Voter:   m.Voter,
			Leader:  m.ID == leader,
			Healthy: health[m.ID].Healthy,
			Behind:  health[m.ID].Behind,
		})
	}
	out.Quorum = voters/2 + 1
	slices.SortFunc(out.Servers, func(a, b api.RaftServer) int { return cmp.Compare(a.ID, b.ID) })
	return out, nil
}

func (s *Server) healthOfMembers(v *Voter) map[string]placement.MemberHealth {
	health := map[string]placement.MemberHealth{}
	for _, m := range v.RaftNode.Autopilot().Members {
		health[m.ID] = m
	}
	return health
}

func (s *Server) getStats(c *call) (any, error) {
	v, err := s.requireVoter()
	if err != nil {
		return nil, err
	}
	c.setView(s.deps.Feed.View(), placement.ReadInfo{}, placement.Stale)
	return api.RaftStats{Stats: v.RaftNode.Stats(), Source: c.source}, nil
}

func (s *Server) getAutopilot(c *call) (any, error) {
	v, err := s.requireVoter()
	if err != nil {
		return nil, err
	}
	pilot := v.RaftNode.Autopilot()
	out := api.RaftAutopilot{
		Healthy:          pilot.Healthy,
		FailureTolerance: pilot.Tolerance,
		Servers:          []api.AutopilotServer{},
		Source:           c.source,
	}
	for _, m := range pilot.Members {
		out.Servers = append(out.Servers, api.AutopilotServer{
			ID:      m.ID,
			Voter:   m.Voter,
			Healthy: m.Healthy,
			Reason:  m.Reason,
		})
	}
	slices.SortFunc(out.Servers, func(a, b api.AutopilotServer) int { return cmp.Compare(a.ID, b.ID) })
	return out, nil
}

func raftDone(unchanged, dry bool) api.RaftDone {
	if unchanged {
		return api.RaftDone{Outcome: "unchanged", DryRun: dry}
	}
	return api.RaftDone{Outcome: "ok", DryRun: dry}
}

func (s *Server) transferLeadership(c *call) (any, error) {
	var input api.RaftTransfer
	if err := c.decode(&input); err != nil {
		return nil, err
	}
	v := s.voterIfLeader()
	if v == nil {
		return nil, errNotLeader
	}
	members, _, err := v.Members.Servers()
	if err != nil {
		return nil, err
	}
	if err := checkTransfer(members, s.cfg.NodeID, input.To); err != nil {
		return nil, err
	}
	if input.To == s.cfg.NodeID {
		return raftDone(true, c.dryRun()), nil
	}
	if input.To != "" { // the leader accepts no changes while it waits for its successor
		if err := c.checkHealthy(v, input.To); err != nil {
			return nil, err
		}
	}
	if c.dryRun() {
		return raftDone(false, true), nil
	}
	if err := v.RaftNode.TransferLeadership(c.r.Context(), input.To); err != nil {
		return nil, err
	}
	return raftDone(false, false), nil
}

func checkTransfer(members []placement.Server, self, to string) error {
	other := false
	for _, m := range members {
		if m.Voter && m.ID != self {
			other = true
		}
		if m.ID == to && m.Voter {
			return nil
		}
	}
	if to != "" {
		return api.Errorf(api.ReasonNotFound, "%q is not a voter; run hawser raft servers to list the voters",
			access.Clip(to))
	}
	if !other {
		return api.Errorf(api.ReasonConflict, "%s is the only voter, so no other node can become the leader", self)
	}
	return nil
}

func (s *Server) makeSnapshot(c *call) (any, error) {
	if err := c.decode(&api.Note{}); err != nil {
		return nil, err
	}
	v := s.voterIfLeader()
	if v == nil {
		return nil, errNotLeader
	}
	if err := v.Snapshots.Snapshot(c.r.Context()); err != nil {
		return nil, err
	}
	return raftDone(false, false), nil
}

func (s *Server) getSnapshot(c *call) (any, error) {
	v := s.voterIfLeader()
	if v == nil {
		return nil, errNotLeader
	}
	snapshot, err := v.Snapshots.OpenSnapshot(c.r.Context())
	if err != nil {
		return nil, err
	}
	defer snapshot.Close()
	c.w.Header().Set("Content-Type", mediaSnapshot)
	c.w.Header().Set("Content-Disposition",
		fmt.Sprintf("attachment; filename=\"hawser-%s-%d.snapshot\"",
			c.view.State.GetClusterId(), c.view.State.GetModifyIndex()))
	c.wrote = true
	if _, err := io.Copy(c.w, snapshot); err != nil {
		panic(http.ErrAbortHandler) // a truncated backup must not look complete
	}
	return nil, nil
}

// voterAddresses returns the addresses of the voters, to be sent to a joining node.
func (c *call) voterAddresses(members []placement.Server) []api.Peer {
	peers := []api.Peer{}
	for _, m := range members {
		if n := c.s.deps.Feed.View().Node(m.ID); m.Voter && n != nil {
			peers = append(peers, api.Peer{ID: m.ID, PeerAddr: n.GetPeerAddr(), AdminURL: n.GetAdminUrl()})
		}
	}
	return peers
}

// recordOf converts a join request to a node record.
func recordOf(n api.JoinNode, voter bool) *clusterv1.Node {
	weight := uint32(100)
	if n.Weight != nil {
		weight = *n.Weight
	}
	return &clusterv1.Node{
		Id:            n.ID,
		Incarnation:   n.Incarnation,
		PublicUrl:     n.PublicURL,
		PeerAddr:      n.PeerAddr,
		AdminUrl:      n.AdminURL,
		Zone:          n.Zone,
		Pool:          n.Pool,
		Program:       n.Program,
		Weight:        weight,
		MaxSessions:   n.MaxSessions,
		CommandSet:    n.CommandSet,
		NatsRoute:     n.NATSRoute,
		VoterEligible: voter,
	}
}
