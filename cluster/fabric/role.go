package fabric

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/embedded"
	natsgate "hawser/cluster/fabric/gate"
	"hawser/cluster/fabric/streams"
	"hawser/cluster/fabric/uplink"
	pausev1 "hawser/proto/support/pause/v1"
	"hawser/proto/support/ticks"
)

// rolePoll is how often a change of the role checks the conditions that it waits for.
const rolePoll = 20 * time.Millisecond

// A Role determines how a node uses the embedded servers. See Fabric.BecomeCore and Fabric.BecomeClient.
type Role int

const (
	// Core runs a server, and connects the links directly to it.
	Core Role = iota
	// Mesh runs a server, but keeps the links movable because the node is likely to become a client.
	Mesh
	// Client uses the server of a core node.
	Client
)

// A role holds what differs between a core node, which runs an embedded server, and a client, which uses
// the server of a core node. It is unused if NATS is external.
type role struct {
	server  atomic.Value                     // holds a *embedded.Server, which is nil on a client; see serverOf
	tracker atomic.Pointer[embedded.Servers] // nil unless the servers are embedded and clustered
	front   atomic.Pointer[natsgate.Clients] // the NATS port of a client; nil on a core node
	// isClient is what the heartbeats announce. While the role changes, a client can still have a server.
	isClient atomic.Bool
	// isChanging is true while the server must serve neither backends nor other nodes because of a change.
	isChanging atomic.Bool
	// isDirect is true if new links go straight to the node's own server, and therefore cannot be moved.
	isDirect atomic.Bool

	// changeMu is held during a change of the role, and while the uplink moves.
	changeMu      sync.Mutex
	listen        string // the address of the NATS port, with the chosen port; guarded by changeMu
	stopServer    func() // stops the loops of the server; guarded by changeMu
	stopAnswering func() // stops answering barriers; guarded by changeMu

	mu      sync.Mutex
	waiting []*nats.Conn // connections that were opened before a server was available; guarded by mu
}

// serverOf returns the embedded server, or nil if NATS is external or this node is a client.
//
// No field or method of Fabric may mention embedded.Server. Otherwise, every package that uses a
// Fabric compiles the generic code of nats-server again (go.dev/issue/56718).
func serverOf(f *Fabric) *embedded.Server {
	server, _ := f.role.server.Load().(*embedded.Server)
	return server
}

func (f *Fabric) isExternal() bool { return f.cfg.URL != "" }

// isUp reports whether a node's embedded server is sending heartbeats. See embedded.Servers.IsUp.
func (f *Fabric) isUp(node string) (up, known bool) { return f.role.tracker.Load().IsUp(node) }

// IsClient reports whether this node uses the NATS server of a core node instead of running one.
func (f *Fabric) IsClient() bool { return f.role.isClient.Load() }

// HasRole reports whether the node has the given role, and no change is incomplete.
func (f *Fabric) HasRole(isClient bool) bool {
	return f.IsClient() == isClient && !f.role.isChanging.Load()
}

// openRole starts the embedded server, or the NATS port of a client.
func (f *Fabric) openRole(ctx context.Context) error {
	r, options := &f.role, f.cfg.serverOptions().KeepPort(f.cfg.Inherited)
	r.listen = options.Listen
	if f.cfg.Role == Client {
		r.isClient.Store(true)
		r.tracker.Store(embedded.NewServers(f.cfg.NodeID, f.cfg.CanaryTimeout))
		return f.openFront(ctx)
	}
	server, err := embedded.Start(ctx, options, f.limitedLog)
	if err != nil {
		return err
	}
	r.server.Store(server)
	r.tracker.Store(server.Servers())
	r.isDirect.Store(f.cfg.Role == Core)
	server.Inherit(ctx, f.cfg.Inherited, streams.Prefix(f.cfg.Prefix))
	if err := f.mapStrays(); err != nil {
		return fmt.Errorf("fabric: open: %w", err)
	}
	return nil
}

// openFront opens the NATS port of a client, which passes backends on to the core node.
func (f *Fabric) openFront(ctx context.Context) error {
	socket, err := f.cfg.Embedded.Network.Bind(ctx, f.role.listen)
	if err != nil {
		return fmt.Errorf("fabric: cannot listen on %s for NATS clients; change nats.listen: %w", f.role.listen, err)
	}
	f.role.listen = socket.Addr().String()
	cfg := f.cfg.Embedded.TLS.Clients
	cfg.User, cfg.Password, cfg.Token = f.cfg.User, f.cfg.Password, f.cfg.Token
	front := natsgate.NewClients(socket, cfg, f.limitedLog)
	front.Serve(f.dialForBackend)
	f.role.front.Store(front)
	return nil
}

// watchServer starts the loops of the embedded server, if there is one. The caller must hold changeMu,
// unless the fabric is still opening.
func (f *Fabric) watchServer() {
	server := serverOf(f)
	ctx, cancel := context.WithCancel(f.ctx)
	var loops sync.WaitGroup
	server.Watch(ctx, &loops, f.history)
	loops.Go(func() { server.StorageLoop(ctx, f.ownerOfStream, f.handleStorage) })
	loops.Go(func() { server.ElectionLoop(ctx, f.peers) })
	if server != nil && f.live != nil {
		loops.Go(func() { f.live.runEntry(ctx) })
	}
	f.role.stopServer = func() {
		cancel()
		loops.Wait()
	}
}

// answerBarriers starts answering the barriers of other nodes. The caller must hold changeMu, unless the
// fabric is still opening.
func (f *Fabric) answerBarriers() (err error) {
	if f.role.stopAnswering == nil {
		f.role.stopAnswering, err = f.peers.barrier.Serve()
	}
	return err
}

// stopRole waits for a change of the role to end, and stops the loops of the server. The fabric's context
// must have been canceled.
func (f *Fabric) stopRole() {
	f.role.changeMu.Lock()
	defer f.role.changeMu.Unlock()
	if f.role.stopServer != nil {
		f.role.stopServer()
	}
}

// closeRole closes the server or the NATS port.
func (f *Fabric) closeRole() {
	serverOf(f).Close()
	f.cores.host.Load().Close()
	if front := f.role.front.Load(); front != nil {
		front.Close()
	}
}

// exportRole returns the state for Config.Inherited.
func (f *Fabric) exportRole(ctx context.Context) *pausev1.Server {
	if front := f.role.front.Load(); front != nil {
		return &pausev1.Server{Port: uint32(front.Addr().Port)}
	}
	return serverOf(f).Export(ctx)
}

// lockRole begins a change of the role. The returned context ends when the fabric closes.
func (f *Fabric) lockRole(ctx context.Context) (_ context.Context, unlock func(), err error) {
	if !f.cfg.isClustered() {
		return nil, nil, errors.New("fabric: only a node with a clustered embedded NATS server can change its role")
	}
	f.role.changeMu.Lock()
	if f.ctx.Err() != nil {
		f.role.changeMu.Unlock()
		return nil, nil, context.Cause(f.ctx)
	}
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(f.ctx, cancel)
	return ctx, func() { stop(); cancel(); f.role.changeMu.Unlock() }, nil
}

// BecomeCore starts the embedded server, lets it join the server of the given member, and moves the node's
// links to it without losing a message. It may be called again after an error.
func (f *Fabric) BecomeCore(ctx context.Context, member string, routes []string) error {
	ctx, unlock, err := f.lockRole(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	f.role.isChanging.Store(true)
	if serverOf(f) == nil {
		if err := f.startServer(ctx, member, routes); err != nil {
			return err
		}
	}
	if err := f.answerBarriers(); err != nil {
		return err
	}
	f.role.isClient.Store(false)
	f.peers.wake()
	// All other nodes must wait for this server to know their subscriptions before anything is published through it.
	announced := time.Now().Add(f.cfg.CanaryTimeout)
	if ticks.Await(ctx, rolePoll, func() bool { err = serverOf(f).Ready(time.Now()); return err == nil && time.Now().After(announced) }) != nil {
		return errors.Join(err, context.Cause(ctx))
	}
	if !f.role.isDirect.Load() {
		if err := f.cores.uplink.Move(ctx, f.cfg.NodeID); err != nil {
			return err
		}
	}
	f.role.isChanging.Store(false)
	f.peers.wake()
	return nil
}

// startServer replaces the NATS port of a client with an embedded server.
func (f *Fabric) startServer(ctx context.Context, member string, routes []string) error {
	if front := f.role.front.Swap(nil); front != nil {
		front.Close()
	}
	options := f.cfg.serverOptions()
	options.Listen, options.Held, options.Alone = f.role.listen, true, false
	server, err := embedded.Start(ctx, options, f.limitedLog)
	if err == nil {
		err = server.Follow(member)
	}
	if err == nil {
		err = server.Admit(ctx, routes)
	}
	if err != nil {
		server.Close()
		return errors.Join(err, f.openFront(ctx))
	}
	f.strays.mapping.Lock()
	f.strays.mappings = nil // they belonged to an earlier server
	f.role.server.Store(server)
	f.strays.mapping.Unlock()
	f.role.tracker.Store(server.Servers())
	f.watchServer()
	return f.mapStrays()
}

var errHasReplicas = errors.New("this node's NATS server still stores replicas of streams")

// BecomeClient moves the node's links to a core node and stops the embedded server. Links that were opened
// in the role Core cannot be moved, so they reconnect, and their subscribers are told. BecomeClient fails while
// the server stores a replica, and may be called again after an error.
func (f *Fabric) BecomeClient(ctx context.Context) error {
	ctx, unlock, err := f.lockRole(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	if server := serverOf(f); server != nil {
		if err := f.vacateServer(ctx); err != nil {
			return err
		}
		f.role.listen = server.Listen()
		f.role.isDirect.Store(false)
		f.role.server.Store((*embedded.Server)(nil))
		f.role.stopServer()
		server.Close()
		f.disk.local.Store(nil)
	}
	if stop := f.role.stopAnswering; stop != nil {
		stop()
		f.role.stopAnswering = nil
	}
	f.role.isClient.Store(true)
	f.retryLinks()
	if f.role.front.Load() == nil {
		if err := f.openFront(ctx); err != nil {
			return err
		}
	}
	f.role.isChanging.Store(false)
	return nil
}

// vacateServer takes all users away from the embedded server, and tells the other nodes that it will stop.
func (f *Fabric) vacateServer(ctx context.Context) error {
	server := serverOf(f)
	if server.IsHeld() {
		f.role.isChanging.Store(true)
		f.role.isClient.Store(true)
		return nil
	}
	if has, err := server.HasReplicas(); err != nil {
		return err
	} else if has {
		return errHasReplicas
	}
	f.role.isChanging.Store(true)
	f.peers.observe()
	f.HandOffClients(ctx)
	stepDown, cancel := context.WithTimeout(ctx, f.cfg.CanaryTimeout)
	defer cancel()
	_ = server.StepDown(stepDown)  // otherwise the other servers elect a leader
	_, _ = server.ReleaseClients() // otherwise they are disconnected when the server stops
	f.drainEntry(ctx)
	if !f.role.isDirect.Load() {
		target := f.findOpenCore(f.peers.state.Load())
		if target == "" {
			return errors.New("no other core node is available")
		}
		if err := f.cores.uplink.Move(ctx, target); err != nil {
			return err
		}
	}
	f.role.isClient.Store(true)
	f.peers.announce(ctx)
	return nil
}

// Held reports whether the start of the embedded server is being delayed until Admit is
// called.
func (f *Fabric) Held() bool { return serverOf(f).IsHeld() }

// Admit starts the embedded server if its start was delayed by Config.Embedded.Held.
// Otherwise it does nothing. The given routes are added to the routes in
// Config.Embedded.Cluster. Admit may be called again after an error.
func (f *Fabric) Admit(ctx context.Context, routes ...string) error {
	if !f.Held() {
		return nil
	}
	if err := serverOf(f).Admit(ctx, routes); err != nil {
		return err
	}
	f.retryLinks()
	return f.mapStrays()
}

// linkSource provides the connections of the links if NATS is embedded.
type linkSource struct{ *Fabric }

// InProcessConn implements bus.Embedded.
func (s linkSource) InProcessConn() (net.Conn, error) {
	if server := serverOf(s.Fabric); server != nil && s.role.isDirect.Load() {
		return server.InProcessConn()
	}
	return s.cores.uplink.Connect(s.ctx)
}

// AddClient implements bus.Embedded.
func (s linkSource) AddClient(connection *nats.Conn) {
	s.role.mu.Lock()
	defer s.role.mu.Unlock()
	if s.Held() || s.cores.cluster.Load() == nil {
		s.role.waiting = append(s.role.waiting, connection)
	}
}

// retryLinks ends the pause between the connection attempts of the links that have been waiting for a server.
func (f *Fabric) retryLinks() {
	f.role.mu.Lock()
	waiting := f.role.waiting
	f.role.waiting = nil
	f.role.mu.Unlock()
	for _, connection := range waiting {
		if connection.IsReconnecting() {
			_ = connection.ForceReconnect() // fails only if the connection is closed
		}
	}
}

// connectTunnel connects a tunnel from another node to the embedded server. Other nodes wait for a
// subscription to reach this server only while this node is accepting, so nothing may be published
// through it at other times.
func (f *Fabric) connectTunnel(purpose uplink.Purpose) (net.Conn, error) {
	server := serverOf(f)
	if server == nil || f.role.isChanging.Load() || f.peers.err() != nil || f.ctx.Err() != nil {
		return nil, uplink.ErrRefused
	}
	if purpose == uplink.ForBackend {
		return server.DialAsBackend(f.ctx)
	}
	return server.InProcessConn()
}
