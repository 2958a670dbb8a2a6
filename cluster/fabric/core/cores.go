package core

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"

	natsgate "hawser/cluster/fabric/gate"
	"hawser/cluster/fabric/peers"
	"hawser/cluster/fabric/uplink"
	"hawser/proto/support/backoff"
	"hawser/proto/support/conditions"
	"hawser/proto/support/lateness"
	"hawser/proto/support/ticks"
)

const (
	// coreCheck is how often a client node checks that it uses the right core node.
	coreCheck = 100 * time.Millisecond
	// A client node returns to its preferred core node when both nodes have been ready for one to two times
	// returnDelay. The random part keeps the client nodes from all subscribing at once.
	returnDelay = 20 * time.Second
	// maxCoreOutage is how long a client node stays with a server that responds although its node is silent.
	maxCoreOutage = 10 * time.Second
	// waitPerChannel makes a client node with many channels wait longer before it switches, because that costs more.
	// Channels with history do not count, because no server learns of them.
	waitPerChannel = 50 * time.Microsecond
	// maxFailoverBackoff limits the additional wait after earlier failovers. Together with maxCoreOutage, it is less
	// than the minute after which the node would move its sessions away.
	maxFailoverBackoff = 40 * time.Second
	// calmPeriod is how long a core node must work without interruption before earlier failovers no longer count.
	calmPeriod = time.Minute
	// moveTimeout limits one attempt to move all NATS connections, and handOffTimeout limits how long a core node
	// waits for its client nodes to move.
	moveTimeout, handOffTimeout = time.Minute, 30 * time.Second
	// turnAwayTime is how long client nodes avoid a core node that was about to stop but is still running.
	turnAwayTime = time.Minute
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

func (m *Manager) newUplink() *uplink.Uplink {
	return uplink.New(uplink.Config{
		Cores: m.usableCores,
		Dial: func(ctx context.Context, core string) (net.Conn, error) {
			if server := ServerOf(m); core == m.endpoint.Node && server != nil {
				return server.InProcessConn()
			}
			return m.dialCore(ctx, core, uplink.ForNode)
		},
		Barrier: uplink.Barrier{
			Subject: m.endpoint.Barrier.Subject(),
			Inbox:   "_INBOX." + m.endpoint.Node,
			Process: m.endpoint.Process,
			Awaited: m.endpoint.Barrier.Awaited,
		},
		FilterPrefix: func(core string) string {
			if core == m.endpoint.Node {
				return ""
			}
			return m.endpoint.Subjects.Live // see connectTunnel
		},
		IsLate: m.endpoint.Lateness.IsLate,
		OnMove: m.cfg.Peers.Observe, // otherwise, the node would refuse publications when the previous core node stops
	})
}

// usableCores returns the nodes whose servers this node may connect to.
func (m *Manager) usableCores() []string {
	if m.HasRole(false) {
		return []string{m.endpoint.Node}
	}
	if ServerOf(m) != nil && m.uplink.Core() == m.endpoint.Node {
		return append([]string{m.endpoint.Node}, m.otherCores()...)
	}
	return m.otherCores()
}

func (m *Manager) otherCores() []string {
	if cluster := m.cluster.Load(); cluster != nil {
		return m.putAvoidedLast((*cluster).Cores())
	}
	return nil
}

// CoreInUse returns the other node whose server this node uses, or "".
func (m *Manager) CoreInUse() string {
	if m.uplink == nil || m.uplink.Core() == m.endpoint.Node {
		return ""
	}
	return m.uplink.Core()
}

// UsesOwnServer reports whether all of this node's NATS connections stay inside its process.
func (m *Manager) UsesOwnServer() bool {
	return ServerOf(m) != nil && m.CoreInUse() == "" && !m.IsMoving()
}

// IsLate reports whether this node or a core node on which it depends is late; see package lateness.
func (m *Manager) IsLate() bool {
	return m.endpoint.Lateness.IsLate() || m.cfg.Peers.State().IsCoreLate
}

// IsMoving reports whether only some of this node's NATS connections have moved to another core node.
func (m *Manager) IsMoving() bool { return m.uplink != nil && len(m.uplink.Strays()) > 0 }

func (m *Manager) dialCore(ctx context.Context, core string, purpose uplink.Purpose) (net.Conn, error) {
	cluster := m.cluster.Load()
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

// dialForBackend connects a backend that uses the NATS port of a client node. It avoids a core node that is about
// to stop, because the connection of a backend is not moved.
func (m *Manager) dialForBackend(ctx context.Context) (natsgate.ServerConn, error) {
	core := m.findOpenCore(m.cfg.Peers.State())
	if core == "" {
		core = m.CoreInUse()
	}
	conn, err := m.dialCore(ctx, core, uplink.ForBackend)
	if err != nil {
		return nil, err
	}
	if server, ok := conn.(natsgate.ServerConn); ok {
		return server, nil
	}
	return nil, errors.Join(errors.ErrUnsupported, conn.Close())
}

// Attach connects the Manager to the peer port. It then accepts the connections of client nodes from the
// listener, and closes it. It listens only if the servers are embedded and clustered.
func (m *Manager) Attach(cluster Cluster, listen func() net.Listener) {
	m.cluster.Store(&cluster)
	if !m.cfg.IsClustered {
		return
	}
	m.host.Store(uplink.NewHost(listen(), m.connectTunnel))
	m.serveServerCalls(cluster)
	if m.IsClient() {
		m.retryLinks()
	}
}

// Cluster returns the argument of Attach, or nil before that call.
func (m *Manager) Cluster() Cluster {
	if cluster := m.cluster.Load(); cluster != nil {
		return *cluster
	}
	return nil
}

// IsHearingCore reports whether the node uses the server of another node, and still receives data from it.
func (m *Manager) IsHearingCore() bool {
	return m.CoreInUse() != "" && m.uplink.Silence() < lateness.Extend(m.cfg.Timeout, m.IsLate())
}

// IsStranded reports whether the node's core node has announced that it cannot deliver, and the node has
// begun to look for another one without success so far.
func (m *Manager) IsStranded() bool { return m.isStranded.Load() }

// Stats returns the number of nodes that use this node's server, and counts this node's planned and unplanned
// changes of its core node.
func (m *Manager) Stats() (clients int, moves, failovers uint64) {
	if m.uplink == nil {
		return 0, 0, 0
	}
	return m.host.Load().Nodes(), m.uplink.Moves.Load(), m.uplink.Failovers.Load()
}

// findOpenCore returns the most preferred core node that accepts further client nodes, or "".
func (m *Manager) findOpenCore(s *peers.State) string {
	for _, node := range m.otherCores() {
		if core := s.Cores[node]; core.Accepting && !core.TurnsAway && !m.isAvoided(node) {
			return node
		}
	}
	return ""
}

// TurnsAway reports whether client nodes should use the server of another node.
func (m *Manager) TurnsAway() bool {
	isStopping := time.Since(m.endpoint.Start) < time.Duration(m.turnsAwayUntil.Load())
	return m.isChanging.Load() || isStopping || m.isAvoided(m.endpoint.Node)
}

// HandOffClients asks the nodes that use this node's server to move to another core node. It returns when
// they have moved, when no other core node can take them, or after 30s. Call it before the server stops.
func (m *Manager) HandOffClients(ctx context.Context) {
	host := m.host.Load()
	if ServerOf(m) == nil || host == nil {
		return
	}
	m.turnsAwayUntil.Store(int64(time.Since(m.endpoint.Start) + handOffTimeout + turnAwayTime))
	m.cfg.Peers.Wake()
	ctx, cancel := context.WithTimeout(ctx, handOffTimeout)
	defer cancel()
	_ = ticks.Await(ctx, rolePoll, func() bool {
		return host.Nodes() == 0 || m.findOpenCore(m.cfg.Peers.State()) == ""
	})
	if remaining := host.Nodes(); remaining > 0 && ctx.Err() != nil {
		m.cfg.Logger.Warn("some nodes have not moved to another core node, and will have to reconnect to NATS",
			"nodes", remaining)
	}
}

// A coreWatch keeps a client node on the best available core node.
type coreWatch struct {
	*Manager
	failing   *conditions.Condition
	core      string    // as of the last check
	failingAt time.Time // since when that node has not been accepting, or zero
	slowSince time.Time // since when that node has been slow, or zero
	better    string    // a more preferred core node that is available
	returnAt  time.Time // when to move to that node
	moveAt    time.Time // when to try again after a failed move
	retryAt   time.Time // when to try again after a failed switch

	calmSince    time.Time // since when the same core node has been accepting
	oldFailovers uint64    // the failovers that a calmPeriod has followed
}

// coreLoop runs the coreWatch while this node is a client node.
func (m *Manager) coreLoop(ctx context.Context) {
	w := &coreWatch{Manager: m, failing: m.endpoint.Log.New(conditions.Kind{
		Began: "this node cannot move its NATS connections to another core node; retrying",
		Over:  "this node has moved its NATS connections",
		Grace: conditions.DefaultGrace,
	})}
	for interval := coreCheck; ticks.Sleep(ctx, interval); {
		interval = ticks.Within(time.Second)
		if m.CoreInUse() == "" {
			continue
		}
		if m.changeMu.TryLock() {
			interval = coreCheck
			w.check(ctx, time.Now())
			m.changeMu.Unlock()
		}
	}
}

func (w *coreWatch) check(ctx context.Context, now time.Time) {
	w.recallStrays()
	s, current := w.cfg.Peers.State(), w.CoreInUse()
	core, isLinked := s.Cores[current]
	if current != w.core {
		w.better = "" // the previous core node may have failed, although its last peer heartbeat is still recent
	}
	if w.uplink.IsOn(current) && (w.cfg.Ready() != nil || w.IsLate() || s.Cores[w.better].IsLate) {
		w.better = "" // subscribing again would prolong an overload
	}
	if current != w.core || !core.Accepting {
		w.calmSince = now
	} else if now.Sub(w.calmSince) >= calmPeriod {
		w.oldFailovers = w.uplink.Failovers.Load()
	}
	avoided := w.avoided(now)
	isSlow := avoided.node == current && avoided.reason == IsSlow
	if current != w.core || !isSlow {
		w.slowSince = time.Time{}
	}
	if current != w.core || core.Accepting {
		w.core, w.failingAt = current, time.Time{}
		w.isStranded.Store(false)
	}
	if avoided.node == current && avoided.reason != IsSilent && w.endpoint.Lateness.IsLate() {
		w.slowSince = time.Time{} // a late node could not finish a move in time, and a reconnect loses messages
		return
	}
	if isSlow {
		w.leaveSlowCore(ctx, now)
		return
	}
	if !core.Accepting {
		w.leaveFailingCore(ctx, isLinked, now)
		return
	}
	target := w.findOpenCore(s)
	if target != w.better {
		w.better, w.returnAt = target, now.Add(returnDelay+rand.N(returnDelay))
	}
	delaysReturn := !core.TurnsAway && now.Before(w.returnAt)
	if target == "" || delaysReturn {
		target = current
	}
	if !w.uplink.IsOn(target) && !now.Before(w.moveAt) {
		w.moveTo(ctx, target)
	}
}

// moveTo makes one attempt to move the NATS connections, and reports the result.
func (w *coreWatch) moveTo(ctx context.Context, target string) {
	err := w.move(ctx, target)
	w.failing.Report(err, "core", target)
	if err != nil {
		w.moveAt = time.Now().Add(time.Second)
		return
	}
	w.cfg.Logger.Info("moved the NATS connections to another core node",
		"node", w.endpoint.Node, "from", w.core, "core", target)
}

// move moves the NATS connections to the target. It gives up if a core node that takes part fails meanwhile, because the
// connections on that node would otherwise wait for the end of the move.
func (m *Manager) move(ctx context.Context, target string) error {
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithTimeout(ctx, moveTimeout)
	defer cancel()
	watching.Go(func() {
		defer cancel()
		_ = ticks.Await(ctx, coreCheck, func() bool {
			return slices.ContainsFunc(append(m.uplink.Strays(), m.uplink.Core(), target), m.hasFailed)
		})
	})
	err := m.uplink.Move(ctx, target)
	if err != nil {
		m.recallStrays()
	}
	return err
}

// hasFailed reports whether another node's server cannot deliver, as far as this node knows.
func (m *Manager) hasFailed(core string) bool {
	return core != m.endpoint.Node && !m.cfg.Peers.State().Cores[core].Accepting
}

// recallStrays reconnects the NATS connections that an unfinished move has left on a core node that has failed since. They
// cannot move back, and may include the connection that receives all peer heartbeats. If the core node in use is
// silent too, the failover takes care of them. A late node cannot tell whether a core node has failed, and waits until
// the connections end by themselves.
func (m *Manager) recallStrays() {
	if m.endpoint.Lateness.IsLate() {
		return
	}
	for _, core := range m.uplink.Strays() {
		if m.hasFailed(core) && (!m.hasFailed(m.uplink.Core()) || !m.isUplinkSilent()) {
			m.cfg.Logger.Warn("reconnecting the NATS connections that had moved to a core node that has failed",
				"node", m.endpoint.Node, "from", core, "core", m.uplink.Core())
			m.uplink.Recall(core)
		}
	}
}

// isUplinkSilent reports whether the core node in use has sent nothing for most of the timeout for peer heartbeats.
func (m *Manager) isUplinkSilent() bool {
	return m.uplink.Silence() >= lateness.Extend(m.cfg.Timeout*2/3, m.IsLate())
}

// patience returns how long a client node stays with a failing core node. An overloaded node can miss peer heartbeats,
// and subscribing again would only add to the load, so the client node waits longer while data still arrives. It also
// backs off after a failover, whose subscriptions may be the cause of this failure.
func (w *coreWatch) patience(isLinked bool, channels int64) time.Duration {
	patience := maxCoreOutage
	if isLinked { // the core node itself reports the failure
		patience = w.cfg.Timeout / 3
	} else if w.isUplinkSilent() || w.isCoreSilent() {
		patience = 0
	}
	cost := time.Duration(channels) * waitPerChannel
	return min(patience+cost, maxCoreOutage) + w.failoverBackoff(cost)
}

// failoverBackoff returns the additional wait because of recent failovers, each of which has had the given cost.
func (w *coreWatch) failoverBackoff(cost time.Duration) time.Duration {
	if recent := int(w.uplink.Failovers.Load() - w.oldFailovers); recent > 0 {
		return backoff.Policy{First: cost, Max: maxFailoverBackoff}.Delay(recent - 1)
	}
	return 0
}

// awaitsEndOfOverload reports whether a late node can explain the failure of the core node in use, and no other core
// node is known to be better. The core nodes themselves decide whether one of them alone is slow; see Manager.Avoid.
func (w *coreWatch) awaitsEndOfOverload() bool {
	if !w.IsLate() || w.isUplinkSilent() || w.isCoreSilent() {
		return false
	}
	if w.endpoint.Lateness.IsLate() { // its knowledge of all core nodes is outdated
		return true
	}
	s := w.cfg.Peers.State()
	other := w.findOpenCore(s)
	return other == "" || s.Cores[other].IsLate
}

// leaveFailingCore switches to another core node if the failure lasts.
func (w *coreWatch) leaveFailingCore(ctx context.Context, isLinked bool, now time.Time) {
	if w.failingAt.IsZero() {
		w.failingAt = now
	}
	if w.awaitsEndOfOverload() {
		w.failingAt = now
		return
	}
	patience := w.patience(isLinked, w.cfg.Interests.WithoutHistory())
	if now.Sub(w.failingAt) < patience || now.Before(w.retryAt) || !w.endpoint.Control.IsConnected() {
		return
	}
	w.isStranded.Store(isLinked)
	reconnect := w.uplink.FailOver
	if !isLinked && w.isCoreSilent() {
		reconnect = w.uplink.Abandon
	}
	w.switchCore(ctx, reconnect, "switching to another core node because the current one has failed or is unreachable")
}

// switchCore makes one attempt to reconnect the NATS connections to another core node, and logs the message if it succeeds.
func (w *coreWatch) switchCore(ctx context.Context, reconnect func(context.Context) error, message string) {
	if reconnect(ctx) != nil { // Ready reports the failure of the current core node
		w.retryAt = time.Now().Add(w.cfg.Interval)
		return
	}
	if front := w.front.Load(); front != nil {
		front.Release() // the backends would otherwise wait for the failed node until their pings time out
	}
	w.cfg.Logger.Warn(message, "node", w.endpoint.Node, "from", w.core, "core", w.uplink.Core())
}
