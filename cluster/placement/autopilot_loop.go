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

// Autopilot is what the leader thinks of the members.
type Autopilot struct {
	// Healthy is true while every voter is.
	Healthy bool `json:"healthy"`
	// Tolerance is how many voters may still be lost.
	Tolerance int `json:"failure_tolerance"`
	// Members are sorted by id; empty on members that do not lead.
	Members []MemberHealth `json:"members"`
	// LastChange is the last change that autopilot made since this node leads.
	LastChange string `json:"last_change,omitempty"`
}

// MemberHealth is one line of Autopilot.
type MemberHealth struct {
	ID      string        `json:"id"`
	Zone    string        `json:"zone,omitempty"`
	Voter   bool          `json:"voter"`
	Leader  bool          `json:"leader"`
	Healthy bool          `json:"healthy"`
	For     time.Duration `json:"for_ns"`           // how long it has been so, as this leader saw it
	Reason  string        `json:"reason,omitempty"` // why it is unhealthy
}

// maxCandidates bounds the nodes outside of the configuration that are asked
// in one round.
const maxCandidates = 8

// autopilotState is what autopilotLoop remembers of one leadership.
type autopilotState struct {
	mu     sync.Mutex
	report Autopilot // guarded by mu

	turn  chan struct{}     // capacity 1, never closed: full during a round of autopilotLoop or a HandOver
	since map[string]judged // guarded by turn
}

// acquire waits for the exclusive right to judge and change the members. It returns false
// if ctx ends first.
func (a *autopilotState) acquire(ctx context.Context) bool {
	select {
	case a.turn <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

func (a *autopilotState) release() { <-a.turn }

// judged is a verdict and when it was first reached.
type judged struct {
	healthy bool
	at      time.Time
}

// Autopilot is the leader's last report. Elsewhere it is empty.
func (g *Group) Autopilot() Autopilot {
	servers := g.raft.GetConfiguration().Configuration().Servers // answers from memory, without error
	g.autopilot.mu.Lock()
	defer g.autopilot.mu.Unlock()
	report := g.autopilot.report
	report.Members = slices.Clone(report.Members)
	// The report may be older than the removal of a voter, which reduces the tolerance.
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

// autopilotLoop looks at the members while this node leads, until Close.
func (g *Group) autopilotLoop() {
	for range ticks.Each(g.ctx, g.cfg.Autopilot.Interval) {
		if !g.autopilot.acquire(g.ctx) {
			return
		}
		if g.IsLeader() {
			g.fly(g.ctx)
		} else {
			g.autopilot.reset()
		}
		g.autopilot.release()
	}
}

// reset forgets: another leader judges anew.
func (a *autopilotState) reset() {
	a.since = nil
	a.mu.Lock()
	defer a.mu.Unlock()
	a.report = Autopilot{}
}

// fly is one round: look, report, and make at most one change.
func (g *Group) fly(ctx context.Context) {
	servers, index, err := g.Servers()
	if err != nil {
		g.unchanged.Report(fmt.Errorf("read them: %w", err))
		return
	}
	members, reasons := g.look(ctx, servers)
	g.autopilot.tell(members, reasons)
	if g.cfg.Autopilot.Off {
		return
	}
	d := g.cfg.Autopilot.decide(members)
	if d.Change == "" {
		g.unchanged.Report(nil)
		return
	}
	g.log.Info("autopilot changes voters and standbys", "change", string(d.Change), "member", d.ID, "reason", d.Reason)
	if err := g.carryOut(ctx, d, index); err != nil {
		g.unchanged.Report(err, "change", string(d.Change), "member", d.ID)
		return
	}
	g.unchanged.Report(nil)
	g.autopilot.changed(string(d.Change) + " " + d.ID + ": " + d.Reason)
}

func (g *Group) carryOut(ctx context.Context, d decision, index uint64) error {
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

// look asks all members, and some nodes that could be.
func (g *Group) look(ctx context.Context, servers []Server) ([]member, map[string]string) {
	view, now := g.View(), time.Now()
	members := g.roster(view, servers)
	var ask []string
	for _, m := range members {
		if !m.Leader {
			ask = append(ask, m.ID)
		}
	}
	answers := g.askAll(ctx, ask, g.cfg.TransportTimeout)
	since, reasons := make(map[string]judged, len(members)), make(map[string]string)
	for i := range members {
		m := &members[i]
		answer, came := answers[m.ID]
		reason := g.judge(*m, answer, came)
		m.Healthy, reasons[m.ID] = reason == "", reason
		verdict, known := g.autopilot.since[m.ID]
		if !known || verdict.healthy != m.Healthy {
			verdict = judged{m.Healthy, now}
		}
		since[m.ID] = verdict
		m.For = now.Sub(verdict.at)
		// Forgotten by RemoveNode. One that answers is about to register.
		m.Left = m.Left || m.Member && view.Node(m.ID) == nil && !m.Healthy && m.For >= g.cfg.Autopilot.DeadAfter
	}
	g.autopilot.since = since
	return members, reasons
}

// roster returns the members, and the nodes that may become some.
func (g *Group) roster(view *ring.View, servers []Server) (members []member) {
	in := make(map[string]bool, len(servers))
	for _, s := range servers {
		in[s.ID] = true
		n := view.Node(s.ID) // nil for a first voter that has not registered yet
		members = append(members, member{ID: s.ID, Zone: n.GetZone(), Leader: s.ID == g.cfg.NodeID, Member: true, Voter: s.Voter,
			Eligible: n == nil || eligible(n), Leaving: n.GetDrain().GetLeave(), Left: n.GetState() == clusterv1.NodeState_NODE_STATE_LEFT})
	}
	candidates := 0
	for _, n := range view.State.GetNodes() {
		if in[n.GetId()] || !eligible(n) || candidates == maxCandidates {
			continue
		}
		candidates++
		members = append(members, member{ID: n.GetId(), Zone: n.GetZone(), Eligible: true})
	}
	slices.SortFunc(members, func(a, b member) int { return strings.Compare(a.ID, b.ID) })
	return members
}

// reasonSilent is the verdict on a node that does not answer a status request.
const reasonSilent = "it does not answer"

// judge returns why a member is not healthy, or "".
func (g *Group) judge(m member, answer status, came bool) string {
	switch lead := g.raft.LastIndex(); {
	case m.Leader:
		return ""
	case !came:
		return reasonSilent
	case !m.Member:
		return "" // it is there; whether it follows shows when it is a member
	case answer.LastContact < 0 || time.Duration(answer.LastContact)*time.Millisecond > g.cfg.Autopilot.MaxSilence:
		return "it does not hear the leader"
	case answer.Term != g.raft.CurrentTerm():
		return "it is in another term"
	case answer.LastIndex+g.cfg.Autopilot.MaxLag < lead:
		return "its log is behind"
	}
	return ""
}

// tell publishes a report.
func (a *autopilotState) tell(members []member, reasons map[string]string) {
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
			report.Members = append(report.Members, MemberHealth{ID: m.ID, Zone: m.Zone, Voter: m.Voter, Leader: m.Leader,
				Healthy: m.Healthy, For: m.For, Reason: reasons[m.ID]})
		}
	}
	report.Healthy = healthy == voters
	report.Tolerance = max(0, healthy-(voters/2+1))
	a.mu.Lock()
	defer a.mu.Unlock()
	report.LastChange = a.report.LastChange
	a.report = report
}

func (a *autopilotState) changed(what string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.report.LastChange = what
}
