package detector

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"hawser/cluster/health"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
)

// Control is one node's part in watching the cluster. Its methods may be
// called from any goroutine.
type Control struct {
	// Immutable after Open.
	cfg   Config
	deps  Deps
	log   *conditions.Log
	stop  func()    // ends log
	nonce uint64    // distinguishes our echoes from those of a process with the same id
	start time.Time // echoes carry the time since
	stops []func()  // of the listeners that every node has

	// ctx ends with Close, and all goroutines with it.
	ctx    context.Context
	cancel context.CancelCauseFunc
	loops  sync.WaitGroup // the five loops
	tasks  sync.WaitGroup // probes, votes, confirmations and proposals; added to by loops and handlers
	out    chan struct{}  // capacity 1: rejoinLoop has to look; never closed
	votes  chan struct{}  // a token for each vote under way; never closed
	odd    chan struct{}  // capacity 1: echoLoop has to send more; never closed

	refused *conditions.Condition // commands of this node as the leader
	outside *conditions.Condition // this node, after its eviction

	own   atomic.Uint64 // incarnation of the last heartbeat; 0 before the first
	count counters

	mu        sync.Mutex
	closed    bool
	detector  *health.Detector // nil while this node is no voter
	echoes    health.Echoes
	peers     []*clusterv1.PeerSeen
	leader    string // of the last ack
	leaderAt  time.Time
	clock     clock
	middle    *int64 // as middleClock returned it, while this node leads
	proposing bool   // a proposal about health or freezing is under way
}

// errClosed is why ctx of a Control ends.
var errClosed = errors.New("control: closed")

// Open starts to send and to listen. Errors are a bad Config, missing Deps and
// a Gossip that is closed.
func Open(cfg Config, deps Deps) (*Control, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if err := deps.validate(); err != nil {
		return nil, err
	}
	c := &Control{
		cfg:   cfg,
		deps:  deps,
		nonce: deps.Rand.Uint64(),
		start: time.Now(),
		out:   make(chan struct{}, 1),
		votes: make(chan struct{}, maxVotes),
		odd:   make(chan struct{}, 1),

		echoes: health.NewEchoes(cfg.EchoInterval),
	}
	c.log, c.stop = conditions.Of(deps.Conditions, deps.Logger)
	c.refused = c.log.New(conditions.Kind{Began: "command of the leader did not pass: it will be tried again", Grace: conditions.DefaultGrace, Quiet: time.Minute})
	c.outside = c.log.New(conditions.Kind{Began: "evicted node cannot register: it will try again", Grace: conditions.DefaultGrace}, "node", cfg.NodeID)
	// It outlives the caller of Open: Close ends it.
	c.ctx, c.cancel = context.WithCancelCause(context.Background())
	if err := c.listenAlways(); err != nil {
		c.stopListening()
		c.cancel(err)
		return nil, err
	}
	c.loops.Go(c.beatLoop)
	c.loops.Go(c.echoLoop)
	c.loops.Go(c.probeLoop)
	c.loops.Go(c.watchLoop)
	c.loops.Go(c.rejoinLoop)
	return c, nil
}

// listenAlways listens to what concerns every node.
func (c *Control) listenAlways() error {
	for subject, fn := range map[string]func(string, []byte, func([]byte)){
		"echo." + c.cfg.NodeID: c.takeEcho,
		"loads":                c.takeLoads,
	} {
		stop, err := c.deps.Gossip.Listen(subject, "", fn)
		if err != nil {
			return fmt.Errorf("control: listen on %s: %w", subject, err)
		}
		c.stops = append(c.stops, stop)
	}
	return nil
}

func (c *Control) stopListening() {
	for _, stop := range c.stops {
		stop()
	}
}

// Close stops: no more is sent, asked or proposed, and all goroutines are
// joined. The node's heartbeats end, so it should have left the ring before.
// ctx bounds the wait for a Prober or a Placement that blocks.
func (c *Control) Close(ctx context.Context) error {
	c.stopListening()
	c.stop()
	c.mu.Lock()
	c.closed = true // no task is added any more
	c.mu.Unlock()
	c.cancel(errClosed)
	done := make(chan struct{})
	go func() { // ends with the last task; Close waits for it
		defer close(done)
		c.loops.Wait()
		c.tasks.Wait()
	}()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("control: close: a probe or a command does not end: %w", context.Cause(ctx))
	}
}

// task runs fn in a goroutine that Close joins; not after Close.
func (c *Control) task(fn func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.closed {
		c.tasks.Go(fn)
	}
}

// Fleet is what this voter knows of each node, by id; nil on other nodes.
func (c *Control) Fleet() []health.Status {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.detector == nil {
		return nil
	}
	return c.detector.Fleet(time.Now())
}

// Blocked returns why this voter may evict no node now, or "" when it may.
func (c *Control) Blocked() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.detector == nil {
		return "this node is no voter"
	}
	return c.detector.Blocked()
}

// leaderLife is how long the leader named by an ack is believed to lead.
const leaderLife = 5 * time.Second

// Leader is the node that acknowledged the last heartbeat, within 5 s. It is
// for nodes that are no voters.
func (c *Control) Leader() (id string, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.leader == "" || time.Since(c.leaderAt) > leaderLife {
		return "", false
	}
	return c.leader, true
}

// policy is the cluster's.
func (c *Control) policy() health.Policy {
	return health.PolicyOf(c.deps.View().State.GetHealth())
}

// spread returns d, 10 % more or less: nodes must not all send at once.
func (c *Control) spread(d time.Duration) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return d + time.Duration((c.deps.Rand.Float64()-0.5)*0.2*float64(d))
}

// sleep waits until at; it returns false when ctx ends first.
func sleep(ctx context.Context, at time.Time) bool { return ticks.Sleep(ctx, time.Until(at)) }
