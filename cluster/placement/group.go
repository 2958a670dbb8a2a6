package placement

import (
	"context"
	crand "crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"hawser/cluster/ring"
	"hawser/proto/support/conditions"
)

// Deps are what a Group works with. Layer is required.
type Deps struct {
	// Layer reaches the other voters. Close closes it.
	Layer Layer
	// Now stamps commands. Default time.Now. raft itself and timers use package
	// time.
	Now func() time.Time
	// Rand draws cluster ids and idempotency keys. Default crypto/rand.
	Rand io.Reader
	// Logger gets our lines and raft's. Default: discards them.
	Logger *slog.Logger
	// Conditions gets them instead, where several parts share one.
	Conditions *conditions.Log
	// OnView gets each new view in order, on raft's goroutine: it must return at
	// once. Optional.
	OnView func(*ring.View)
	// OnLeader is called when leadership, ours or another's, has changed. leading true
	// comes after everything that was ever committed has reached View. The calls come
	// in order on one goroutine, and may block that for a moment. Optional.
	OnLeader func(leading bool, leader string)
}

// Group is this node's part of the voters: a voter, or a member that follows
// and may become one. Its methods may be called from any goroutine.
type Group struct {
	// Immutable after Open.
	cfg     Config
	deps    Deps
	log     *conditions.Log
	endLog  func()
	fsm     *fsm
	store   *store
	snaps   *raft.FileSnapshotStore
	streams *streams
	wire    *raft.NetworkTransport
	beats   beats // wire, as raft gets it
	raft    *raft.Raft
	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	loops   sync.WaitGroup // leaderLoop, autopilotLoop, electLoop

	unable    *conditions.Condition // to lead, though elected
	unchanged *conditions.Condition // the members, though autopilot wants it

	birth       atomic.Uint64 // digest of Bootstrap's list; 0 before
	named       atomic.Bool   // the log has the cluster's id
	leading     atomic.Bool   // we lead and have caught up
	barrierTerm atomic.Uint64 // term in which all that was committed before is applied
	leaders     atomic.Uint64 // changes of leader seen
	autopilot   autopilotState
	proposals   proposals

	mu     sync.Mutex
	hints  map[string]string // guarded by mu: addresses the state may not have; at most maxHints
	cid    string            // guarded by mu: cluster id; "" while unknown
	closed bool              // guarded by mu: no more calls
	calls  sync.WaitGroup    // requests under way; Add only while not closed
}

// maxHints bounds the addresses that are remembered beside the state.
const maxHints = 1024

// Open starts the member with what is on its disk. A new one does nothing
// until Bootstrap, or until the leader adds it. It fails with ErrLocked, a
// *CorruptError, or ErrOtherCluster, and then has closed deps.Layer.
func Open(ctx context.Context, cfg Config, deps Deps) (*Group, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if deps.Layer == nil {
		return nil, errors.New("placement: Deps.Layer is nil: want where voters reach each other")
	}
	g := newGroup(ctx, cfg, deps)
	if err := g.open(); err != nil {
		return nil, errors.Join(err, g.abandon())
	}
	g.loops.Go(g.leaderLoop)
	g.loops.Go(g.autopilotLoop)
	if cfg.HeartbeatTimeout >= longTimeout {
		g.loops.Go(g.electLoop)
	}
	return g, nil
}

func newGroup(ctx context.Context, cfg Config, deps Deps) *Group {
	if deps.Now == nil {
		deps.Now = time.Now
	}
	if deps.Rand == nil {
		deps.Rand = crand.Reader
	}
	if deps.Logger == nil {
		deps.Logger = slog.New(slog.DiscardHandler)
	}
	log, endLog := conditions.Of(deps.Conditions, deps.Logger)
	g := &Group{cfg: cfg, deps: deps, log: log.With("node", cfg.NodeID), endLog: endLog, fsm: newFSM(),
		hints: make(map[string]string), cid: cfg.ClusterID}
	g.unable = g.log.New(conditions.Kind{Began: "this node was elected, and cannot lead yet", Grace: conditions.DefaultGrace})
	g.unchanged = g.log.New(conditions.Kind{Began: "autopilot cannot change voters and standbys", Grace: 3 * conditions.DefaultGrace})
	g.autopilot.turn = make(chan struct{}, 1)
	for _, v := range cfg.Peers {
		g.hints[v.ID] = v.Addr
	}
	g.fsm.wanted, g.fsm.onView, g.fsm.learned = cfg.ClusterID, deps.OnView, g.learn
	g.ctx, g.cancel = context.WithCancel(context.WithoutCancel(ctx))
	g.streams = newStreams(deps.Layer, cfg.NodeID, g.log)
	g.streams.resolve, g.streams.cluster, g.streams.status = g.resolve, g.clusterID, g.status
	return g
}

// open reads the disk and starts raft.
func (g *Group) open() error {
	var err error
	if g.store, g.snaps, err = openDir(g.cfg.DataDir, newRaftLog(g.log)); err != nil {
		return err
	}
	if err := g.recall(); err != nil {
		return err
	}
	if err := checkpoint(g.cfg.DataDir, g.store, g.snaps); err != nil {
		return err
	}
	logger := newRaftLog(g.log)
	g.wire = raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: g.streams, Logger: logger, MaxPool: 3, Timeout: g.cfg.TransportTimeout,
		MaxRPCsInFlight: 1, // more can lock up the replication to a follower, see DESIGN.md
	})
	g.beats = beats{g.wire, g.cfg.LeaseTimeout, new(receivedBeats)}
	if g.raft, err = raft.NewRaft(g.cfg.raft(logger), g.fsm, g.store, g.store, g.snaps, g.beats); err != nil {
		return fmt.Errorf("placement: start raft in %s: %w", g.cfg.DataDir, err)
	}
	g.streams.start() // not before: a status needs raft
	return nil
}

// openDir opens what a data directory holds.
func openDir(dir string, logger *raftLog) (*store, *raft.FileSnapshotStore, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, nil, fmt.Errorf("placement: make DataDir: %w", err)
	}
	log, err := openStore(filepath.Join(dir, logFile))
	if err != nil {
		return nil, nil, err
	}
	snaps, err := raft.NewFileSnapshotStoreWithLogger(dir, keepSnapshots, logger)
	if err != nil {
		return nil, nil, errors.Join(fmt.Errorf("placement: open snapshots in %s: %w", dir, err), log.Close())
	}
	return log, snaps, nil
}

// logFile is the name of the log within DataDir. raft calls the directory of
// the snapshots "snapshots".
const logFile = "raft.db"

// raft is the configuration for hashicorp/raft.
func (c Config) raft(logger *raftLog) *raft.Config {
	r := raft.DefaultConfig()
	r.LocalID = raft.ServerID(c.NodeID)
	r.HeartbeatTimeout, r.ElectionTimeout = c.HeartbeatTimeout, c.ElectionTimeout
	r.LeaderLeaseTimeout, r.CommitTimeout = c.LeaseTimeout, c.CommitTimeout
	r.MaxAppendEntries = maxBatch
	r.BatchApplyCh = true // 4 times the commands per second when they come at once
	r.SnapshotInterval, r.SnapshotThreshold, r.TrailingLogs = c.SnapshotInterval, c.SnapshotThreshold, c.TrailingLogs
	r.ShutdownOnRemove = false // Close is how we stop
	r.NoLegacyTelemetry = true
	r.RestoreCommittedLogs = true // one voter of three, alone, serves the last ring
	r.Logger = logger
	return r
}

// recall reads the cluster's id from the log.
func (g *Group) recall() error {
	id, err := g.store.Get(clusterKey)
	if errors.Is(err, errNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	if g.cfg.ClusterID != "" && string(id) != g.cfg.ClusterID {
		return fmt.Errorf("%w: %s is of cluster %q, the configuration says %q: correct it, or move the directory away",
			ErrOtherCluster, g.cfg.DataDir, id, g.cfg.ClusterID)
	}
	g.cid = string(id)
	g.named.Store(true)
	return nil
}

// learn keeps the cluster id. It runs on raft's goroutine.
func (g *Group) learn(id string) error {
	g.mu.Lock()
	g.cid = id
	g.mu.Unlock()
	if g.cfg.ClusterID != "" && id != g.cfg.ClusterID {
		g.log.Error("the log of the voters is of another cluster than the configuration says", "cluster", id, "want", g.cfg.ClusterID)
	}
	if g.named.Swap(true) {
		return nil // recalled
	}
	return g.store.Set(clusterKey, []byte(id))
}

func (g *Group) clusterID() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.cid
}

// resolve returns where a voter may be: the address in its record, then that of
// Config.Peers or AddVoter. The second is for when all came back with other addresses,
// and there is no quorum to correct the records.
func (g *Group) resolve(id string) (addrs []string, err error) {
	record := g.fsm.view.Load().Node(id).GetPeerAddr()
	g.mu.Lock()
	told := g.hints[id]
	g.mu.Unlock()
	if record != "" {
		addrs = append(addrs, record)
	}
	if told != "" && told != record {
		addrs = append(addrs, told)
	}
	if len(addrs) == 0 {
		return nil, fmt.Errorf("placement: no address of voter %s: register it, or list it in Config.Peers", id)
	}
	return addrs, nil
}

// hint remembers an address that the state may not have yet.
func (g *Group) hint(id, addr string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if _, known := g.hints[id]; known || len(g.hints) < maxHints { // overflow: the record has to have it
		g.hints[id] = addr
	}
}

// View is the last state that this member applied. It never blocks and is
// never nil. While there is no quorum it stays as it is.
func (g *Group) View() *ring.View { return g.fsm.view.Load() }

// ClusterID is the cluster's name, or "" before it is known.
func (g *Group) ClusterID() string { return g.clusterID() }

// abandon closes what open had opened.
func (g *Group) abandon() error {
	g.endLog()
	g.cancel()
	if g.wire != nil {
		_ = g.wire.Close() // it closes streams, and hides the error
	}
	err := g.streams.Close()
	if g.store != nil {
		err = errors.Join(err, g.store.Close())
	}
	return err
}

// Close stops taking requests, waits for those under way, and stops. Until ctx
// ends it waits for them; then it stops anyway, and gives raft stopTimeout. A
// leader that is to hand over first calls TransferLeadership before. The second
// call does nothing.
func (g *Group) Close(ctx context.Context) error {
	g.mu.Lock()
	again := g.closed
	g.closed = true
	g.mu.Unlock()
	if again {
		return nil
	}
	g.endLog()
	g.cancel()
	g.loops.Wait()
	g.waitCalls(ctx)
	stopped := g.raft.Shutdown()
	err := g.wire.Close() // and with it streams: ends exchanges that raft waits for
	ended := make(chan error, 1)
	go func() { // joined below, unless raft hangs
		g.beats.received.close()
		ended <- stopped.Error()
	}()
	select {
	case stopErr := <-ended:
		return errors.Join(err, stopErr, g.store.Close())
	case <-time.After(stopTimeout):
		return errors.Join(err, fmt.Errorf("placement: raft has not ended after %v: its log stays open until the process ends", stopTimeout))
	}
}

// stopTimeout bounds the end of raft, which takes milliseconds once its
// connections are closed.
const stopTimeout = 10 * time.Second

// waitCalls waits for requests under way: raft answers each while it runs, and
// forgets some when it stops.
func (g *Group) waitCalls(ctx context.Context) {
	done := make(chan struct{})
	go func() { // ends when raft answers; it does, as a leader without quorum steps down
		defer close(done)
		g.calls.Wait()
	}()
	select {
	case <-done:
	case <-ctx.Done():
	}
}
