package model

import (
	"fmt"
	"math/rand/v2"
	"time"

	"hawser/actors"
	"hawser/actors/ports"
	"hawser/cluster/fabric"
	"hawser/cluster/health"
	"hawser/cluster/home"
	"hawser/cluster/ring"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/sim/event"
)

// member is a node of the cluster: a machine, and the process on it with its
// actors and its fabric.
type member struct {
	w      *world
	id     string
	number int
	host   *host
	rng    *rand.Rand

	// Of the machine.
	up     bool // a process runs
	dark   bool // the machine is off: there is no answer, not even a refusal
	gone   bool // it left the cluster for good
	lives  int64
	pauses int     // faults that hold it
	loss   float64 // of live messages from NATS, by faults
	view   *ring.View

	// Of the process, and new with each start.
	life       *life
	began      time.Duration
	system     *actors.System
	fabric     *fabric.Manual
	link       *link // nil without NATS
	fabricDue  time.Duration
	poked      bool
	turns      []func() // of shards, to be run
	unturned   int      // publications since the last turn
	counts     *recorder
	sockets    []*socket  // of clients, as they came
	loads      home.Loads // sessions of nodes, as the leader said
	start      uint64     // incarnation in the ring; grows with each registration after an eviction
	registered bool
	stopping   bool // TERM came: no new clients
	mover      mover
	guide      guide
	detector   *health.Detector // of a voter
	beats      uint64
	unwritten  []*account // that the journal may not have
	ill        illness
	evacuation evacuation
}

func (w *world) newMember() *member {
	n := &member{w: w, number: len(w.nodes) + 1, view: ring.NewView(nil)}
	n.id = fmt.Sprintf("n%d", n.number)
	n.host, n.rng = w.network.host(n.id), w.random(1<<16+uint64(n.number))
	w.nodes = append(w.nodes, n)
	return n
}

// awake reports whether the process runs and is not paused.
func (n *member) awake() bool { return n.up && !n.life.paused }

// launch starts the process.
func (n *member) launch() error {
	w := n.w
	n.lives++
	n.up, n.dark, n.life, n.began = true, false, new(life), w.now
	n.link, n.fabricDue, n.poked, n.turns, n.unturned = nil, 0, false, nil, 0
	n.sockets, n.loads, n.guide = nil, home.Loads{}, guide{}
	n.start, n.registered, n.stopping, n.mover, n.detector, n.beats, n.unwritten = n.start+1, false, false, mover{}, nil, 0, nil
	n.counts, n.ill, n.evacuation = &recorder{member: n}, illness{}, evacuation{}
	f, a := w.fabricConfig, w.actorsConfig
	f.NodeID, a.Node = n.id, n.id
	var err error
	if n.fabric, err = fabric.NewManual(f, receiver{n}, wire{n}, w.time); err != nil {
		return err
	}
	n.system, err = actors.NewSystem(a, actors.Deps{
		Broker: broker{n, n.fabric.Fabric()}, Authenticator: acceptAll{}, Resumer: resumer{n}, Encoder: w.frames, Recorder: n.counts,
		Clock: clock{w}, Random: rand.NewChaCha8([32]byte{byte(w.seed), byte(w.seed >> 8), byte(w.seed >> 16), byte(n.number), byte(n.lives)}),
		Jitter: n.rng, Logger: diary(n), Home: n.mine, RejectsResume: n.rejectsResume, Fence: fence{n}, Journal: w.journal.keeper(n), Dispatch: n.dispatch, Beside: w.first,
	})
	if err != nil {
		return err
	}
	if w.first == nil {
		w.first = n.system
	}
	w.tell(event.Event{Kind: event.NodeStarted, Node: n.id, N: n.lives})
	w.group.returned(n)
	n.every(a.TickInterval(), n.system.Tick)
	n.reach()
	n.enter()
	n.watch()
	n.report()
	w.shaken()
	return nil
}

// every calls do again and again, in the life of the process.
func (n *member) every(d time.Duration, do func()) {
	n.w.after(d, n.life, func() {
		do()
		n.every(d, do)
	})
}

// end ends the process: all that it had in memory is gone.
func (n *member) end() {
	n.up, n.life.ended = false, true
	if n.link != nil {
		n.w.bus.drop(n.link)
		n.link = nil
	}
	for _, s := range n.sockets {
		s.processEnded(n)
	}
	n.sockets = nil
	n.heal()
	n.w.shaken()
}

// dispatch is actors.Deps.Dispatch.
func (n *member) dispatch(turn func()) {
	const most = 50 * time.Microsecond // that a goroutine waits for a CPU
	n.turns = append(n.turns, turn)
	n.w.after(time.Duration(n.rng.Int64N(int64(most))), n.life, n.runTurn)
}

func (n *member) runTurn() {
	if len(n.turns) == 0 {
		return // deliver was in a hurry
	}
	turn := n.turns[0]
	n.turns = n.turns[1:]
	n.unturned = 0
	turn()
}

// deliver takes a live message from NATS; m is nil for a channel without
// history.
func (n *member) deliver(tenant, channel string, m *fabric.StoredMessage, data []byte) {
	if m == nil {
		n.fabric.Deliver(tenant, channel, data)
	} else {
		n.fabric.DeliverStored(tenant, channel, m)
	}
	n.poke()
}

// poke has the fabric do what there is to do.
func (n *member) poke() {
	if !n.poked {
		n.poked = true
		n.w.after(0, n.life, n.stepFabric)
	}
}

func (n *member) stepFabric() {
	n.poked = false
	next := n.fabric.Step(n.w.time()).Sub(epoch)
	if n.fabricDue > n.w.now && n.fabricDue <= next {
		return
	}
	n.fabricDue = next
	n.w.at(next, n.life, func() {
		if n.fabricDue == next {
			n.stepFabric()
		}
	})
}

// broker is the fabric as the actors have it.
type broker struct {
	n *member
	*fabric.Fabric
}

var _ ports.Broker = broker{}

// Subscribe implements actors.Broker.
func (b broker) Subscribe(tenant, channel string, ready func(*clientv1.Position, error)) {
	b.Fabric.Subscribe(tenant, channel, ready)
	b.n.poke()
}

// Unsubscribe implements actors.Broker.
func (b broker) Unsubscribe(tenant, channel string) {
	b.Fabric.Unsubscribe(tenant, channel)
	b.n.poke()
}

// Fetch implements actors.Broker.
func (b broker) Fetch(tenant, channel string, since *clientv1.Position, done func([]*clientv1.Publication, bool, error)) {
	b.Fabric.Fetch(tenant, channel, since, done)
	b.n.poke()
}

// PublishChannel implements actors.Broker.
func (b broker) PublishChannel(tenant string, p *clientv1.Publication, done func(error)) {
	b.Fabric.PublishChannel(tenant, p, done)
	b.n.poke()
}

// receiver hands publications to the actors.
type receiver struct{ *member }

var _ fabric.Receiver = receiver{}

// hurry is how many publications may come before the shards have their turn: a
// lane waits for them, which one goroutine cannot.
const hurry = 512

// Deliver implements fabric.Receiver.
func (r receiver) Deliver(tenant string, p *clientv1.Publication) {
	if r.w.mutant.lose != nil && r.w.mutant.lose(p.Channel, p.Seq) {
		return
	}
	if r.unturned++; r.unturned > hurry {
		for len(r.turns) > 0 {
			r.runTurn()
		}
	}
	r.system.DeliverPublication(tenant, p)
}

// Lost implements fabric.Receiver.
func (r receiver) Lost(tenant, channel string, p *clientv1.Position) {
	if !r.w.mutant.silentLoss {
		r.system.Lost(tenant, channel, p)
	}
}

// DeliverUser implements fabric.Receiver.
func (r receiver) DeliverUser(tenant, user string, data []byte) int {
	return r.system.DeliverUser(tenant, user, data)
}

// DeliverSession implements fabric.Receiver.
func (r receiver) DeliverSession(tenant, session string, data []byte) bool {
	return r.system.DeliverSession(tenant, session, data)
}

// acceptAll accepts every client, as the user that the token names.
type acceptAll struct{}

// Verify implements actors.Authenticator.
func (acceptAll) Verify(_, token string, done func(ports.Identity, error)) {
	done(ports.Identity{User: token}, nil)
}

// fence sends other nodes over NATS which connection has a session.
type fence struct{ *member }

// Takeover implements actors.Fence.
func (f fence) Takeover(to string, t ports.Takeover) {
	other := f.w.named(to)
	if f.link == nil || other == nil {
		return
	}
	f.link.tell(other, func() {
		other.system.Fenced(t)
		if back := other.link; back != nil {
			back.tell(f.member, func() { f.system.Heard(to, t) })
		}
	})
}

// knownTimeout is edge/sessions/registry's.
const knownTimeout = 500 * time.Millisecond

// Knows implements actors.Fence.
func (f fence) Knows(node, tenant, session string, ifSilent bool, done func(bool)) {
	answered := false
	answer := func(known bool) {
		if !answered {
			answered = true
			done(known)
		}
	}
	f.w.after(knownTimeout, f.life, func() { answer(ifSilent) })
	other := f.w.named(node)
	if f.link == nil || other == nil {
		return
	}
	f.link.tell(other, func() {
		known := other.system.Knows(tenant, session)
		if back := other.link; back != nil {
			back.tell(f.member, func() { answer(known) })
		}
	})
}

// tell calls do at another node, if NATS reaches it.
func (l *link) tell(to *member, do func()) {
	l.up.send(func() {
		if to.link != nil {
			to.link.down.send(do)
		}
	})
}

// follow takes a newer ring.
func (n *member) follow(v *ring.View) {
	if before := n.view.State; v.State.GetModifyIndex() <= before.GetModifyIndex() {
		return
	}
	before := n.view
	n.view = v
	if v.State.GetVersion() != before.State.GetVersion() {
		n.w.tell(event.Event{Kind: event.RingSeen, Node: n.id, Seq: v.State.GetVersion(), ID: fmt.Sprintf("%x", v.State.GetRingHash())})
	}
	for _, r := range v.State.GetNodes() {
		if r.GetState() == clusterv1.NodeState_NODE_STATE_DOWN && before.Node(r.GetId()).GetState() != r.GetState() {
			n.w.tell(event.Event{Kind: event.NodeEvicted, Node: n.id, Session: r.GetId(), Text: r.GetReason()})
		}
	}
	n.mover.wake(n)
	if n.evicted() {
		n.leaveRing()
	}
}

// kick closes all connections of the node.
func (n *member) kick() {
	for _, c := range n.system.Snapshot() {
		c.Kick(cause.Shutdown, actors.DefaultRetryAfter)
	}
}
