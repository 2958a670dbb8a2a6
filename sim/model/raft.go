package model

import (
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/sim/event"
)

// raftGroup models Raft as a single log whose leader must be reachable by a majority of the
// voters. Commands are applied by the production code in cluster/ring.
type raftGroup struct {
	w      *world
	rng    *rand.Rand
	voters []*member
	size   int // target number of voters
	leader *member
	since  time.Duration // when the current leader was elected
	term   uint64
	index  uint64
	state  *clusterv1.State
	view   *ring.View
	voting bool // an election is in progress
}

// Raft timeouts, as configured by cluster/placement.
const (
	electionLeast = 900 * time.Millisecond
	electionMost  = 1800 * time.Millisecond
	commitTimeout = 3 * time.Second // time limit for committing a proposed command
)

var errNoLeader = errors.New("cannot reach the Raft leader")

func newGroup(w *world) *raftGroup {
	size := w.scenario.Voters
	if size == 0 {
		size = 3
	}
	size = min(size, max(w.scenario.Nodes, 1))
	return &raftGroup{w: w, rng: w.random(4), size: size - (size+1)%2, view: ring.NewView(nil)}
}

// bootstrap applies the command that creates the cluster.
func (g *raftGroup) bootstrap() {
	g.apply(&clusterv1.Command{Body: &clusterv1.Command_Bootstrap{Bootstrap: &clusterv1.Bootstrap{ClusterId: "sim"}}})
}

// addVoter makes n a voter if the cluster has fewer than the target number of voters.
func (g *raftGroup) addVoter(n *member) {
	if len(g.voters) < g.size && !slices.Contains(g.voters, n) {
		g.voters = append(g.voters, n)
	}
}

// replaceVoter replaces a voter that has left the cluster permanently.
func (g *raftGroup) replaceVoter(n *member) {
	g.voters = slices.DeleteFunc(g.voters, func(v *member) bool { return v == n })
	for _, other := range g.w.nodes {
		if other.up && !other.gone {
			g.addVoter(other)
		}
	}
	g.checkLeader()
}

// hasQuorum reports whether n is running, is a Raft voter, and can reach a majority of the
// voters.
func (g *raftGroup) hasQuorum(n *member) bool {
	heard := 0
	for _, v := range g.voters {
		if v == n || v.isAwake() && g.w.network.canReach(n.host, v.host) {
			heard++
		}
	}
	return n.isAwake() && slices.Contains(g.voters, n) && 2*heard > len(g.voters)
}

// checkLeader starts an election if the leader has lost its quorum. It is called whenever
// connectivity changes.
func (g *raftGroup) checkLeader() {
	if g.voting || g.leader != nil && g.hasQuorum(g.leader) {
		return
	}
	g.voting = true
	wait := electionLeast + time.Duration(g.rng.Int64N(int64(electionMost-electionLeast)))
	g.w.scheduleAfter(wait, nil, func() {
		g.voting = false
		if g.leader == nil || !g.hasQuorum(g.leader) {
			g.elect()
		}
	})
}

func (g *raftGroup) elect() {
	before := g.leader
	g.leader = nil
	first := 0
	if len(g.voters) > 0 {
		first = g.rng.IntN(len(g.voters))
	}
	for i := range g.voters {
		if v := g.voters[(first+i)%len(g.voters)]; g.hasQuorum(v) {
			g.term++
			g.leader, g.since = v, g.w.now
			g.w.emit(event.Event{Kind: event.LeaderSeen, Node: v.id, Seq: g.term})
			v.updateView(g.view)
			return
		}
	}
	if before != nil && before.up {
		g.w.emit(event.Event{Kind: event.LeaderLost, Node: before.id})
	}
	g.checkLeader()
}

// nodeStarted is called when node n starts. If n was the leader and no other leader has
// been elected, n becomes the leader again in a new term.
func (g *raftGroup) nodeStarted(n *member) {
	if g.leader == n {
		g.term++
		g.w.emit(event.Event{Kind: event.LeaderSeen, Node: n.id, Seq: g.term})
	}
}

// propose submits a command to the leader on behalf of n. The "done" callback is called
// exactly once, in n's process. If the callback receives an error, the outcome of the
// command is unknown.
func (g *raftGroup) propose(n *member, c *clusterv1.Command, done func(*clusterv1.Result, error)) {
	answered := false
	once := func(r *clusterv1.Result, err error) {
		if !answered {
			answered = true
			done(r, err)
		}
	}
	g.w.scheduleAfter(commitTimeout, n.life, func() { once(nil, errNoLeader) })
	g.forward(n, c, g.w.now+commitTimeout, once)
}

func (g *raftGroup) forward(n *member, c *clusterv1.Command, until time.Duration, done func(*clusterv1.Result, error)) {
	const again = 250 * time.Millisecond
	w := g.w
	if w.now >= until {
		return
	}
	if g.leader == nil || !w.network.canReach(n.host, g.leader.host) {
		w.scheduleAfter(again, n.life, func() { g.forward(n, c, until, done) })
		return
	}
	leader := g.leader
	w.scheduleAfter(w.network.delay(w.network.path(n.host, leader.host))+g.replicationDelay(), leader.life, func() {
		if g.leader != leader || !g.hasQuorum(leader) {
			// A log entry written by a leader that has since lost its leadership has a 50%
			// chance of reaching the next leader's log.
			if g.rng.IntN(2) == 0 {
				g.apply(c)
			}
			w.scheduleAfter(again, n.life, func() { g.forward(n, c, until, done) })
			return
		}
		result := g.apply(c)
		w.scheduleAfter(w.network.delay(w.network.path(leader.host, n.host)), n.life, func() { done(result, nil) })
	})
}

// replicationDelay returns a random replication delay for one log entry.
func (g *raftGroup) replicationDelay() time.Duration {
	return time.Millisecond + time.Duration(g.rng.Int64N(int64(3*time.Millisecond)))
}

// apply appends a command to the log and sends the new ring to every node that the leader
// can reach.
func (g *raftGroup) apply(c *clusterv1.Command) *clusterv1.Result {
	g.index++
	c.TimeMs = g.w.time().UnixMilli()
	state, result := ring.Apply(g.state, g.index, max(g.term, 1), c)
	if state == g.state {
		return result
	}
	g.state, g.view = state, g.view.Next(state)
	view := g.view
	for _, n := range g.w.nodes {
		if n.up && (g.leader == nil || g.leaderReaches(n)) {
			g.w.scheduleAfter(g.replicationDelay(), n.life, func() { n.updateView(view) })
		}
	}
	return result
}

// leaderReaches reports whether n receives the leader's ring updates. Voters receive the
// updates through Raft, and other nodes receive them through NATS. A node that misses an
// update catches up after a later heartbeat.
func (g *raftGroup) leaderReaches(n *member) bool {
	if slices.Contains(g.voters, n) {
		return g.w.network.canReach(g.leader.host, n.host)
	}
	return n.isConnected() && g.leader.isConnected()
}
