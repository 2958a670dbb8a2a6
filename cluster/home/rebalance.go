package home

import (
	"fmt"
	"slices"
	"time"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

const (
	// reportEvery is how often a node reports its rebalance progress. Each report adds an
	// entry to the Raft log.
	reportEvery = 2 * time.Second
	// correctAfter is how far a rebalance may run past its planned duration before nodes
	// start to move additional clients. It equals the maximum age of a load report.
	correctAfter = 3 * time.Second
	// stallAfter is the minimum time that a rebalance waits for progress before it gives
	// up.
	stallAfter = 20 * time.Second
)

// rebalanceState tracks a node's progress in a rebalance. The zero value indicates that no
// rebalance is running.
//
// A node first invites as many clients as its transfers specify. If a client is not given
// the destination's URL, its load balancer or URL list selects the node. The plan may
// therefore miss its targets. Once the plan is overdue, every node above its share invites
// more clients. This continues until the target shares are reached or progress stops.
type rebalanceState[C Conn] struct {
	id      string
	pace    pacer
	invites invitations[C]
	shares  shares
	start   map[string]int // session count of each node when the rebalance began

	ran      time.Duration // how long the rebalance has been running, excluding pauses
	improved time.Duration // value of "ran" when the rebalance last made progress
	fewest   int           // lowest count so far of sessions that remain to be moved; -1 before the first step
	arrivals int           // number of sessions that had reached their destination when progress was last made

	ended    bool // the node has no more progress to report
	reported time.Time
	last     uint32 // total number of moved sessions in the last progress report
}

// Shortfall explains why a node ended a rebalance before all nodes reached their target
// share of sessions.
type Shortfall struct{ Rebalance, Reason string }

// rebalanceStep asks the next batch of clients to move and stores the progress report in p.
func (m *Mover[C]) rebalanceStep(v *ring.View, now time.Time, p *Progress) {
	plan, r := v.State.GetRebalance(), &m.rebalance
	mine := transfersOf(plan, m.self)
	paused := plan.GetState() == clusterv1.RebalanceState_REBALANCE_STATE_PAUSED
	switch {
	case v.Node(m.self).GetState() != clusterv1.NodeState_NODE_STATE_ACTIVE,
		!paused && plan.GetState() != clusterv1.RebalanceState_REBALANCE_STATE_RUNNING:
		*r = rebalanceState[C]{}
		return
	case plan.GetId() != r.id:
		*r = rebalanceState[C]{id: plan.GetId(), invites: newInvitations(m.self, m.host, mine), start: m.sessionCounts(v), fewest: -1}
	}
	if len(mine) > 0 {
		p.Rebalance = r.id
	}
	m.done += r.invites.resolveOutcomes(now)
	if paused {
		return
	}
	r.ran += MoveStep
	r.shares.update(v, m.sessionCounts(v), r.ran)
	r.recordProgress()
	outstanding := m.invitePlanned(v, now, mine)
	if !outstanding && r.ran > plannedTime(plan)+correctAfter {
		m.inviteSurplus(v, now)
	}
	if !slices.ContainsFunc(mine, isOpen) {
		return
	}
	wasEnded := r.ended
	r.ended = r.ended || m.hasEnded(v, mine, outstanding)
	report := r.buildReport(plan, mine)
	if sum := totalMoved(report); r.ended != wasEnded || now.Sub(r.reported) >= reportEvery && (sum != r.last || r.ended) {
		r.reported, r.last, p.Report = now, sum, report
	}
}

// sessionCounts returns each active node's session count from the leader's last load
// report.
func (m *Mover[C]) sessionCounts(v *ring.View) map[string]int {
	counts := make(map[string]int)
	for _, n := range v.State.GetNodes() {
		if n.GetState() == clusterv1.NodeState_NODE_STATE_ACTIVE {
			counts[n.GetId()] = m.host.Counted(n.GetId())
		}
	}
	return counts
}

// invitePlanned asks as many clients to move as are still needed to complete the node's
// planned transfers. It reports whether any move requests remain to be sent or answered.
func (m *Mover[C]) invitePlanned(v *ring.View, now time.Time, mine []*clusterv1.Transfer) (outstanding bool) {
	r, plan := &m.rebalance, v.State.GetRebalance()
	paced := false
	for _, t := range mine {
		to := t.GetTo()
		if r.ended || r.invites.left[to] >= int(t.GetSessions()) || !ring.Placeable(v.Node(to)) {
			continue
		}
		if !paced {
			paced = true
			r.pace.refill(float64(max(plan.GetRate(), 1)) / float64(countSources(plan)))
		}
		for r.invites.left[to]+r.invites.waiting[to] < int(t.GetSessions()) && r.pace.tryTake() {
			if !r.invites.send(v, now, to) {
				break
			}
		}
		outstanding = outstanding || r.invites.waiting[to] > 0 || !r.invites.exhausted[to]
	}
	return outstanding
}

// inviteSurplus asks this node's surplus clients to move to the node that is furthest below
// its share of sessions.
func (m *Mover[C]) inviteSurplus(v *ring.View, now time.Time) {
	r, plan := &m.rebalance, v.State.GetRebalance()
	to := r.shares.furthestBelowShare(v, r.start)
	if r.shares.needed == 0 || to == "" || to == m.self {
		return
	}
	r.pace.refill(float64(max(plan.GetRate(), 1)) / float64(max(r.shares.over, 1)))
	surplus := m.host.Sessions() - len(r.invites.open) - r.shares.due[m.self]
	for ; surplus > 0 && r.pace.tryTake(); surplus-- {
		if !r.invites.send(v, now, to) {
			return
		}
	}
}

// recordProgress updates the time of the last progress. Progress means that sessions have
// arrived as planned or that the cluster is closer to the target shares than before.
func (r *rebalanceState[C]) recordProgress() {
	if r.fewest < 0 || r.shares.needed < r.fewest {
		r.fewest, r.improved = r.shares.needed, r.ran
	}
	if r.invites.arrivals > r.arrivals {
		r.arrivals, r.improved = r.invites.arrivals, r.ran
	}
}

// hasEnded reports whether the node's transfers are finished. If the transfers ended
// without reaching their targets, hasEnded records the reason.
func (m *Mover[C]) hasEnded(v *ring.View, mine []*clusterv1.Transfer, outstanding bool) bool {
	r := &m.rebalance
	exact := r.invites.misrouted+r.invites.returned == 0
	// If the rebalance rate is low, allow more time than stallAfter. Behind a load
	// balancer, only a few clients would reach the intended node in that time.
	tries := time.Duration(len(r.start)) * stallAfter / time.Duration(max(v.State.GetRebalance().GetRate(), 1))
	stalled := r.ran-r.improved >= max(stallAfter, 2*m.host.MoveWithin(), tries)
	switch {
	case outstanding && !stalled:
		return false
	case exact && !slices.ContainsFunc(mine, func(t *clusterv1.Transfer) bool { return r.invites.arrived[t.GetTo()] < int(t.GetSessions()) }):
		return true
	case r.shares.needed == 0:
		return true
	case !exact && !stalled:
		return false
	}
	m.shortfall = Shortfall{r.id, r.explainShortfall(v, mine)}
	return true
}

// explainShortfall describes the most common reason why invited clients did not reach their
// destination.
func (r *rebalanceState[C]) explainShortfall(v *ring.View, mine []*clusterv1.Transfer) string {
	i := &r.invites
	for _, t := range mine {
		if isOpen(t) && !ring.Placeable(v.Node(t.GetTo())) {
			return t.GetTo() + " no longer accepts sessions"
		}
	}
	switch {
	case i.ignored > i.misrouted+i.returned:
		return fmt.Sprintf("%d of %d clients did not move when asked; they either do not use a hawser SDK or cannot connect to the target node", i.ignored, i.sent)
	case i.misrouted+i.returned > 0:
		return fmt.Sprintf("no progress: of %d clients that were asked to move, %d reconnected to this node and %d did not reach the target node. "+
			"Check that the target node is not full and is in the load balancer's pool (or in the clients' URL lists), or set cluster.public_url", i.sent, i.returned, i.misrouted)
	}
	return "no more sessions can be moved from this node: the remaining sessions are pinned to this node, belong to Pusher, Centrifugo or raw clients, or have disconnected"
}

// buildReport returns the progress report for the node's transfers. A transfer remains in
// progress until the node has finished moving clients. The transfer's target is then
// lowered to the number of sessions that arrived.
func (r *rebalanceState[C]) buildReport(plan *clusterv1.Rebalance, mine []*clusterv1.Transfer) []*clusterv1.Transfer {
	all := make([]*clusterv1.Transfer, len(mine))
	for i, t := range mine {
		sessions, moved := int(t.GetSessions()), r.invites.arrived[t.GetTo()]
		if r.invites.misrouted+r.invites.returned > 0 {
			// Sessions may arrive by way of a third node. Such arrivals are visible only in
			// the destination's session count.
			gain := r.shares.counts[t.GetTo()] - r.start[t.GetTo()]
			moved = min(max(moved, gain*sessions/max(plannedFor(plan, t.GetTo()), 1)), sessions)
		}
		if moved = min(moved, sessions); r.ended {
			sessions = moved
		} else if isOpen(t) {
			moved = min(moved, sessions-1)
		}
		all[i] = &clusterv1.Transfer{From: t.GetFrom(), To: t.GetTo(), Sessions: uint32(sessions), Moved: uint32(moved)}
	}
	return all
}

func isOpen(t *clusterv1.Transfer) bool { return t.GetMoved() < t.GetSessions() }

func transfersOf(r *clusterv1.Rebalance, from string) (mine []*clusterv1.Transfer) {
	for _, t := range r.GetTransfers() {
		if t.GetFrom() == from {
			mine = append(mine, t)
		}
	}
	return mine
}

// countSources returns the number of source nodes in a rebalance, or 1 if there are none.
// The source nodes divide the rebalance's rate among themselves.
func countSources(r *clusterv1.Rebalance) int {
	from := map[string]bool{}
	for _, t := range r.GetTransfers() {
		if isOpen(t) {
			from[t.GetFrom()] = true
		}
	}
	return max(len(from), 1)
}

// plannedFor returns the number of sessions that a plan moves to the given node. If the
// node ID is empty, it returns the total for all nodes.
func plannedFor(r *clusterv1.Rebalance, to string) (sum int) {
	for _, t := range r.GetTransfers() {
		if to == "" || t.GetTo() == to {
			sum += int(t.GetSessions())
		}
	}
	return sum
}

// plannedTime returns how long a rebalance plan takes if every client arrives at its
// destination.
func plannedTime(r *clusterv1.Rebalance) time.Duration {
	return time.Duration(plannedFor(r, "")) * time.Second / time.Duration(max(r.GetRate(), 1))
}

func totalMoved(transfers []*clusterv1.Transfer) (sum uint32) {
	for _, t := range transfers {
		sum += t.GetMoved()
	}
	return sum
}
