package actors

import (
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"log/slog"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unique"

	"github.com/asynkron/protoactor-go/actor"

	"hawser/actors/internal/recent"
	"hawser/actors/mailbox"
	"hawser/actors/outbox"
	"hawser/actors/ports"
	"hawser/actors/session"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/refusals"
	"hawser/proto/support/stacks"
	"hawser/proto/support/ticks"
)

// Deps holds the dependencies of a System. A field is required unless its comment allows
// nil or explains what nil means.
type Deps struct {
	Broker        ports.Broker
	Authenticator ports.Authenticator
	Resumer       ports.Resumer
	Encoder       ports.Encoder
	Recorder      ports.Recorder
	Clock         ports.Clock
	Random        io.Reader // source of session ids: crypto/rand.Reader, or a seeded reader in tests
	Jitter        *rand.Rand
	Logger        *slog.Logger
	// Dialects lists the protocols of other products that clients may speak. Framer is required
	// if the list is not empty.
	Dialects []ports.Dialect
	Framer   ports.Framer
	// Fence notifies other nodes when a new connection takes over a session. It is nil if
	// there are no other nodes.
	Fence ports.Fence
	// Journal records when connections open and close. If it is nil, nothing is recorded.
	Journal ports.Journal
	// IsHome reports whether the placement ring assigns the given session id to this node.
	// To create a session, the node generates ids until IsHome returns true. IsHome must
	// not block. If IsHome is nil, any id is accepted.
	IsHome func(tenant, session string) bool
	// IsCutOff reports whether a channel is missing the publications of another region. Its
	// subscribers then receive DegradedRegion. IsCutOff must not block, and may be nil. Call
	// RecheckChannels when its result changes.
	IsCutOff func(tenant, channel string) bool
	// RejectsResume reports whether to disconnect a resuming client instead of letting it
	// take over its session. The issuedHere argument is true if this node issued the resume
	// token. The connected argument is true if the session is currently connected to this
	// node. RejectsResume must not block. If it is nil, all clients may resume.
	RejectsResume func(session string, issuedHere, connected bool) bool
	// HoldsCommands reports whether the node may have missed the removal of a user. The clients' commands and their
	// results then wait until ReleaseCommands or Tick finds it false. It is called for every event of a connection,
	// so it must be cheap and must not block. It may be nil.
	HoldsCommands func() bool
	// EndsHold reports whether HoldsCommands has been true for so long that logins and commands must be refused. The
	// results of reads keep waiting. It must not block, and may be nil.
	EndsHold func() bool
	// Presence tracks the members of channels. If it is nil, presence commands fail with
	// error 503.
	Presence ports.Presence
	// States stores the keys of state channels. If it is nil, commands on those channels fail
	// with error 503.
	States ports.States
	// Decider authorizes commands on channels whose access level is ByApp. It also
	// authorizes connections if Config.ConnectByApp is set. If Decider is nil, these
	// requests fail with error 503.
	Decider ports.Decider
	// Filters examines logins and commands inside the node. It may be nil.
	Filters ports.Filters
	// Tenants supplies the settings of each tenant, and takes the place of Config.ConnectByApp.
	// If it is nil, all tenants may connect.
	Tenants ports.Tenants
	// Limiter enforces the limits of tenants. If it is nil, there are none.
	Limiter ports.Limiter
	// Router handles RPCs whose method matches a route. If Router is nil, all RPCs are sent
	// to the Broker.
	Router ports.Router
	// Grants issues and verifies the tokens that let server-side subscriptions survive
	// reconnects. If it is nil, these subscriptions end when the connection closes.
	Grants ports.Grants
	// RTT measures the round-trip time of pings. If RTT is nil, round-trip times are not
	// measured.
	RTT ports.RTTMeter
	// Lateness receives the delays of the shards, and postpones the pong timeout while the node is late. It may be nil.
	Lateness ports.Lateness
	// After calls f once, after the delay d and on another goroutine. The shards use it to spread their pings
	// over the time between two ticks. If After is nil, each tick sends its pings at once.
	After func(d time.Duration, f func())
	// Dispatch schedules a shard's actor when the actor has messages. It must arrange for
	// its "turn" argument to be called exactly once, after Dispatch has returned. The
	// simulator uses Dispatch to control the order of execution. If Dispatch is nil, each
	// turn runs on a new goroutine.
	Dispatch func(turn func())
	// ShareWith is an existing System whose protoactor runtime the new System reuses.
	// Sharing saves 3 MB and 66,000 allocations for each simulated node. Both Systems must
	// then run on the same goroutine. If ShareWith is nil, a new protoactor runtime is
	// created.
	ShareWith *System
}

// System holds a node's actors: one per shard and one per connection. Create it with
// NewSystem, call Tick periodically, and stop it with Close.
type System struct {
	// Immutable after NewSystem.
	config        *settings
	timeouts      timeouts
	broker        ports.Broker
	authenticator ports.Authenticator
	resumer       ports.Resumer
	encoder       ports.Encoder
	dialects      *dialects
	proxy         ports.Proxy  // nil if no dialect is one
	framer        ports.Framer // nil if there are no dialects
	recorder      ports.Recorder
	clock         ports.Clock
	after         func(time.Duration, func()) // see Deps.After
	log           *slog.Logger
	refusalLog    *refusals.Log
	start         time.Time
	shutdown      func() // stops the protoactor runtime; idempotent
	actors        *actor.ActorSystem
	root          *actor.RootContext
	shards        []*shard
	topics        *topics
	hot           *recent.Cache
	replies       *replyBudget
	directory     *directory
	fence         ports.Fence // nil if there are no other nodes
	// Session takeovers that other nodes have not yet confirmed.
	unconfirmed    unconfirmedTakeovers
	isHome         func(tenant, session string) bool                     // if nil, every session id is accepted
	holdsCommands  func() bool                                           // may be nil
	endsHold       func() bool                                           // may be nil
	rejectsResume  func(session string, issuedHere, connected bool) bool // if nil, all clients may resume
	presence       ports.Presence                                        // may be nil
	journal        ports.Journal                                         // may be nil
	decider        ports.Decider
	filters        ports.Filters  // may be nil
	tenants        ports.Tenants  // may be nil
	limiter        ports.Limiter  // may be nil
	router         ports.Router   // may be nil
	grants         ports.Grants   // may be nil
	rtt            ports.RTTMeter // may be nil
	lateness       ports.Lateness // may be nil
	changes        pendingChanges
	writes         writeTable
	predecessors   predecessors
	private        privateClaims
	logins         logins
	ping           *outbox.Frame // ping frame shared by all connections
	degradeNotices degradeNotices

	traces         atomic.Pointer[[]ports.LiveTrace] // nil if there are no live traces
	conns          atomic.Int64
	alive          atomic.Int64  // number of connection actors that have not stopped
	ending         atomic.Int64  // number of connections that may have left their shard, but are still recording their end
	millis         atomic.Uint32 // the node's running time at the last Tick; wraps around after 49 days
	next           atomic.Uint32 // round-robin counter for assigning connections to shards
	lastPanic      atomic.Int64  // time of the last logged panic, in Unix seconds
	moving         atomic.Int64  // number of connections that were asked to move to another node
	stuck          atomic.Int64  // total bytes queued in all outboxes because their sockets are full
	statePinned    atomic.Int64  // total size of the catch-up messages that clients of state channels are receiving
	heldBytes      atomic.Int64  // total size of the frames that wait because of Deps.HoldsCommands
	stateCaches    stateCaches
	refusals       recent.Notes[[]Refusal] // by session, newest first
	unheard        recent.Notes[time.Time] // by channel; see UnheardChannel
	unheardSampler recent.Sampler
	backlogLimiter backlogLimiter
	closing        sync.Once

	handover        atomic.Pointer[Handover] // nil unless this process is handing over its connections
	hasGaps         atomic.Bool              // see TakeGaps
	gate            deliveryGate
	rejoins         rejoins
	delayedPresence delayedPresence

	// Owned by the caller of Tick.
	runTime time.Duration // time between startup and the last Tick, excluding time while the process was paused
	paused  time.Duration // total duration of the process pauses that are excluded from runTime

	mu     sync.Mutex
	random io.Reader  // guarded by mu
	jitter *rand.Rand // guarded by mu
}

// timeouts holds the time limits that each shard checks its connections against. The
// integer fields are in milliseconds.
type timeouts struct {
	connect    int64
	ping, pong int32
	maxTickGap time.Duration // limit on how far the coarse clock advances in one tick
	pingWindow time.Duration // the time over which the pings of a tick are spread; 0 without Deps.After
}

// NewSystem validates the configuration and starts the shard actors.
func NewSystem(config Config, deps Deps) (*System, error) {
	if err := config.Validate(); err != nil {
		return nil, err
	}
	if config.Shards == 0 {
		config.Shards = runtime.GOMAXPROCS(0)
	}
	if deps.Filters != nil {
		config.IsFiltered = isChannelFiltered(deps.Filters)
	}
	dialects, err := newDialects(deps.Dialects)
	if err != nil {
		return nil, err
	}
	proxy := findProxy(deps.Dialects)
	if proxy != nil {
		config.Withhold = proxy.Withhold
	}
	settings := newSettings(config)
	encoder := ruleEncoder{deps.Encoder, settings, &dialects, deps.Framer}
	s := &System{
		config:         settings,
		proxy:          proxy,
		broker:         deps.Broker,
		authenticator:  deps.Authenticator,
		resumer:        deps.Resumer,
		encoder:        encoder,
		dialects:       encoder.dialects,
		framer:         deps.Framer,
		recorder:       deps.Recorder,
		clock:          deps.Clock,
		log:            deps.Logger,
		refusalLog:     refusals.NewLog(deps.Logger),
		start:          deps.Clock.Now(),
		random:         deps.Random,
		jitter:         deps.Jitter,
		hot:            &recent.Cache{Limit: config.HotTotalBytes},
		replies:        newReplyBudget(config.OutboxTotalBytes),
		directory:      newDirectory(),
		fence:          deps.Fence,
		isHome:         deps.IsHome,
		holdsCommands:  deps.HoldsCommands,
		endsHold:       deps.EndsHold,
		rejectsResume:  deps.RejectsResume,
		presence:       deps.Presence,
		journal:        deps.Journal,
		rtt:            deps.RTT,
		lateness:       deps.Lateness,
		router:         deps.Router,
		limiter:        deps.Limiter,
		grants:         deps.Grants,
		ping:           deps.Encoder.Ping(),
		degradeNotices: newDegradeNotices(encoder, deps.IsCutOff),
		timeouts: timeouts{connect: config.ConnectTimeout.Milliseconds(),
			ping: int32(config.PingInterval.Milliseconds()), pong: int32(config.PongTimeout.Milliseconds()),
			maxTickGap: config.PongTimeout / 2},
	}
	if deps.After != nil {
		s.spreadPings(deps.After)
	}
	s.tenants = deps.Tenants
	s.filters = deps.Filters
	s.decider = deps.Decider
	if s.decider == nil {
		s.decider = noDecider{}
	}
	s.topics = newTopics(deps.Broker, s.hot, settings)
	s.topics.states = deps.States
	if deps.ShareWith != nil {
		s.actors, s.shutdown = deps.ShareWith.actors, func() {}
	} else {
		// Discard protoactor's log output. Otherwise, protoactor would log each panic at
		// Info level before the shards' supervisor handled it.
		s.actors = actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger {
			return slog.New(slog.DiscardHandler)
		}))
		shrinkRegistry(s.actors.ProcessRegistry)
		s.shutdown = sync.OnceFunc(s.actors.Shutdown)
	}
	s.root = s.actors.Root.Copy().WithGuardian(guardian{s})
	for i := range config.Shards {
		sh := newShard(i, s)
		options := []actor.PropsOption{
			actor.WithDispatcher(newDispatcher(deps.Dispatch)),
			actor.WithOnInit(sh.spawner.init),
		}
		sh.pid = s.root.Spawn(actor.PropsFromProducer(func() actor.Actor { return sh }, options...))
		s.shards = append(s.shards, sh)
	}
	return s, nil
}

// shrinkRegistry leaves one of the 1,024 concurrent maps in protoactor's process registry, which holds a
// connection only while its actor starts. The empty maps take 3 MB, and are more than half of the objects that
// the garbage collector must mark on an idle node. No actor may have been spawned yet.
func shrinkRegistry(r *actor.ProcessRegistryValue) {
	buckets := r.LocalPIDs.LocalPIDs
	for _, b := range buckets[1:] {
		b.IterCb(buckets[0].Set)
	}
	r.LocalPIDs.LocalPIDs = slices.Clone(buckets[:1])
}

// newDispatcher returns the dispatcher of a shard for the given Deps.Dispatch.
func newDispatcher(dispatch func(turn func())) actor.Dispatcher {
	if dispatch == nil {
		return goroutineDispatcher{}
	}
	return dispatcher(dispatch)
}

// goroutineDispatcher is like protoactor's default dispatcher, but starts each turn with a stack that is large enough
// to encode and encrypt a message. Growing the stack on demand took 3% of the CPU time of a connect in "hawser bench app".
type goroutineDispatcher struct{}

// Schedule implements actor.Dispatcher.
func (goroutineDispatcher) Schedule(turn func()) {
	go func() { // System.Close waits for the shard
		stacks.Grow()
		turn()
	}()
}

// Throughput implements actor.Dispatcher. It returns the number of messages to process before yielding.
func (goroutineDispatcher) Throughput() int { return 300 } // protoactor's default

// dispatcher adapts Deps.Dispatch to actor.Dispatcher.
type dispatcher func(turn func())

// Schedule implements actor.Dispatcher.
func (d dispatcher) Schedule(turn func()) { d(turn) }

// Throughput implements actor.Dispatcher. It returns the number of messages to process
// before yielding. There is no limit, because a simulation has no other goroutines to yield
// to.
func (dispatcher) Throughput() int { return math.MaxInt }

// AttachParams describes a connection that has completed its WebSocket handshake.
type AttachParams struct {
	Transport ports.Transport
	Wire      ports.Wire // the message format negotiated in the handshake
	Tenant    string     // must have passed names.CheckTenant
	Handshake ports.Handshake
	// KeepsURL, if true, makes the client reconnect to its original URL when it is asked to
	// move. The node then omits the target URL from move requests.
	KeepsURL bool
	// Age is the time that has passed since the handshake. It counts toward ConnectTimeout.
	Age time.Duration
	// Bind is called with the new connection before any other goroutine can access it. The
	// Transport must be ready for use when Bind returns.
	Bind func(*Conn)
}

// Attach creates a connection and starts its actor. The I/O engine must call Attach before
// reading the first frame, and must eventually call SocketEnded exactly once.
func (s *System) Attach(p AttachParams) *Conn {
	sh := s.shards[int(s.next.Add(1))%len(s.shards)]
	if s.rtt != nil {
		p.Handshake.Group = s.rtt.Enter(p.Tenant, p.Handshake.Remote)
	}
	c := &Conn{
		system:    s,
		shard:     sh,
		transport: p.Transport,
		tenant:    unique.Make(p.Tenant).Value(),
		wire:      p.Wire,
		keepsURL:  p.KeepsURL,
		opened:    s.clockMillis() - p.Age.Milliseconds(),
		session:   session.New(s.config.sessionsFor(p.Tenant), p.Handshake),
	}
	c.session.SwapStateTime(uint32(c.opened))
	c.seen.Store(s.millis.Load())
	c.pinged.Store(c.seen.Load() - 1) // any value other than c.seen means that no ping is outstanding
	d := c.dialect()
	if d != nil {
		c.session.UseDialect()
		c.transport = &translated{
			Transport:  p.Transport,
			translator: newTranslator(d, c.tenant, p.Handshake),
			lastBeat:   c.seen.Load(),
		}
	}
	sh.spawner.spawn(c)
	s.alive.Add(1)
	p.Bind(c)
	s.recorder.Opened() // must precede shard.attach, after which a timeout sweep or a drain can close c
	s.conns.Add(1)
	sh.attach(c)
	if d != nil {
		c.runTranslator(ports.Translator.Start)
	}
	return c
}

// guardian supervises the shards. Shards normally recover from their own panics. If a shard
// fails anyway, the guardian stops it. The default protoactor strategy would instead
// restart the shard up to ten times with inconsistent state.
type guardian struct{ system *System }

// HandleFailure implements actor.SupervisorStrategy.
func (g guardian) HandleFailure(_ *actor.ActorSystem, supervisor actor.Supervisor, child *actor.PID,
	_ *actor.RestartStatistics, reason, message any) {
	g.system.recordPanic(reason, message)
	supervisor.StopChildren(child)
}

// recordPanic counts and logs a panic in a shard.
func (s *System) recordPanic(reason, message any) {
	s.recorder.Dropped(ports.DropPanic, 1)
	s.logPanic(reason, message)
}

// logPanic logs at most one panic per second, so that a client that triggers a bug
// repeatedly cannot fill the disk. The DropPanic metric counts every panic. logPanic must
// be called from the deferred function that recovered the panic (see mailbox.PanicStack).
func (s *System) logPanic(reason, message any) {
	now := s.clock.Now().Unix()
	if s.lastPanic.Swap(now) == now {
		return
	}
	s.log.Error("actor failed",
		"node", s.config.Node, "err", reason, "event", fmt.Sprintf("%T", message), "stack", mailbox.PanicStack())
}

// Tick advances the coarse clock, expires old state and starts a timeout sweep in each
// shard. The node calls it every TickInterval.
func (s *System) Tick() {
	if s.handover.Load() != nil {
		return // the sockets are not being read, so clients would time out
	}
	t := s.clock.Now()
	now := s.advanceClock(t.Sub(s.start))
	s.millis.Store(now)
	s.backlogLimiter.backoff.Store(false)
	s.directory.expire(t.Add(-s.config.limits().ResumeWindow))
	s.resendTakeovers(t)
	s.predecessors.expire(t)
	s.hot.Expire(now - uint32(s.config.HotAge.Milliseconds()))
	s.topics.expire(now)
	s.stateCaches.expire(now)
	s.replies.closeOverdue(now)
	s.rejoins.retry()
	s.reattachTopics()
	s.releasePresence(false)
	for _, sh := range s.shards {
		if !sh.sweeping.Swap(true) { // skip the shard if its previous timeout sweep is still queued
			sh.send(sweep{now, t})
		}
	}
}

// advanceClock returns the node's running time in milliseconds. A node cannot read from its
// clients while it is paused, for example by a VM migration or a debugger. If the whole
// pause were counted, the next timeout sweep would close every connection. The time counted
// for a pause is therefore limited to half of the pong timeout.
func (s *System) advanceClock(sinceStart time.Duration) uint32 {
	ran := sinceStart - s.paused
	if pause := ran - s.runTime - s.timeouts.maxTickGap; pause > 0 {
		s.paused += pause
		ran -= pause
	}
	s.runTime = ran
	return uint32(ran / time.Millisecond)
}

// TickInterval returns how often Tick should be called. The interval is one eighth of the
// shortest timeout, but at least 5ms and at most 1s.
func (c Config) TickInterval() time.Duration {
	shortest := min(c.PingInterval, c.PongTimeout, c.ConnectTimeout)
	return min(max(shortest/8, 5*time.Millisecond), time.Second)
}

// Deliver sends a publication to the channel's local subscribers. It blocks while a shard
// has maxBacklog messages waiting. To keep publications in order, all calls for one channel
// must come from the same goroutine. The caller must not modify data afterward.
//
// The seq argument is 0 if the channel does not have history. Otherwise, seq must increase
// with each call, and any missed publications must be reported by calling Lost. A
// publication is dropped if its seq is not higher than the previous one.
func (s *System) Deliver(tenant, channel string, seq uint64, data []byte) {
	s.DeliverPublication(tenant, &clientv1.Publication{Channel: channel, Seq: seq, Data: data})
}

// DeliverPublication is like Deliver, but the publication may also have tags, a sender and
// a traceparent. Subscribers see the sender only if the channel's rule allows it. p must
// not be modified afterward.
func (s *System) DeliverPublication(tenant string, p *clientv1.Publication) {
	s.DeliverLate(tenant, p, 0)
}

// DeliverLate is like DeliverPublication for a publication without history that was sent at least
// the given time ago. It skips the connections that have opened since then, because their clients may
// have received the publication on another node. A delay of 0 skips none.
func (s *System) DeliverLate(tenant string, p *clientv1.Publication, delay time.Duration) {
	if p.Seq != 0 { // other publications cannot be recovered, so they are delivered for as long as possible
		defer s.gate.leave()
		if !s.gate.enter() {
			return
		}
	}
	t := s.topics.findFed(channelKey{tenant, p.Channel})
	if t == nil || t.state != nil {
		return // the last subscriber left while the publication was in transit
	}
	d := &delivery{topic: t, excluded: exclusionOf(p, t.tail.Load())}
	if delay > 0 {
		d.excluded = &exclusion{session: p.ExcludeSession, openedAfter: s.clockMillis() - delay.Milliseconds()}
	}
	slow := outbox.SlowPolicy(t.slow.Load())
	if tail := t.tail.Load(); tail != nil && p.Seq != 0 {
		d.item = tail.Append(p, s.millis.Load())
		if d.item == nil {
			return
		}
		if int64(p.TimeMs) < s.topics.droppedMs.Load() {
			tail.Evict()
		}
		slow = outbox.SlowDisconnect // channels with history never drop publications silently
	}
	s.fanOut(d, t.publicationMessage(p), slow)
}

// Lost records that this node missed publications on a channel with history. Delivery
// continues after the position p. Each subscriber is notified of the gap at the point where
// the missing publications would have arrived. Lost must be called from the goroutine that
// calls Deliver for the channel.
func (s *System) Lost(tenant, channel string, p *clientv1.Position) {
	defer s.gate.leave()
	if !s.gate.enter() {
		return
	}
	t := s.topics.findFed(channelKey{tenant, channel})
	if t == nil {
		return
	}
	tail := t.tail.Load()
	if tail == nil {
		return
	}
	if it := tail.RecordLoss(p, s.millis.Load()); it != nil {
		s.fanOut(&delivery{topic: t, item: it, notice: true}, gapMessage(channel, p), outbox.SlowDisconnect)
	}
}

// gapMessage reports a gap that ends at p. The position is nil if the channel has no history.
func gapMessage(channel string, p *clientv1.Position) *clientv1.ServerMessage {
	gap := &clientv1.Subscribed{Channel: channel, Recoverable: p != nil, Position: p}
	return &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Subscribed{Subscribed: gap}}
}

// fanOut encodes m once for each wire format in use and sends the frames to the shards that
// have subscribers.
func (s *System) fanOut(d *delivery, m *clientv1.ServerMessage, slow outbox.SlowPolicy) {
	t, listeners := d.topic, false
	t.rate.Add(s.millis.Load())
	var views []*topic
	if t.views.Load() != nil {
		views = s.viewsFor(d, m)
	}
	for i := range d.frames {
		if !t.usesWire(i, views) {
			continue
		}
		f := s.encoder.Message(ports.WireAt(i), m)
		f.Slow, f.Topic = slow, t
		d.frames[i], listeners = f, true
	}
	if d.item != nil {
		d.item.Tail.CacheFrames(d.item, &d.frames)
		s.updateHotCache(d.item.Tail, true)
		defer d.item.Tail.MarkSent(d.item)
	}
	if !listeners {
		return
	}
	s.sendToShards(d)
	for _, v := range views {
		s.sendToShards(&delivery{topic: v, item: d.item, frames: d.frames, excluded: d.excluded, notice: d.notice})
	}
}

// sendToShards sends d to each shard that has subscribers to d's topic.
func (s *System) sendToShards(d *delivery) {
	t := d.topic
	for i, here := range t.shards.all() {
		if here.live.Load() > 0 {
			if d.item != nil {
				t.progress.at(i).sent.Store(d.item.Serial)
			}
			s.shards[i].deliver(d)
		}
	}
}

// DeliverUser sends data to all of a user's connections on this node. It returns the number
// of connections that queued the message.
func (s *System) DeliverUser(tenant, user string, data []byte) (sessions int) {
	return s.DeliverUserLate(tenant, user, data, 0)
}

// DeliverUserLate is like DeliverUser, but skips the same connections as DeliverLate.
func (s *System) DeliverUserLate(tenant, user string, data []byte, delay time.Duration) (sessions int) {
	message := directMessage(data)
	for _, c := range s.directory.userConns(tenant, user) {
		if !s.wasOpen(c, delay) {
			continue
		}
		if s.sendDirect(c, message) {
			sessions++
		}
	}
	return sessions
}

// DeliverSession sends data to one session and reports whether the message was queued. It
// returns false if the session is not connected to this node or is closing.
func (s *System) DeliverSession(tenant, session string, data []byte) bool {
	return s.DeliverSessionLate(tenant, session, data, 0)
}

// DeliverSessionLate is like DeliverSession, but skips the same connections as DeliverLate.
func (s *System) DeliverSessionLate(tenant, session string, data []byte, delay time.Duration) bool {
	c := s.directory.session(tenant, session)
	if c == nil || !s.wasOpen(c, delay) {
		return false
	}
	return s.sendDirect(c, directMessage(data))
}

// wasOpen reports whether a connection was already open the given time ago.
func (s *System) wasOpen(c *Conn, ago time.Duration) bool {
	return ago == 0 || c.opened <= s.clockMillis()-ago.Milliseconds()
}

func directMessage(data []byte) *clientv1.ServerMessage {
	return &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Direct{Direct: &clientv1.Direct{Data: data}}}
}

// sendDirect queues a direct message for c and reports whether the message was queued. It
// returns false if the "connected" message has not been sent yet. The shard flushes the
// connection later, so that a burst of messages requires only one write.
func (s *System) sendDirect(c *Conn, m *clientv1.ServerMessage) bool {
	if !c.established.Load() || c.out.Sealed() {
		return false
	}
	f := s.encoder.Message(c.wire, m)
	first, err := c.put(f)
	if err == nil {
		s.countDeliveries(c.tenant, 1, f.Len())
	}
	if first {
		c.shard.send(flushRequest{c})
	}
	return err == nil
}

// SetRules replaces the channel rules for future commands and publications. Existing
// subscriptions are kept; see ReviewSubscriptions and SuspendChannels.
func (s *System) SetRules(rules []Rule) error {
	c := s.config.Config
	c.Rules = rules
	if c.Validate() != nil {
		return c.Validate()
	}
	s.config.changing.Lock()
	s.config.setRules(rules)
	s.config.changing.Unlock()
	s.topics.applyRules()
	return nil
}

// Conns returns the number of connections.
func (s *System) Conns() int { return int(s.conns.Load()) }

// Stats holds the current counts and queue sizes of a System.
type Stats struct {
	// Number of open client connections.
	Conns int `metric:"hawser_actors_connections"`
	// Number of sessions connected to this node.
	Sessions int `metric:"hawser_actors_sessions"`
	// Number of users with at least one session on this node.
	Users int `metric:"hawser_actors_users"`
	// Number of channels with at least one subscriber on this node.
	Channels int `metric:"hawser_actors_channels"`
	// Number of connection handlers (actors) that are running or shutting down.
	Actors int `metric:"hawser_actors_alive"`
	// Number of closed connections whose last publications, updates, RPCs or raw messages are still in progress.
	Finishing int `metric:"hawser_actors_finishing_connections"`
	// Number of publications waiting to be delivered to this node's subscribers, summed over all shards (groups of
	// connections).
	Backlog int `metric:"hawser_actors_backlog_messages"`
	// Number of bytes queued for slow clients whose socket buffers are full.
	StuckBytes int `metric:"hawser_actors_stuck_bytes"`
	// Size of the large recoveries, history pages and presence lists that have not been sent to their clients yet, in bytes.
	ReplyBytes int `metric:"hawser_actors_reply_bytes"`
	// Size of the clients' commands that are waiting because the node may have missed the removal of a user, in bytes.
	HeldBytes int `metric:"hawser_actors_held_bytes"`
	// Size of the in-memory cache of recent publications (hot buffers), in bytes.
	HotBytes int `metric:"hawser_actors_hot_bytes"`
	// Number of open connections whose clients have been asked to move to another node.
	Moving    int            `metric:"hawser_actors_moving_connections"`
	Protocols ProtocolCounts // number of connections that speak each protocol
}

// Stats returns the current statistics. It may be called at any time.
func (s *System) Stats() Stats {
	st := Stats{
		Conns:      s.Conns(),
		Actors:     int(s.alive.Load()),
		Finishing:  s.writes.count(),
		Channels:   s.topics.count(),
		StuckBytes: int(s.stuck.Load()),
		ReplyBytes: s.replies.used(),
		HeldBytes:  int(s.heldBytes.Load()),
		HotBytes:   s.hot.Bytes(),
		Moving:     int(s.moving.Load()),
	}
	st.Sessions, st.Users = s.directory.countSessionsAndUsers()
	for _, sh := range s.shards {
		st.Backlog += len(sh.credits)
		sh.mu.Lock()
		for p, n := range sh.protocols {
			st.Protocols.byProtocol[p] += n
		}
		sh.mu.Unlock()
	}
	return st
}

// Snapshot returns a list of the current connections, for example for a gradual drain.
func (s *System) Snapshot() []*Conn {
	all := make([]*Conn, 0, s.Conns())
	for _, sh := range s.shards {
		all = sh.snapshot(all)
	}
	return all
}

// Close stops the shards after they have processed their queued messages and waits for them
// to exit. Any subsequent call also waits. Before calling Close, close all sockets and stop
// the broker's deliveries. Messages that arrive after Close are dropped, and so are unfinished writes.
func (s *System) Close(ctx context.Context) error {
	s.closing.Do(func() {
		for _, c := range s.writes.conns() {
			c.post(visit{run: c.stopFinishing})
		}
		for _, sh := range s.shards {
			s.root.Poison(sh.pid)
		}
	})
	for _, sh := range s.shards {
		select {
		case <-sh.done:
		case <-ctx.Done():
			return fmt.Errorf("actors: shutdown interrupted while %d connections were still open: %w",
				s.Conns(), context.Cause(ctx))
		}
	}
	if err := ticks.Await(ctx, time.Millisecond, func() bool { return s.ending.Load() == 0 }); err != nil {
		return fmt.Errorf("actors: shutdown interrupted while connections were ending: %w", err)
	}
	s.releasePresence(true)
	s.topics.close()
	s.shutdown()
	return nil
}

// maxIDAttempts limits the attempts to generate a session id that the placement ring
// assigns to this node. This many attempts are enough for any node that owns at least 1/700
// of the ring's keys.
const maxIDAttempts = 4096

// newSessionID generates a session id. If possible, it chooses an id that the placement
// ring assigns to this node, so that the new session does not have to be relayed.
func (s *System) newSessionID(tenant string) (id string) {
	for range maxIDAttempts {
		id = s.randomID()
		if s.isHome == nil || s.isHome(tenant, id) {
			break
		}
	}
	return id
}

// randomID returns 128 random bits, encoded as a valid NATS subject token. A leading '-' is
// replaced with a letter, so that the id is not parsed as a command-line flag. Generating
// another id instead would change the ids that the simulator produces for a given seed.
func (s *System) randomID() string {
	var id [16]byte
	s.mu.Lock()
	_, err := io.ReadFull(s.random, id[:])
	s.mu.Unlock()
	if err != nil {
		panic(fmt.Sprintf("actors: cannot read random bytes for a session id: %v", err))
	}
	text := base64.RawURLEncoding.EncodeToString(id[:])
	if rest, dashed := strings.CutPrefix(text, "-"); dashed {
		return "A" + rest
	}
	return text
}

// addJitter returns a random duration between 50% and 150% of mean. This keeps clients that
// were disconnected together from reconnecting together.
func (s *System) addJitter(mean time.Duration) time.Duration {
	if mean <= 0 {
		return 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return mean/2 + time.Duration(s.jitter.Int64N(int64(mean)+1))
}

// clockMillis returns the milliseconds since the System started. Changes to the wall clock
// do not affect it.
func (s *System) clockMillis() int64 { return s.clock.Now().Sub(s.start).Milliseconds() }
