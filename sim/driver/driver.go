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

// Tier provides the operations that each simulator tier (S1 or S3) implements differently.
type Tier interface {
	// NATS opens a NATS connection in a region. The connection bypasses injected faults and
	// survives restarts of the NATS server.
	NATS(region, name string) (*nats.Conn, error)
	// Dial connects a client to a node.
	Dial(ctx context.Context, client string, n *Node) (net.Conn, error)
	// Join configures a new node with the given number to join the existing cluster.
	Join(ctx context.Context, number int) (*Node, error)
	// Twin starts a second process that has the node ID of n and a copy of n's disk.
	Twin(n *Node) (Process, error)
}

// Config describes one simulation run. Fields are required unless a default is documented.
type Config struct {
	Tier     Tier
	Scenario *scenario.Scenario
	Seed     uint64
	Log      *event.Log
	// Verbs holds the scenario commands that the simulator tier implements itself. These
	// commands inject network and NATS faults.
	Verbs map[string]Verb
	// Transport carries the driver's requests to the admin endpoints. It bypasses injected
	// faults.
	Transport http.RoundTripper
	// Token is the credential for the admin API, or "" if none is required.
	Token string
	// Attempts limits how many times each admin operation is tried. If it is 0, the default
	// of package adminclient applies.
	Attempts int
	// ReadyInterval is the interval between readiness checks. MetricsInterval is the interval
	// between metrics scrapes.
	ReadyInterval, MetricsInterval time.Duration
	// RestartAfter is the delay before restarting a node that exited unexpectedly. If it is
	// 0, the node stays down.
	RestartAfter time.Duration
	// DeployPause is the downtime of a node during a planned restart.
	DeployPause time.Duration
	// Settled lets the caller cut short the recovery period after the last fault, by
	// closing the channel. If Settled is nil, the simulation waits for the full period.
	Settled <-chan struct{}
	// BeforeFaults is called when the clients and backends have started, and AfterRecovery before
	// they stop. Both may be nil.
	BeforeFaults, AfterRecovery func()
}

// Driver runs a cluster for one scenario. It implements fault.World. Its methods may be
// called from any goroutine.
type Driver struct {
	// Immutable after Open.
	cfg   Config
	began time.Time
	ctx   context.Context // canceled by Close
	stop  context.CancelFunc
	verbs map[string]Verb
	web   *http.Client
	users *clients.Users
	nats  []*nats.Conn // one for each region

	loops sync.WaitGroup // tracks healthLoop, ringLoop and leaderLoop
	exits sync.WaitGroup // tracks awaitExit

	start   time.Time            // when the clients and backends had all started; accessed only by Play
	twins   map[string][]Process // processes that duplicate a node, keyed by fault ID; accessed only by Play
	backups map[string][]byte    // cluster snapshots, keyed by fault ID; accessed only by Play

	eventMu sync.Mutex // held while recording an event, so that events stay in timestamp order

	mu     sync.Mutex // guards the fields below
	nodes  []*Node    // every node that was ever added to the cluster, oldest first
	number int        // highest node number assigned
	leader string     // ID of the node that was most recently seen as the Raft leader
	random *rand.Rand // used by the load balancer to choose nodes
	ready  []*Node    // nodes that passed the last readiness check
}

var (
	_ fault.Overlapping = (*Driver)(nil)
	_ fault.Settling    = (*Driver)(nil)
)

// balancerRandStream selects the sequence of random numbers that the load balancer uses.
// The sequences for simulated clients are defined in package clients.
const balancerRandStream uint64 = 100 << 32

// New returns a Driver and starts the clock that timestamps its events. Canceling ctx ends
// the simulation.
func New(ctx context.Context, cfg Config) *Driver {
	d := &Driver{cfg: cfg, began: time.Now(), twins: make(map[string][]Process), backups: make(map[string][]byte), web: &http.Client{Transport: cfg.Transport},
		random: rand.New(rand.NewPCG(cfg.Seed, balancerRandStream))}
	d.ctx, d.stop = context.WithCancel(ctx)
	d.verbs = d.allVerbs(cfg.Verbs)
	d.users = clients.New(&clients.Config{
		Scenario:    cfg.Scenario,
		Seed:        cfg.Seed,
		RecordEvent: d.RecordEvent,
		Dial:        d.dial,
		NATS:        cfg.Tier.NATS,
		Entrances:   d.entrances,
		HTTP:        d.web,
	})
	return d
}

// entrances returns the HTTP API of each node, and its NATS port if NATS is embedded.
func (d *Driver) entrances() (all []clients.Entrance) {
	for _, n := range d.All() {
		all = append(all, clients.Entrance{Node: n.ID, URL: "http://" + n.API})
		if n.Config.NATS.URL == "" {
			all = append(all, clients.Entrance{Node: n.ID, URL: "nats://" + n.Config.NATS.Listen})
		}
	}
	return all
}

// Open starts monitoring the cluster. NATS must already be running.
func (d *Driver) Open() error {
	for _, region := range d.cfg.Scenario.RegionNames() {
		nc, err := d.cfg.Tier.NATS(region, "ops")
		if err != nil {
			return err
		}
		d.nats = append(d.nats, nc)
		if _, err := nc.Subscribe("hw.event.*.session.*", func(m *nats.Msg) { d.RecordEvent(clients.SessionEvent(m.Data)) }); err != nil {
			return err
		}
	}
	d.loops.Go(d.healthLoop)
	return nil
}

// NATSConn returns the driver's own NATS connection in the first region.
func (d *Driver) NATSConn() *nats.Conn { return d.nats[0] }

// Close stops monitoring and then stops the nodes one at a time, by calling the given
// callback for each process. The callback must wait for the process to exit. If the
// callback is nil, the processes are killed and no events are recorded.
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
		return err // waiting for a stuck process would block forever
	}
	d.exits.Wait()
	d.web.CloseIdleConnections()
	for _, nc := range d.nats {
		nc.Close()
	}
	return nil
}

// RecordEvent records an event at the current time.
func (d *Driver) RecordEvent(e event.Event) {
	d.eventMu.Lock()
	defer d.eventMu.Unlock()
	e.At = max(time.Since(d.began), 1)
	d.cfg.Log.Add(e)
}

// Add implements event.Sink for package fault. Updates of state channels stop when the last
// fault ends, so that later updates cannot repair a copy that has fallen behind.
func (d *Driver) Add(e event.Event) {
	d.RecordEvent(e)
	if e.Kind == event.HealedAll {
		d.users.StopUpdates()
	}
}

// Number allocates the next node number, starting at 1.
func (d *Driver) Number() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.number++
	return d.number
}

// Start adds nodes to the cluster, launches them, and waits until all of them are ready.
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

// All returns every node that was ever added, in order.
func (d *Driver) All() []*Node {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.nodes)
}

// ReadyNodes returns the nodes that passed the last readiness check.
func (d *Driver) ReadyNodes() []*Node {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.ready)
}

// ClientNames returns the names of all clients, indexed by number.
func (d *Driver) ClientNames() []string { return d.users.Names() }

// HitClients returns the names of the clients that a fault affects.
func (d *Driver) HitClients(f *fault.Fault) (names []string) {
	all := d.ClientNames()
	for _, i := range f.Clients {
		names = append(names, all[i])
	}
	return names
}

// Play connects the clients and backends and injects the scenario's faults. It then
// disconnects the clients and backends and records the nodes' final connection counts.
func (d *Driver) Play() error {
	ctx, cancel := context.WithTimeout(d.ctx, ReadyTimeout)
	defer cancel()
	ticks.Sleep(ctx, d.cfg.ReadyInterval) // give the driver time to run a readiness check
	err := context.Cause(ctx)
	if err == nil {
		err = d.users.Connect(ctx)
	}
	if err == nil {
		err = d.users.Publish()
	}
	if err == nil {
		err = d.injectFaults()
	}
	leaving, cancel := context.WithTimeout(context.WithoutCancel(d.ctx), ReadyTimeout)
	defer cancel()
	err = errors.Join(err, d.users.Close(leaving))
	if d.ctx.Err() == nil {
		d.recordFinalCounts()
	}
	return err
}

func (d *Driver) injectFaults() error {
	if d.cfg.BeforeFaults != nil {
		d.cfg.BeforeFaults()
	}
	if d.cfg.AfterRecovery != nil {
		defer d.cfg.AfterRecovery()
	}
	d.start = time.Now()
	return fault.Drive(d.ctx, fault.NewSchedule(d.cfg.Scenario, d.cfg.Seed), d, d)
}

// Now implements fault.World.
func (d *Driver) Now() time.Duration { return time.Since(d.start) }

// SleepUntil implements fault.World.
func (d *Driver) SleepUntil(ctx context.Context, at time.Duration) { ticks.Sleep(ctx, at-d.Now()) } // returns early if ctx is done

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

// Overlaps implements fault.Overlapping. It returns true so that faults can affect a node
// while it restarts.
func (d *Driver) Overlaps() bool { return true }

// Settled implements fault.Settling.
func (d *Driver) Settled() <-chan struct{} { return d.cfg.Settled }

// dial connects a client to the node at address. If address belongs to a load balancer,
// dial tries the ready nodes of its region in random order until a node accepts the connection.
func (d *Driver) dial(ctx context.Context, client, address string) (conn net.Conn, id string, err error) {
	d.mu.Lock()
	choice := slices.Clone(d.ready)
	d.random.Shuffle(len(choice), func(i, j int) { choice[i], choice[j] = choice[j], choice[i] })
	choice = slices.DeleteFunc(choice, func(n *Node) bool { return clients.Balancer(n.Region) != address })
	if len(choice) == 0 {
		choice = slices.DeleteFunc(slices.Clone(d.nodes), func(n *Node) bool {
			return n.Edge != address && n.Config.Cluster.PublicURL != "ws://"+address
		})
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

// Admin returns an admin client that can use any running node of the first region.
func (d *Driver) Admin() *adminclient.Client { return d.AdminOf(d.cfg.Scenario.RegionNames()[0]) }

// AdminOf returns an admin client that can use any running node of a region.
func (d *Driver) AdminOf(region string) *adminclient.Client {
	var all, up []string
	for _, n := range d.All() {
		if n.Region != region {
			continue
		}
		all = append(all, "http://"+n.Admin)
		if n.activeProcess() != nil {
			up = append(up, "http://"+n.Admin)
		}
	}
	if len(up) == 0 {
		up = all // no node is running, so let the request fail as it would for an operator
	}
	return d.adminOf(up, d.cfg.Attempts)
}

func (d *Driver) adminOf(urls []string, attempts int) *adminclient.Client {
	c, err := adminclient.New(adminclient.Config{URLs: urls, HTTP: d.web, Token: d.cfg.Token, Attempts: attempts})
	if err != nil {
		panic(fmt.Sprintf("driver: %v", err)) // an invalid address is a bug in the Tier implementation
	}
	return c
}
