package model

import (
	"fmt"
	"math/rand/v2"
	"time"

	"hawser/actors"
	"hawser/actors/ports"
	"hawser/cluster/fabric"
	"hawser/cluster/fabric/streams"
	"hawser/cluster/health"
	"hawser/cluster/home"
	"hawser/cluster/ring"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/sim/event"
)

// member is a simulated node. It consists of a machine and a process, which runs the node's
// actors and its NATS messaging layer.
type member struct {
	w      *world
	id     string
	number int
	host   *host
	rng    *rand.Rand

	// Machine state, which survives a restart.
	up         bool // the process is running
	poweredOff bool // the machine is off, so connection attempts time out instead of being refused
	gone       bool // the node has left the cluster permanently
	lives      int64
	pauses     int     // number of active pause faults
	loss       float64 // fraction of live NATS messages dropped by faults
	view       *ring.View

	// Process state, which is reset on every start.
	life        *life
	began       time.Duration
	system      *actors.System
	fabric      *fabric.Manual
	link        *link // nil while disconnected from NATS
	fabricDue   time.Duration
	wakePending bool
	turns       []func() // actor shard activations that are waiting to run
	unturned    int      // number of publications delivered since an actor shard last ran
	counts      *recorder
	sockets     []*socket  // client sockets, oldest first
	loads       home.Loads // session count of each node, as reported by the leader
	start       uint64     // the node's incarnation number in the ring; incremented after a restart or an eviction
	registered  bool
	stopping    bool // SIGTERM was received, so new clients are rejected
	mover       mover
	guide       guide
	detector    *health.Detector // failure detector; set only on Raft voters
	beats       uint64
	unwritten   []*account // connection records that may not have reached the session journal
	status      healthState
	evacuation  evacuation
}

func (w *world) newMember() *member {
	n := &member{w: w, number: len(w.nodes) + 1, view: ring.NewView(nil)}
	n.id = fmt.Sprintf("n%d", n.number)
	n.host, n.rng = w.network.host(n.id), w.random(1<<16+uint64(n.number))
	w.nodes = append(w.nodes, n)
	return n
}

// isAwake reports whether the process is running and not paused.
func (n *member) isAwake() bool { return n.up && !n.life.paused }

// launch starts the node's process.
func (n *member) launch() error {
	w := n.w
	n.lives++
	n.up, n.poweredOff, n.life, n.began = true, false, new(life), w.now
	n.link, n.fabricDue, n.wakePending, n.turns, n.unturned = nil, 0, false, nil, 0
	n.sockets, n.loads, n.guide = nil, home.Loads{}, guide{}
	n.start, n.registered, n.stopping, n.mover, n.detector, n.beats, n.unwritten = n.start+1, false, false, mover{}, nil, 0, nil
	n.counts, n.status, n.evacuation = &recorder{member: n}, healthState{}, evacuation{}
	f, a := w.fabricConfig, w.actorsConfig
	f.NodeID, a.Node = n.id, n.id
	var err error
	if n.fabric, err = fabric.NewManual(f, receiver{n}, wire{n}, w.time); err != nil {
		return err
	}
	n.system, err = actors.NewSystem(a, actors.Deps{
		Broker: broker{n, n.fabric.Fabric()}, Authenticator: acceptAll{}, Resumer: resumer{n}, Encoder: w.frames, Recorder: n.counts,
		Clock: clock{w}, Random: rand.NewChaCha8([32]byte{byte(w.seed), byte(w.seed >> 8), byte(w.seed >> 16), byte(n.number), byte(n.lives)}),
		Jitter: n.rng, Logger: newLogger(n), IsHome: n.ownsSession, RejectsResume: n.rejectsResume, Fence: fence{n}, Journal: w.journal.forNode(n), Dispatch: n.dispatch, ShareWith: w.first,
	})
	if err != nil {
		return err
	}
	if w.first == nil {
		w.first = n.system
	}
	w.emit(event.Event{Kind: event.NodeStarted, Node: n.id, N: n.lives})
	w.group.nodeStarted(n)
	n.runEvery(a.TickInterval(), n.system.Tick)
	n.connectNATS()
	n.register()
	n.startMonitoring()
	n.startMetrics()
	w.connectivityChanged()
	return nil
}

// runEvery calls the given function at intervals of d until the process ends.
func (n *member) runEvery(d time.Duration, do func()) {
	n.w.scheduleAfter(d, n.life, func() {
		do()
		n.runEvery(d, do)
	})
}

// end terminates the process and discards its in-memory state.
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
	n.startHealthChecks()
	n.w.connectivityChanged()
}

// dispatch implements actors.Deps.Dispatch.
func (n *member) dispatch(turn func()) {
	const most = 50 * time.Microsecond // maximum scheduling delay
	n.turns = append(n.turns, turn)
	n.w.scheduleAfter(time.Duration(n.rng.Int64N(int64(most))), n.life, n.runTurn)
}

func (n *member) runTurn() {
	if len(n.turns) == 0 {
		return // receiver.Deliver has already run this shard activation
	}
	turn := n.turns[0]
	n.turns = n.turns[1:]
	n.unturned = 0
	turn()
}

// deliver handles a live message from NATS. If the channel has no history, m is nil.
func (n *member) deliver(tenant, channel string, m *streams.Message, data []byte) {
	if m == nil {
		n.fabric.Deliver(tenant, channel, data)
	} else {
		n.fabric.DeliverStored(tenant, channel, m)
	}
	n.wakeFabric()
}

// wakeFabric schedules the node's NATS messaging layer to process its pending work.
func (n *member) wakeFabric() {
	if !n.wakePending {
		n.wakePending = true
		n.w.scheduleAfter(0, n.life, n.stepFabric)
	}
}

func (n *member) stepFabric() {
	n.wakePending = false
	next := n.fabric.Step(n.w.time()).Sub(epoch)
	if n.fabricDue > n.w.now && n.fabricDue <= next {
		return
	}
	n.fabricDue = next
	n.w.scheduleAt(next, n.life, func() {
		if n.fabricDue == next {
			n.stepFabric()
		}
	})
}

// broker adapts the NATS messaging layer (package fabric) to the ports.Broker interface
// that the actors use.
type broker struct {
	n *member
	*fabric.Fabric
}

var _ ports.Broker = broker{}

// Subscribe implements ports.Broker.
func (b broker) Subscribe(tenant, channel string, ready func(*clientv1.Position, error)) {
	b.Fabric.Subscribe(tenant, channel, ready)
	b.n.wakeFabric()
}

// Unsubscribe implements ports.Broker.
func (b broker) Unsubscribe(tenant, channel string) {
	b.Fabric.Unsubscribe(tenant, channel)
	b.n.wakeFabric()
}

// Fetch implements ports.Broker.
func (b broker) Fetch(tenant, channel string, since *clientv1.Position, done func([]*clientv1.Publication, bool, error)) {
	b.Fabric.Fetch(tenant, channel, since, done)
	b.n.wakeFabric()
}

// PublishChannel implements ports.Broker.
func (b broker) PublishChannel(tenant string, p *clientv1.Publication, done func(*clientv1.Position, error)) {
	b.Fabric.PublishChannel(tenant, p, done)
	b.n.wakeFabric()
}

// receiver forwards publications from the NATS messaging layer to the actors.
type receiver struct{ *member }

var _ fabric.Receiver = receiver{}

// maxUndispatched is the number of publications that can be delivered before the model
// forces the waiting actor shards to run. In production, delivery blocks until the shards
// catch up. The model cannot block, because it runs on a single goroutine.
const maxUndispatched = 512

// Deliver implements fabric.Receiver.
func (r receiver) Deliver(tenant string, p *clientv1.Publication) {
	if r.w.mutant.lose != nil && r.w.mutant.lose(p.Channel, p.Seq) {
		return
	}
	if r.unturned++; r.unturned > maxUndispatched {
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

// Purged implements fabric.Receiver.
func (r receiver) Purged(tenant, channel string, seq uint64, final bool) {
	r.system.Purged(tenant, channel, seq, final)
}

// DeliverUser implements fabric.Receiver.
func (r receiver) DeliverUser(tenant, user string, data []byte) int {
	return r.system.DeliverUser(tenant, user, data)
}

// DeliverSession implements fabric.Receiver.
func (r receiver) DeliverSession(tenant, session string, data []byte) bool {
	return r.system.DeliverSession(tenant, session, data)
}

// acceptAll is an authenticator that accepts every client and uses the client's token as
// the user ID.
type acceptAll struct{}

// Verify implements ports.Authenticator.
func (acceptAll) Verify(_, token string, done func(ports.Identity, error)) {
	done(ports.Identity{User: token}, nil)
}

// fence sends session takeover notifications to other nodes through NATS.
type fence struct{ *member }

// Takeover implements ports.Fence.
func (f fence) Takeover(to string, t ports.Takeover) {
	other := f.w.nodeByID(to)
	if f.link == nil || other == nil {
		return
	}
	f.link.sendTo(other, func() {
		other.system.HandleTakeover(t)
		if back := other.link; back != nil {
			back.sendTo(f.member, func() { f.system.ConfirmTakeover(to, t) })
		}
	})
}

// knownTimeout is the timeout for looking up a session on another node. It matches the
// timeout in edge/sessions/registry.
const knownTimeout = 500 * time.Millisecond

// CheckSession implements ports.Fence.
func (f fence) CheckSession(node, tenant, session string, ifSilent bool, done func(bool)) {
	answered := false
	answer := func(known bool) {
		if !answered {
			answered = true
			done(known)
		}
	}
	f.w.scheduleAfter(knownTimeout, f.life, func() { answer(ifSilent) })
	other := f.w.nodeByID(node)
	if f.link == nil || other == nil {
		return
	}
	f.link.sendTo(other, func() {
		known := other.system.HasRecentSession(tenant, session)
		if back := other.link; back != nil {
			back.sendTo(f.member, func() { answer(known) })
		}
	})
}

// sendTo runs the given function on another node if that node is reachable through NATS.
func (l *link) sendTo(to *member, do func()) {
	l.up.send(func() {
		if to.link != nil {
			to.link.down.send(do)
		}
	})
}

// updateView replaces the node's copy of the placement ring with v if v is newer.
func (n *member) updateView(v *ring.View) {
	if before := n.view.State; v.State.GetModifyIndex() <= before.GetModifyIndex() {
		return
	}
	before := n.view
	n.view = v
	if v.State.GetVersion() != before.State.GetVersion() {
		n.w.emit(event.Event{Kind: event.RingSeen, Node: n.id, Seq: v.State.GetVersion(), ID: fmt.Sprintf("%x", v.State.GetRingHash())})
	}
	for _, r := range v.State.GetNodes() {
		if r.GetState() == clusterv1.NodeState_NODE_STATE_DOWN && before.Node(r.GetId()).GetState() != r.GetState() {
			n.w.emit(event.Event{Kind: event.NodeEvicted, Node: n.id, Session: r.GetId(), Text: r.GetReason()})
		}
	}
	n.mover.wake(n)
	if n.isEvicted() {
		n.rejoinAfterEviction()
	}
}

// kick closes all of the node's client connections.
func (n *member) kick() {
	for _, c := range n.system.Snapshot() {
		c.Kick(cause.Shutdown, actors.DefaultRetryAfter)
	}
}
