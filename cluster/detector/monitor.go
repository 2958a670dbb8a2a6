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

// Monitor runs failure detection on one node. It is safe for concurrent use.
type Monitor struct {
	// Immutable after Open.
	cfg   Config
	deps  Deps
	log   *conditions.Log
	stop  func()    // releases the logger's resources
	nonce uint64    // distinguishes this process's echoes from those of another process with the same ID
	start time.Time // reference time for the timestamps in echoes
	stops []func()  // functions that cancel the NATS subscriptions made by listenAlways

	// ctx is canceled by Close, which stops all goroutines.
	ctx           context.Context
	cancel        context.CancelCauseFunc
	loops         sync.WaitGroup // tracks the five long-running goroutines started by Open
	tasks         sync.WaitGroup // probes, votes, confirmations and proposals in progress
	evictedSignal chan struct{}  // capacity 1; wakes rejoinLoop after an eviction; never closed
	votes         chan struct{}  // semaphore that limits concurrent votes; never closed
	outlierSignal chan struct{}  // capacity 1; wakes echoLoop after a slow round trip; never closed

	proposalFailure *conditions.Condition // active while this node is the leader and its Raft commands are failing
	rejoinFailure   *conditions.Condition // active if this node was evicted and cannot register again

	ownIncarnation atomic.Uint64 // incarnation number in the last heartbeat; 0 before the first heartbeat
	beats          atomic.Uint64 // number of heartbeat intervals that have begun
	count          counters
	stranger       atomic.Pointer[stranger] // nil until a heartbeat of another cluster arrives

	mu           sync.Mutex
	closed       bool
	detector     *health.Detector // nil unless this node is a voter
	echoes       health.Echoes
	peers        []*clusterv1.PeerSeen
	leader       string // ID of the leader that last acknowledged a heartbeat
	leaderAt     time.Time
	clock        clockOffset
	medianOffset *int64 // latest result of medianClockOffset on the leader
	proposing    bool   // a proposal to change node health or freeze the ring is in progress
}

// errClosed is the cancellation cause of a Monitor's context.
var errClosed = errors.New("detector: closed")

// Open creates a Monitor and starts its loops. It returns an error if cfg is invalid, a
// required dependency is missing, or deps.Gossip is closed.
func Open(cfg Config, deps Deps) (*Monitor, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if err := deps.validate(); err != nil {
		return nil, err
	}
	c := &Monitor{
		cfg:           cfg,
		deps:          deps,
		nonce:         deps.Rand.Uint64(),
		start:         time.Now(),
		evictedSignal: make(chan struct{}, 1),
		votes:         make(chan struct{}, maxVotes),
		outlierSignal: make(chan struct{}, 1),

		echoes: health.NewEchoes(cfg.EchoInterval),
	}
	c.log, c.stop = conditions.Of(deps.Conditions, deps.Logger)
	c.proposalFailure = c.log.New(conditions.Kind{
		Began: "cannot apply a failure detector command; retrying",
		Grace: conditions.DefaultGrace,
		Quiet: time.Minute,
	})
	c.rejoinFailure = c.log.New(conditions.Kind{
		Began: "cannot register again after eviction; retrying",
		Grace: conditions.DefaultGrace,
	},
		"node", cfg.NodeID)
	// The context outlives the call to Open and is canceled by Close.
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

// listenAlways subscribes to the subjects that every node needs.
func (c *Monitor) listenAlways() error {
	for subject, fn := range map[string]func(string, []byte, func([]byte)){
		"echo." + c.cfg.NodeID: c.handleEcho,
		"loads":                c.handleLoads,
	} {
		stop, err := c.deps.Gossip.Listen(subject, "", fn)
		if err != nil {
			return fmt.Errorf("detector: subscribe to %s: %w", subject, err)
		}
		c.stops = append(c.stops, stop)
	}
	return nil
}

func (c *Monitor) stopListening() {
	for _, stop := range c.stops {
		stop()
	}
}

// Close stops the Monitor and waits for its goroutines to exit. Close also stops the
// heartbeats, so the node should leave the ring first. If the Prober or Placement blocks,
// Close stops waiting when ctx is done.
func (c *Monitor) Close(ctx context.Context) error {
	c.stopListening()
	c.stop()
	c.mu.Lock()
	c.closed = true // prevents new tasks from starting
	c.mu.Unlock()
	c.cancel(errClosed)
	done := make(chan struct{})
	go func() { // exits when the last task finishes
		defer close(done)
		c.loops.Wait()
		c.tasks.Wait()
	}()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("detector: close: a probe or command is still running: %w", context.Cause(ctx))
	}
}

// startTask runs fn in a goroutine that Close waits for. It does nothing after Close.
func (c *Monitor) startTask(fn func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.closed {
		c.tasks.Go(fn)
	}
}

// Fleet returns the status of every monitored node, sorted by ID. It returns nil unless
// this node is a voter.
func (c *Monitor) Fleet() []health.Status {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.detector == nil {
		return nil
	}
	return c.detector.Fleet(time.Now())
}

// Blocked returns the reason why this voter cannot evict nodes now, or "" if it can.
func (c *Monitor) Blocked() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.detector == nil {
		return "this node is not a voter"
	}
	return c.detector.BlockedReason()
}

// leaderLife is how long a node is assumed to remain the leader after it acknowledges a
// heartbeat.
const leaderLife = 5 * time.Second

// Leader returns the node that last acknowledged a heartbeat, provided that the
// acknowledgment is less than 5 seconds old. Nodes that are not voters use this method to
// find the leader.
func (c *Monitor) Leader() (id string, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.leader == "" || time.Since(c.leaderAt) > leaderLife {
		return "", false
	}
	return c.leader, true
}

// policy returns the cluster's health policy.
func (c *Monitor) policy() health.Policy {
	return health.PolicyOf(c.deps.View().State.GetHealth())
}

// withJitter returns d with ±10% random jitter, so that nodes do not all send at the same
// time.
func (c *Monitor) withJitter(d time.Duration) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return d + time.Duration((c.deps.Rand.Float64()-0.5)*0.2*float64(d))
}

// sleepUntil waits until the given time. It returns false if ctx is done first.
func sleepUntil(ctx context.Context, at time.Time) bool { return ticks.Sleep(ctx, time.Until(at)) }
