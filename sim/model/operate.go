package model

import (
	"context"
	"errors"
	"fmt"
	"time"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/sim/event"
	"hawser/sim/fault"
)

// operationTimeout limits how long a simulated operator waits for an operation.
const operationTimeout = 2 * time.Minute

// runAdminCommand submits an operator's command to the Raft leader. It retries until it
// receives a result or times out.
func (w *world) runAdminCommand(ctx context.Context, f *fault.Fault, what string, c *clusterv1.Command) (*clusterv1.Result, error) {
	id := f.ID + "-" + what
	w.emit(event.Event{Kind: event.AdminInvoked, ID: id, Text: what})
	c.IdempotencyKey = []byte(id)
	var result *clusterv1.Result
	err := w.await(ctx, operationTimeout, func() bool {
		if result != nil {
			return true
		}
		if l := w.group.leader; l != nil && l.isAwake() {
			answered := false
			w.group.propose(l, c, func(r *clusterv1.Result, err error) { result, answered = r, true })
			_ = w.await(ctx, commitTimeout, func() bool { return answered })
		}
		return result != nil
	})
	answer := event.Event{Kind: event.AdminAnswered, ID: id, OK: err == nil && ring.IsDone(result), Text: result.GetMessage()}
	if c.GetStartRebalance() == nil && result.GetCode() == clusterv1.Code_CODE_OK {
		answer.Seq = result.GetVersion() // the new ring version; a rebalance does not change the version
	}
	if err != nil {
		answer.Text = err.Error()
	}
	w.emit(answer)
	return result, err
}

// drain asks the targeted nodes to move their sessions away and waits until all connections
// on those nodes have closed.
func (w *world) drain(ctx context.Context, f *fault.Fault) error {
	return w.forEachTarget(f, func(n *member) error {
		_, err := w.runAdminCommand(ctx, f, "drain "+n.id, &clusterv1.Command{Body: &clusterv1.Command_StartDrain{
			StartDrain: &clusterv1.StartDrain{Id: n.id, Reason: "rehearsal", Drain: &clusterv1.Drain{Id: f.ID + "-" + n.id}}}})
		if err == nil {
			err = w.await(ctx, operationTimeout, func() bool { return !n.up || n.system.Conns() == 0 })
		}
		return ignoreError(err, errTimeout)
	})
}

func (w *world) undrain(ctx context.Context, f *fault.Fault) error {
	return w.forEachTarget(f, func(n *member) error {
		_, err := w.runAdminCommand(ctx, f, "undrain "+n.id, &clusterv1.Command{Body: &clusterv1.Command_CancelDrain{CancelDrain: &clusterv1.CancelDrain{Id: n.id}}})
		return ignoreError(err, errTimeout)
	})
}

// ignoreError returns nil if err matches the second argument, and returns err otherwise.
// Callers use this function to ignore timeouts, because the checkers already report slow
// operations.
func ignoreError(err, one error) error {
	if errors.Is(err, one) {
		return nil
	}
	return err
}

// terminate shuts down a process gracefully. It mirrors the SIGTERM handling in edge/node.
func (w *world) terminate(ctx context.Context, n *member) {
	end := w.now + w.cfg.Node.DrainTimeout
	n.stopping = true
	n.emitReadiness()
	empty := func() bool { return !n.up || n.system.Conns()+(moverHost{n.system, n}).Relayed() == 0 }
	var refused error
	asked := false
	if nodes := n.view.Ring.Nodes(); len(nodes) > 1 || len(nodes) == 1 && nodes[0] != n.id {
		id := fmt.Sprintf("stop-%s-%d", n.id, n.start)
		w.group.propose(n, &clusterv1.Command{IdempotencyKey: []byte(id), Body: &clusterv1.Command_StartDrain{StartDrain: &clusterv1.StartDrain{
			Id: n.id, Reason: "the process is shutting down", Drain: &clusterv1.Drain{Id: id, Rate: uint32(w.cfg.Node.DrainRate), DeadlineMs: epoch.Add(end).UnixMilli(), Leave: true}}}},
			func(r *clusterv1.Result, err error) {
				asked, refused = true, err
				if err == nil && !ring.IsDone(r) {
					refused = errors.New(r.GetMessage())
				}
			})
		_ = w.await(ctx, commitTimeout+time.Second, func() bool { return asked || !n.up })
	} else {
		refused = errNoLeader // there is no other node to move sessions to
	}
	if refused != nil && n.up {
		n.kick()
	}
	err := w.await(ctx, end-w.now, empty)
	if n.up && err != nil {
		n.kick()
		_ = w.await(ctx, w.cfg.Edge.CloseTimeout, empty)
	}
	if !n.up {
		return // the node crashed during the drain
	}
	if !n.mover.left {
		n.announceLeave()
	}
	_ = w.await(ctx, commitTimeout, func() bool { return !n.up || n.view.Node(n.id).GetState() == clusterv1.NodeState_NODE_STATE_LEFT })
	if n.up {
		n.emitMetrics()
		w.emit(event.Event{Kind: event.NodeStopped, Node: n.id, OK: true})
		n.end()
	}
}

// announceLeave records in the ring that the node has left the cluster voluntarily.
func (n *member) announceLeave() {
	n.w.group.propose(n, &clusterv1.Command{Body: &clusterv1.Command_SetNodeState{SetNodeState: &clusterv1.SetNodeState{
		Id: n.id, Incarnation: n.start, State: clusterv1.NodeState_NODE_STATE_LEFT, Reason: "stopped"}}}, func(*clusterv1.Result, error) {})
}

func (w *world) restart(ctx context.Context, f *fault.Fault) error {
	return w.eachConcurrently(ctx, f, func(n *member) error {
		if !n.up || n.gone {
			return nil
		}
		w.terminate(ctx, n)
		if n.up {
			return nil
		}
		if err := n.launch(); err != nil {
			return err
		}
		return ignoreError(w.await(ctx, operationTimeout, func() bool { return !n.up || n.status.ready }), errTimeout)
	})
}

func (w *world) joinNodes(ctx context.Context, f *fault.Fault) error {
	for range max(len(f.Nodes), 1) {
		n := w.newMember()
		if err := n.launch(); err != nil {
			return err
		}
		w.group.addVoter(n)
		if err := w.await(ctx, operationTimeout, func() bool { return !n.up || n.status.ready }); err != nil {
			return ignoreError(err, errTimeout)
		}
	}
	return nil
}

func (w *world) leaveNodes(ctx context.Context, f *fault.Fault) error {
	return w.forEachTarget(f, func(n *member) error {
		if n.up {
			w.terminate(ctx, n)
		}
		n.gone = true
		w.group.replaceVoter(n)
		_, err := w.runAdminCommand(ctx, f, "remove "+n.id, &clusterv1.Command{Body: &clusterv1.Command_RemoveNode{RemoveNode: &clusterv1.RemoveNode{Id: n.id, Force: true}}})
		return ignoreError(err, errTimeout)
	})
}

func (w *world) weigh(ctx context.Context, f *fault.Fault) error {
	return w.forEachTarget(f, func(n *member) error {
		_, err := w.runAdminCommand(ctx, f, "weight "+n.id, &clusterv1.Command{Body: &clusterv1.Command_SetWeight{SetWeight: &clusterv1.SetWeight{Id: n.id, Weight: uint32(f.Value("to"))}}})
		return ignoreError(err, errTimeout)
	})
}

// rebalance starts redistributing sessions among the nodes and waits until the
// redistribution is finished.
func (w *world) rebalance(ctx context.Context, f *fault.Fault) error {
	sessions := make(map[string]int)
	for _, n := range w.nodes {
		if n.up {
			sessions[n.id] = n.system.Stats().Sessions
		}
	}
	plan := ring.PlanRebalance(w.group.view, sessions)
	if len(plan) == 0 {
		return nil
	}
	const rate = 50 // sessions per second
	_, err := w.runAdminCommand(ctx, f, "rebalance", &clusterv1.Command{Body: &clusterv1.Command_StartRebalance{
		StartRebalance: &clusterv1.StartRebalance{Rebalance: &clusterv1.Rebalance{Id: f.ID, Rate: rate, Transfers: plan}}}})
	if err == nil {
		err = w.await(ctx, operationTimeout, func() bool {
			return w.group.view.State.GetRebalance().GetState() != clusterv1.RebalanceState_REBALANCE_STATE_RUNNING
		})
	}
	return ignoreError(err, errTimeout)
}
