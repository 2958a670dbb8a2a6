package presence

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"hawser/cluster/ring"
	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/tests/testkit"
)

// world is a cluster of services in virtual time, connected by a message bus that may lose
// messages. It also holds a model of the expected members of each channel.
type world struct {
	t      *testing.T
	rand   *rand.Rand
	loss   float64 // fraction of messages that the bus loses
	grace  time.Duration
	limit  int
	strict bool // a leave must never be reported for a session that is still a member

	configure func(*Config, *Deps) // if set, adjusts each node before it starts

	mu     sync.Mutex
	luck   *rand.Rand // random source for the bus
	view   *ring.View
	nodes  map[string]*testNode
	cut    map[string]bool    // nodes that are disconnected from the bus
	broken map[[2]string]bool // senders and recipients between which all messages are lost
	index  uint64
	// The expected state.
	held   map[entry]map[string]uint64 // generation of the connection on each node
	steady map[entry]bool              // held continuously, except for gaps shorter than the grace period
	next   uint64                      // counter for generations
}

// testNode is one incarnation of a node. It records the events reported to the node's
// clients.
type testNode struct {
	world       *world
	id          string
	incarnation uint64
	service     *Service
	listeners   map[string]func(string, []byte, func([]byte)) // guarded by world.mu

	mu         sync.Mutex
	told       map[key]map[string]bool // built from the Members response and later joins and leaves
	evicted    []string
	userEvents []string // the calls to UsersChanged
	updates    []string // the session and data of each reported update
}

func newWorld(t *testing.T, nodes ...string) *world { return newWorldOf(t, nil, nodes...) }

// newWorldOf creates a world with the given nodes. The change function, if not nil, adjusts
// the settings before the nodes start.
func newWorldOf(t *testing.T, change func(*world), nodes ...string) *world {
	w := &world{
		t:      t,
		rand:   testkit.Random(t),
		grace:  DefaultGrace,
		nodes:  map[string]*testNode{},
		cut:    map[string]bool{},
		held:   map[entry]map[string]uint64{},
		steady: map[entry]bool{},
	}
	w.broken = map[[2]string]bool{}
	if change != nil {
		change(w)
	}
	w.luck = rand.New(rand.NewPCG(w.rand.Uint64(), 2))
	state := &clusterv1.State{ClusterId: "c1"}
	for _, id := range nodes {
		state.Nodes = append(state.Nodes, &clusterv1.Node{
			Id:             id,
			Incarnation:    1,
			Weight:         100,
			HealthPermille: 1000,
			State:          clusterv1.NodeState_NODE_STATE_ACTIVE,
		})
	}
	w.view = ring.NewView(state)
	for _, id := range nodes {
		w.start(id, 1)
	}
	return w
}

// change publishes a new ring, after applying f to each node.
func (w *world) change(f func(node *clusterv1.Node)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.index++
	state := &clusterv1.State{ClusterId: "c1", ModifyIndex: w.index}
	for _, n := range w.view.State.GetNodes() {
		c := &clusterv1.Node{
			Id:             n.Id,
			Incarnation:    n.Incarnation,
			Weight:         n.Weight,
			HealthPermille: n.HealthPermille,
			State:          n.State,
		}
		f(c)
		state.Nodes = append(state.Nodes, c)
	}
	w.view = ring.NewView(state)
}

func (w *world) start(id string, incarnation uint64) {
	n := &testNode{
		world:       w,
		id:          id,
		incarnation: incarnation,
		listeners:   map[string]func(string, []byte, func([]byte)){},
		told:        map[key]map[string]bool{},
	}
	w.mu.Lock()
	w.nodes[id] = n
	w.mu.Unlock()
	c := DefaultConfig()
	c.NodeID, c.Grace, c.MaxSessionsPerUser = id, w.grace, w.limit
	d := Deps{
		Gossip: n,
		Sink:   n,
		Now:    time.Now,
		View:   func() *ring.View { w.mu.Lock(); defer w.mu.Unlock(); return w.view },
		Self:   func() (string, uint64) { return "c1", incarnation },
	}
	if w.configure != nil {
		w.configure(&c, &d)
	}
	service, err := Open(c, d)
	if err != nil {
		w.t.Fatal(err)
	}
	n.service = service
}

// kill stops a node without notifying the others. The ring is unchanged until the down
// method is called.
func (w *world) kill(id string) *testNode {
	w.mu.Lock()
	n := w.nodes[id]
	delete(w.nodes, id)
	w.mu.Unlock()
	n.close()
	return n
}

func (n *testNode) close() {
	if err := n.service.Close(context.Background()); err != nil {
		n.world.t.Error(err)
	}
}

func (w *world) down(id string) {
	w.change(func(n *clusterv1.Node) {
		if n.Id == id {
			n.State = clusterv1.NodeState_NODE_STATE_DOWN
		}
	})
}

func (w *world) close() {
	for _, id := range w.live() {
		w.kill(id)
	}
}

func (w *world) live() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Sorted(maps.Keys(w.nodes))
}

// Tell implements Gossip. A dead or disconnected node can neither send nor receive.
func (n *testNode) Tell(subject string, data []byte) error {
	w := n.world
	w.mu.Lock()
	to := strings.Split(subject, ".")[1]
	other := w.nodes[to]
	lost := w.nodes[n.id] != n || other == nil || w.cut[n.id] || w.cut[to] || w.broken[[2]string{n.id, to}] ||
		w.luck.Float64() < w.loss
	var fn func(string, []byte, func([]byte))
	if !lost {
		fn = other.listeners[subject]
	}
	w.mu.Unlock()
	if fn != nil {
		fn(subject, slices.Clone(data), nil)
	}
	return nil
}

// Listen implements Gossip.
func (n *testNode) Listen(subject, _ string, fn func(string, []byte, func([]byte))) (stop func(), err error) {
	n.world.mu.Lock()
	defer n.world.mu.Unlock()
	n.listeners[subject] = fn
	return func() {}, nil
}

// Connected implements Gossip.
func (n *testNode) Connected() bool {
	n.world.mu.Lock()
	defer n.world.mu.Unlock()
	return !n.world.cut[n.id]
}

// PresenceChanged implements Sink. It verifies that no session joins twice and that only
// members leave. If the bus loses no messages, it also verifies that each leave is real.
func (n *testNode) PresenceChanged(tenant, channel string, joined, left, updated []*clientv1.Member) {
	k := key{tenant: tenant, channel: channel}
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, m := range updated {
		n.updates = append(n.updates, m.Session+"="+string(m.Data))
	}
	told := n.told[k]
	if told == nil {
		return // the member list has not been requested yet
	}
	for _, m := range left {
		if !told[m.Session] {
			n.world.t.Errorf("%v %s: %s left %s and was not there", stamp(), n.id, m.Session, channel)
		}
		if n.world.isSteady(entry{k, m.Session}) {
			n.world.t.Errorf("%v %s: %s left %s and is there", stamp(), n.id, m.Session, channel)
		}
		delete(told, m.Session)
	}
	for _, m := range joined {
		if told[m.Session] {
			n.world.t.Errorf("%v %s: %s joined %s twice", stamp(), n.id, m.Session, channel)
		}
		told[m.Session] = true
	}
}

var epoch = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC) // the start of virtual time

func stamp() time.Duration { return time.Since(epoch) }

// Evict implements Sink.
func (n *testNode) Evict(_, session string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.evicted = append(n.evicted, session)
}

func (w *world) isSteady(e entry) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.strict && w.steady[e]
}

// watch makes a node watch a channel and request its members.
func (w *world) watch(id string, k key) {
	n := w.nodes[id]
	n.service.Watch(k.tenant, k.channel)
	n.service.Members(k.tenant, k.channel, func(members []*clientv1.Member, _, _ int, err error) {
		n.mu.Lock()
		defer n.mu.Unlock()
		if err != nil {
			return // the caller retries if necessary
		}
		n.told[k] = map[string]bool{}
		for _, m := range members {
			n.told[k][m.Session] = true
		}
	})
}

func (w *world) enter(id string, e entry) {
	w.mu.Lock()
	w.next++
	generation := w.next
	if w.held[e] == nil {
		w.held[e] = map[string]uint64{}
	}
	_, twice := w.held[e][id]
	if !twice {
		w.held[e][id] = generation
	}
	w.steady[e] = true
	service := w.nodes[id].service
	w.mu.Unlock()
	if !twice {
		service.Enter(e.tenant, e.channel, e.session, "u-"+e.session, nil, nil, generation)
	}
}

// leave withdraws a claim. If keep is true, the session will return within the grace
// period.
func (w *world) leave(id string, e entry, forGood, keep bool) {
	w.mu.Lock()
	generation, held := w.held[e][id]
	if held {
		delete(w.held[e], id)
		if len(w.held[e]) == 0 {
			delete(w.held, e)
			if !keep {
				delete(w.steady, e)
			}
		}
	}
	n := w.nodes[id]
	w.mu.Unlock()
	if held && n != nil {
		n.service.Leave(e.tenant, e.channel, e.session, "u-"+e.session, generation, forGood)
	}
}

// members returns the expected members of a channel.
func (w *world) members(k key) map[string]bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	all := map[string]bool{}
	for e := range w.held {
		if e.key == k {
			all[e.session] = true
		}
	}
	return all
}

// check compares the model with the events reported to each node's clients and with each
// node's Members response.
func (w *world) check(channels []key) {
	w.t.Helper()
	for _, id := range w.live() {
		n := w.nodes[id]
		for _, k := range channels {
			want := w.members(k)
			n.mu.Lock()
			if told := n.told[k]; told != nil && !maps.Equal(told, want) {
				w.t.Errorf("%v %s: clients know %s: %s", stamp(), id, k.channel, difference(told, want))
			}
			n.mu.Unlock()
			answered := make(chan struct{})
			n.service.Members(k.tenant, k.channel, func(members []*clientv1.Member, total, users int, err error) {
				got := map[string]bool{}
				for _, m := range members {
					got[m.Session] = true
				}
				if err != nil || total != len(want) || users != total || !maps.Equal(got, want) {
					w.t.Errorf("%v %s answers for %s: %v, %d, %s",
						stamp(), id, k.channel, err, total, difference(got, want))
				}
				close(answered)
			})
			<-answered
		}
	}
}

func difference(got, want map[string]bool) string {
	var more, less []string
	for s := range got {
		if !want[s] {
			more = append(more, s)
		}
	}
	for s := range want {
		if !got[s] {
			less = append(less, s)
		}
	}
	slices.Sort(more)
	slices.Sort(less)
	return fmt.Sprintf("too many %v, missing %v", more, less)
}

// pass advances virtual time by d.
func pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait() // the services have timers that expire at the same instant
}

// lose makes the bus lose the given fraction of messages.
func (w *world) lose(part float64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.loss = part
}
