package embedded

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"net"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"hawser/proto/names"
	"hawser/proto/support/conditions"
)

// startTimeout is how long the listeners of the server may take. A
// start takes 30 ms when nothing is wrong; routes wait for their listener.
const startTimeout = 10 * time.Second

// Server is the NATS server inside a node. A nil *Server stands for an external
// one, which is always ready and never alone.
type Server struct {
	// Immutable after Start.
	cfg       Options
	log       *conditions.Log
	store     *store // nil without JetStream
	clustered bool
	secret    string   // of systemUser
	servers   *Servers // nil: it stands alone

	running atomic.Bool               // set once server may be used, and never reset
	server  *server.Server            // immutable once running is set
	lastLed atomic.Pointer[time.Time] // when JetStream last had a leader; nil: never

	disk disk

	expelling sync.Mutex // held by Expel
	rescued   time.Time  // guarded by expelling; the last call for an election

	mu      sync.Mutex   // held by start and Close
	reserve net.Listener // guarded by mu; the listener of Config.Listen, while the server is held
	waiting []*nats.Conn // guarded by mu; connections that were opened while it is held
	ended   bool         // guarded by mu
}

// Options are Config and what the server takes from its node.
type Options struct {
	Config
	NodeID string
	// User and Password, or Token, are what clients and the servers of the cluster
	// must present; all empty: nothing.
	User, Password, Token string
	// PeerTimeout is how long another server counts as up after it was heard.
	PeerTimeout time.Duration
}

// Start runs a server and returns when it listens and, where it is configured,
// JetStream is up. A held server only takes its address: see Admit.
func Start(ctx context.Context, cfg Options, log *conditions.Log) (*Server, error) {
	e := &Server{cfg: cfg, log: log, clustered: cfg.Cluster.Name != "", secret: rand.Text()}
	if cfg.JetStream {
		var err error
		if e.store, err = openStore(cfg.Config); err != nil {
			return nil, err
		}
	}
	if e.clustered {
		e.servers = newServers(cfg.NodeID, cfg.PeerTimeout)
	}
	begin := e.start
	if cfg.Held && e.clustered {
		begin = e.hold
	}
	if err := begin(ctx); err != nil {
		e.Close()
		return nil, err
	}
	return e, nil
}

// start runs the server, unless it runs already or was closed.
func (e *Server) start(ctx context.Context) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.ended || e.running.Load() {
		return nil
	}
	if e.reserve != nil { // its port may have been picked
		e.cfg.Listen = e.reserve.Addr().String()
		_ = e.reserve.Close()
		e.reserve = nil
	}
	s, err := e.run(ctx)
	if err != nil {
		stop(s)
		return err
	}
	e.server = s
	e.running.Store(true)
	for _, connection := range e.waiting {
		_ = connection.ForceReconnect() // a closed one needs none
	}
	e.waiting = nil
	return nil
}

// run makes a nats-server and starts it. One that is returned with an error is for
// the caller to shut down.
func (e *Server) run(ctx context.Context) (*server.Server, error) {
	options, err := serverOptions(e.cfg, e.store)
	if err != nil {
		return nil, err
	}
	var guard *authentication
	if e.clustered {
		guard = e.guard(options)
	}
	s, err := server.NewServer(options)
	if err != nil {
		return nil, fmt.Errorf("fabric: embedded NATS: %w", err)
	}
	if guard != nil {
		guard.server = s
	}
	lines := &serverLog{log: e.log}
	s.SetLoggerV2(diskLog{lines, &e.disk}, false, false, false)
	s.Start() // returns once the client listener is there, or failed
	if err := startError(e.cfg.Config, lines.firstFatal()); err != nil {
		return s, err
	}
	wait := startTimeout
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline))
	}
	if !s.ReadyForConnections(wait) {
		if err := startError(e.cfg.Config, lines.firstFatal()); err != nil {
			return s, err
		}
		return s, fmt.Errorf("fabric: embedded NATS did not listen within %v", wait)
	}
	if e.cfg.JetStream && !s.JetStreamEnabled() {
		return s, errors.New("fabric: embedded NATS started without JetStream; its log line says why")
	}
	return s, nil
}

// serverOptions translates cfg for nats-server.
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
		NoSigs:        true, // signals belong to the process
	}
	if options.ServerName == "" {
		options.ServerName = cfg.NodeID
	}
	if cfg.Advertise != "" {
		options.ClientAdvertise = net.JoinHostPort(cfg.Advertise, "0") // the port that it listens on
	}
	if st != nil {
		options.JetStream = true
		options.StoreDir = st.dir
		options.JetStreamMaxMemory = cfg.MaxMemoryBytes
		options.JetStreamMaxStore = cfg.MaxStoreBytes
		options.SyncInterval, options.SyncAlways = cfg.SyncInterval, cfg.SyncInterval == 0
	}
	if cfg.Cluster.Name == "" { // a lone server with a cluster block elects no JetStream leader
		return options, nil
	}
	options.Tags = []string{serverTag(options.ServerName)}
	return options, addCluster(options, cfg)
}

// addCluster adds the routes. Servers sign in to each other as clients do, so the
// URLs of routes get this node's own user.
func addCluster(options *server.Options, cfg Options) error {
	cluster := cfg.Cluster
	host, port, err := SplitListen(cluster.Listen)
	if err != nil {
		return fmt.Errorf("fabric: Embedded.Cluster.Listen: %w", err)
	}
	user, password := cfg.User, cfg.Password
	if cfg.Token != "" {
		user, password = cluster.Name, cfg.Token // routes know no tokens
	}
	options.Cluster = server.ClusterOpts{
		Name: cluster.Name, Host: host, Port: freePort(port), Advertise: cluster.Advertise, Username: user, Password: password,
		// A server learns of most others from a third one, and nats-server would try
		// to reach those only once more after a route breaks.
		ConnectRetries: math.MaxInt32,
	}
	for _, route := range cluster.Routes {
		u, err := url.Parse(route)
		if err != nil || u.Host == "" {
			return fmt.Errorf("fabric: Embedded.Cluster.Routes %q: want nats://host:port", names.Clip(route))
		}
		if user != "" && u.User == nil {
			u.User = url.UserPassword(user, password)
		}
		options.Routes = append(options.Routes, u)
	}
	return nil
}

// freePort translates "pick one" for nats-server, where 0 means 4222.
func freePort(port int) int {
	if port == 0 {
		return server.RANDOM_PORT
	}
	return port
}

// startError turns a fatal line of nats-server into an error that says what to do.
func startError(cfg Config, fatal string) error {
	switch {
	case fatal == "":
		return nil
	case strings.HasPrefix(fatal, "Error listening on port"):
		return fmt.Errorf("fabric: cannot listen on %s for NATS clients (%s): stop what listens there, set another nats.listen, or set nats.url to use the NATS server that is there", cfg.Listen, fatal)
	case strings.HasPrefix(fatal, "Error listening on router port"):
		return fmt.Errorf("fabric: cannot listen on %s for NATS routes (%s): set another cluster address", cfg.Cluster.Listen, fatal)
	}
	return fmt.Errorf("fabric: embedded NATS does not start: %s", fatal)
}

// Watch starts the goroutines that keep the server's streams working until ctx
// ends. loops joins them.
func (e *Server) Watch(ctx context.Context, loops *sync.WaitGroup, reader StreamReader) {
	if e == nil || e.store == nil {
		return
	}
	loops.Go(func() { e.diskLoop(ctx, reader) })
	if e.clustered {
		loops.Go(func() { e.companionLoop(ctx) })
	}
}

// Servers returns the servers of the cluster; nil: it stands alone.
func (e *Server) Servers() *Servers {
	if e == nil {
		return nil
	}
	return e.servers
}

// NATS returns the nats-server itself; nil while it is held.
func (e *Server) NATS() *server.Server {
	if !e.running.Load() {
		return nil
	}
	return e.server
}

// What nats-server has for a stream or a consumer: 3 or 4 alone, 5 to 7 with a Raft group.
const (
	aloneGoroutines     = 4
	clusteredGoroutines = 7
)

// Goroutines is about how many the server needs for its clients, and for their streams.
func (e *Server) Goroutines() int {
	if e == nil || !e.running.Load() {
		return 0
	}
	each := aloneGoroutines
	if e.clustered {
		each = clusteredGoroutines
	}
	kept := e.server.GlobalAccount().JetStreamUsage()
	return 2*e.server.NumClients() + each*(kept.Streams+kept.Consumers)
}

// Close stops the server, waits for it, and releases its store.
func (e *Server) Close() {
	if e == nil {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.ended = true
	if e.reserve != nil {
		_ = e.reserve.Close()
	}
	stop(e.server)
	if e.store != nil {
		e.store.release()
	}
}

// Ready is nil while the server serves, streams included, and hears a majority of
// its cluster.
func (e *Server) Ready(now time.Time) error {
	if err := e.works(now); err != nil {
		return err
	}
	return e.hearsMajority(now)
}

// works is nil while the server itself serves.
func (e *Server) works(now time.Time) error {
	switch {
	case e == nil:
		return nil
	case !e.running.Load():
		return ErrHeld
	case !e.server.Running():
		return errors.New("embedded NATS has stopped; restart the node")
	case e.store == nil:
		return nil
	case !e.server.JetStreamEnabled() && e.disk.full.Load():
		if e.clustered { // other servers may have the streams: see Fabric.Halted
			return nil
		}
		return ErrDiskFull
	case !e.server.JetStreamEnabled():
		return errors.New("embedded NATS: JetStream is off, most often for a full or failing disk; its log line says why")
	case e.clustered && !e.led(now) && !e.hearsQuorum(now):
		return errors.New("embedded NATS: forming: no JetStream leader yet; are most of the cluster's nodes up?")
	}
	return nil
}

// leaderlessMost is how long JetStream may be without a leader once it had one.
// Only making or changing a stream needs it, and the death of the server that
// leads is noticed after 4 to 9 s (nats-server's election timeout).
const leaderlessMost = 15 * time.Second

// led reports whether JetStream has a leader, or had one just now.
func (e *Server) led(now time.Time) bool {
	if inStep(e.server) {
		e.lastLed.Store(&now)
		return true
	}
	last := e.lastLed.Load()
	return last != nil && now.Sub(*last) < leaderlessMost
}

// hearsQuorum reports whether JetStream had a leader and enough servers are heard to elect one. If
// it has none in that case, this server is not cut off: JetStream is off on the others, for example
// because their disks are full, and channels without history still work.
func (e *Server) hearsQuorum(now time.Time) bool {
	if e.lastLed.Load() == nil {
		return false
	}
	heard, _ := e.servers.Count(now)
	group := e.Group(nil)
	return group != nil && heard >= group.Quorum
}

// inStep reports whether JetStream has a leader, and the server follows it.
// JetStreamIsCurrent is the wrong question: it is false while a change is being
// written, and true for a server that has lost sight of the others.
func inStep(s *server.Server) bool {
	return s.Healthz(&server.HealthzOptions{JSMetaOnly: true}).Status == "ok"
}

// ownInterests is how many subscriptions of ours match a direct message: the
// lane's wildcard and the arbiter's.
const ownInterests = 2

// IsAlone reports whether only this node subscribes to subject, so that it may
// answer "gone" at once. It counts the server's subscriptions, as other nodes may be
// clients of it. A program that subscribes to everything makes it false, and the
// answer then takes Config.GoneDelay.
func (e *Server) IsAlone(subject string) bool {
	return e != nil && !e.clustered && e.server.GlobalAccount().Interest(subject) <= ownInterests
}
