package model

import (
	"fmt"
	"slices"
	"time"

	"hawser/cluster/health"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// Intervals and limits that mirror cluster/detector.
const (
	watchTick  = 200 * time.Millisecond
	successors = 3
	voteTime   = 900 * time.Millisecond // three probe timeouts
	loadsEvery = 2 * time.Second

	// Once connectivity has been stable for the duration calmAfter, the failure detectors
	// run less often, which saves about 10% of the run time. The next change in
	// connectivity restores the normal interval.
	calmAfter = time.Minute
	calmTick  = 800 * time.Millisecond // must be less than the pause limit in cluster/health
)

// startMonitoring starts the node's heartbeats. On a voter, it also starts the failure
// detector. This code reimplements cluster/detector but uses the production logic in
// cluster/health.
func (n *member) startMonitoring() {
	n.sendHeartbeat()
	n.w.scheduleAfter(watchTick, n.life, n.tickDetector)
	n.runEvery(loadsEvery, n.broadcastLoads)
}

func (n *member) sendHeartbeat() {
	const spread = 200 * time.Millisecond // ±10% of the heartbeat interval
	n.w.scheduleAfter(health.DefaultHeartbeat-spread/2+n.w.network.upTo(spread), n.life, n.sendHeartbeat)
	if !n.registered || n.link == nil {
		return
	}
	n.beats++
	b := &clusterv1.Heartbeat{Node: n.id, Incarnation: n.start, Seq: n.beats, Ready: n.status.ready, Sessions: uint32(n.system.Stats().Sessions)}
	n.addRoundTrips(b)
	for _, other := range n.successorNodes() {
		b.Peers = append(b.Peers, &clusterv1.PeerSeen{Node: other.id, Reachable: n.canProbe(other)})
	}
	for _, v := range n.w.group.voters {
		n.link.sendTo(v, func() { v.handleHeartbeat(n, b) })
	}
}

// successorNodes returns the active nodes that follow n in ID order.
func (n *member) successorNodes() (others []*member) {
	records := n.view.State.GetNodes()
	at := slices.IndexFunc(records, func(r *clusterv1.Node) bool { return r.GetId() == n.id })
	for i := 1; i < len(records) && len(others) < successors; i++ {
		r := records[(at+i)%len(records)]
		if s := r.GetState(); s != clusterv1.NodeState_NODE_STATE_DOWN && s != clusterv1.NodeState_NODE_STATE_LEFT {
			others = append(others, n.w.nodeByID(r.GetId()))
		}
	}
	return others
}

// canProbe reports whether n can successfully probe the peer port of the given node.
func (n *member) canProbe(other *member) bool {
	return other == n || other.isAwake() && n.w.network.canReach(n.host, other.host)
}

// handleHeartbeat processes a heartbeat that a Raft voter has received. If that voter is
// the leader, it responds with the current ring so that the sender can catch up.
func (n *member) handleHeartbeat(from *member, b *clusterv1.Heartbeat) {
	if n.detector != nil {
		n.detector.RecordHeartbeat(n.w.time(), b)
	}
	if n.w.group.leader == n && n.link != nil {
		view := n.w.group.view
		n.link.sendTo(from, func() { from.updateView(view) })
	}
}

// tickDetector runs a Raft voter's failure detector once.
func (n *member) tickDetector() {
	wait := watchTick
	if n.w.now-n.w.lastChange > calmAfter {
		wait = calmTick
	}
	n.w.scheduleAfter(wait, n.life, n.tickDetector)
	g, now := n.w.group, n.w.time()
	if !slices.Contains(g.voters, n) {
		n.detector = nil
		return
	}
	if n.detector == nil {
		n.detector = health.NewDetector(now)
	}
	state := n.view.State
	s := health.TickInput{VoterStatus: health.VoterStatus{Connected: n.link != nil, Leading: g.leader == n, LeadingSince: epoch.Add(g.since)},
		Record: state.GetNodes(), Policy: health.PolicyOf(state.GetHealth())}
	if state.GetFrozen() {
		s.Frozen = state.GetFrozenReason()
	}
	for _, e := range n.detector.Tick(now, s) {
		n.carryOut(e)
	}
}

func (n *member) carryOut(e health.Effect) {
	switch e := e.(type) {
	case health.ProbeRequest:
		n.probeSuspect(e)
	case health.Confirm:
		n.w.scheduleAfter(voteTime, n.life, func() { n.confirmSuspect(e) })
	case health.SetHealth:
		c := &clusterv1.Command{Automatic: true, Body: &clusterv1.Command_SetHealth{SetHealth: &clusterv1.SetHealth{Nodes: e.Nodes}}}
		n.w.group.propose(n, c, func(r *clusterv1.Result, err error) {
			if (err != nil || !ring.IsDone(r)) && n.detector != nil {
				n.detector.Refund(e)
			}
		})
	case health.SetFrozen:
		c := &clusterv1.Command{Automatic: true, Body: &clusterv1.Command_Freeze{Freeze: &clusterv1.Freeze{On: e.On, Reason: e.Reason}}}
		n.w.group.propose(n, c, func(*clusterv1.Result, error) {})
	}
}

// probeSuspect probes a node whose heartbeat is late. If the machine is running but the
// process is not, the probe is refused immediately.
func (n *member) probeSuspect(e health.ProbeRequest) {
	const timeout = 500 * time.Millisecond
	other := n.w.nodeByID(e.Node)
	reachable := n.canProbe(other)
	refused := !other.up && !other.poweredOff && n.w.network.canReach(n.host, other.host)
	takes := timeout
	if reachable || refused {
		takes = 2 * innerLatency
	}
	n.w.scheduleAfter(takes, n.life, func() {
		if n.detector != nil {
			n.detector.RecordProbe(n.w.time(), health.Probe{By: n.id, Node: e.Node, Incarnation: e.Incarnation, Reachable: reachable, Refused: refused, Requested: true})
		}
	})
}

// confirmSuspect collects votes on whether a suspected node has failed. The node is evicted
// if a majority of the voters cannot reach it.
func (n *member) confirmSuspect(e health.Confirm) {
	g, suspect, now := n.w.group, n.w.nodeByID(e.Node), n.w.time()
	down, up := 0, 0
	for _, v := range g.voters {
		switch {
		case !v.isAwake() || v != n && !(v.isConnected() && n.isConnected()): // this voter does not respond
		case v.canProbe(suspect) && suspect.start >= e.Incarnation, v.detector != nil && v.detector.HasFreshHeartbeat(now, e.Node, e.Incarnation):
			up++
		default:
			down++
		}
	}
	outcome := func(o health.Outcome) {
		if n.detector != nil {
			n.detector.RecordOutcome(n.w.time(), e.Node, e.Incarnation, o)
		}
	}
	switch {
	case n.detector == nil:
		return
	case 2*down <= len(g.voters) && up > 0:
		outcome(health.Alive)
		return
	case 2*down <= len(g.voters) || !n.detector.MayEvict(now, e.Node, e.Incarnation) || g.leader != n:
		outcome(health.Inconclusive)
		return
	}
	c := &clusterv1.Command{Automatic: true, Body: &clusterv1.Command_SetNodeState{SetNodeState: &clusterv1.SetNodeState{
		Id: e.Node, Incarnation: e.Incarnation, State: clusterv1.NodeState_NODE_STATE_DOWN,
		Reason: fmt.Sprintf("%d of %d voters cannot reach the node; %s", down, len(g.voters), e.Why)}}}
	g.propose(n, c, func(r *clusterv1.Result, err error) {
		if err != nil || !ring.IsDone(r) {
			outcome(health.Inconclusive)
			return
		}
		outcome(health.Dead)
		n.w.journal.closeOrphans(suspect.id, e.Incarnation)
	})
}

// broadcastLoads sends every node a list of how many sessions each node has. It does
// nothing unless n is the leader.
func (n *member) broadcastLoads() {
	if n.w.group.leader != n || n.detector == nil || n.link == nil {
		return
	}
	loads := &clusterv1.Loads{Term: n.w.group.term, Nodes: health.PolicyOf(n.view.State.GetHealth()).Loads(n.detector.Fleet(n.w.time()))}
	for _, other := range n.w.nodes {
		if other.up {
			n.link.sendTo(other, func() { other.loads.Update(loads) })
		}
	}
}
