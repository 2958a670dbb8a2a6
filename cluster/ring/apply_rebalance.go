package ring

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	clusterv1 "hawser/proto/cluster/v1"
)

const (
	running   = clusterv1.RebalanceState_REBALANCE_STATE_RUNNING
	paused    = clusterv1.RebalanceState_REBALANCE_STATE_PAUSED
	cancelled = clusterv1.RebalanceState_REBALANCE_STATE_CANCELLED
	finished  = clusterv1.RebalanceState_REBALANCE_STATE_DONE
)

// startRebalance validates and stores a rebalance plan. The source nodes read the plan from
// the state and move their sessions, so a rebalance survives a change of leader.
func (ch *change) startRebalance(requested *clusterv1.Rebalance) outcome {
	last := ch.state.GetRebalance()
	if inProgress(last) {
		return conflictOutcome("rebalance %s is in progress; cancel it or wait for it to finish", last.GetId())
	}
	if o := firstFailure(checkID("rebalance", requested.GetId()), checkText("reason", requested.GetReason())); !o.ok() {
		return o
	}
	if last.GetId() == requested.GetId() {
		return conflictOutcome("the previous rebalance already used the ID %s; choose a different ID", requested.GetId())
	}
	if rate := requested.GetRate(); rate == 0 || rate > MaxRate {
		return invalidOutcome("rate %d: must be between 1 and %d sessions per second", rate, MaxRate)
	}
	plan := clonePlan(requested.GetTransfers())
	if o := ch.checkPlan(plan); !o.ok() {
		return o
	}
	ch.state.Rebalance = &clusterv1.Rebalance{Id: requested.GetId(), State: running, Rate: requested.GetRate(), Transfers: plan, StartedMs: ch.now, Reason: requested.GetReason()}
	return done
}

func inProgress(r *clusterv1.Rebalance) bool {
	return r.GetState() == running || r.GetState() == paused
}

// clonePlan returns a copy of a rebalance's transfers, sorted by source node and then by
// destination node. The copied transfers have their progress reset.
func clonePlan(transfers []*clusterv1.Transfer) []*clusterv1.Transfer {
	plan := make([]*clusterv1.Transfer, len(transfers))
	for i, t := range transfers {
		plan[i] = &clusterv1.Transfer{From: t.GetFrom(), To: t.GetTo(), Sessions: t.GetSessions()}
	}
	slices.SortFunc(plan, compareTransfers)
	return plan
}

func compareTransfers(a, b *clusterv1.Transfer) int {
	return cmp.Or(cmp.Compare(a.GetFrom(), b.GetFrom()), cmp.Compare(a.GetTo(), b.GetTo()))
}

func (ch *change) checkPlan(plan []*clusterv1.Transfer) outcome {
	if len(plan) == 0 || len(plan) > MaxTransfers {
		return invalidOutcome("the plan contains %d transfers, but it must contain between 1 and %d", len(plan), MaxTransfers)
	}
	for i, t := range plan {
		if i > 0 && compareTransfers(plan[i-1], t) == 0 {
			return invalidOutcome("the plan contains two transfers from %s to %s; combine them into one", quote(t.GetFrom()), quote(t.GetTo()))
		}
		if o := ch.checkTransfer(t); !o.ok() {
			return o
		}
	}
	return done
}

func (ch *change) checkTransfer(t *clusterv1.Transfer) outcome {
	if t.GetSessions() == 0 || t.GetFrom() == t.GetTo() {
		return invalidOutcome("invalid transfer of %d sessions from %s to %s: a transfer must move at least 1 session between two different nodes", t.GetSessions(), quote(t.GetFrom()), quote(t.GetTo()))
	}
	from, to := ch.node(t.GetFrom()), ch.node(t.GetTo())
	if from == nil {
		return nodeNotFound(t.GetFrom())
	}
	if to == nil {
		return nodeNotFound(t.GetTo())
	}
	if from.GetState() != clusterv1.NodeState_NODE_STATE_ACTIVE {
		return conflictOutcome("source node %s is not active; create a new rebalance plan", from.GetId())
	}
	if !Placeable(to) {
		return conflictOutcome("destination node %s is not accepting sessions; create a new rebalance plan", to.GetId())
	}
	return done
}

// setRebalance pauses, resumes or cancels the current rebalance.
func (ch *change) setRebalance(b *clusterv1.SetRebalance) outcome {
	r := ch.state.GetRebalance()
	if r == nil || r.GetId() != b.GetId() {
		return rebalanceNotFound(b.GetId())
	}
	to := b.GetState()
	if to != running && to != paused && to != cancelled {
		return invalidOutcome("state %d: must be RUNNING, PAUSED or CANCELLED; a rebalance finishes automatically when all transfers are complete", to)
	}
	if r.GetState() == to {
		return unchanged
	}
	if !inProgress(r) {
		return conflictOutcome("rebalance %s has already ended; start a new rebalance", r.GetId())
	}
	ch.editRebalance().State = to
	return done
}

func rebalanceNotFound(id string) outcome {
	return notFound("rebalance %s not found; only the most recent rebalance is retained", quote(id))
}

// editRebalance returns a writable copy of the current rebalance, which must exist.
func (ch *change) editRebalance() *clusterv1.Rebalance {
	if r := ch.state.GetRebalance(); r == ch.before.GetRebalance() {
		ch.state.Rebalance = proto.CloneOf(r)
	}
	return ch.state.Rebalance
}

// reportRebalance applies a node's progress report. The number of moved sessions never
// decreases, so delayed and duplicate reports are harmless.
func (ch *change) reportRebalance(b *clusterv1.ReportRebalance) outcome {
	r := ch.state.GetRebalance()
	if r == nil || r.GetId() != b.GetId() {
		return rebalanceNotFound(b.GetId())
	}
	if !inProgress(r) {
		return unchanged
	}
	r = ch.editRebalance()
	changed := false
	for _, reported := range b.GetTransfers() {
		i, found := slices.BinarySearchFunc(r.GetTransfers(), reported, compareTransfers)
		if !found {
			return notFound("rebalance %s does not include a transfer from %s to %s", r.GetId(), quote(reported.GetFrom()), quote(reported.GetTo()))
		}
		changed = applyProgress(r.GetTransfers()[i], reported) || changed
	}
	if !changed {
		return unchanged
	}
	finishIfComplete(r)
	return done
}

// applyProgress updates the transfer t with the progress that a node has reported. It
// returns true if t changed.
func applyProgress(t, reported *clusterv1.Transfer) bool {
	sessions := min(t.GetSessions(), max(reported.GetSessions(), reported.GetMoved(), t.GetMoved()))
	moved := min(sessions, max(t.GetMoved(), reported.GetMoved()))
	if sessions == t.GetSessions() && moved == t.GetMoved() {
		return false
	}
	t.Sessions, t.Moved = sessions, moved
	return true
}

// finishIfComplete marks r as done if all of its transfers are complete.
func finishIfComplete(r *clusterv1.Rebalance) {
	if !slices.ContainsFunc(r.GetTransfers(), func(t *clusterv1.Transfer) bool { return t.GetMoved() < t.GetSessions() }) {
		r.State = finished
	}
}

// closeTransfers ends the unfinished session transfers to and from a node that is no longer
// active. Otherwise, the rebalance would wait for that node forever. If the node is
// draining, the drain moves its remaining sessions.
func (ch *change) closeTransfers(id string) {
	r := ch.state.GetRebalance()
	if !inProgress(r) || ch.node(id).GetState() == clusterv1.NodeState_NODE_STATE_ACTIVE {
		return
	}
	open := func(t *clusterv1.Transfer) bool {
		return (t.GetFrom() == id || t.GetTo() == id) && t.GetMoved() < t.GetSessions()
	}
	if !slices.ContainsFunc(r.GetTransfers(), open) {
		return
	}
	r = ch.editRebalance()
	for _, t := range r.GetTransfers() {
		if open(t) {
			t.Sessions = t.GetMoved()
		}
	}
	finishIfComplete(r)
}
