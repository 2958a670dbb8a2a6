package fabric

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/absence"
	"hawser/cluster/fabric/core"
	"hawser/cluster/fabric/entry"
	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/live"
	"hawser/cluster/fabric/ordered"
	"hawser/cluster/fabric/rules"
	"hawser/cluster/fabric/state"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/storage"
	"hawser/cluster/fabric/unnumbered"
	"hawser/cluster/fabric/writes"
	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/ticks"
	"hawser/proto/support/wakeup"
)

// A Receiver handles the messages that arrive from NATS. Its methods are called on the
// dispatch goroutines. Calls for the same channel are made one at a time, in message order.
//
// The methods may block to apply backpressure. If the receive queue then fills up, messages
// are dropped and counted in Stats.Dropped. The Receiver owns the data passed to it and may
// retain that data.
type Receiver interface {
	// Deliver is called for each publication on a channel. A publication from a client
	// includes its sender. A publication from a backend has no sender unless the backend
	// specified one.
	//
	// On a channel without history, Seq is 0. On a channel with history, Seq increases, and
	// Lost is called whenever publications are skipped.
	Deliver(tenant string, p *clientv1.Publication)
	// Lost reports an unrecoverable gap on a channel with history. This node missed, or may
	// have missed, publications up to position p. Delivery continues after p.
	Lost(tenant, channel string, p *clientv1.Position)
	// Purged reports that a channel's history was deleted up to the sequence number seq. The
	// Receiver must discard its copies of those publications. Delivery continues after seq
	// without a gap. One purge causes many calls, and final is true for at least the last.
	Purged(tenant, channel string, seq uint64, final bool)
	// DeliverUser is called for a message to a user. It returns the number of local
	// sessions that received the message.
	DeliverUser(tenant, user string, data []byte) (sessions int)
	// DeliverSession is called for a message to a session. It reports whether the session
	// is on this node.
	DeliverSession(tenant, session string, data []byte) bool
}

// A Fabric is a node's connection to NATS. It opens and closes the parts that doc.go lists, and passes each call to the
// right one. Its methods are safe for concurrent use. After Close, they fail with code 503.
type Fabric struct {
	// Immutable after Open.
	cfg        Config
	receiver   Receiver
	closeLog   func()
	outage     *bus.Outage
	failover   *bus.Failover // nil unless NATS is external
	count      *bus.InterestCount
	replySub   *nats.Subscription // inbox subscription on the control connection
	expiryKick chan struct{}      // wakes expiryLoop; capacity 1, never closed
	canaryKick chan struct{}      // wakes CatchUp; capacity 1, never closed

	confirmPurge atomic.Pointer[func(context.Context, *clusterv1.StoredPurge) error] // see SetPurgeConfirmation

	// The parts, which are also immutable after Open.
	endpoint *bus.Endpoint
	peers    *peerWatch
	absence  *absence.Watch
	role     *core.Manager
	rules    *rules.Book
	live     *live.Delivery
	entry    *entry.Router
	disks    *storage.Disks
	history  *history.History  // nil if no channel can have a stream
	ordered  *ordered.Channels // nil if history is nil
	writer   *writes.Writer    // nil if history is nil
	states   *state.Store      // nil if there can be no state channels
	standIn  *unnumbered.StandIn
	replay   *unnumbered.Replay
	repeats  *unnumbered.Repeats

	// Close cancels ctx, which stops the loops. PublishLoop sends the remaining messages
	// before it stops.
	ctx        context.Context
	cancel     context.CancelCauseFunc
	loops      sync.WaitGroup // tracks InterestLoop, expiryLoop, canaryLoop and others
	dispatches sync.WaitGroup // tracks dispatchLoop, ReplyLoop and ListenLoop
	publishing sync.WaitGroup // tracks PublishLoop
	closing    sync.Once
	closed     chan struct{} // closed when shutdown has finished
	closeErr   error         // error that Close returns; valid after shutdown has finished

	pause         pause
	holdsBackends atomic.Bool // see AdmitBackends
	plainIDs      writes.PlainIDs
	isClosing     atomic.Bool
	rtt           atomic.Int64 // round-trip time of the last test message (canary), in nanoseconds
}

// Open starts the embedded server if cfg.URL is empty. It then connects to NATS and starts
// the goroutines. ctx applies only to startup. Call Close to stop the fabric.
//
// Open fails if the configuration is invalid, a port is in use, a file is unreadable, or
// the store was written in a different cluster mode. Open does not fail if an external
// server is unreachable. Ready reports that instead.
func Open(ctx context.Context, cfg Config, receiver Receiver) (*Fabric, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	f := newFabric(cfg, receiver)
	if err := f.open(ctx); err != nil {
		f.cancel(err)
		f.closeLinks()
		f.role.Close()
		return nil, err
	}
	f.run()
	return f, nil
}

// open performs the startup steps that can fail. It starts the embedded server, connects to
// NATS and creates the permanent subscriptions.
func (f *Fabric) open(ctx context.Context) (err error) {
	f.endpoint.Publisher.Bypass = f.role.Bypass
	for _, n := range f.endpoint.Lanes {
		n.Barrier = f.endpoint.Barrier
	}
	f.importPause()
	if !f.IsExternal() {
		if err := f.role.Open(ctx); err != nil {
			return err
		}
	}
	for _, l := range f.allLinks() {
		if err := ctx.Err(); err != nil {
			return fmt.Errorf("fabric: open: %w", context.Cause(ctx))
		}
		if err := l.Open(f.busAccess()); err != nil {
			return err
		}
	}
	if err := f.subscribeFixed(); err != nil {
		return fmt.Errorf("fabric: open: %w", err)
	}
	for _, n := range f.endpoint.Lanes {
		n.ConfirmInterests()
	}
	f.peers.Observe()
	return nil
}

// subscribeFixed creates the subscriptions that last for the lifetime of the fabric.
func (f *Fabric) subscribeFixed() (err error) {
	e := f.endpoint
	inbox := e.Control.Connection.NewInbox()
	e.Requests.Inbox = inbox + "."
	f.replySub, err = e.Control.Connection.ChanSubscribe(inbox+".*", e.Requests.Replies)
	err = errors.Join(err, e.Nodes.Open(), f.peers.open(), f.history.Open(), f.live.Open(), f.entry.Open(f.ctx),
		f.role.AnswerBarriers())
	if f.writer != nil {
		err = errors.Join(err, f.writer.Open())
	}
	if !f.IsExternal() {
		err = errors.Join(err, f.disks.Open())
	}
	for _, n := range e.Lanes {
		_, failure := n.Link.Connection.ChanSubscribe(e.Subjects.Canary, n.In)
		err = errors.Join(err, failure)
	}
	return err
}

func (f *Fabric) run() {
	e := f.endpoint
	f.live.Run()
	for i, n := range e.Lanes {
		f.loops.Go(n.InterestLoop)
		f.loops.Go(n.BarrierLoop)
		f.dispatches.Go(func() { f.dispatchLoop(i) })
	}
	f.role.Run()
	f.dispatches.Go(e.Requests.ReplyLoop)
	f.dispatches.Go(e.Nodes.ListenLoop)
	f.dispatches.Go(f.peers.nodes.ListenLoop)
	f.publishing.Go(func() { e.Publisher.PublishLoop(f.ctx) })
	f.history.Run(f.ctx)
	f.states.Run()
	if f.history != nil {
		f.dispatches.Go(f.writer.Loop)
		f.ordered.Start()
	}
	if f.failover != nil {
		f.loops.Go(func() { f.failover.Loop(f.ctx, f.cfg.Lateness) })
	}
	f.loops.Go(func() { f.expiryLoop(f.ctx) })
	f.loops.Go(func() { f.canaryLoop(f.ctx) })
	f.loops.Go(func() { f.peers.heartbeatLoop(f.ctx) })
	retirer := history.NewRetirer(f.historyConfig(), f.rules.Classes, e.Log)
	f.loops.Go(func() { retirer.Loop(f.ctx, e.Control.Connection) })
	f.loops.Go(func() { f.entry.ForwardLoop(f.ctx) })
	f.loops.Go(f.rules.HoldLoop)
	if f.cfg.Subscribers != nil {
		f.loops.Go(f.rules.ChangeLoop)
	}
	if f.cfg.Tenants != nil {
		f.cfg.Tenants.Watch(f.handleTenants)
	}
}

// attachWait limits how long Attach waits for the NATS connections of a client node.
const attachWait = time.Second

// Attach connects the fabric to the peer port. The fabric then accepts the connections of client nodes from the
// listener, and closes it. On a client node, Attach waits briefly for the NATS connections. It listens only if the
// servers are embedded and clustered.
func (f *Fabric) Attach(ctx context.Context, cluster core.Cluster, listen func() net.Listener) {
	f.role.Attach(cluster, listen)
	f.standIn.Serve(cluster)
	f.serveHolds(cluster)
	if f.role.IsClient() {
		ctx, cancel := context.WithTimeout(ctx, attachWait)
		defer cancel()
		_ = ticks.Await(ctx, time.Millisecond, func() bool { // otherwise Ready reports the cause
			return !slices.ContainsFunc(f.allLinks(), func(l *bus.Link) bool { return !l.IsConnected() })
		})
	}
}

// Close stops the fabric. It rejects new calls, sends the queued publications, and fails
// pending requests with code 503. It also passes the messages already received to the
// Receiver and waits for all goroutines.
//
// If ctx expires first, for example because the Receiver is blocked, Close returns an error
// and may be called again. The embedded server is shut down in either case.
func (f *Fabric) Close(ctx context.Context) error {
	f.closing.Do(func() {
		f.dismissBackends(ctx)
		f.peers.stopHeartbeats()
		f.cancel(status.ErrStopping)
		go f.shutdown(ctx) // closes f.closed when it finishes
	})
	select {
	case <-f.closed:
		return f.closeErr
	case <-ctx.Done():
		return fmt.Errorf("fabric: close: still waiting for the receiver or NATS: %w", context.Cause(ctx))
	}
}

// dismissBackends disconnects the backends and completes their publications. It must be called before the
// fabric's loops stop, because the server would otherwise accept publications that nothing reads.
func (f *Fabric) dismissBackends(ctx context.Context) {
	server := core.ServerOf(f.role)
	if server == nil || server.IsHeld() {
		return
	}
	f.isClosing.Store(true)
	server.RefuseConnections()
	f.peers.Observe() // delays the logins that have already begun
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline.Add(-2*leaveWait)) // for the rest of the shutdown
		defer cancel()
	}
	f.flushPublisher(ctx)          // the backends must first receive what this node has queued for them
	_, _ = server.ReleaseClients() // otherwise they are disconnected when the server stops
	f.drainEntry(ctx)
}

// flushWait limits flushPublisher.
const flushWait = 2 * time.Second

// flushPublisher waits until the server has received the messages in the publish queue.
func (f *Fabric) flushPublisher(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, flushWait)
	defer cancel()
	written := make(chan struct{}, 1)
	marker := bus.Outgoing{
		Subject: "_" + f.cfg.Prefix + ".flush", // has no subscriber
		Urgent:  true,
		Sent:    func(error) { wakeup.Send(written) },
	}
	if f.endpoint.Publisher.Push(marker) != nil {
		return
	}
	select {
	case <-written:
		_ = f.endpoint.Control.Flush(ctx) // shutdown reports a NATS connection that fails
	case <-ctx.Done():
	}
}

// drainEntry completes the publications of the backends, which must have been disconnected.
func (f *Fabric) drainEntry(ctx context.Context) {
	if !f.endpoint.Lanes[0].Link.IsConnected() {
		return
	}
	if err := f.entry.Drain(ctx); err != nil {
		f.cfg.Logger.Warn("publications of backends may be lost, because they were not stored before this node's NATS server stopped",
			"err", err)
	}
}

// shutdown implements Close. Its steps are ordered to lose as few messages as possible.
func (f *Fabric) shutdown(ctx context.Context) {
	defer close(f.closed)
	e := f.endpoint
	f.closeLog()
	f.loops.Wait()
	f.standIn.Wait()
	f.role.Stop()
	f.states.Close()
	f.history.Stop()
	if f.writer != nil {
		f.writer.Close()
	}
	e.Requests.Close()
	e.Nodes.Close()
	f.publishing.Wait()
	if e.Control.IsConnected() {
		f.leave(ctx)
		if err := f.flushLast(ctx); err != nil {
			f.closeErr = fmt.Errorf("fabric: close: final flush failed, so recent publications may be lost: %w", err)
		} else if f.pause.exportsOnClose.Load() {
			for _, n := range e.Lanes { // the subscribers stay connected, and need what the server still has for them
				_ = n.Link.Flush(ctx)
			}
			f.confirmLastMessages(ctx)
		}
	}
	f.closeLinks()
	f.live.Close()
	if f.pause.exportsOnClose.Load() {
		f.pause.server.Store(f.role.Export(ctx))
	}
	f.role.Close()
	// No more messages can arrive. Each loop drains its queue and stops when it reads a nil
	// message.
	for _, n := range e.Lanes {
		n.In <- nil
	}
	e.Requests.Replies <- nil
	if f.writer != nil {
		f.writer.StopLoop()
	}
	e.Nodes.In <- nil
	f.peers.nodes.In <- nil
	f.dispatches.Wait()
	f.completePlan(f.live.Finish())
}

// flushLast waits until the server has received the node's last messages. A server that has gone
// away is not an error, because the core nodes often finish first when a whole cluster stops. If
// other nodes keep running, they report that server, and warn their subscribers of any loss.
func (f *Fabric) flushLast(ctx context.Context) error {
	control := f.endpoint.Control
	if f.pause.exportsOnClose.Load() { // an in-place upgrade does not expect the server to stop
		return control.Flush(ctx)
	}
	if control.Connection.IsConnected() {
		err := control.Flush(ctx)
		if !errors.Is(err, nats.ErrConnectionClosed) {
			return err
		}
	}
	f.cfg.Logger.Info("the NATS connection ended before the server confirmed this node's last messages")
	return nil
}

func (f *Fabric) closeLinks() {
	for _, l := range f.allLinks() {
		l.Close()
	}
}

// allLinks returns all NATS connections, starting with the control connection.
func (f *Fabric) allLinks() []*bus.Link {
	links := append(make([]*bus.Link, 0, 1+len(f.endpoint.Lanes)), f.endpoint.Control)
	for _, n := range f.endpoint.Lanes {
		links = append(links, n.Link)
	}
	if f.history != nil {
		links = append(links, f.history.Link)
	}
	if f.states != nil {
		links = append(links, f.states.Link)
	}
	return links
}

// URL returns the NATS URL that backends connect to. For the embedded server, the URL
// contains the port that is actually in use. Otherwise it is Config.URL, which may contain
// a password.
func (f *Fabric) URL() string { return cmp.Or(f.role.URL(), f.cfg.URL) }

// Role returns the part that runs the embedded server, or uses that of a core node.
func (f *Fabric) Role() *core.Manager { return f.role }

// Live returns the part that delivers publications without history and direct messages.
func (f *Fabric) Live() *live.Delivery { return f.live }

// Rules returns the part that changes the channel classes.
func (f *Fabric) Rules() *rules.Book { return f.rules }

// IsExternal reports whether the node uses NATS servers that hawser does not run.
func (f *Fabric) IsExternal() bool { return f.cfg.URL != "" }

// expiryLoop expires pending requests, acknowledgements and direct messages. Between runs,
// it sleeps until the earliest deadline.
func (f *Fabric) expiryLoop(ctx context.Context) {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.expiryKick:
		case <-timer.C:
		}
		timer.Reset(f.expirePending(time.Now()))
	}
}

// expirePending handles the deadlines that have passed and returns the time until the next
// deadline.
func (f *Fabric) expirePending(now time.Time) time.Duration {
	wait := time.Hour
	limit := func(next time.Time, more bool) {
		if more {
			wait = min(wait, next.Sub(now))
		}
	}
	limit(f.endpoint.Requests.Expire(now))
	if f.writer != nil {
		limit(f.writer.Expire(now))
	}
	limit(f.live.Expire(now))
	return wait
}

func (f *Fabric) wakeExpiry() { wakeup.Send(f.expiryKick) }
