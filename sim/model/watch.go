package model

import (
	"fmt"
	"slices"
	"time"

	"hawser/cluster/health"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// Times of cluster/detector.
const (
	watchTick  = 200 * time.Millisecond
	successors = 3
	voteTime   = 900 * time.Millisecond // three probes without an answer
	loadsEvery = 2 * time.Second

	// In quiet times the detectors look less often, to save a tenth of the run:
	// whatever breaks has them look at their pace.
	calmAfter = time.Minute
	calmTick  = 800 * time.Millisecond // below health's pauseLimit
)

// watch sends the node's heartbeats, and runs the detector where it is a voter:
// what cluster/detector does, around the production rules of cluster/health.
func (n *member) watch() {
	n.beat()
	n.w.after(watchTick, n.life, n.look)
	n.every(loadsEvery, n.tellLoads)
}

func (n *member) beat() {
	const spread = 200 * time.Millisecond // 10 % more or less
	n.w.after(health.DefaultHeartbeat-spread/2+n.w.network.upTo(spread), n.life, n.beat)
	if !n.registered || n.link == nil {
		return
	}
	n.beats++
	b := &clusterv1.Heartbeat{Node: n.id, Incarnation: n.start, Seq: n.beats, Ready: n.ill.ready, Sessions: uint32(n.system.Stats().Sessions)}
	n.addRoundTrips(b)
	for _, other := range n.successors() {
		b.Peers = append(b.Peers, &clusterv1.PeerSeen{Node: other.id, Reachable: n.probes(other)})
	}
	for _, v := range n.w.group.voters {
		n.link.tell(v, func() { v.hear(n, b) })
	}
}

// successors are the next nodes by id that are in the ring.
func (n *member) successors() (others []*member) {
	records := n.view.State.GetNodes()
	at := slices.IndexFunc(records, func(r *clusterv1.Node) bool { return r.GetId() == n.id })
	for i := 1; i < len(records) && len(others) < successors; i++ {
		r := records[(at+i)%len(records)]
		if s := r.GetState(); s != clusterv1.NodeState_NODE_STATE_DOWN && s != clusterv1.NodeState_NODE_STATE_LEFT {
			others = append(others, n.w.named(r.GetId()))
		}
	}
	return others
}

// probes reports whether a probe of another node's peer port is answered.
func (n *member) probes(other *member) bool {
	return other == n || other.awake() && n.w.network.reaches(n.host, other.host)
}

// hear is a voter's handler of heartbeats. The leader's answer has nodes fetch a
// ring that they do not have.
func (n *member) hear(from *member, b *clusterv1.Heartbeat) {
	if n.detector != nil {
		n.detector.Beat(n.w.time(), b)
	}
	if n.w.group.leader == n && n.link != nil {
		view := n.w.group.view
		n.link.tell(from, func() { from.follow(view) })
	}
}

// look is a tick of the voter's detector.
func (n *member) look() {
	wait := watchTick
	if n.w.now-n.w.troubled > calmAfter {
		wait = calmTick
	}
	n.w.after(wait, n.life, n.look)
	g, now := n.w.group, n.w.time()
	if !slices.Contains(g.voters, n) {
		n.detector = nil
		return
	}
	if n.detector == nil {
		n.detector = health.NewDetector(now)
	}
	state := n.view.State
	s := health.Situation{Standing: health.Standing{Connected: n.link != nil, Leading: g.leader == n, LeadingSince: epoch.Add(g.since)},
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
	case health.Ask:
		n.ask(e)
	case health.Confirm:
		n.w.after(voteTime, n.life, func() { n.confirm(e) })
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

// ask probes a node whose heartbeat is late. A machine without the process
// refuses at once.
func (n *member) ask(e health.Ask) {
	const timeout = 500 * time.Millisecond
	other := n.w.named(e.Node)
	reachable := n.probes(other)
	refused := !other.up && !other.dark && n.w.network.reaches(n.host, other.host)
	takes := timeout
	if reachable || refused {
		takes = 2 * innerLatency
	}
	n.w.after(takes, n.life, func() {
		if n.detector != nil {
			n.detector.Probed(n.w.time(), health.Probe{By: n.id, Node: e.Node, Incarnation: e.Incarnation, Reachable: reachable, Refused: refused, Asked: true})
		}
	})
}

// confirm counts the voters' votes about a suspect, and evicts it when a
// majority cannot reach it.
func (n *member) confirm(e health.Confirm) {
	g, suspect, now := n.w.group, n.w.named(e.Node), n.w.time()
	down, up := 0, 0
	for _, v := range g.voters {
		switch {
		case !v.awake() || v != n && !(v.connected() && n.connected()): // no vote
		case v.probes(suspect) && suspect.start >= e.Incarnation, v.detector != nil && v.detector.Hears(now, e.Node, e.Incarnation):
			up++
		default:
			down++
		}
	}
	outcome := func(o health.Outcome) {
		if n.detector != nil {
			n.detector.Outcome(n.w.time(), e.Node, e.Incarnation, o)
		}
	}
	switch {
	case n.detector == nil:
		return
	case 2*down <= len(g.voters) && up > 0:
		outcome(health.Alive)
		return
	case 2*down <= len(g.voters) || !n.detector.MayEvict(now, e.Node, e.Incarnation) || g.leader != n:
		outcome(health.Unsure)
		return
	}
	c := &clusterv1.Command{Automatic: true, Body: &clusterv1.Command_SetNodeState{SetNodeState: &clusterv1.SetNodeState{
		Id: e.Node, Incarnation: e.Incarnation, State: clusterv1.NodeState_NODE_STATE_DOWN,
		Reason: fmt.Sprintf("%d of %d voters cannot reach it; %s", down, len(g.voters), e.Why)}}}
	g.propose(n, c, func(r *clusterv1.Result, err error) {
		if err != nil || !ring.IsDone(r) {
			outcome(health.Unsure)
			return
		}
		outcome(health.Dead)
		n.w.journal.bury(suspect.id, e.Incarnation)
	})
}

// tellLoads has the leader send all nodes how many sessions each has.
func (n *member) tellLoads() {
	if n.w.group.leader != n || n.detector == nil || n.link == nil {
		return
	}
	loads := &clusterv1.Loads{Term: n.w.group.term, Nodes: health.PolicyOf(n.view.State.GetHealth()).Loads(n.detector.Fleet(n.w.time()))}
	for _, other := range n.w.nodes {
		if other.up {
			n.link.tell(other, func() { other.loads.Take(loads) })
		}
	}
}
