package driver

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/admin/adminclient"
	"hawser/proto/support/ticks"
	"hawser/sim/clients"
	"hawser/sim/event"
	"hawser/sim/fault"
	"hawser/sim/scenario"
)

// Tier is what a Driver needs of a tier besides machines.
type Tier interface {
	// NATS opens a connection past all faults that outlives NATS servers.
	NATS(name string) (*nats.Conn, error)
	// Dial connects a client to a node.
	Dial(ctx context.Context, client string, n *Node) (net.Conn, error)
	// Join plans the node of that number, which the others will let in.
	Join(ctx context.Context, number int) (*Node, error)
	// Twin runs a second process with the id of a node and a copy of its disk.
	Twin(n *Node) (Process, error)
}

// Config is one run. Fields without a default are required.
type Config struct {
	Tier     Tier
	Scenario *scenario.Scenario
	Seed     uint64
	Log      *event.Log
	// Verbs are those that the tier does itself: of the network and of NATS.
	Verbs map[string]Verb
	// Transport reaches the admin endpoints past all faults.
	Transport http.RoundTripper
	// Token is the operators' for them; "" where they need none.
	Token string
	// Attempts is how many tries an operation may take. 0 is adminclient's default.
	Attempts int
	// LookEvery is how often the balancer asks nodes whether they are ready, and
	// CountEvery how often their metrics are read.
	LookEvery, CountEvery time.Duration
	// RestartAfter is the pause before a node that ended by itself is started
	// again; 0: it stays down.
	RestartAfter time.Duration
	// DeployPause is between the end of a node that is restarted and its start.
	DeployPause time.Duration
	// Settled, when it is closed, ends the time to settle. nil: all of it passes.
	Settled <-chan struct{}
}

// Driver runs a cluster for one scenario. It implements fault.World. Any goroutine
// may call its methods.
type Driver struct {
	// Immutable after Open.
	cfg   Config
	began time.Time
	ctx   context.Context // ends with Close
	stop  context.CancelFunc
	verbs map[string]Verb
	web   *http.Client
	users *clients.Users
	nats  *nats.Conn

	loops sync.WaitGroup // lookLoop, ringLoop, leaderLoop
	exits sync.WaitGroup // awaitExit

	start   time.Time            // of the scenario: all are connected; owned by Play
	twins   map[string][]Process // by fault; owned by Play
	backups map[string][]byte    // of the ring, by fault; owned by Play

	telling sync.Mutex // keeps events in the order of their times

	mu     sync.Mutex // guards the rest
	nodes  []*Node    // all there ever were, in order
	number int        // of the node planned last
	leader string     // the last that was seen to lead
	random *rand.Rand // the balancer's
	ready  []*Node    // as of the last look
}

var (
	_ fault.Overlapping = (*Driver)(nil)
	_ fault.Settling    = (*Driver)(nil)
)

// balancerDice is the balancer's stream of random numbers; those of clients are in
// package clients.
const balancerDice uint64 = 100 << 32

// New prepares a run, which begins now. It ends with ctx.
func New(ctx context.Context, cfg Config) *Driver {
	d := &Driver{cfg: cfg, began: time.Now(), twins: make(map[string][]Process), backups: make(map[string][]byte), web: &http.Client{Transport: cfg.Transport},
		random: rand.New(rand.NewPCG(cfg.Seed, balancerDice))}
	d.ctx, d.stop = context.WithCancel(ctx)
	d.verbs = d.allVerbs(cfg.Verbs)
	d.users = clients.New(clients.Config{Scenario: cfg.Scenario, Seed: cfg.Seed, Tell: d.Tell, Dial: d.dial, NATS: cfg.Tier.NATS})
	return d
}

// Open begins to watch the cluster. NATS must be there.
func (d *Driver) Open() error {
	var err error
	if d.nats, err = d.cfg.Tier.NATS("ops"); err != nil {
		return err
	}
	if _, err := d.nats.Subscribe("hw.event.*.session.*", func(m *nats.Msg) { d.Tell(clients.SessionEvent(m.Data)) }); err != nil {
		return err
	}
	d.loops.Go(d.lookLoop)
	return nil
}

// NATSConn is the operators' connection.
func (d *Driver) NATSConn() *nats.Conn { return d.nats }

// Close ends the watch, then the nodes one after the other: by end, which waits for
// the process, or, if that is nil, at once and without events.
func (d *Driver) Close(end func(Process) error) error {
	d.stop()
	d.loops.Wait()
	var errs []error
	for id := range d.twins {
		errs = append(errs, d.endTwins(id))
	}
	for _, n := range d.All() {
		n.mu.Lock()
		r := n.run
		if r != nil {
			r.ending, r.crashed = true, r.crashed || end == nil
		}
		n.mu.Unlock()
		switch {
		case r == nil:
		case end == nil:
			errs = append(errs, r.process.Kill())
		default:
			errs = append(errs, end(r.process))
		}
	}
	if err := errors.Join(errs...); err != nil {
		return err // a process that does not end would be waited for without a limit
	}
	d.exits.Wait()
	d.web.CloseIdleConnections()
	if d.nats != nil {
		d.nats.Close()
	}
	return nil
}

// Tell adds an event at the present moment.
func (d *Driver) Tell(e event.Event) {
	d.telling.Lock()
	defer d.telling.Unlock()
	e.At = max(time.Since(d.began), 1)
	d.cfg.Log.Add(e)
}

// Add implements event.Sink for package fault.
func (d *Driver) Add(e event.Event) { d.Tell(e) }

// Number is that of the next node to plan: 1, 2, …
func (d *Driver) Number() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.number++
	return d.number
}

// Start adds planned nodes to the cluster, launches them, and waits until all are
// ready.
func (d *Driver) Start(nodes ...*Node) error {
	for _, n := range nodes {
		d.add(n)
		if err := d.Launch(n); err != nil {
			return err
		}
	}
	for _, n := range nodes {
		if err := d.AwaitReady(d.ctx, n); err != nil {
			return err
		}
	}
	return nil
}

func (d *Driver) add(n *Node) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.nodes = append(d.nodes, n)
}

// All are the nodes that there ever were, in order.
func (d *Driver) All() []*Node {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.nodes)
}

// ClientNames are those of all clients, by number.
func (d *Driver) ClientNames() []string { return d.users.Names() }

// HitClients are the names of the clients that a fault hits.
func (d *Driver) HitClients(f *fault.Fault) (names []string) {
	all := d.ClientNames()
	for _, i := range f.Clients {
		names = append(names, all[i])
	}
	return names
}

// Play connects clients and applications, does to the cluster what the scenario
// says, lets all go again and adds what the nodes have counted.
func (d *Driver) Play() error {
	ctx, cancel := context.WithTimeout(d.ctx, Patience)
	defer cancel()
	ticks.Sleep(ctx, d.cfg.LookEvery) // until the balancer has seen the nodes
	err := context.Cause(ctx)
	if err == nil {
		err = d.users.Connect(ctx)
	}
	if err == nil {
		err = d.users.Publish()
	}
	if err == nil {
		d.start = time.Now()
		err = fault.Drive(d.ctx, fault.NewSchedule(d.cfg.Scenario, d.cfg.Seed), d, d)
	}
	leaving, cancel := context.WithTimeout(context.WithoutCancel(d.ctx), Patience)
	defer cancel()
	err = errors.Join(err, d.users.Close(leaving))
	if d.ctx.Err() == nil {
		d.settleAccounts()
	}
	return err
}

// Now implements fault.World.
func (d *Driver) Now() time.Duration { return time.Since(d.start) }

// SleepUntil implements fault.World.
func (d *Driver) SleepUntil(ctx context.Context, at time.Duration) { ticks.Sleep(ctx, at-d.Now()) } // early with ctx

// Nodes implements fault.World.
func (d *Driver) Nodes() (ids []string, up []bool) {
	for _, n := range d.All() {
		ids, up = append(ids, n.ID), append(up, n.Up())
	}
	return ids, up
}

// Leader implements fault.World.
func (d *Driver) Leader() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.leader
}

// Clients implements fault.World.
func (d *Driver) Clients() int { return len(d.users.Names()) }

// Overlaps implements fault.Overlapping: what happens to a node while it restarts
// is worth a look.
func (d *Driver) Overlaps() bool { return true }

// Settled implements fault.Settling.
func (d *Driver) Settled() <-chan struct{} { return d.cfg.Settled }

// dial connects a client: to the node of that address, or to one that the balancer
// holds for ready. It tries the others when that one does not answer.
func (d *Driver) dial(ctx context.Context, client, address string) (conn net.Conn, id string, err error) {
	d.mu.Lock()
	choice := slices.Clone(d.ready)
	d.random.Shuffle(len(choice), func(i, j int) { choice[i], choice[j] = choice[j], choice[i] })
	if address != clients.Balancer {
		choice = slices.DeleteFunc(slices.Clone(d.nodes), func(n *Node) bool { return n.Edge != address })
	}
	d.mu.Unlock()
	err = errors.New("driver: no node is ready")
	for _, n := range choice {
		if conn, err = d.cfg.Tier.Dial(ctx, client, n); err == nil {
			return conn, n.ID, nil
		}
	}
	return nil, "", err
}

// Admin is an operator's client of the whole cluster: any node that is up answers.
func (d *Driver) Admin() *adminclient.Client {
	var all, up []string
	for _, n := range d.All() {
		all = append(all, "http://"+n.Admin)
		if n.present() != nil {
			up = append(up, "http://"+n.Admin)
		}
	}
	if len(up) == 0 {
		up = all // that none answers is the operator's to see
	}
	return d.adminOf(up, d.cfg.Attempts)
}

func (d *Driver) adminOf(urls []string, attempts int) *adminclient.Client {
	c, err := adminclient.New(adminclient.Config{URLs: urls, HTTP: d.web, Token: d.cfg.Token, Attempts: attempts})
	if err != nil {
		panic(fmt.Sprintf("driver: %v", err)) // the addresses are the tier's
	}
	return c
}
