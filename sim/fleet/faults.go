package fleet

import (
	"time"

	clusterv1 "hawser/proto/cluster/v1"
)

// planFaults schedules all faults before the run starts, so that the failure detector can
// be started ahead of each fault. Scheduling faults in advance also ensures that runs with
// different policies experience the same faults.
func (f *fleet) planFaults() {
	c := f.cfg.Faults
	for i := range f.nodes {
		f.planRecurring(c.CrashMTBF, wakeBeforeSilence, func() { f.crash(i, f.faults.uniform() < c.MachineShare) })
		f.planRecurring(c.PauseMTBF, wakeBeforeSilence, func() { f.pause(i, f.faults.exponential(c.PauseMean)) })
		f.planRecurring(c.JitterMTBF, wakeBefore, func() { f.addJitter(i) })
	}
	f.planRecurring(c.CutMTBF, 0, func() { f.cutPaths(f.faults.exponential(c.CutMean)) })
	f.planRecurring(c.NATSMTBF, wakeBeforeSilence, func() {
		f.natsEnd = f.now + f.faults.exponential(c.NATSMean)
		f.watchUntil(f.natsEnd)
	})
	if c.Storm > 0 {
		f.events.schedule(f.cfg.Length/2, func() { f.storm(c.Storm) })
	}
}

// planRecurring schedules a fault repeatedly at exponentially distributed intervals. The
// failure detector is started the given time ahead of each fault, unless that time is 0.
func (f *fleet) planRecurring(mean, lead time.Duration, do func()) {
	if mean == 0 {
		return
	}
	for at := f.faults.exponential(mean); at < f.cfg.Length; at += f.faults.exponential(mean) {
		if lead > 0 {
			f.planWatch(at, lead)
		}
		f.events.schedule(at, do)
	}
}

// crash kills the process of node i. If the machine parameter is true, the machine also
// goes down.
func (f *fleet) crash(i int, machine bool) {
	if machine {
		f.fail(i, MachineLost, f.cfg.Costs.Repair)
	} else {
		f.fail(i, ProcessCrashed, f.cfg.Costs.Restart)
	}
}

// fail closes all connections of node i, and starts the node again after the given time.
func (f *fleet) fail(i int, cause Cause, back time.Duration) {
	n := f.nodes[i]
	if !n.up {
		return
	}
	n.machine = cause != MachineLost
	f.watchUntil(f.now + back)
	f.stop(n)
	f.cutAll(i, cause, f.beginStorm(cause, n.id))
	f.loseCore(i, cause == MachineLost)
	f.events.schedule(f.now+back, func() { f.start(i) })
	f.events.schedule(f.now+back+rebalanceAfter, f.startRebalance)
}

// stop marks a node's process as stopped. The caller must close its connections.
func (f *fleet) stop(n *node) {
	n.up, n.draining, n.evicted, n.pausedUntil, n.jitterUntil = false, false, false, 0, 0
	f.stale = true
}

// start starts a new incarnation of node i.
func (f *fleet) start(i int) {
	n := f.nodes[i]
	if n.up {
		return
	}
	n.up, n.machine, n.busy = true, true, f.now
	n.restart(f.cfg.Edge)
	n.incarnation++
	f.register(n)
	f.stale = true
}

// pause suspends a node as if its VM had frozen. Clients reconnect only if their ping
// timeout expires during the pause. If the node is evicted from the ring, it keeps its
// remaining connections and registers again one second after it resumes.
func (f *fleet) pause(i int, length time.Duration) {
	n := f.nodes[i]
	if !n.up {
		return
	}
	n.pausedUntil, f.stale = f.now+length, true
	f.watchUntil(n.pausedUntil)
	if share := f.timeoutShare(length); share > 0 {
		f.pauseEnd = n.pausedUntil
		s := f.beginStorm(NodePaused, n.id)
		for kind, online := range n.online {
			f.dropConnections(i, uint8(kind), f.faults.binomial(online, share), NodePaused, s)
		}
	}
	life := n.incarnation
	f.events.schedule(f.now+length, func() {
		f.stale = true
		if n.up && n.evicted && n.incarnation == life {
			f.events.schedule(f.now+time.Second, func() { f.rejoin(n, life) })
			f.events.schedule(f.now+rebalanceAfter, f.startRebalance)
		}
	})
}

// timeoutShare returns the fraction of connections that time out during an outage of the
// given length. It assumes that the time since each connection's last traffic is uniformly
// distributed over the ping interval.
func (f *fleet) timeoutShare(silence time.Duration) float64 {
	e := f.cfg.Edge
	return min(1, max(0, float64(silence-e.PongTimeout)/float64(e.PingInterval)))
}

// rejoin adds a node to the ring again after the node was evicted while still running.
func (f *fleet) rejoin(n *node, life uint64) {
	if !n.up || n.incarnation != life {
		return
	}
	n.evicted, n.beats = false, 0
	n.incarnation++
	f.register(n)
	f.stale = true
}

// addJitter makes a tenth of a node's round trips ten times slower for Faults.JitterLength.
func (f *fleet) addJitter(i int) {
	if n := f.nodes[i]; n.up {
		n.jitterUntil = f.now + f.cfg.Faults.JitterLength
		f.jitterEnd = n.jitterUntil
		f.watchUntil(n.jitterUntil)
	}
}

// cutPaths drops all packets on a fraction of the network paths for the given duration.
func (f *fleet) cutPaths(length time.Duration) {
	share := f.timeoutShare(length)
	if share == 0 {
		return
	}
	f.pathBack = f.now + length
	f.cutShare(share*f.cfg.Faults.CutShare, PathCut)
}

// storm drops a fraction of all connections simultaneously.
func (f *fleet) storm(share float64) { f.cutShare(share, StormCut) }

func (f *fleet) cutShare(share float64, cause Cause) {
	s := f.beginStorm(cause, "")
	for i, n := range f.nodes {
		for kind, online := range n.online {
			f.dropConnections(i, uint8(kind), f.faults.binomial(online, share), cause, s)
		}
	}
}

// setState proposes a new membership state for n and reports whether the ring accepted it.
func (f *fleet) setState(n *node, to clusterv1.NodeState, automatic bool, reason string) bool {
	r := f.propose(&clusterv1.Command{Automatic: automatic, Body: &clusterv1.Command_SetNodeState{SetNodeState: &clusterv1.SetNodeState{
		Id: n.id, Incarnation: n.incarnation, State: to, Reason: reason}}})
	return r.GetCode() <= clusterv1.Code_CODE_UNCHANGED
}
