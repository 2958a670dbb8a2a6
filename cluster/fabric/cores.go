package fabric

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"hawser/cluster/fabric/embedded"
	natsgate "hawser/cluster/fabric/gate"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/peers"
	"hawser/cluster/fabric/uplink"
	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
)

const (
	// coreCheck is how often a client checks that it uses the right core node.
	coreCheck = 100 * time.Millisecond
	// A client returns to its preferred core node when that node has been available for one to two times
	// returnDelay. The random part keeps the clients from all subscribing at once.
	returnDelay = 20 * time.Second
	// maxCoreOutage is how long a client stays with a server that responds although its node is silent.
	maxCoreOutage = 10 * time.Second
	// waitPerChannel makes a client with many channels wait longer before it switches, because that costs more.
	waitPerChannel = 50 * time.Microsecond
	// moveTimeout limits one attempt to move all links, and handOffTimeout limits how long a core node
	// waits for its clients to move.
	moveTimeout, handOffTimeout = time.Minute, 30 * time.Second
	// turnAwayTime is how long clients avoid a core node that was about to stop but is still running.
	turnAwayTime = time.Minute
	// attachWait limits how long Attach waits for the links of a client.
	attachWait = time.Second
)

var errDetached = errors.New("the peer port is not open yet")

// Cluster gives the fabric access to the other nodes through their peer ports.
type Cluster interface {
	// Cores returns the other core nodes, starting with the one that this node should use. It must not block.
	Cores() []string
	// DialUplink connects to the listener that the given node has passed to Attach.
	DialUplink(ctx context.Context, node string) (net.Conn, error)
	// CallPeer sends a request to a handler that the given node has added with HandleCallsFrom.
	CallPeer(ctx context.Context, node, path string, request []byte) ([]byte, error)
	HandleCallsFrom(path string, handle func(ctx context.Context, caller string, request []byte) ([]byte, error))
}

// cores holds the state of the connections between clients and core nodes.
type cores struct {
	uplink  *uplink.Uplink              // immutable after Open; nil if NATS is external
	cluster atomic.Pointer[Cluster]     // nil until Attach is called
	host    atomic.Pointer[uplink.Host] // nil until Attach is called

	turnsAwayUntil atomic.Int64                   // in nanoseconds since Fabric.start
	group          atomic.Pointer[embedded.Group] // on a client, as last reported by a core node
}

func (f *Fabric) newUplink() *uplink.Uplink {
	return uplink.New(uplink.Config{
		Cores: f.usableCores,
		Dial: func(ctx context.Context, core string) (net.Conn, error) {
			if server := serverOf(f); core == f.cfg.NodeID && server != nil {
				return server.InProcessConn()
			}
			return f.dialCore(ctx, core, uplink.ForNode)
		},
		Barrier: uplink.Barrier{
			Subject: f.peers.barrier.Subject(),
			Inbox:   "_INBOX." + f.cfg.NodeID,
			Process: f.nonce,
			Awaited: f.peers.barrier.Awaited,
		},
		OnMove: f.peers.observe, // otherwise, the node would refuse publications when the previous core node stops
	})
}

// usableCores returns the nodes whose servers the links may connect to.
func (f *Fabric) usableCores() []string {
	if f.HasRole(false) {
		return []string{f.cfg.NodeID}
	}
	if serverOf(f) != nil && f.cores.uplink.Core() == f.cfg.NodeID {
		return append([]string{f.cfg.NodeID}, f.otherCores()...)
	}
	return f.otherCores()
}

func (f *Fabric) otherCores() []string {
	if cluster := f.cores.cluster.Load(); cluster != nil {
		return (*cluster).Cores()
	}
	return nil
}

// coreInUse returns the other node whose server this node uses, or "".
func (f *Fabric) coreInUse() string {
	if f.cores.uplink == nil || f.cores.uplink.Core() == f.cfg.NodeID {
		return ""
	}
	return f.cores.uplink.Core()
}

func (f *Fabric) dialCore(ctx context.Context, core string, purpose uplink.Purpose) (net.Conn, error) {
	cluster := f.cores.cluster.Load()
	if cluster == nil {
		return nil, errDetached
	}
	conn, err := (*cluster).DialUplink(ctx, core)
	if err != nil {
		return nil, err
	}
	if err := uplink.Greet(ctx, conn, purpose); err != nil {
		return nil, err
	}
	return conn, nil
}

// dialForBackend connects a backend that uses the NATS port of a client. It avoids a core node that is about
// to stop, because the connection of a backend is not moved.
func (f *Fabric) dialForBackend(ctx context.Context) (natsgate.ServerConn, error) {
	core := f.findOpenCore(f.peers.state.Load())
	if core == "" {
		core = f.coreInUse()
	}
	conn, err := f.dialCore(ctx, core, uplink.ForBackend)
	if err != nil {
		return nil, err
	}
	if server, ok := conn.(natsgate.ServerConn); ok {
		return server, nil
	}
	return nil, errors.Join(errors.ErrUnsupported, conn.Close())
}

// Attach connects the fabric to the peer port. The fabric then accepts the connections of clients from the
// listener, and closes it. On a client, Attach waits briefly for the links. It listens only if the
// servers are embedded and clustered.
func (f *Fabric) Attach(ctx context.Context, cluster Cluster, listen func() net.Listener) {
	f.cores.cluster.Store(&cluster)
	f.serveBacklogs(cluster)
	f.serveHolds(cluster)
	if !f.cfg.isClustered() {
		return
	}
	f.cores.host.Store(uplink.NewHost(listen(), f.connectTunnel))
	f.serveServerCalls(cluster)
	if f.IsClient() {
		f.retryLinks()
		ctx, cancel := context.WithTimeout(ctx, attachWait)
		defer cancel()
		_ = ticks.Await(ctx, time.Millisecond, func() bool { // otherwise Ready reports the cause
			return !slices.ContainsFunc(f.allLinks(), func(l *bus.Link) bool { return !l.IsConnected() })
		})
	}
}

// findOpenCore returns the most preferred core node that accepts further clients, or "".
func (f *Fabric) findOpenCore(s *peers.State) string {
	for _, node := range f.otherCores() {
		if core := s.Cores[node]; core.Accepting && !core.TurnsAway {
			return node
		}
	}
	return ""
}

func (f *Fabric) turnsAway() bool {
	return f.role.isChanging.Load() || time.Since(f.start) < time.Duration(f.cores.turnsAwayUntil.Load())
}

// HandOffClients asks the nodes that use this node's server to move to another core node. It returns when
// they have moved, when no other core node can take them, or after 30s. Call it before the server stops.
func (f *Fabric) HandOffClients(ctx context.Context) {
	host := f.cores.host.Load()
	if serverOf(f) == nil || host == nil {
		return
	}
	f.cores.turnsAwayUntil.Store(int64(time.Since(f.start) + handOffTimeout + turnAwayTime))
	f.peers.wake()
	ctx, cancel := context.WithTimeout(ctx, handOffTimeout)
	defer cancel()
	_ = ticks.Await(ctx, rolePoll, func() bool { return host.Nodes() == 0 || f.findOpenCore(f.peers.state.Load()) == "" })
	if remaining := host.Nodes(); remaining > 0 && ctx.Err() != nil {
		f.log.Warn("some nodes have not moved to another core node, and will have to reconnect to NATS", "nodes", remaining)
	}
}

// A coreWatch keeps a client on the best available core node.
type coreWatch struct {
	*Fabric
	failing   *conditions.Condition
	core      string    // as of the last check
	failingAt time.Time // since when that node has not been accepting, or zero
	better    string    // a more preferred core node that is available
	returnAt  time.Time // when to move to that node
	moveAt    time.Time // when to try again after a failed move
	retryAt   time.Time // when to try again after a failed switch
}

// coreLoop runs the coreWatch while this node is a client.
func (f *Fabric) coreLoop(ctx context.Context) {
	w := &coreWatch{Fabric: f, failing: f.limitedLog.New(conditions.Kind{
		Began: "this node cannot move its NATS connections to another core node; retrying",
		Over:  "this node has moved its NATS connections",
		Grace: conditions.DefaultGrace,
	})}
	for interval := coreCheck; ticks.Sleep(ctx, interval); {
		if interval = ticks.Within(time.Second); f.coreInUse() != "" && f.role.changeMu.TryLock() {
			interval = coreCheck
			w.check(ctx, time.Now())
			f.role.changeMu.Unlock()
		}
	}
}

func (w *coreWatch) check(ctx context.Context, now time.Time) {
	s, current := w.peers.state.Load(), w.coreInUse()
	core, isLinked := s.Cores[current]
	if current != w.core {
		w.better = "" // the previous core node may have failed, although its last heartbeat is still recent
	}
	if current != w.core || core.Accepting {
		w.core, w.failingAt = current, time.Time{}
	}
	if !core.Accepting {
		w.leaveFailingCore(ctx, isLinked, now)
		return
	}
	target := w.findOpenCore(s)
	if target != w.better {
		w.better, w.returnAt = target, now.Add(returnDelay+rand.N(returnDelay))
	}
	if target == "" || !core.TurnsAway && now.Before(w.returnAt) {
		target = current
	}
	if w.cores.uplink.IsOn(target) || now.Before(w.moveAt) {
		return
	}
	err := w.move(ctx, target)
	w.failing.Report(err, "core", target)
	if err != nil {
		w.moveAt = time.Now().Add(time.Second)
		return
	}
	w.log.Info("moved the NATS connections to another core node", "node", w.cfg.NodeID, "from", current, "core", target)
}

// move moves the links to the target. It gives up if the current core node fails meanwhile, because the
// move would then delay the switch.
func (w *coreWatch) move(ctx context.Context, target string) error {
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithTimeout(ctx, moveTimeout)
	defer cancel()
	watching.Go(func() {
		defer cancel()
		_ = ticks.Await(ctx, coreCheck, func() bool { return !w.peers.state.Load().Cores[w.coreInUse()].Accepting })
	})
	return w.cores.uplink.Move(ctx, target)
}

// leaveFailingCore switches to another core node if the failure lasts. An overloaded node can miss heartbeats,
// and subscribing again would only add to the load, so the client waits longer while data still arrives.
func (w *coreWatch) leaveFailingCore(ctx context.Context, isLinked bool, now time.Time) {
	if w.failingAt.IsZero() {
		w.failingAt = now
	}
	patience := maxCoreOutage
	if isLinked { // the core node itself reports the failure
		patience = w.cfg.CanaryTimeout / 3
	} else if w.cores.uplink.Silence() >= w.cfg.CanaryTimeout*2/3 {
		patience = 0
	}
	patience = min(patience+time.Duration(w.count.Current())*waitPerChannel, maxCoreOutage)
	if now.Sub(w.failingAt) < patience || now.Before(w.retryAt) || !w.control.IsConnected() {
		return
	}
	if w.cores.uplink.FailOver(ctx) != nil { // Ready reports the failure of the current core node
		w.retryAt = time.Now().Add(w.cfg.CanaryInterval)
	}
}
