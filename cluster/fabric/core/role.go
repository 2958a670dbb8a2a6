package core

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/embedded"
	natsgate "hawser/cluster/fabric/gate"
	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/peers"
	"hawser/cluster/fabric/streams"
	"hawser/cluster/fabric/uplink"
	pausev1 "hawser/proto/support/pause/v1"
	"hawser/proto/support/ticks"
)

// rolePoll is how often a change of the role checks the conditions that it waits for.
const rolePoll = 20 * time.Millisecond

// A Role determines how a node uses the embedded servers. See Manager.BecomeCore and Manager.BecomeClient.
type Role int

const (
	// Core runs a server, and connects the NATS connections directly to it.
	Core Role = iota
	// Mesh runs a server, but keeps the NATS connections movable because the node is likely to become a client node.
	Mesh
	// Client uses the server of a core node.
	Client
)

// Peers connects a Manager to the node's peer heartbeats.
type Peers interface {
	embedded.Failures
	State() *peers.State
	// Err returns nil while the node accepts publications without history.
	Err() error
	// Observe brings the State up to date, and Wake has that done soon.
	Observe()
	Wake()
	// Announce sends a peer heartbeat, and waits until the core nodes have received it.
	Announce(context.Context)
}

// Users are the other parts of the fabric that depend on the node's own server.
type Users interface {
	// OwnerOf and Measure are the arguments of embedded.Server.StorageLoop.
	OwnerOf(stream string) string
	Measure(*embedded.Storage, time.Time)
	// ForgetLocal is called when the server has stopped.
	ForgetLocal()
	// Serve runs from the moment when a server is running until ctx is done.
	Serve(ctx context.Context)
	// Drain completes the work of the backends, which have been disconnected from a server that is about to stop.
	Drain(context.Context)
}

// Config configures a Manager.
type Config struct {
	Endpoint  *bus.Endpoint
	Interests *bus.InterestCount
	History   *history.History // nil if no channel can have a stream
	Peers     Peers
	Users     Users
	Ready     func() error // returns nil while the node can deliver messages
	Logger    *slog.Logger

	Role        Role
	IsClustered bool
	Server      embedded.Options
	Inherited   *pausev1.Server // see Manager.Export
	// Interval and Timeout are those of the peer heartbeats.
	Interval, Timeout time.Duration
}

// A Manager holds what differs between a core node and a client node. It is safe for concurrent use.
type Manager struct {
	// Immutable after Open.
	ctx      context.Context
	cfg      Config
	endpoint *bus.Endpoint
	uplink   *uplink.Uplink // nil if NATS is external

	loops sync.WaitGroup // tracks coreLoop and groupLoop

	cluster        atomic.Pointer[Cluster]        // nil until Attach is called
	host           atomic.Pointer[uplink.Host]    // nil until Attach is called
	isStranded     atomic.Bool                    // see IsStranded
	turnsAwayUntil atomic.Int64                   // in nanoseconds since Endpoint.Start
	avoidance      atomic.Pointer[avoidance]      // nil until Avoid is called
	group          atomic.Pointer[embedded.Group] // on a client node, as last reported by a core node

	server  atomic.Value                     // holds a *embedded.Server, which is nil on a client node; see ServerOf
	tracker atomic.Pointer[embedded.Servers] // nil unless the servers are embedded and clustered
	front   atomic.Pointer[natsgate.Clients] // the NATS port of a client node; nil on a core node
	// isClient is what the peer heartbeats announce. While the role changes, a client node can still have a server.
	isClient atomic.Bool
	// isChanging is true while the server must serve neither backends nor other nodes because of a change.
	isChanging atomic.Bool
	// isDirect is true if new NATS connections go straight to the node's own server, and therefore cannot be moved.
	isDirect atomic.Bool

	// changeMu is held during a change of the role, and while the uplink moves.
	changeMu      sync.Mutex
	listen        string // the address of the NATS port, with the chosen port; guarded by changeMu
	stopServer    func() // stops the loops of the server; guarded by changeMu
	stopAnswering func() // stops answering barriers; guarded by changeMu

	mu      sync.Mutex
	waiting []*nats.Conn // connections that were opened before a server was available; guarded by mu
}

// New returns a Manager without a server. Its work ends with ctx.
func New(ctx context.Context, cfg Config) *Manager {
	return &Manager{ctx: ctx, cfg: cfg, endpoint: cfg.Endpoint}
}

// ServerOf returns the embedded server, or nil if NATS is external or this node is a client node.
//
// No field or method of Manager may mention embedded.Server. Otherwise, every package that uses a
// Manager compiles the generic code of nats-server again (go.dev/issue/56718).
func ServerOf(m *Manager) *embedded.Server {
	server, _ := m.server.Load().(*embedded.Server)
	return server
}

// IsUp reports whether a node's embedded server is sending peer heartbeats. See embedded.Servers.IsUp.
func (m *Manager) IsUp(node string) (up, known bool) { return m.tracker.Load().IsUp(node) }

// IsClient reports whether this node uses the NATS server of a core node instead of running one.
func (m *Manager) IsClient() bool { return m.isClient.Load() }

// HasRole reports whether the node has the given role, and no change is incomplete.
func (m *Manager) HasRole(isClient bool) bool {
	return m.IsClient() == isClient && !m.isChanging.Load()
}

// IsChanging reports whether the server must serve neither backends nor other nodes, because it is joining or leaving.
func (m *Manager) IsChanging() bool { return m.isChanging.Load() }

// Open starts the embedded server, or the NATS port of a client node. It must not be called if NATS is external.
func (m *Manager) Open(ctx context.Context) error {
	m.uplink = m.newUplink()
	options := m.cfg.Server.KeepPort(m.cfg.Inherited)
	m.listen = options.Listen
	if m.cfg.Role == Client {
		m.isClient.Store(true)
		m.tracker.Store(embedded.NewServers(m.endpoint.Node, m.cfg.Timeout))
		return m.openFront(ctx)
	}
	server, err := embedded.Start(ctx, options, m.endpoint.Log)
	if err != nil {
		return err
	}
	m.server.Store(server)
	m.tracker.Store(server.Servers())
	m.isDirect.Store(m.cfg.Role == Core)
	server.Inherit(ctx, m.cfg.Inherited, streams.Prefix(m.endpoint.Prefix))
	return m.mapBypass()
}

// mapBypass installs the mapping that bus.Subjects.Bypass relies on. It does nothing while the server is held.
func (m *Manager) mapBypass() error {
	if m.Held() {
		return nil
	}
	return ServerOf(m).Map(m.endpoint.Subjects.Send+">", m.endpoint.Subjects.Public+">")
}

// Bypass returns the subject on which this node must publish a message. See bus.Subjects.Bypass.
func (m *Manager) Bypass(subject string) string {
	if m.uplink == nil {
		return subject
	}
	return m.endpoint.Subjects.Bypass(subject)
}

// Run starts the loops. It must be called after the NATS connections have been opened.
func (m *Manager) Run() {
	m.watchServer()
	if m.cfg.IsClustered {
		m.loops.Go(func() { m.coreLoop(m.ctx) })
		m.loops.Go(func() { m.groupLoop(m.ctx) })
	}
}

// openFront opens the NATS port of a client node, which passes backends on to the core node.
func (m *Manager) openFront(ctx context.Context) error {
	socket, err := m.cfg.Server.Network.Bind(ctx, m.listen)
	if err != nil {
		return fmt.Errorf("fabric: cannot listen on %s for NATS clients; change nats.listen: %w", m.listen, err)
	}
	m.listen = socket.Addr().String()
	cfg := m.cfg.Server.TLS.Clients
	cfg.User, cfg.Password, cfg.Token = m.cfg.Server.User, m.cfg.Server.Password, m.cfg.Server.Token
	front := natsgate.NewClients(socket, cfg, m.endpoint.Log)
	front.Serve(m.dialForBackend)
	m.front.Store(front)
	return nil
}

// watchServer starts the loops of the embedded server, if there is one. The caller must hold changeMu,
// unless the fabric is still opening.
func (m *Manager) watchServer() {
	server := ServerOf(m)
	ctx, cancel := context.WithCancel(m.ctx)
	var loops sync.WaitGroup
	server.Watch(ctx, &loops, m.cfg.History)
	loops.Go(func() { server.StorageLoop(ctx, m.cfg.Users.OwnerOf, m.cfg.Users.Measure) })
	loops.Go(func() { server.ElectionLoop(ctx, m.cfg.Peers) })
	loops.Go(func() {
		if server != nil && ticks.Await(ctx, rolePoll, func() bool { return !server.IsHeld() }) == nil {
			m.cfg.Users.Serve(ctx)
		}
	})
	m.stopServer = func() {
		cancel()
		loops.Wait()
	}
}

// AnswerBarriers starts answering the barriers of other nodes, unless this node is a client node. It must be called
// when the NATS connections have been opened.
func (m *Manager) AnswerBarriers() error {
	if m.IsClient() {
		return nil
	}
	return m.answerBarriers()
}

// answerBarriers requires changeMu, unless the fabric is still opening.
func (m *Manager) answerBarriers() (err error) {
	if m.stopAnswering == nil {
		m.stopAnswering, err = m.endpoint.Barrier.Serve()
	}
	return err
}

// Stop waits for the loops, and for a change of the role to end. The context must have been canceled.
func (m *Manager) Stop() {
	m.loops.Wait()
	m.changeMu.Lock()
	defer m.changeMu.Unlock()
	if m.stopServer != nil {
		m.stopServer()
	}
}

// Close closes the server or the NATS port.
func (m *Manager) Close() {
	ServerOf(m).Close()
	m.host.Load().Close()
	if front := m.front.Load(); front != nil {
		front.Close()
	}
}

// Export returns the state for Config.Inherited.
func (m *Manager) Export(ctx context.Context) *pausev1.Server {
	if front := m.front.Load(); front != nil {
		return &pausev1.Server{Port: uint32(front.Addr().Port)}
	}
	return ServerOf(m).Export(ctx)
}

// lockRole begins a change of the role. The returned context ends when the fabric closes.
func (m *Manager) lockRole(ctx context.Context) (_ context.Context, unlock func(), err error) {
	if !m.cfg.IsClustered {
		return nil, nil, errors.New("fabric: only a node with a clustered embedded NATS server can change its role")
	}
	m.changeMu.Lock()
	if m.ctx.Err() != nil {
		m.changeMu.Unlock()
		return nil, nil, context.Cause(m.ctx)
	}
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(m.ctx, cancel)
	return ctx, func() { stop(); cancel(); m.changeMu.Unlock() }, nil
}

// BecomeCore starts the embedded server, lets it join the server of the given member, and moves the node's
// NATS connections to it without losing a message. It may be called again after an error.
func (m *Manager) BecomeCore(ctx context.Context, member string, routes []string) error {
	ctx, unlock, err := m.lockRole(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	m.isChanging.Store(true)
	if ServerOf(m) == nil {
		if err := m.startServer(ctx, member, routes); err != nil {
			return err
		}
	}
	if err := m.answerBarriers(); err != nil {
		return err
	}
	m.isClient.Store(false)
	m.cfg.Peers.Wake()
	// All other nodes must wait for this server to know their subscriptions before anything is published through it.
	announced := time.Now().Add(m.cfg.Timeout)
	isAnnounced := func() bool {
		err = ServerOf(m).Ready(time.Now())
		return err == nil && time.Now().After(announced)
	}
	if ticks.Await(ctx, rolePoll, isAnnounced) != nil {
		return errors.Join(err, context.Cause(ctx))
	}
	if !m.isDirect.Load() {
		if err := m.uplink.Move(ctx, m.endpoint.Node); err != nil {
			return err
		}
	}
	m.isChanging.Store(false)
	m.cfg.Peers.Wake()
	return nil
}

// startServer replaces the NATS port of a client node with an embedded server.
func (m *Manager) startServer(ctx context.Context, member string, routes []string) error {
	if front := m.front.Swap(nil); front != nil {
		front.Close()
	}
	options := m.cfg.Server
	options.Listen, options.Held, options.Alone = m.listen, true, false
	server, err := embedded.Start(ctx, options, m.endpoint.Log)
	if err == nil {
		err = server.Follow(member)
	}
	if err == nil {
		err = server.Admit(ctx, routes)
	}
	if err != nil {
		server.Close()
		return errors.Join(err, m.openFront(ctx))
	}
	m.server.Store(server)
	m.tracker.Store(server.Servers())
	m.watchServer()
	return m.mapBypass()
}

var errHasReplicas = errors.New("this node's NATS server still stores replicas of streams")

// BecomeClient moves the node's NATS connections to a core node and stops the embedded server. Connections that were opened
// in the role Core cannot be moved, so they reconnect, and their subscribers are told. BecomeClient fails while
// the server stores a replica, and may be called again after an error.
func (m *Manager) BecomeClient(ctx context.Context) error {
	ctx, unlock, err := m.lockRole(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	if server := ServerOf(m); server != nil {
		if err := m.vacateServer(ctx); err != nil {
			return err
		}
		m.listen = server.Listen()
		m.isDirect.Store(false)
		m.server.Store((*embedded.Server)(nil))
		m.stopServer()
		server.Close()
		m.cfg.Users.ForgetLocal()
	}
	if stop := m.stopAnswering; stop != nil {
		stop()
		m.stopAnswering = nil
	}
	m.isClient.Store(true)
	m.retryLinks()
	if m.front.Load() == nil {
		if err := m.openFront(ctx); err != nil {
			return err
		}
	}
	m.isChanging.Store(false)
	return nil
}

// vacateServer takes all users away from the embedded server, and tells the other nodes that it will stop.
func (m *Manager) vacateServer(ctx context.Context) error {
	server := ServerOf(m)
	if server.IsHeld() {
		m.isChanging.Store(true)
		m.isClient.Store(true)
		return nil
	}
	if has, err := server.HasReplicas(); err != nil {
		return err
	} else if has {
		return errHasReplicas
	}
	m.isChanging.Store(true)
	m.cfg.Peers.Observe()
	m.HandOffClients(ctx)
	stepDown, cancel := context.WithTimeout(ctx, m.cfg.Timeout)
	defer cancel()
	_ = server.StepDown(stepDown)  // otherwise the other servers elect a leader
	_, _ = server.ReleaseClients() // otherwise they are disconnected when the server stops
	m.cfg.Users.Drain(ctx)
	if !m.isDirect.Load() {
		target := m.findOpenCore(m.cfg.Peers.State())
		if target == "" {
			return errors.New("no other core node is available")
		}
		if err := m.move(ctx, target); err != nil {
			return err
		}
	}
	m.isClient.Store(true)
	m.cfg.Peers.Announce(ctx)
	return nil
}

// Held reports whether the start of the embedded server is being delayed until Admit is
// called.
func (m *Manager) Held() bool { return ServerOf(m).IsHeld() }

// Admit starts the embedded server if its start was delayed by Config.Server.Held.
// Otherwise it does nothing. The given routes are added to the routes in
// Config.Server.Cluster. Admit may be called again after an error.
func (m *Manager) Admit(ctx context.Context, routes ...string) error {
	if !m.Held() {
		return nil
	}
	if err := ServerOf(m).Admit(ctx, routes); err != nil {
		return err
	}
	defer m.retryLinks()
	return m.mapBypass()
}

// Links returns the source of the sockets for the NATS connections, or nil if NATS is external.
func (m *Manager) Links() bus.Embedded {
	if m.uplink == nil {
		return nil
	}
	return linkSource{m}
}

// linkSource provides the sockets for the NATS connections if NATS is embedded.
type linkSource struct{ *Manager }

// InProcessConn implements bus.Embedded.
func (s linkSource) InProcessConn() (net.Conn, error) {
	if server := ServerOf(s.Manager); server != nil && s.isDirect.Load() {
		return server.InProcessConn()
	}
	return s.uplink.Connect(s.ctx)
}

// AddClient implements bus.Embedded.
func (s linkSource) AddClient(connection *nats.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.Held() || s.cluster.Load() == nil {
		s.waiting = append(s.waiting, connection)
	}
}

// retryLinks ends the pause before the next attempt of each NATS connection that has been waiting for a server.
func (m *Manager) retryLinks() {
	m.mu.Lock()
	waiting := m.waiting
	m.waiting = nil
	m.mu.Unlock()
	for _, connection := range waiting {
		if connection.IsReconnecting() {
			_ = connection.ForceReconnect() // fails only if the connection is closed
		}
	}
}

// connectTunnel connects a tunnel from another node to the embedded server. Other nodes wait for a
// subscription to reach this server only while this node is accepting, so nothing may be published
// through it at other times.
func (m *Manager) connectTunnel(purpose uplink.Purpose) (net.Conn, error) {
	server := ServerOf(m)
	if server == nil || m.isChanging.Load() || m.cfg.Peers.Err() != nil || m.ctx.Err() != nil {
		return nil, uplink.ErrRefused
	}
	if purpose == uplink.ForBackend {
		return server.DialAsBackend(m.ctx)
	}
	conn, err := server.InProcessConn()
	if err != nil {
		return nil, err
	}
	return uplink.Filter(conn, m.endpoint.Subjects.Live), nil
}
