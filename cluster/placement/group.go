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
	"golang.org/x/sync/semaphore"

	"hawser/cluster/ring"
	"hawser/proto/support/conditions"
)

// Deps holds the dependencies of a Group. Only Layer is required.
type Deps struct {
	// Layer provides connections to the other voters. Group.Close closes it.
	Layer Layer
	// Now provides the timestamps of commands. The default is time.Now. Timers and the raft
	// library always use the real clock.
	Now func() time.Time
	// Rand is the source of cluster IDs and idempotency keys. The default is crypto/rand.
	Rand io.Reader
	// Logger receives the log messages of this package and of the raft library. By default,
	// they are discarded.
	Logger *slog.Logger
	// Conditions, if set, is a shared log that is used instead of Logger.
	Conditions *conditions.Log
	// OnView, if set, is called with each new view, in order. It runs on raft's goroutine
	// and must not block.
	OnView func(*ring.View)
	// OnLeader, if set, is called when the leader changes. Its first argument is true only
	// if this node is the leader and View includes every previously committed entry. Calls
	// are made in order on one goroutine and may block briefly.
	OnLeader func(leading bool, leader string)
}

// Group is this node's member of the Raft group. The member is either a voter or a standby
// that may become a voter. A Group is safe for concurrent use.
type Group struct {
	// Immutable after Open.
	cfg        Config
	deps       Deps
	log        *conditions.Log
	endLog     func()
	fsm        *fsm
	store      *store
	snaps      *raft.FileSnapshotStore
	streams    *streams
	transport  *raft.NetworkTransport
	heartbeats heartbeatTransport // the transport passed to raft; wraps the "transport" field
	raft       *raft.Raft
	ctx        context.Context // canceled by Close
	cancel     context.CancelFunc
	loops      sync.WaitGroup // tracks the leaderLoop, autopilotLoop and electLoop goroutines

	leadershipFailure *conditions.Condition // active while this node has won the election but cannot start acting as the leader
	autopilotFailure  *conditions.Condition // active if autopilot cannot apply a membership change

	bootstrapDigest atomic.Uint64 // hash of the voter list passed to Bootstrap; 0 before Bootstrap is called
	hasClusterID    atomic.Bool   // the cluster ID has been saved in the Raft log file
	leading         atomic.Bool   // this node is the leader and has applied all entries from earlier terms
	barrierTerm     atomic.Uint64 // Raft term of the most recently applied barrier entry
	leaderChanges   atomic.Uint64 // number of leader changes observed
	lastLeader      leadership    // the latest state with a leader; only leaderLoop uses it
	autopilot       autopilotState
	proposals       proposals
	registrations   *semaphore.Weighted // see BeginRemoval

	mu     sync.Mutex
	hints  map[string]string // guarded by mu; peer addresses that may be missing from the cluster state
	cid    string            // guarded by mu; the cluster ID, or "" if unknown
	closed bool              // guarded by mu; if true, new requests are rejected
	calls  sync.WaitGroup    // tracks requests in progress; a new request may call Add only before the Group is closed
}

// maxHints limits the number of peer addresses that are stored outside the cluster state.
const maxHints = 1024

// Open starts a member from the data in cfg.DataDir. A new member stays idle until
// Bootstrap is called or the leader adds the member to the group. If the data cannot be
// used, Open closes deps.Layer and returns an error such as ErrLocked, ErrOtherCluster or a
// *CorruptError.
func Open(ctx context.Context, cfg Config, deps Deps) (*Group, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if deps.Layer == nil {
		return nil, errors.New("placement: Deps.Layer is required")
	}
	g := newGroup(ctx, cfg, deps)
	if err := g.open(); err != nil {
		return nil, errors.Join(err, g.closePartial())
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
	g.leadershipFailure = g.log.New(conditions.Kind{Began: "this node was elected Raft leader but cannot establish leadership yet", Grace: conditions.DefaultGrace})
	g.autopilotFailure = g.log.New(conditions.Kind{Began: "autopilot cannot change the Raft membership", Grace: 3 * conditions.DefaultGrace})
	g.autopilot.turn = make(chan struct{}, 1)
	g.registrations = semaphore.NewWeighted(allRegistrations)
	for _, v := range cfg.Peers {
		g.hints[v.ID] = v.Addr
	}
	g.fsm.expectedCluster, g.fsm.onView, g.fsm.onClusterID = cfg.ClusterID, deps.OnView, g.saveClusterID
	g.ctx, g.cancel = context.WithCancel(context.WithoutCancel(ctx))
	g.streams = newStreams(deps.Layer, cfg.NodeID, g.log)
	g.streams.resolve, g.streams.cluster, g.streams.status = g.resolveAddrs, g.clusterID, g.status
	return g
}

// open opens the log and the snapshots, then starts raft.
func (g *Group) open() error {
	var err error
	if g.store, g.snaps, err = openDir(g.cfg.DataDir, newRaftLog(g.log)); err != nil {
		return err
	}
	if err := g.loadClusterID(); err != nil {
		return err
	}
	if err := writeCheckpoint(g.cfg.DataDir, g.store, g.snaps); err != nil {
		return err
	}
	logger := newRaftLog(g.log)
	g.transport = raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: g.streams, Logger: logger, MaxPool: 3, Timeout: g.cfg.TransportTimeout,
		MaxRPCsInFlight: 1, // pipelining can stall replication permanently; see cluster/DESIGN.md
	})
	g.heartbeats = heartbeatTransport{g.transport, g.cfg.LeaseTimeout, new(heartbeatGate), new(sync.Map)}
	stable := &patientStore{StableStore: g.store, streams: g.streams}
	if g.raft, err = raft.NewRaft(g.cfg.raftConfig(logger), g.fsm, g.store, stable, g.snaps, g.heartbeats); err != nil {
		return fmt.Errorf("placement: start raft in %s: %w", g.cfg.DataDir, err)
	}
	stable.isRunning.Store(true)
	g.streams.start() // must come after NewRaft, because answering a status request requires the raft instance
	return nil
}

// openDir opens the log and the snapshot store in dir, creating them if necessary.
func openDir(dir string, logger *raftLog) (*store, *raft.FileSnapshotStore, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, nil, fmt.Errorf("placement: create the Raft directory: %w", err)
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

// logFile is the name of the log file in DataDir. raft stores snapshots in the "snapshots"
// subdirectory.
const logFile = "raft.db"

// raftConfig converts c to a configuration for hashicorp/raft.
func (c Config) raftConfig(logger *raftLog) *raft.Config {
	r := raft.DefaultConfig()
	r.LocalID = raft.ServerID(c.NodeID)
	r.HeartbeatTimeout, r.ElectionTimeout = c.HeartbeatTimeout, c.ElectionTimeout
	r.LeaderLeaseTimeout, r.CommitTimeout = c.LeaseTimeout, c.CommitTimeout
	r.MaxAppendEntries = maxBatch
	r.BatchApplyCh = true // increases throughput for concurrent commands
	r.SnapshotInterval, r.SnapshotThreshold, r.TrailingLogs = c.SnapshotInterval, c.SnapshotThreshold, c.TrailingLogs
	r.ShutdownOnRemove = false // only Close stops the member
	r.NoLegacyTelemetry = true
	r.RestoreCommittedLogs = true // lets a restarted voter serve the last ring without a quorum
	r.Logger = logger
	return r
}

// loadClusterID reads the stored cluster ID and checks it against the configuration.
func (g *Group) loadClusterID() error {
	id, err := g.store.Get(clusterKey)
	if errors.Is(err, errNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	if g.cfg.ClusterID != "" && string(id) != g.cfg.ClusterID {
		return fmt.Errorf("%w: %s belongs to cluster %q, but the configured cluster is %q; correct the configuration, or move the directory elsewhere",
			ErrOtherCluster, g.cfg.DataDir, id, g.cfg.ClusterID)
	}
	g.cid = string(id)
	g.hasClusterID.Store(true)
	return nil
}

// saveClusterID records the cluster ID in memory and on disk. It runs on raft's goroutine.
func (g *Group) saveClusterID(id string) error {
	g.mu.Lock()
	g.cid = id
	g.mu.Unlock()
	if g.cfg.ClusterID != "" && id != g.cfg.ClusterID {
		g.log.Error("the cluster ID in the Raft log does not match the configured cluster ID", "cluster", id, "want", g.cfg.ClusterID)
	}
	if g.hasClusterID.Swap(true) {
		return nil // the cluster ID is already stored
	}
	return g.store.Set(clusterKey, []byte(id))
}

func (g *Group) clusterID() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.cid
}

// resolveAddrs returns the addresses to try for a voter. The address in the voter's record
// comes first, followed by the address from Config.Peers or AddVoter. The second address is
// needed if all voters restart with new addresses, because there is then no quorum to
// update the records.
func (g *Group) resolveAddrs(id string) (addrs []string, err error) {
	record := g.fsm.view.Load().Node(id).GetPeerAddr()
	g.mu.Lock()
	hinted := g.hints[id]
	g.mu.Unlock()
	if record != "" {
		addrs = append(addrs, record)
	}
	if hinted != "" && hinted != record {
		addrs = append(addrs, hinted)
	}
	if len(addrs) == 0 {
		return nil, fmt.Errorf("placement: the address of voter %s is unknown; register the node or list it in Config.Peers", id)
	}
	return addrs, nil
}

// AddHint records a peer address that may not be in the cluster state yet.
func (g *Group) AddHint(id, addr string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if _, known := g.hints[id]; known || len(g.hints) < maxHints { // if the map is full, the address is dropped and must come from the node's record instead
		g.hints[id] = addr
	}
}

// View returns the last state that this member applied. It never blocks and never returns
// nil. Without a quorum, the view does not change.
func (g *Group) View() *ring.View { return g.fsm.view.Load() }

// ClusterID returns the cluster ID, or "" if it is not known yet.
func (g *Group) ClusterID() string { return g.clusterID() }

// closePartial releases the resources of a Group that failed to open.
func (g *Group) closePartial() error {
	g.endLog()
	g.cancel()
	if g.transport != nil {
		_ = g.transport.Close() // also closes g.streams, but discards any error from doing so
	}
	err := g.streams.Close()
	if g.store != nil {
		err = errors.Join(err, g.store.Close())
	}
	return err
}

// Close stops the member. It first rejects new requests and waits for the requests in
// progress, unless ctx is done sooner. It then waits up to stopTimeout for raft to shut
// down. To hand over leadership, call TransferLeadership before Close. Calling Close again
// has no effect.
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
	err := g.transport.Close() // also closes g.streams, which aborts the RPCs that raft is waiting for
	ended := make(chan error, 1)
	go func() { // the select below waits for this goroutine unless raft hangs
		g.heartbeats.received.close()
		ended <- stopped.Error()
	}()
	select {
	case stopErr := <-ended:
		return errors.Join(err, stopErr, g.store.Close())
	case <-time.After(stopTimeout):
		return errors.Join(err, fmt.Errorf("placement: raft did not shut down within %v; its log stays open until the process exits", stopTimeout))
	}
}

// stopTimeout limits the wait for raft to shut down. Shutdown normally takes milliseconds
// once the connections are closed.
const stopTimeout = 10 * time.Second

// waitCalls waits for requests in progress. It must be called before raft is shut down,
// because some requests never complete after the shutdown.
func (g *Group) waitCalls(ctx context.Context) {
	done := make(chan struct{})
	go func() { // this goroutine always exits, because a leader without a quorum steps down and fails all pending requests
		defer close(done)
		g.calls.Wait()
	}()
	select {
	case <-done:
	case <-ctx.Done():
	}
}
