package admin

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"time"

	"hawser/cluster/admin/api"
	"hawser/cluster/admin/checkup"
	"hawser/cluster/health"
	"hawser/cluster/placement"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// sharePercent converts a share of the ring's 2^64 hash values to a percentage. The result
// has four decimal places, which matches the resolution of a ring with a million points.
func sharePercent(share uint64) float64 {
	return math.Round(float64(share)/(1<<64)*1e6) / 1e4
}

// percentOf returns 100*part/whole, rounded to two decimal places. It returns 100 if whole is
// zero.
func percentOf(part, whole uint64) float64 {
	if whole == 0 {
		return 100
	}
	return math.Round(float64(part)/float64(whole)*1e4) / 100
}

func hex16(v uint64) string { return fmt.Sprintf("%016x", v) }

// timeFromMillis converts a Unix time in milliseconds to UTC. It maps 0 to the zero time.
func timeFromMillis(ms int64) time.Time {
	if ms == 0 {
		return time.Time{}
	}
	return time.UnixMilli(ms).UTC()
}

// enumName returns the name of an enum value in lower case and without its prefix.
func enumName(name, prefix string) string { return strings.ToLower(strings.TrimPrefix(name, prefix)) }

// setView sets the ring view that the request is served from. It also records how fresh
// that view is.
func (c *call) setView(v *ring.View, info placement.ReadInfo, consistency placement.Consistency) {
	c.view = v
	c.source = api.Source{Node: c.s.cfg.NodeID, Consistency: consistency.String(),
		ModifyIndex: v.State.GetModifyIndex(), AgeMS: info.Age.Milliseconds()}
}

// statusByNode returns the failure detector's status of each node, keyed by node ID. The result
// is empty if this node does not receive heartbeats.
func (s *Server) statusByNode() map[string]health.Status {
	if s.deps.Fleet == nil {
		return nil
	}
	all := make(map[string]health.Status)
	for _, st := range s.deps.Fleet() {
		all[st.Node] = st
	}
	return all
}

// compareSettings returns the nodes whose settings differ from those of the others.
func (s *Server) compareSettings(v *ring.View) map[string]health.SettingsDifference {
	if s.deps.Fleet == nil {
		return nil
	}
	return health.CompareSettings(v.State.GetNodes(), s.deps.Fleet())
}

// ringLoad returns each node's session count from the latest heartbeats. Placement uses the
// counts to avoid overloaded nodes.
func (s *Server) ringLoad() ring.Load {
	statuses := s.statusByNode()
	return func(node string) (sessions, most int) { return int(statuses[node].Heartbeat.GetSessions()), 0 }
}

// toAPINode converts a node record to its API representation.
func (s *Server) toAPINode(v *ring.View, n *clusterv1.Node, leader string) api.Node {
	return api.Node{
		ID:             n.GetId(),
		Incarnation:    n.GetIncarnation(),
		State:          ring.StateName(n.GetState()),
		StateSince:     timeFromMillis(n.GetStateSinceMs()),
		Reason:         n.GetReason(),
		Weight:         n.GetWeight(),
		HealthPermille: n.GetHealthPermille(),
		HealthReason:   recordedHealthReason(n),
		SharePercent:   sharePercent(v.PoolOf(n.GetId()).Ring.Share(n.GetId())),
		MaxSessions:    n.GetMaxSessions(),
		PublicURL:      n.GetPublicUrl(),
		PeerAddr:       n.GetPeerAddr(),
		AdminURL:       n.GetAdminUrl(),
		Zone:           n.GetZone(),
		Pool:           n.GetPool(),
		Program:        n.GetProgram(),
		CommandSet:     n.GetCommandSet(),
		VoterEligible:  n.GetVoterEligible(),
		Leader:         n.GetId() == leader,
		Joined:         timeFromMillis(n.GetJoinedMs()),
		ModifyIndex:    n.GetModifyIndex(),
		Drain:          drainOf(n.GetDrain()),
		PausedSince:    pausedSince(n, s.deps.Now()),
		NATSRole:       natsRoleOf(v.State, n),
	}
}

// pausedSince returns when a node announced its pause, or nil if the node is not paused.
func pausedSince(n *clusterv1.Node, now time.Time) *time.Time {
	if !ring.IsPaused(n, now) {
		return nil
	}
	return new(timeFromMillis(n.GetPausedAtMs()))
}

// recordedHealthReason explains why a node's weight is reduced. It uses only the node's
// record in the ring, so it works without a failure detector. The reason in that record is
// overwritten whenever the node changes state.
func recordedHealthReason(n *clusterv1.Node) string {
	switch {
	case n.GetHealthPermille() >= ring.HealthyPermille:
		return ""
	case n.GetState() != clusterv1.NodeState_NODE_STATE_ACTIVE:
		return "the node's weight was reduced before its state changed to " + ring.StateName(n.GetState())
	}
	return "reason for the last change to the node: " + cmp.Or(n.GetReason(), "none recorded")
}

// nodeWithStatus converts a node record to its API representation and adds the failure
// detector's status.
func (s *Server) nodeWithStatus(
	v *ring.View,
	n *clusterv1.Node,
	leader string,
	st health.Status,
	differs health.SettingsDifference,
) api.Node {
	node := s.toAPINode(v, n, leader)
	node.Status = s.toAPIStatus(st)
	if node.Status != nil {
		node.Status.DifferentSettings, node.Status.DiffersFrom = differs.Keys, differs.From
	}
	if node.HealthReason != "" && st.Penalty != "" {
		node.HealthReason = st.Penalty
	}
	return node
}

// toAPIStatus converts a failure detector status to its API representation. It returns nil if no
// heartbeat has been received.
func (s *Server) toAPIStatus(st health.Status) *api.NodeStatus {
	h := st.Heartbeat
	if h == nil {
		return nil
	}
	status := &api.NodeStatus{
		HeartbeatAgeMS:  st.Silence.Milliseconds(),
		Suspect:         st.Suspect,
		ScorePermille:   uint32(math.Round(st.Score * 1000)),
		Ready:           h.GetReady(),
		Version:         h.GetVersion(),
		Sessions:        h.GetSessions(),
		Connections:     h.GetConnections(),
		CPUPermille:     h.GetCpuPermille(),
		LoopLagUS:       h.GetLoopLagUs(),
		ErrorsPermille:  h.GetErrorsPermille(),
		MovesPending:    h.GetMovesPending(),
		MovesDone:       h.GetMovesDone(),
		Reports:         h.GetReports(),
		Release:         st.Release,
		ReleaseJitter:   st.ReleaseJitter,
		PendingRestart:  h.GetSettings().GetPendingRestart(),
		SettingsVersion: h.GetSettings().GetStoredVersion(),
		Recovering:      st.IsRecovering,
		CoreNode:        h.GetCoreNode(),
	}
	for _, t := range h.GetTroubles() {
		list := &status.Troubles
		if t.GetRunbook() == checkup.UnsureRunbook {
			list = &status.Unsure
		}
		*list = append(*list, api.Trouble{What: t.GetWhat(), Runbook: t.GetRunbook()})
	}
	return status
}

func drainOf(d *clusterv1.Drain) *api.Drain {
	if d == nil {
		return nil
	}
	drain := &api.Drain{ID: d.GetId(), Rate: d.GetRate(), Leave: d.GetLeave()}
	if d.GetDeadlineMs() != 0 {
		at := timeFromMillis(d.GetDeadlineMs())
		drain.Deadline = &at
	}
	return drain
}

func rebalanceOf(r *clusterv1.Rebalance) *api.Rebalance {
	if r == nil {
		return nil
	}
	out := &api.Rebalance{ID: r.GetId(), State: enumName(r.GetState().String(), "REBALANCE_STATE_"), Rate: r.GetRate(),
		Started: timeFromMillis(r.GetStartedMs()), Reason: r.GetReason(), Transfers: transfersOf(r.GetTransfers())}
	for _, t := range r.GetTransfers() {
		out.Sessions += uint64(t.GetSessions())
		out.Moved += uint64(t.GetMoved())
	}
	out.Percent = percentOf(out.Moved, out.Sessions)
	if r.GetState() == clusterv1.RebalanceState_REBALANCE_STATE_RUNNING {
		out.ETASeconds = secondsToMove(out.Sessions-out.Moved, r.GetRate())
	}
	return out
}

func transfersOf(transfers []*clusterv1.Transfer) []api.Transfer {
	out := make([]api.Transfer, len(transfers))
	for i, t := range transfers {
		out[i] = api.Transfer{From: t.GetFrom(), To: t.GetTo(), Sessions: t.GetSessions(), Moved: t.GetMoved()}
	}
	return out
}

// secondsToMove returns the time needed to move n sessions at the given rate, rounded up.
func secondsToMove(n uint64, rate uint32) uint64 {
	if rate == 0 {
		return 0
	}
	return (n + uint64(rate) - 1) / uint64(rate)
}

func ringConfigOf(c *clusterv1.RingConfig) api.RingConfig {
	return api.RingConfig{
		PointsPerWeight100: c.GetPointsPerWeight_100(),
		MaxPoints:          c.GetMaxPoints(),
		BoundedLoadPercent: c.GetBoundedLoadPercent(),
	}
}

func ringConfigTo(c api.RingConfig) *clusterv1.RingConfig {
	return &clusterv1.RingConfig{
		PointsPerWeight_100: c.PointsPerWeight100,
		MaxPoints:           c.MaxPoints,
		BoundedLoadPercent:  c.BoundedLoadPercent,
	}
}

func healthOf(h *clusterv1.HealthPolicy) api.HealthPolicy {
	return api.HealthPolicy{
		SuspectAfter:     h.GetSuspectAfter(),
		HeartbeatMS:      h.GetHeartbeatMs(),
		StepUpMS:         h.GetStepUpMs(),
		DeadbandPermille: h.GetDeadbandPermille(),
		FreezePermille:   h.GetFreezePermille(),
		Jitter:           h.GetJitter(),
	}
}

func healthTo(h api.HealthPolicy) *clusterv1.HealthPolicy {
	return &clusterv1.HealthPolicy{SuspectAfter: h.SuspectAfter, HeartbeatMs: h.HeartbeatMS, StepUpMs: h.StepUpMS,
		DeadbandPermille: h.DeadbandPermille, FreezePermille: h.FreezePermille, Jitter: h.Jitter}
}

func pinsOf(pins []*clusterv1.Pin) []api.Pin {
	out := make([]api.Pin, len(pins))
	for i, p := range pins {
		tenant, session, _ := strings.Cut(p.GetKey(), "/")
		out[i] = api.Pin{Tenant: tenant, Session: session, Node: p.GetNode()}
	}
	return out
}

// ticketKeysOf describes the TLS session ticket keys without including the key material.
func ticketKeysOf(state *clusterv1.State, behind []string, source api.Source) api.TicketKeys {
	out := api.TicketKeys{
		Generation: state.GetTicketKeys().GetGeneration(),
		Keys:       []api.TicketKey{},
		Behind:     behind,
		Source:     source,
	}
	for i, k := range state.GetTicketKeys().GetKeys() {
		use := api.TicketOpens
		switch {
		case i == 0:
			use = api.TicketSeals
		case k.GetSealingMs() == 0:
			use = api.TicketNext
		}
		out.Keys = append(out.Keys, api.TicketKey{ID: k.GetId(), Use: use, Made: timeFromMillis(k.GetMadeMs())})
	}
	return out
}
