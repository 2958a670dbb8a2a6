package embedded

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"net"
	"net/url"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/embedded/private"
	"hawser/cluster/fabric/gate"
	"hawser/cluster/fabric/status"
	"hawser/proto/names"
	"hawser/proto/support/conditions"
)

// startTimeout is how long to wait for the server's client and route listeners. A normal
// start takes only milliseconds.
const startTimeout = 10 * time.Second

// Server is the NATS server embedded in a node. A nil *Server represents an external
// server, or that of a core node. On a nil *Server, Ready returns nil and IsAlone returns false.
type Server struct {
	// Immutable after Start.
	cfg       Options
	log       *conditions.Log
	store     *store // nil if JetStream is disabled
	clustered bool
	secret    string   // password of systemUser
	servers   *Servers // nil in standalone mode
	// closedRoutes wakes ElectionLoop when a route closes. It has capacity 1, and is never closed.
	closedRoutes chan struct{}

	running    atomic.Bool                       // set when the server becomes usable; never cleared
	server     *server.Server                    // immutable after the server has started
	addr       net.Addr                          // of the server's own client listener; immutable after the server has started
	listener   net.Listener                      // bound to addr; immutable after the server has started
	refusing   atomic.Bool                       // set when RefuseConnections closes listener; never cleared
	gates      gates                             // immutable after the server has started
	lastLeader atomic.Pointer[time.Time]         // when JetStream last had a leader, or nil
	lastMeta   atomic.Pointer[server.RaftzGroup] // the last result of describeMeta, or nil

	disk   disk
	intake intake
	resets routeResets

	durability durability
	witness    witness

	removalMu  sync.Mutex // serializes server removals
	lastRescue time.Time  // time of the last forced election; guarded by removalMu
	// lastRemoved is the peer ID of the last server that this node has removed, until Readmit takes it.
	lastRemoved atomic.Pointer[string]

	mu           sync.Mutex   // locked during calls to start and Close
	reservedPort net.Listener // keeps the NATS port bound until Admit is called; guarded by mu
	ended        bool         // true once Close has been called; guarded by mu
}

// Options combines Config with settings from the node.
type Options struct {
	Config
	NodeID string
	// Prefix is the first token of the node's subjects. If it is empty, no replica is judged or read.
	Prefix string
	// User and Password, or Token, are the credentials that NATS connections and cluster peers must
	// present. If all are empty, no authentication is required.
	User, Password, Token string
	// PeerTimeout is how long another server is considered up after its last peer heartbeat.
	PeerTimeout time.Duration
	// HoldsBackends makes the server delay the logins of backends until SetAccepting is called.
	HoldsBackends bool
}

// Start starts a server. It returns once the server is listening and JetStream, if enabled,
// is running. If Config.Held is set, Start only reserves the NATS port, and Admit starts
// the server later.
func Start(ctx context.Context, cfg Options, log *conditions.Log) (*Server, error) {
	e := &Server{cfg: cfg, log: log, clustered: cfg.Cluster.Name != "", secret: rand.Text()}
	e.closedRoutes, e.witness.kick = make(chan struct{}, 1), make(chan struct{}, 1)
	e.witness.syncRequests = make(chan *nats.Msg, maxSyncRequests)
	e.disk.probe = cfg.Disk
	err := private.Check()
	if err != nil {
		return nil, err
	}
	e.SetAccepting(!cfg.HoldsBackends)
	if cfg.JetStream {
		if err = convertStore(ctx, cfg, log); err != nil {
			return nil, err
		}
		if e.store, err = openStore(cfg.Config); err != nil {
			return nil, err
		}
		e.openDurability()
		if err := e.rebuildIndexes(); err != nil {
			log.Error(reindexFailedMessage, "err", err) // a node must start on a full disk
		}
	}
	if e.clustered {
		e.servers = NewServers(cfg.NodeID, cfg.PeerTimeout)
	}
	begin := e.start
	if cfg.Held && e.clustered {
		begin = e.reservePort
	}
	if err := begin(ctx); err != nil {
		e.Close()
		return nil, err
	}
	return e, nil
}

// start starts the server, unless it is already running or has been closed.
func (e *Server) start(ctx context.Context) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.ended || e.running.Load() {
		return nil
	}
	if e.reservedPort != nil { // reuse the port, which may have been chosen automatically
		e.cfg.Listen = e.reservedPort.Addr().String()
		_ = e.reservedPort.Close()
		e.reservedPort = nil
	}
	if err := e.found(ctx); err != nil {
		return err
	}
	if err := e.ensureRoute(); err != nil {
		return err
	}
	s, err := e.run(ctx)
	if err != nil {
		e.witness.close()
		stopServer(s)
		e.gates.close()
		return err
	}
	e.gates.serve(s, e.cfg.Network)
	e.server, e.addr, e.listener = s, s.Addr(), clientListener(s)
	e.running.Store(true)
	e.startSole(ctx)
	return nil
}

// run creates and starts a nats-server. If it returns both a server and an error, the
// caller must shut the server down.
func (e *Server) run(ctx context.Context) (*server.Server, error) {
	options, err := serverOptions(e.cfg, e.store)
	if err != nil {
		return nil, err
	}
	if err := e.openGates(ctx, options); err != nil {
		return nil, err
	}
	guard := e.installAuthentication(options)
	s, err := server.NewServer(options)
	if err != nil {
		return nil, fmt.Errorf("fabric: embedded NATS: %w", err)
	}
	guard.server = s
	lines := &serverLog{
		log:                 e.log,
		needsNoRoute:        e.needsNoRoute,
		hasConfiguredRoutes: !e.cfg.Cluster.Discovered,
		closedRoutes:        e.closedRoutes,
	}
	s.SetLoggerV2(diskLog{lines, &e.disk, &e.witness}, false, false, false)
	e.disk.startedAt.Store(time.Now().UnixNano())
	s.Start() // returns when the client listener has started or failed
	if err := startError(e.cfg.Config, lines.firstFatal()); err != nil {
		return s, err
	}
	if err := e.openWitness(s); err != nil {
		return s, cmp.Or(startError(e.cfg.Config, lines.firstFatal()), err)
	}
	wait := startTimeout
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline))
	}
	if !s.ReadyForConnections(wait) {
		if err := startError(e.cfg.Config, lines.firstFatal()); err != nil {
			return s, err
		}
		return s, fmt.Errorf("fabric: embedded NATS did not start listening within %v", wait)
	}
	e.disk.config = s.JetStreamConfig()
	if e.cfg.JetStream && !s.JetStreamEnabled() {
		return s, errors.New(
			"fabric: embedded NATS started without JetStream; see the preceding log messages for the cause",
		)
	}
	return s, checkRunningTypes(s)
}

// serverOptions converts cfg to nats-server options.
func serverOptions(cfg Options, st *store) (*server.Options, error) {
	host, port, err := SplitListen(cfg.Listen)
	if err != nil {
		return nil, fmt.Errorf("fabric: Embedded.Listen: %w", err)
	}
	options := &server.Options{
		ServerName:    cfg.ServerName,
		Host:          host,
		Port:          freePort(port),
		Username:      cfg.User,
		Password:      cfg.Password,
		Authorization: cfg.Token,
		NoSigs:        true, // hawser handles signals itself
		// Each connection has its own cache of matched subjects. The shared cache behind it
		// holds only 1,024 subjects, and every unique reply subject evicts one of them.
		NoSublistCache: true,
		// nats-server allows 2s for a login by default. A TLS handshake or an overloaded node can take longer.
		AuthTimeout: gate.HandshakeTimeout.Seconds(),
	}
	if options.ServerName == "" {
		options.ServerName = cfg.NodeID
	}
	if cfg.Advertise != "" {
		options.ClientAdvertise = net.JoinHostPort(cfg.Advertise, "0") // port 0 advertises the listening port
	}
	if st != nil {
		options.JetStream = true
		options.StoreDir = st.dir
		options.JetStreamMaxMemory = cfg.MaxMemoryBytes
		options.JetStreamMaxStore = cfg.MaxStoreBytes
		options.SyncInterval, options.SyncAlways = max(cfg.SyncInterval, serverSyncInterval), cfg.SyncInterval == 0
	}
	if cfg.Cluster.Name == "" {
		return options, nil
	}
	options.Tags = []string{serverTag(options.ServerName)}
	return options, addCluster(options, cfg)
}

// addCluster adds the cluster settings to options. Unless TLS is required, servers authenticate
// to each other with the same credentials as other connections, which are added to the route URLs.
func addCluster(options *server.Options, cfg Options) error {
	cluster := cfg.Cluster
	host, port, err := SplitListen(cluster.Listen)
	if err != nil {
		return fmt.Errorf("fabric: Embedded.Cluster.Listen: %w", err)
	}
	user, password := cfg.User, cfg.Password
	if cfg.Token != "" {
		user, password = cluster.Name, cfg.Token // routes do not support tokens
	}
	options.Cluster = server.ClusterOpts{
		Name:      cluster.Name,
		Host:      host,
		Port:      freePort(port),
		Advertise: cluster.Advertise,
		Username:  user,
		Password:  password,
		// Most routes are discovered through another server. By default, nats-server
		// retries such a route only once after it breaks.
		ConnectRetries: math.MaxInt32,
	}
	cfg.TLS.requireOn(&options.Cluster)
	for _, route := range cluster.Routes {
		u, err := url.Parse(route)
		if err != nil || u.Host == "" {
			return fmt.Errorf("fabric: Embedded.Cluster.Routes %q: must have the form nats://host:port",
				names.Clip(route))
		}
		if options.Cluster.Username != "" && u.User == nil {
			u.User = url.UserPassword(user, password)
		}
		options.Routes = append(options.Routes, u)
	}
	return nil
}

// freePort converts port 0 to the value that makes nats-server choose a free port.
// nats-server itself treats 0 as 4222.
func freePort(port int) int {
	if port == 0 {
		return server.RANDOM_PORT
	}
	return port
}

// startError converts a fatal log line from nats-server to an error with advice for the
// operator.
func startError(cfg Config, fatal string) error {
	switch {
	case fatal == "":
		return nil
	case strings.HasPrefix(fatal, "Error listening on port"):
		return fmt.Errorf("fabric: cannot listen on %s for NATS clients (%s); change nats.listen, "+
			"or set nats.url to use a NATS server that is already running at that address", cfg.Listen, fatal)
	case strings.HasPrefix(fatal, "Error listening on router port"):
		return fmt.Errorf(
			"fabric: cannot listen on %s for connections from other NATS servers (%s); change nats.cluster_listen",
			cfg.Cluster.Listen, fatal)
	case strings.Contains(fatal, "snapshot corrupt"):
		return fmt.Errorf("fabric: the NATS store is damaged (%s); if the other core nodes are running, remove %s "+
			"and start this node again, which copies their streams; otherwise, restore a backup",
			fatal, filepath.Join(cfg.StoreDir, dirCluster))
	}
	return fmt.Errorf("fabric: embedded NATS failed to start: %s", fatal)
}

// Watch starts the goroutines that keep JetStream working, and adds them to the given
// WaitGroup. They run until ctx is canceled.
func (e *Server) Watch(ctx context.Context, loops *sync.WaitGroup, reader StreamReader) {
	if e == nil || e.store == nil {
		return
	}
	loops.Go(func() { e.diskLoop(ctx, reader) })
	loops.Go(func() { e.syncLoop(ctx) })
	loops.Go(func() { e.syncRequestLoop(ctx, newSyncer(e.store.dir)) })
	loops.Go(func() { e.cacheLoop(ctx) })
	loops.Go(func() { e.witnessLoop(ctx) })
	if e.clustered {
		loops.Go(func() { e.companionLoop(ctx) })
		loops.Go(func() { e.firstElectionLoop(ctx) })
	}
}

// Servers returns the tracker of the servers' peer heartbeats, or nil if NATS is
// standalone or external.
func (e *Server) Servers() *Servers {
	if e == nil {
		return nil
	}
	return e.servers
}

// NATS returns the underlying nats-server, or nil if Admit has not started it yet.
func (e *Server) NATS() *server.Server {
	if !e.running.Load() {
		return nil
	}
	return e.server
}

// The maximum number of goroutines per stream or consumer. nats-server runs 3 or 4 in standalone mode, and 5 to 7
// with a Raft group. Each stream also has a replicaLoop.
const (
	aloneGoroutines     = 5
	clusteredGoroutines = 8
)

// Goroutines estimates the number of goroutines that the server uses for its connections,
// streams and consumers.
func (e *Server) Goroutines() int {
	if e == nil || !e.running.Load() {
		return 0
	}
	each := aloneGoroutines
	if e.clustered {
		each = clusteredGoroutines
	}
	kept := e.server.GlobalAccount().JetStreamUsage()
	gated := 0
	if e.gates.clients != nil {
		gated = e.server.NumClients() + e.server.NumRoutes()
	}
	return 2*(e.server.NumClients()+gated) + each*(kept.Streams+kept.Consumers)
}

// Close stops the server, waits for it to exit, and unlocks its store.
func (e *Server) Close() {
	if e == nil {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.ended = true
	e.gates.refuseClients()
	e.intake.close()
	if e.reservedPort != nil {
		_ = e.reservedPort.Close()
	}
	e.witness.examineAll() // the next process compares its replicas with these counts
	e.witness.close()
	stopServer(e.server)
	e.disk.suspension.await()
	e.gates.close()
	if e.store != nil {
		e.discardSuspectIndexes()
		e.closeDurability()
		e.store.release()
	}
}

// Ready returns nil if the server and JetStream are both working, and a majority of the
// cluster's servers are reachable. It does not wait for a stalled disk.
func (e *Server) Ready(now time.Time) error {
	if err := e.checkHealth(now); err != nil {
		return err
	}
	return e.checkMajority(now)
}

// checkHealth returns nil if this server itself is working.
func (e *Server) checkHealth(now time.Time) error {
	switch {
	case e == nil:
		return nil
	case !e.running.Load():
		return status.ErrHeld
	case !e.server.Running():
		return errors.New("embedded NATS has stopped; restart the node")
	case e.store == nil, e.disk.repairs.isRunning.Load():
		return nil
	case !e.server.JetStreamEnabled() && e.disk.halted.Load():
		if e.clustered { // other servers may store replicas; see Fabric.Halted
			return nil
		}
		return e.disk.outage.Load()
	case !e.server.JetStreamEnabled():
		return errors.New("embedded NATS: JetStream has stopped, usually because of a full or failing disk; " +
			"see the log for the cause")
	case e.clustered && !e.hadLeaderRecently(now) && !e.canReachQuorum(now):
		return errors.New(
			"embedded NATS: no JetStream leader yet; check that a majority of the cluster's nodes are running",
		)
	}
	return nil
}

// maxLeaderless is how long JetStream may be without a leader before the node reports that
// it is not ready. The leader is needed only to create or update streams. nats-server takes
// 4s to 9s to detect that the leader has failed.
const maxLeaderless = 15 * time.Second

// hadLeaderRecently reports whether JetStream has had a leader within maxLeaderless.
func (e *Server) hadLeaderRecently(now time.Time) bool {
	if e.knowsLeader() {
		e.lastLeader.Store(&now)
		return true
	}
	last := e.lastLeader.Load()
	return last != nil && now.Sub(*last) < maxLeaderless
}

// knowsLeader reports whether JetStream has a leader. Once it has caught up with the first one, the check takes no lock
// that a stalled disk could hold.
func (e *Server) knowsLeader() bool {
	if e.lastLeader.Load() == nil {
		return followsLeader(e.server)
	}
	meta := raftGroups(e.server)[metaGroup]
	return meta != nil && !meta.Leaderless()
}

// canReachQuorum reports whether enough servers are sending peer heartbeats to elect a JetStream
// leader. It returns false if JetStream has never had a leader.
//
// If the result is true but there is no leader, the cause cannot be a network partition.
// JetStream must have stopped on the other servers, for example because their disks are
// full. Channels without history still work in that case.
func (e *Server) canReachQuorum(now time.Time) bool {
	if e.lastLeader.Load() == nil {
		return false
	}
	heard, _ := e.servers.Count(now)
	group := e.Group(nil)
	return group != nil && heard >= group.Quorum
}

// followsLeader reports whether JetStream has a leader and this server is in contact with
// that leader. JetStreamIsCurrent is unsuitable for this check, because it returns false
// while a change is being written and returns true on a partitioned server.
func followsLeader(s *server.Server) bool {
	return s.Healthz(&server.HealthzOptions{JSMetaOnly: true}).Status == "ok"
}

// IsAlone reports whether this node is the only subscriber to subject. If so, the node can
// report immediately that a recipient is not connected ("gone"). IsAlone counts the
// server's subscriptions, because other nodes may be using the server too. If
// another program subscribes with a matching wildcard, IsAlone returns false, and the
// response is delayed by fabric.Config.GoneDelay.
func (e *Server) IsAlone(subject string) bool {
	if e == nil || !e.running.Load() {
		return false
	}
	interests := e.server.GlobalAccount().Interest(subject)
	if !e.clustered {
		return interests <= 2 // the node's second subscription is for the queue group of the arbiters
	}
	return interests <= 1 && e.IsSole() // IsSole is slow, and another node normally subscribes
}

// Interest counts the subscriptions that match a subject. Those that another server has with the same
// subject count as one. It returns 0 unless the server is running in a cluster.
func (e *Server) Interest(subject string) int {
	if e == nil || !e.running.Load() || !e.clustered {
		return 0
	}
	return countSubscriptions(e.server.GlobalAccount(), subject)
}
