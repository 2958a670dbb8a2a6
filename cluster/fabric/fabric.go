package fabric

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nuid"
	"golang.org/x/time/rate"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/live"
	"hawser/cluster/fabric/state"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/names"
	"hawser/proto/support/conditions"
	pausev1 "hawser/proto/support/pause/v1"
	"hawser/proto/trace"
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

// A Fabric is a node's connection to NATS. Its methods are safe for concurrent use. After
// Close, they fail with code 503.
type Fabric struct {
	// Immutable after Open.
	cfg           Config
	receiver      Receiver
	log           *slog.Logger
	limitedLog    *conditions.Log // rate-limited log
	closeLog      func()
	outage        *bus.Outage
	subjects      bus.Subjects
	stamps        *live.Subjects
	nonce         string // distinguishes this Fabric's test messages from those of another process with the same node ID
	start         time.Time
	control       *bus.Link
	replySub      *nats.Subscription // inbox subscription on the control link
	lanes         bus.Lanes
	count         *bus.InterestCount
	publisher     *bus.Publisher
	requests      *bus.Requests
	directs       *bus.PendingDirects
	nodes         *bus.Nodes
	peers         *peerWatch       // nil in a Manual
	live          *liveDelivery    // nil in a Manual, and if the server is standalone
	history       *history.History // nil if no channel can have a stream
	historyClient *historyClient   // nil if no channel can have a stream
	states        *state.Store     // nil if there can be no state channels
	expiryKick    chan struct{}    // wakes expiryLoop; capacity 1, never closed

	// Close cancels ctx, which stops the loops. PublishLoop sends the remaining messages
	// before it stops.
	ctx        context.Context
	cancel     context.CancelCauseFunc
	loops      sync.WaitGroup // tracks InterestLoop, expiryLoop, canaryLoop, strayLoop and others
	dispatches sync.WaitGroup // tracks dispatchLoop, ReplyLoop and ListenLoop
	publishing sync.WaitGroup // tracks PublishLoop
	closing    sync.Once
	closed     chan struct{} // closed when shutdown has finished
	closeErr   error         // error that Close returns; valid after shutdown has finished

	exportOnClose atomic.Bool
	exported      atomic.Pointer[pausev1.Server] // set by shutdown if exportOnClose is true

	role      role
	cores     cores
	changes   changes
	held      heldWrites
	conflicts conflicts
	strays    strays
	entry     entryPoint
	repeats   repeatFilter
	disk      diskUse
	standIn   standIn
	replay    replay
	unflushed atomic.Int64                // number of flushMessage values in the lanes
	relay     atomic.Pointer[DirectRelay] // see RelayDirects

	messagesIn, bytesIn, foreign, forwarded atomic.Uint64
	rtt                                     atomic.Int64 // round-trip time of the last test message (canary), in nanoseconds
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
		f.closeRole()
		return nil, err
	}
	f.run()
	return f, nil
}

func newFabric(cfg Config, receiver Receiver) *Fabric {
	f := &Fabric{
		cfg:        cfg,
		receiver:   receiver,
		log:        cfg.Logger,
		subjects:   bus.NewSubjects(cfg.Prefix, cfg.NodeID),
		stamps:     live.NewSubjects(cfg.Prefix),
		nonce:      nuid.Next(),
		start:      time.Now(),
		count:      &bus.InterestCount{Max: int64(cfg.MaxInterests)},
		expiryKick: make(chan struct{}, 1),
		closed:     make(chan struct{}),
	}
	f.limitedLog, f.closeLog = conditions.Of(cfg.Conditions, cfg.Logger)
	f.outage = bus.NewOutage(f.limitedLog)
	// The fabric outlives the context passed to Open, which applies only to startup.
	f.ctx, f.cancel = context.WithCancelCause(context.Background())
	f.directs = bus.NewPendingDirects(cfg.GoneDelay, f.wakeExpiry)
	f.control = &bus.Link{Name: "control", Log: f.limitedLog, Outage: f.outage, InOrder: true, OnConnect: func() {}}
	f.control.OnSlow = func(*nats.Subscription) {} // nothing to do, because Stats reads the drop count directly
	f.publisher = bus.NewPublisher(f.control, cfg.PendingPublishes, cfg.PendingPublishBytes)
	f.requests = bus.NewRequests(f.publisher, cfg.PendingRequests, cfg.RPCTimeout, f.wakeExpiry)
	f.requests.Archives = &bus.Archives{FetchInfo: f.fetchStreamInfo, Streams: make(map[bus.StreamID]*bus.Archive)}
	f.nodes = bus.NewNodes(f.ctx, cfg.Prefix, f.control, f.publisher)
	tuning := bus.LaneConfig{Linger: cfg.InterestLinger, Wait: cfg.interestWait, Pending: cfg.PendingMessages, Now: cfg.nowFunc()}
	for i := range cfg.DataConns {
		l := &bus.Link{Name: "data " + strconv.Itoa(i), Log: f.limitedLog, Outage: f.outage}
		f.lanes = append(f.lanes, bus.NewLane(f.ctx, tuning, l, f.count))
	}
	f.initChanges()
	f.initEntry()
	f.initBacklogs()
	f.history = history.New(f.historyConfig(), history.Node{Log: f.limitedLog, Outage: f.outage, Replicas: f.replicaPolicy, OnChange: f.handleEpochChange,
		OnRouting: f.handleRouting})
	f.states = f.newStates()
	f.historyClient = newHistoryClient(f)
	f.strays.subjects, f.strays.kick = f.straySubjects(), make(chan struct{}, 1)
	f.strays.unforwarded = newUnforwarded()
	f.strays.in, f.strays.refusals = make(chan *nats.Msg, cfg.PendingMessages), rate.NewLimiter(maxRefusalRate, maxRefusalRate)
	return f
}

// open performs the startup steps that can fail. It starts the embedded server, connects to
// NATS and creates the permanent subscriptions.
func (f *Fabric) open(ctx context.Context) (err error) {
	f.awaitAnnouncements()
	f.peers = newPeerWatch(f)
	f.live = newLiveDelivery(f)
	if !f.isExternal() {
		f.cores.uplink = f.newUplink()
		if err := f.openRole(ctx); err != nil {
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
	for _, n := range f.lanes {
		n.ConfirmInterests()
	}
	f.peers.observe()
	return nil
}

// subscribeFixed creates the subscriptions that last for the lifetime of the fabric.
func (f *Fabric) subscribeFixed() (err error) {
	inbox := f.control.Connection.NewInbox()
	f.requests.Inbox = inbox + "."
	f.replySub, err = f.control.Connection.ChanSubscribe(inbox+".*", f.requests.Replies)
	err = errors.Join(err, f.nodes.Open(), f.peers.open(), f.history.Open(), f.historyClient.open(), f.listenForForwarder(), f.listenForDisks(),
		f.live.open(), f.openEntry(), f.updateForwarding(time.Now()))
	if !f.IsClient() {
		err = errors.Join(err, f.answerBarriers())
	}
	for _, n := range f.lanes {
		_, e := n.Link.Connection.ChanSubscribe(f.subjects.Canary, n.In)
		err = errors.Join(err, e)
	}
	users, sessions := f.directLanes()
	return errors.Join(err,
		subscribeDirect(users, f.subjects.User),
		subscribeDirect(sessions, f.subjects.Session))
}

// directLanes returns the lanes of the direct messages. They differ if there are several lanes.
func (f *Fabric) directLanes() (users, sessions *bus.Lane) {
	return f.lanes[0], f.lanes[len(f.lanes)-1]
}

// subscribeDirect creates two subscriptions for messages addressed to users or sessions.
// The plain subscription receives every message. The queue subscription receives a message
// only if NATS selects this node as the message's arbiter.
func subscribeDirect(n *bus.Lane, prefix string) error {
	_, err := n.Link.Connection.ChanSubscribe(prefix+">", n.In)
	_, arbiter := n.Link.Connection.ChanQueueSubscribe(prefix+">", arbiterQueue, n.In)
	return errors.Join(err, arbiter)
}

func (f *Fabric) run() {
	f.live.run()
	for i, n := range f.lanes {
		f.loops.Go(n.InterestLoop)
		f.loops.Go(n.BarrierLoop)
		f.dispatches.Go(func() { f.dispatchLoop(n, f.live.laneAt(i)) })
	}
	f.watchServer()
	if f.cfg.isClustered() {
		f.loops.Go(func() { f.coreLoop(f.ctx) })
		f.loops.Go(func() { f.groupLoop(f.ctx) })
	}
	f.dispatches.Go(f.requests.ReplyLoop)
	f.dispatches.Go(f.nodes.ListenLoop)
	f.dispatches.Go(f.peers.nodes.ListenLoop)
	f.publishing.Go(func() { f.publisher.PublishLoop(f.ctx) })
	f.history.Run(f.ctx)
	f.states.Run()
	if f.historyClient != nil {
		f.dispatches.Go(f.historyClient.acks.ReplyLoop)
		f.history.Reader.Do(f.historyClient.tick)
	}
	f.loops.Go(func() { f.expiryLoop(f.ctx) })
	f.loops.Go(func() { f.canaryLoop(f.ctx) })
	f.loops.Go(func() { f.peers.heartbeatLoop(f.ctx) })
	retirer := history.NewRetirer(f.historyConfig(), f.classes, f.limitedLog)
	f.loops.Go(func() { retirer.Loop(f.ctx, f.control.Connection) })
	f.loops.Go(func() { f.strayLoop(f.ctx) })
	if f.cfg.Subscribers != nil {
		f.loops.Go(f.changeLoop)
	}
	if f.cfg.Tenants != nil {
		f.cfg.Tenants.Watch(f.handleTenants)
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

// shutdown implements Close. Its steps are ordered to lose as few messages as possible.
func (f *Fabric) shutdown(ctx context.Context) {
	defer close(f.closed)
	f.closeLog()
	f.loops.Wait()
	f.standIn.wait()
	f.stopRole()
	f.held.close()
	f.states.Close()
	f.history.Stop()
	if f.historyClient != nil {
		f.historyClient.writer.Close()
		f.historyClient.acks.Close()
	}
	f.requests.Close()
	f.nodes.Close()
	f.publishing.Wait()
	if f.control.IsConnected() {
		f.peers.leave(ctx)
		if err := f.control.Flush(ctx); err != nil {
			f.closeErr = fmt.Errorf("fabric: close: final flush failed, so recent publications may be lost: %w", err)
		} else if f.exportOnClose.Load() {
			for _, n := range f.lanes { // the subscribers stay connected, and need what the server still has for them
				_ = n.Link.Flush(ctx)
			}
		}
	}
	f.closeLinks()
	f.live.close()
	if f.exportOnClose.Load() {
		f.exported.Store(f.exportRole(ctx))
	}
	f.closeRole()
	// No more messages can arrive. Each loop drains its queue and stops when it reads a nil
	// message.
	for _, n := range f.lanes {
		n.In <- nil
	}
	f.requests.Replies <- nil
	if f.historyClient != nil {
		f.historyClient.acks.Replies <- nil
	}
	f.nodes.In <- nil
	f.peers.nodes.In <- nil
	f.dispatches.Wait()
}

func (f *Fabric) closeLinks() {
	for _, l := range f.allLinks() {
		l.Close()
	}
}

// allLinks returns all NATS connections, starting with the control link.
func (f *Fabric) allLinks() []*bus.Link {
	links := append(make([]*bus.Link, 0, 1+len(f.lanes)), f.control)
	for _, n := range f.lanes {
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
func (f *Fabric) URL() string {
	if server := serverOf(f); server != nil {
		return server.URL()
	}
	if front := f.role.front.Load(); front != nil {
		return f.cfg.Embedded.TLS.Scheme() + front.Addr().String()
	}
	return f.cfg.URL
}

// ServerGoroutines estimates the number of goroutines that the embedded NATS server uses
// for its clients and streams. It returns 0 if NATS is external.
func (f *Fabric) ServerGoroutines() int {
	passed := f.cores.host.Load().Tunnels()
	if front := f.role.front.Load(); front != nil {
		passed += front.Conns()
	}
	return serverOf(f).Goroutines() + 2*passed
}

// Subscribe subscribes to the live messages of a channel. The ready callback is called
// once, possibly before Subscribe returns, and must not block. Messages may arrive before
// the callback is called. Any error passed to the callback is a *status.Error. After an
// error, the caller must not call Unsubscribe.
//
// A pending subscription survives a short NATS outage and completes when NATS recovers. It
// fails with code 503 if NATS is down or unresponsive for more than 5s.
//
// For a channel without history, p is nil, and success indicates that the NATS servers of
// all linked nodes have registered the subscription. Every publication that a node confirms
// afterward is delivered, unless AtRisk reports otherwise.
//
// For a channel with history, p is the starting position and must not be modified. Every
// publication after p is delivered to the Receiver once and in order, unless Receiver.Lost
// reports a gap. The Receiver should ignore any publications up to p.Seq that are also
// delivered.
func (f *Fabric) Subscribe(tenant, channel string, ready func(p *clientv1.Position, err error)) {
	subject, bad := f.subjects.FireSubject(tenant, channel)
	if bad != nil {
		ready(nil, bad)
		return
	}
	if s := f.findStream(tenant, channel); s != nil {
		if s.Class().PubOnly {
			f.strays.unforwarded.offer(subject)
		}
		f.historyClient.subscribe(s, tenant, channel, ready)
		return
	}
	f.lanes.Of(subject).Subscribe(subject, nil, func(err error) { ready(nil, err) })
}

// Unsubscribe cancels one successful call to Subscribe.
func (f *Fabric) Unsubscribe(tenant, channel string) {
	subject, bad := f.subjects.FireSubject(tenant, channel)
	if bad != nil {
		return
	}
	if f.history.Find(channel) != nil {
		subject = f.subjects.Live + tenant + "." + names.Subject(channel)
	}
	f.lanes.Of(subject).Unsubscribe(subject)
}

// PublishChannel sends a publication to the subscribers of its channel on all nodes. The
// sender and the trace context are included if they are set. PublishChannel copies the
// data. The done callback is called once, with nil or a *status.Error, and must not block.
//
// For a channel without history, done is called before PublishChannel returns, unless the channel's
// rule is changing or the node is a client. On a core node, success means only that the publication is queued. It fails with code 503 unless this
// node is in contact with all nodes that serve clients.
//
// For a channel with history, done may be called on any goroutine. A nil error guarantees
// that the stream has stored the publication, and done receives its position. After some
// errors with code 503, the publication may have been stored anyway. In that case, the error
// message mentions the possibility.
func (f *Fabric) PublishChannel(tenant string, p *clientv1.Publication, done func(*clientv1.Position, error)) {
	if f.mustHold(p.Channel) {
		f.holdPublication(tenant, p, done, func(p *clientv1.Publication) { f.publishForClient(tenant, p, done) })
		return
	}
	f.publishForClient(tenant, p, done)
}

func (f *Fabric) publishForClient(tenant string, p *clientv1.Publication, done func(*clientv1.Position, error)) {
	o, bad := f.buildPublication(tenant, p)
	if bad == nil {
		bad = f.checkRoute(p.Channel)
	}
	if bad != nil {
		done(nil, bad)
		return
	}
	s := f.findStream(tenant, p.Channel)
	switch {
	case s != nil:
		o.Subject = f.subjects.Pub + tenant + "." + names.Subject(p.Channel)
		f.historyClient.publish(s, o, withChannelEpoch(s, p.Channel, done))
	case f.IsClient():
		f.publishUnstored(tenant, p, o, done)
	default:
		done(nil, status.OrNil(f.pushAndExport(tenant, p, o)))
	}
}

// buildPublication converts p to a NATS message on the channel's hw.fire subject. It
// returns an error if a name is invalid.
func (f *Fabric) buildPublication(tenant string, p *clientv1.Publication) (bus.Outgoing, *status.Error) {
	subject, bad := f.subjects.FireSubject(tenant, p.Channel)
	from := p.Sender
	if bad == nil {
		bad = bus.CheckUser(from.GetUser())
	}
	return bus.Outgoing{Subject: subject, Client: from != nil, User: from.GetUser(), Claims: string(from.GetClaims()), Session: from.GetSession(), SenderData: string(from.GetData()),
		Tags: bus.WriteTags(p.Tags), Event: p.Event, Exclude: p.ExcludeSession, FromClient: p.FromClient, Trace: trace.Join(p.Traceparent, p.Tracestate), Data: p.Data}, bad
}

// PublishApp sends a client's publication to the backend, with the user ID and session ID
// in NATS headers. It copies the data. The done callback is called once, with nil or a
// *status.Error, and must not block. The error has code 503 if no backend is subscribed.
func (f *Fabric) PublishApp(tenant string, p *clientv1.Publication, session string, done func(error)) {
	subject, bad := bus.ChannelSubject(f.subjects.In, tenant, p.Channel)
	from := p.Sender
	if bad == nil {
		bad = bus.CheckSender(from.GetUser(), session)
	}
	if bad != nil {
		done(bad)
		return
	}
	o := f.withClaims(bus.Outgoing{Subject: subject, User: from.GetUser(), Claims: string(from.GetClaims()),
		Tags: bus.WriteTags(p.Tags), Event: p.Event, Exclude: p.ExcludeSession, Session: session, Trace: trace.Join(p.Traceparent, p.Tracestate), Data: p.Data})
	f.requests.Deliver(o, time.Now(), func(err error) {
		if err == status.ErrNoSubscriber {
			f.limitedLog.Warn("rejecting client publications because no backend is subscribed to their NATS subject; "+"start the backend, or set the channel rule's publish_to to \"channel\" or \"hook\"", conditions.Detail("subject", subject))
		}
		done(err)
	})
}

// Request calls a service method, such as "billing.quote". It copies data. The done
// callback is called once, with the response or a *status.Error, and must not block.
func (f *Fabric) Request(tenant, method, user, session, path, trace string, data []byte, done func([]byte, error)) {
	subject, bad := bus.JoinSubject(f.subjects.Rpc, tenant, method, names.CheckMethod)
	if bad == nil {
		bad = bus.CheckSender(user, session)
	}
	if bad != nil {
		done(nil, bad)
		return
	}
	f.requests.SendTo(subject, f.withClaims(bus.Outgoing{Subject: subject, User: user, Session: session, Path: path, Trace: trace, Data: data}), method, time.Now(), done)
}

// fetchStreamInfo requests information about a backend's JetStream stream.
func (f *Fabric) fetchStreamInfo(s bus.StreamID, done func([]byte, error)) {
	prefix := streams.APIPrefix(cmp.Or(s.Domain, f.cfg.JetStreamDomain))
	f.requests.Send(bus.Outgoing{Subject: prefix + "STREAM.INFO." + s.Stream}, "JetStream", time.Now(), done)
}

// dispatchLoop passes the messages of one lane to the Receiver. It returns when it receives
// a nil message.
func (f *Fabric) dispatchLoop(n *bus.Lane, numbered *liveLane) {
	for m := range n.In {
		numbered.checkQueue()
		n.RunPosts()
		switch m {
		case nil:
			n.EndPosts()
			numbered.stop()
			return
		case flushMessage:
			f.unflushed.Add(-1)
		case bus.WakeMessage:
		default:
			if isNext, age := numbered.receive(m); isNext {
				f.dispatch(n, m, age)
			}
		}
	}
}

// dispatch handles a message that was sent at least the given time ago.
func (f *Fabric) dispatch(n *bus.Lane, m *nats.Msg, age time.Duration) {
	if n.History != nil && strings.HasPrefix(m.Subject, f.subjects.Live) {
		taken, foreign := n.History.Receive(m)
		if taken {
			f.countIn(m)
		}
		if foreign {
			f.foreign.Add(1)
		}
		return
	}
	k, tenant, name := f.subjects.Parse(m.Subject)
	switch k {
	case bus.KindFire, bus.KindUser, bus.KindSession:
		if !f.isRepeat(&f.repeats, k, name, m) && !f.intercept(m, k, tenant, name) {
			f.deliverMessage(m, k, tenant, name, age)
		}
	case bus.KindCanary:
		f.receiveCanary(n, m)
	default:
		if m.Sub.Queue == "" { // do not count the duplicate received through the queue group
			f.foreign.Add(1)
			return
		}
		f.rejectDirect(m)
	}
}

// deliverMessage passes a publication without history or a direct message to the Receiver.
func (f *Fabric) deliverMessage(m *nats.Msg, k bus.Kind, tenant, name string, age time.Duration) {
	delay := max(age, f.peers.delayOf(m.Reply))
	if k != bus.KindFire {
		f.handleDirect(m, k, tenant, name, delay)
		return
	}
	f.countIn(m)
	f.deliverUnstored(tenant, f.readPublication(name, m), delay)
}

func (f *Fabric) countIn(m *nats.Msg) {
	f.messagesIn.Add(1)
	f.bytesIn.Add(uint64(len(m.Data)))
}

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
	if next, more := f.requests.Expire(now); more {
		wait = min(wait, next.Sub(now))
	}
	if next, more := f.historyClient.expire(now); more {
		wait = min(wait, next.Sub(now))
	}
	gone := func(reply string) { f.respond(reply, responseGone) }
	if next, more := f.directs.Expire(now, gone); more {
		wait = min(wait, next.Sub(now))
	}
	return wait
}

func (f *Fabric) wakeExpiry() {
	select {
	case f.expiryKick <- struct{}{}:
	default:
	}
}

// replicaPolicy returns the replica policy for a stream that is managed over the link l.
func (f *Fabric) replicaPolicy(l *bus.Link) streams.ReplicaPolicy {
	few := f.cfg.URL == "" && len(f.cfg.Embedded.Cluster.Routes) < 2
	return streams.ReplicaPolicy{Servers: f.CountServers, Number: func() int {
		if few && f.role.isDirect.Load() || serverOf(f).IsSole() {
			return 1
		}
		return streams.AutoReplicas(l.Connection)
	}}
}
