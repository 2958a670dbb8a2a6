package placement

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/ticks"
)

// Autopilot is the leader's report on the health of the Raft members.
type Autopilot struct {
	// Healthy is true if all voters are healthy.
	Healthy bool `json:"healthy"`
	// Tolerance is the number of additional voters that can fail without losing the quorum.
	Tolerance int `json:"failure_tolerance"`
	// Members describes the health of each Raft member, sorted by ID. It is empty unless
	// this node is the leader.
	Members []MemberHealth `json:"members"`
	// LastChange describes autopilot's most recent change since this node became the
	// leader.
	LastChange string `json:"last_change,omitempty"`
}

// MemberHealth describes the health of one Raft member.
type MemberHealth struct {
	ID      string        `json:"id"`
	Zone    string        `json:"zone,omitempty"`
	Voter   bool          `json:"voter"`
	Leader  bool          `json:"leader"`
	Healthy bool          `json:"healthy"`
	For     time.Duration `json:"for_ns"`           // Time since the current leader last saw the Healthy field change.
	Reason  string        `json:"reason,omitempty"` // Why the member is unhealthy.
	Behind  uint64        `json:"behind,omitempty"` // Number of missing log entries, if the member stays behind.
}

// maxCandidates limits how many nodes outside the Raft group are asked for their status in
// one autopilot round.
const maxCandidates = 8

// behindAfter is how long a member may lack a log entry before it is reported as being behind. Counting
// entries is not enough, because a few entries with stored settings can have many megabytes.
const behindAfter = 10 * time.Second

// autopilotState holds autopilot's state. It is reset when this node loses leadership.
type autopilotState struct {
	mu     sync.Mutex
	report Autopilot // guarded by mu

	// Channel used as a lock; held during an autopilot round or a call to HandOver; never closed.
	turn  chan struct{}
	since map[string]healthSince // guarded by the lock in the "turn" field
	goals map[string]logGoal     // guarded by the lock in the "turn" field
}

// acquire waits for the exclusive right to check and change the Raft membership. It returns
// false if ctx is done first.
func (a *autopilotState) acquire(ctx context.Context) bool {
	select {
	case a.turn <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

func (a *autopilotState) release() { <-a.turn }

// healthSince records whether a member is healthy and when that last changed.
type healthSince struct {
	healthy bool
	at      time.Time
}

// logGoal is the leader's last index at the time when a member had reached its previous goal.
type logGoal struct {
	index uint64
	at    time.Time
}

// advance returns the member's next goal, and the number of entries that it lacks if the goal is overdue.
func (goal logGoal) advance(now time.Time, have, lead uint64) (next logGoal, behind uint64) {
	if have >= goal.index {
		return logGoal{lead, now}, 0
	}
	if now.Sub(goal.at) < behindAfter {
		return goal, 0
	}
	return goal, lead - have
}

// Autopilot returns the latest autopilot report. The report is empty unless this node is
// the leader.
func (g *Group) Autopilot() Autopilot {
	// The configuration is read from memory, so this never fails.
	servers := g.raft.GetConfiguration().Configuration().Servers
	g.autopilot.mu.Lock()
	defer g.autopilot.mu.Unlock()
	report := g.autopilot.report
	report.Members = slices.Clone(report.Members)
	// A voter may have been removed since the report was created, which would lower the
	// number of failures that the cluster can tolerate.
	voters, healthy := 0, 0
	for _, s := range servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++
		if slices.ContainsFunc(report.Members, func(m MemberHealth) bool { return m.ID == string(s.ID) && m.Healthy }) {
			healthy++
		}
	}
	report.Tolerance = min(report.Tolerance, max(0, healthy-(voters/2+1)))
	return report
}

// autopilotLoop runs autopilot periodically while this node is the leader. It exits when
// the Group is closed.
func (g *Group) autopilotLoop() {
	for range ticks.Each(g.ctx, g.cfg.Autopilot.Interval) {
		if !g.autopilot.acquire(g.ctx) {
			return
		}
		if g.IsLeader() {
			g.runAutopilot(g.ctx)
		} else {
			g.autopilot.reset()
		}
		g.autopilot.release()
	}
}

// reset discards the state of autopilot after this node loses leadership.
func (a *autopilotState) reset() {
	a.since, a.goals = nil, nil
	a.mu.Lock()
	defer a.mu.Unlock()
	a.report = Autopilot{}
}

// runAutopilot runs one round of autopilot. It checks the members, publishes a report and
// makes at most one change.
func (g *Group) runAutopilot(ctx context.Context) {
	servers, index, err := g.Servers()
	if err != nil {
		g.autopilotFailure.Report(fmt.Errorf("read the Raft configuration: %w", err))
		return
	}
	members, reasons := g.checkMembers(ctx, servers)
	g.autopilot.publishReport(members, reasons)
	if g.cfg.Autopilot.Off {
		return
	}
	d := g.cfg.Autopilot.followRoles(g.View(), members).nextChange(members)
	if d.Change == "" {
		g.autopilotFailure.Report(nil)
		return
	}
	g.log.Info("autopilot is changing the Raft membership",
		"change", string(d.Change), "member", d.ID, "reason", d.Reason)
	if err := g.applyDecision(ctx, d, index); err != nil {
		g.autopilotFailure.Report(err, "change", string(d.Change), "member", d.ID)
		return
	}
	g.autopilotFailure.Report(nil)
	g.autopilot.recordChange(string(d.Change) + " " + d.ID + ": " + d.Reason)
}

func (g *Group) applyDecision(ctx context.Context, d decision, index uint64) error {
	switch d.Change {
	case changeAdd:
		return g.AddNonvoter(ctx, d.ID, "", index)
	case changePromote:
		return g.AddVoter(ctx, d.ID, "", index)
	case changeDemote:
		return g.Demote(ctx, d.ID, index)
	case changeTransfer:
		return g.TransferLeadership(ctx, d.ID)
	default:
		return g.Remove(ctx, d.ID, index)
	}
}

// checkMembers requests the status of all members and of some candidate nodes. It returns
// the health of each node and, for unhealthy nodes, the reason.
func (g *Group) checkMembers(ctx context.Context, servers []Server) ([]member, map[string]string) {
	view, now := g.View(), time.Now()
	members := g.listMembers(view, servers)
	var ids []string
	for _, m := range members {
		if !m.Leader {
			ids = append(ids, m.ID)
		}
	}
	committed := g.raft.CommitIndex()
	answers := g.requestStatuses(ctx, ids, g.cfg.TransportTimeout)
	since, reasons := make(map[string]healthSince, len(members)), make(map[string]string)
	goals := make(map[string]logGoal, len(answers))
	for i := range members {
		m := &members[i]
		answer, responded := answers[m.ID]
		reason := g.unhealthyReason(*m, answer, responded)
		m.Healthy, reasons[m.ID] = reason == "", reason
		if responded && m.Member {
			m.UpToDate = answer.LastIndex >= committed
			goals[m.ID], m.Behind = g.autopilot.goals[m.ID].advance(now, answer.LastIndex, g.raft.LastIndex())
		}
		verdict, known := g.autopilot.since[m.ID]
		if !known || verdict.healthy != m.Healthy {
			verdict = healthSince{m.Healthy, now}
		}
		since[m.ID] = verdict
		m.For = now.Sub(verdict.at)
		// A Raft member is missing from the ring if RemoveNode has deleted its record.
		// However, a missing member that still responds has not been removed and is about
		// to register.
		isDead := !m.Healthy && m.For >= g.cfg.Autopilot.DeadAfter
		if m.Member && isDead && view.Node(m.ID) == nil {
			m.Left = true
		}
	}
	g.autopilot.since, g.autopilot.goals = since, goals
	return members, reasons
}

// listMembers returns the Raft members and up to maxCandidates nodes that could become
// members.
func (g *Group) listMembers(view *ring.View, servers []Server) (members []member) {
	in := make(map[string]bool, len(servers))
	for _, s := range servers {
		in[s.ID] = true
		n := view.Node(s.ID) // nil for an initial voter that has not registered yet
		members = append(members, member{
			ID:       s.ID,
			Zone:     n.GetZone(),
			Leader:   s.ID == g.cfg.NodeID,
			Member:   true,
			Voter:    s.Voter,
			Eligible: n == nil || canVote(n),
			Leaving:  n.GetDrain().GetLeave(),
			Left:     n.GetState() == clusterv1.NodeState_NODE_STATE_LEFT,
		})
	}
	candidates := 0
	for _, n := range view.State.GetNodes() {
		if in[n.GetId()] || !canVote(n) || candidates == maxCandidates {
			continue
		}
		candidates++
		members = append(members, member{ID: n.GetId(), Zone: n.GetZone(), Eligible: true})
	}
	slices.SortFunc(members, func(a, b member) int { return strings.Compare(a.ID, b.ID) })
	return members
}

// reasonSilent is the reason reported for a node that does not respond to a status request.
const reasonSilent = "the node does not respond"

// unhealthyReason returns the reason why a member is unhealthy, or "" if it is healthy.
func (g *Group) unhealthyReason(m member, answer status, responded bool) string {
	switch lead := g.raft.LastIndex(); {
	case m.Leader:
		return ""
	case !responded:
		return reasonSilent
	case !m.Member:
		return "" // replication can only be checked once the node is a member
	case answer.LastContact < 0 || time.Duration(answer.LastContact)*time.Millisecond > g.cfg.Autopilot.MaxSilence:
		return "the node has no recent contact with the leader"
	case answer.Term != g.raft.CurrentTerm():
		return "the node is in a different Raft term"
	case answer.LastIndex+g.cfg.Autopilot.MaxLag < lead:
		return "the node's log is behind"
	}
	return ""
}

// publishReport stores the report that Group.Autopilot returns.
func (a *autopilotState) publishReport(members []member, reasons map[string]string) {
	report := Autopilot{Healthy: true}
	voters, healthy := 0, 0
	for _, m := range members {
		if m.Voter {
			voters++
			if m.Healthy {
				healthy++
			}
		}
		if m.Member {
			report.Members = append(report.Members, MemberHealth{
				ID:      m.ID,
				Zone:    m.Zone,
				Voter:   m.Voter,
				Leader:  m.Leader,
				Healthy: m.Healthy,
				For:     m.For,
				Reason:  reasons[m.ID],
				Behind:  m.Behind,
			})
		}
	}
	report.Healthy = healthy == voters
	report.Tolerance = max(0, healthy-(voters/2+1))
	a.mu.Lock()
	defer a.mu.Unlock()
	report.LastChange = a.report.LastChange
	a.report = report
}

func (a *autopilotState) recordChange(what string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.report.LastChange = what
}
