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
)

// Deps are the parts that a System needs from outside. All are required, but
// for those that say what nil means.
type Deps struct {
	Broker        ports.Broker
	Authenticator ports.Authenticator
	Resumer       ports.Resumer
	Encoder       ports.Encoder
	Recorder      ports.Recorder
	Clock         ports.Clock
	Random        io.Reader // session ids: crypto/rand.Reader, or a seeded one in tests
	Jitter        *rand.Rand
	Logger        *slog.Logger
	// Fence tells other nodes of sessions that came here. Nil: there are none.
	Fence ports.Fence
	// Journal keeps the account of connections. Nil: there is none.
	Journal ports.Journal
	// Home reports whether the ring gives a session id to this node; new ids
	// are drawn until it does. Nil: any id will do. It must not block.
	Home func(tenant, session string) bool
	// RejectsResume reports whether a client that resumes a session must be sent away before it
	// takes the session over. issuedHere says that this node issued its token, and connected
	// that the session has a connection here. Nil: none is. It must not block.
	RejectsResume func(session string, issuedHere, connected bool) bool
	// Presence keeps the members of channels. Nil: questions about them get 503.
	Presence ports.Presence
	// Decider is the application, asked where a rule says ByApp and about connects
	// with Config.ConnectByApp. Nil: such commands get 503.
	Decider ports.Decider
	// Router answers rpc whose method has a route. Nil: Broker answers all.
	Router ports.Router
	// Grants keep the subscriptions that applications begin. Nil: they end with the
	// connection.
	Grants ports.Grants
	// Pulse measures how long clients take to answer pings. Nil: it is not measured.
	Pulse ports.Pulse
	// Dispatch has turn called, once and after Dispatch has returned: a shard's
	// actor has messages. The simulator puts turns in an order of its own. Nil:
	// each turn has a goroutine.
	Dispatch func(turn func())
	// Beside is a System whose registry of actors this one uses too, so that a
	// simulated node does not cost the 3 MB and 66,000 allocations of one. The
	// same goroutine must then run both. Nil: it has its own.
	Beside *System
}

// System holds the actors of one node: a shard actor per CPU and a connection
// actor per client. Create it with NewSystem, drive it with Tick, end it with
// Close.
type System struct {
	// Immutable after NewSystem.
	config         *settings
	limits         limits
	broker         ports.Broker
	authenticator  ports.Authenticator
	resumer        ports.Resumer
	encoder        ports.Encoder
	recorder       ports.Recorder
	clock          ports.Clock
	log            *slog.Logger
	start          time.Time
	shutdown       func() // ends the actor system, once
	actors         *actor.ActorSystem
	root           *actor.RootContext
	shards         []*shard
	topics         *topics
	hot            *recent.Hot
	directory      *directory
	fence          ports.Fence                                           // nil: no other nodes
	unconfirmed    unconfirmedTakeovers                                  // takeovers that other nodes may not know of
	home           func(tenant, session string) bool                     // nil: always true
	rejectsResume  func(session string, issuedHere, connected bool) bool // nil: always false
	presence       ports.Presence                                        // nil: none is kept
	journal        ports.Journal                                         // nil: none
	decider        ports.Decider
	router         ports.Router // nil: no method has a route
	grants         ports.Grants // nil: none
	pulse          ports.Pulse  // nil: round trips are not measured
	changes        changes
	private        private
	logins         logins
	ping           *outbox.Frame // shared by all connections
	degradeNotices degradeNotices

	follows  atomic.Pointer[[]ports.Follow] // nil: nothing is followed
	conns    atomic.Int64
	alive    atomic.Int64  // connection actors that have not stopped
	millis   atomic.Uint32 // that the node has run, as of the last Tick; wraps after 49 days
	next     atomic.Uint32 // shard of the next connection
	lastFail atomic.Int64  // unix second of the last logged panic
	moving   atomic.Int64  // connections asked to move
	stuck    atomic.Int64  // bytes behind full sockets: the meter of all outboxes
	relief   relief
	closing  sync.Once

	// Owned by the caller of Tick.
	ran    time.Duration // since start, without pauses, as of the last Tick
	paused time.Duration // not counted in ran

	mu     sync.Mutex
	random io.Reader  // guarded by mu
	jitter *rand.Rand // guarded by mu
}

// limits are the sweep's intervals in milliseconds.
type limits struct {
	connect    int64
	ping, pong int32
	gap        time.Duration // longest time between ticks that counts as silence
}

// NewSystem starts the shard actors. It returns the error of
// Config.Validate.
func NewSystem(config Config, deps Deps) (*System, error) {
	if err := config.Validate(); err != nil {
		return nil, err
	}
	if config.Shards == 0 {
		config.Shards = runtime.GOMAXPROCS(0)
	}
	settings := newSettings(config)
	s := &System{
		config: settings, broker: deps.Broker, authenticator: deps.Authenticator, resumer: deps.Resumer,
		encoder: formed{deps.Encoder, settings}, recorder: deps.Recorder, clock: deps.Clock, log: deps.Logger,
		start: deps.Clock.Now(), random: deps.Random, jitter: deps.Jitter,
		hot: &recent.Hot{Limit: config.HotTotalBytes}, directory: newDirectory(), fence: deps.Fence, home: deps.Home, rejectsResume: deps.RejectsResume, presence: deps.Presence,
		journal: deps.Journal, pulse: deps.Pulse, router: deps.Router, grants: deps.Grants, ping: deps.Encoder.Ping(), degradeNotices: newDegradeNotices(deps.Encoder),
		limits: limits{connect: config.ConnectTimeout.Milliseconds(),
			ping: int32(config.PingInterval.Milliseconds()), pong: int32(config.PongTimeout.Milliseconds()),
			gap: config.PongTimeout / 2},
	}
	if s.decider = deps.Decider; s.decider == nil {
		s.decider = undecided{}
	}
	s.topics = newTopics(deps.Broker, s.hot, settings)
	if deps.Beside != nil {
		s.actors, s.shutdown = deps.Beside.actors, func() {}
	} else {
		// protoactor logs each panic at Info before the guardian gets it.
		s.actors = actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger {
			return slog.New(slog.DiscardHandler)
		}))
		s.shutdown = sync.OnceFunc(s.actors.Shutdown)
	}
	s.root = s.actors.Root.Copy().WithGuardian(guardian{s})
	for i := range config.Shards {
		sh := newShard(i, s)
		sh.pid = s.root.Spawn(actor.PropsFromProducer(func() actor.Actor { return sh }, dispatchedBy(deps.Dispatch)...))
		s.shards = append(s.shards, sh)
	}
	return s, nil
}

// dispatchedBy are the props of a shard's actor: none but with Deps.Dispatch.
func dispatchedBy(dispatch func(turn func())) []actor.PropsOption {
	if dispatch == nil {
		return nil
	}
	return []actor.PropsOption{actor.WithDispatcher(dispatcher(dispatch))}
}

// dispatcher is Deps.Dispatch for protoactor.
type dispatcher func(turn func())

// Schedule implements actor.Dispatcher.
func (d dispatcher) Schedule(turn func()) { d(turn) }

// Throughput implements actor.Dispatcher: how many messages may pass before
// other goroutines get the CPU. There are none that wait.
func (dispatcher) Throughput() int { return math.MaxInt }

// AttachParams describes a connection whose WebSocket handshake is done.
type AttachParams struct {
	Transport ports.Transport
	Wire      ports.Wire // what the handshake agreed on
	Tenant    string     // checked by names.CheckTenant
	Handshake ports.Handshake
	// KeepsURL removes the URL from each move, so that the client uses the URL that it knows.
	KeepsURL bool
	// Age is how long ago the handshake was: ConnectTimeout counts from there.
	Age time.Duration
	// Bind is called with the connection before anything else can reach it: the
	// Transport must be ready to work when it returns.
	Bind func(*Conn)
}

// Attach starts the actor of a connection. The engine calls it before it reads
// the first frame and owes one SocketEnded in the end.
func (s *System) Attach(p AttachParams) *Conn {
	sh := s.shards[int(s.next.Add(1))%len(s.shards)]
	if s.pulse != nil {
		p.Handshake.Group = s.pulse.Enter(p.Tenant, p.Handshake.Remote)
	}
	c := &Conn{system: s, shard: sh, transport: p.Transport, tenant: unique.Make(p.Tenant).Value(), wire: p.Wire, keepsURL: p.KeepsURL,
		opened: s.clockMillis() - p.Age.Milliseconds(), session: session.New(s.config.sessions, p.Handshake)}
	c.session.Stamp(uint32(c.opened))
	c.seen.Store(s.millis.Load())
	c.pinged.Store(c.seen.Load() - 1) // not equal: no ping is out
	s.alive.Add(1)
	p.Bind(c)
	s.recorder.Opened() // before a sweep or a drain can find c and end it
	s.conns.Add(1)
	sh.attach(c)
	return c
}

// guardian supervises the shards, which survive their own panics. One that
// fails even so is stopped: protoactor's default would start it anew ten times,
// half-wrong as it is.
type guardian struct{ system *System }

// HandleFailure implements actor.SupervisorStrategy.
func (g guardian) HandleFailure(_ *actor.ActorSystem, supervisor actor.Supervisor, child *actor.PID,
	_ *actor.RestartStatistics, reason, message any) {
	g.system.panicked(reason, message)
	supervisor.StopChildren(child)
}

// panicked counts and logs a panic that a shard survived.
func (s *System) panicked(reason, message any) {
	s.recorder.Dropped(ports.DropPanic, 1)
	s.logPanic(reason, message)
}

// logPanic logs at most one panic a second: input that finds a defect must
// not be able to fill the disk as well. DropPanic counts all. The function that
// recovered it is running still, see mailbox.PanicStack.
func (s *System) logPanic(reason, message any) {
	now := s.clock.Now().Unix()
	if s.lastFail.Swap(now) == now {
		return
	}
	s.log.Error("actor failed", "node", s.config.Node, "err", reason, "event", fmt.Sprintf("%T", message), "stack", mailbox.PanicStack())
}

// Tick advances the coarse clock and sweeps for silent connections. The node
// calls it every TickInterval.
func (s *System) Tick() {
	t := s.clock.Now()
	now := s.advance(t.Sub(s.start))
	s.millis.Store(now)
	s.relief.futile.Store(false)
	s.directory.expire(t.Add(-s.config.ResumeWindow))
	s.repeatTakeovers(t)
	s.hot.Expire(now - uint32(s.config.HotAge.Milliseconds()))
	s.topics.expire(now)
	for _, sh := range s.shards {
		if !sh.sweeping.Swap(true) { // else the last one still waits behind a backlog
			sh.send(sweep{now})
		}
	}
}

// advance returns how many milliseconds the node has run. A node that was
// paused, by a migration of its VM or a debugger, has not heard its clients:
// but for the first half of the pong timeout the pause does not count, or the
// first sweep after it would close every connection.
func (s *System) advance(sinceStart time.Duration) uint32 {
	ran := sinceStart - s.paused
	if pause := ran - s.ran - s.limits.gap; pause > 0 {
		s.paused += pause
		ran -= pause
	}
	s.ran = ran
	return uint32(ran / time.Millisecond)
}

// TickInterval is how often Tick wants to be called: an eighth of the shortest
// limit, at most a second.
func (c Config) TickInterval() time.Duration {
	shortest := min(c.PingInterval, c.PongTimeout, c.ConnectTimeout)
	return min(max(shortest/8, 5*time.Millisecond), time.Second)
}

// Deliver fans a message of a channel out to its local subscribers. It may
// wait while a shard is maxBacklog messages behind; calls for one channel must
// come from one goroutine, to keep their order. data must not change later.
// Without history seq is 0. With it, seq grows from call to call, and what Lost did
// not say is lost is all there; a message with another seq is dropped.
func (s *System) Deliver(tenant, channel string, seq uint64, data []byte) {
	s.DeliverPublication(tenant, &clientv1.Publication{Channel: channel, Seq: seq, Data: data})
}

// DeliverPublication is Deliver for a message that may have tags and a sender, which
// subscribers see where the channel's rule says so, and a traceparent for them to go
// on with. p must not change later.
func (s *System) DeliverPublication(tenant string, p *clientv1.Publication) {
	t := s.topics.find(channelKey{tenant, p.Channel})
	if t == nil {
		return // the last subscriber left while it was on its way
	}
	d := &delivery{topic: t}
	slow := SlowPolicy(t.slow.Load())
	if tail := t.tail.Load(); tail != nil && p.Seq != 0 {
		if d.item = tail.Append(p, s.millis.Load()); d.item == nil {
			return
		}
		slow = SlowDisconnect // with history, nothing goes missing without a word
	}
	s.fanOut(d, t.message(p), slow)
}

// Lost says that the publications of a channel with history up to p are lost
// to this node and that it goes on after p: each subscriber gets that, in order
// with the publications. It comes from the goroutine of Deliver.
func (s *System) Lost(tenant, channel string, p *clientv1.Position) {
	t := s.topics.find(channelKey{tenant, channel})
	if t == nil {
		return
	}
	tail := t.tail.Load()
	if tail == nil {
		return
	}
	if it := tail.Lose(p, s.millis.Load()); it != nil {
		s.fanOut(&delivery{topic: t, item: it, notice: true}, &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Subscribed{
			Subscribed: &clientv1.Subscribed{Channel: channel, Recoverable: true, Position: p}}}, SlowDisconnect)
	}
}

// fanOut encodes m once for each form that has listeners, and hands it to the
// shards that have some.
func (s *System) fanOut(d *delivery, m *clientv1.ServerMessage, slow SlowPolicy) {
	t, listeners := d.topic, false
	t.pace.Count(s.millis.Load())
	var views []*topic
	if t.views.Load() != nil {
		views = s.viewsFor(d, m)
	}
	for i := range d.frames {
		if !t.takes(i, views) {
			continue
		}
		f := s.encoder.Message(ports.WireAt(i), m)
		f.Slow, f.Topic = slow, t
		d.frames[i], listeners = f, true
	}
	if d.item != nil {
		d.item.Tail.Keep(d.item, &d.frames)
		s.note(d.item.Tail, true)
		defer d.item.Tail.MarkSent(d.item)
	}
	if !listeners {
		return
	}
	s.handOut(d)
	for _, v := range views {
		s.handOut(&delivery{topic: v, item: d.item, frames: d.frames, notice: d.notice})
	}
}

// handOut gives a delivery to the shards that have listeners of its topic.
func (s *System) handOut(d *delivery) {
	t := d.topic
	for i := range t.shards {
		if t.shards[i].live.Load() > 0 {
			if d.item != nil {
				t.progress[i].sent.Store(d.item.Turn)
			}
			s.shards[i].deliver(d)
		}
	}
}

// DeliverUser sends data to every connection of a user on this node and
// returns for how many it was queued.
func (s *System) DeliverUser(tenant, user string, data []byte) (sessions int) {
	message := direct(data)
	for _, c := range s.directory.ofUser(tenant, user) {
		if s.direct(c, message) {
			sessions++
		}
	}
	return sessions
}

// DeliverSession sends data to one session and reports whether it was queued
// for it: false when the session is not here, or on its way out.
func (s *System) DeliverSession(tenant, session string, data []byte) bool {
	c := s.directory.session(tenant, session)
	return c != nil && s.direct(c, direct(data))
}

func direct(data []byte) *clientv1.ServerMessage {
	return &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Direct{Direct: &clientv1.Direct{Data: data}}}
}

// direct leaves the flush to the shard, so that a burst is one write. A client
// that has no connected yet cannot take the message.
func (s *System) direct(c *Conn, m *clientv1.ServerMessage) bool {
	if !c.greeted.Load() || c.out.Sealed() {
		return false
	}
	first, err := c.put(s.encoder.Message(c.wire, m))
	if first {
		c.shard.send(touch{c})
	}
	return err == nil
}

// SetRules replaces the channel rules for commands and publications that come
// from now on. Subscriptions that are up stay.
func (s *System) SetRules(rules []Rule) error {
	c := s.config.Config
	if c.Rules = rules; c.Validate() != nil {
		return c.Validate()
	}
	s.config.setRules(rules)
	s.topics.applyRules()
	return nil
}

// Conns is the number of connections.
func (s *System) Conns() int { return int(s.conns.Load()) }

// Stats are the sizes of a node.
type Stats struct {
	Conns, Sessions, Users, Channels int
	Actors                           int // of connections; more than Conns only while some stop
	Backlog                          int // publications waiting for shards
	StuckBytes                       int // behind full sockets; see Config.OutboxTotalBytes
	HotBytes                         int // kept for clients that come back; see Config.HotTotalBytes
	Moving                           int // connections that were asked to move
}

// Stats may be called at any time.
func (s *System) Stats() Stats {
	st := Stats{Conns: s.Conns(), Actors: int(s.alive.Load()), Channels: s.topics.count(), StuckBytes: int(s.stuck.Load()),
		HotBytes: s.hot.Bytes(), Moving: int(s.moving.Load())}
	st.Sessions, st.Users = s.directory.sizes()
	for _, sh := range s.shards {
		st.Backlog += len(sh.credits)
	}
	return st
}

// Snapshot returns the connections of now, for a paced drain.
func (s *System) Snapshot() []*Conn {
	all := make([]*Conn, 0, s.Conns())
	for _, sh := range s.shards {
		all = sh.snapshot(all)
	}
	return all
}

// Close lets the shards finish what waits for them, stops them, and waits for
// that; a second call waits too. The sockets must be gone and the broker
// silent by then: what comes later is dropped.
func (s *System) Close(ctx context.Context) error {
	s.closing.Do(func() {
		for _, sh := range s.shards {
			s.root.Poison(sh.pid)
		}
	})
	for _, sh := range s.shards {
		select {
		case <-sh.done:
		case <-ctx.Done():
			return fmt.Errorf("actors: close: %d connections left: %w", s.Conns(), context.Cause(ctx))
		}
	}
	s.topics.close()
	s.shutdown()
	return nil
}

// maxMints bounds the draws for an id whose home is this node: with fewer than
// 1 of 700 keys, a node has no share worth the search.
const maxMints = 4096

// mint makes a session id, if it can one that is at home here, so that a new
// session needs no way over another node.
func (s *System) mint(tenant string) (id string) {
	for range maxMints {
		if id = s.draw(); s.home == nil || s.home(tenant, id) {
			break
		}
	}
	return id
}

// draw makes a session id: 128 random bits as a subject token. It never begins
// with '-', which commands would take for a flag. Another letter stands there
// instead of another draw, so that a seed gives the same ids as before.
func (s *System) draw() string {
	var id [16]byte
	s.mu.Lock()
	_, err := io.ReadFull(s.random, id[:])
	s.mu.Unlock()
	if err != nil {
		panic(fmt.Sprintf("actors: no randomness for a session id: %v", err))
	}
	text := base64.RawURLEncoding.EncodeToString(id[:])
	if rest, dashed := strings.CutPrefix(text, "-"); dashed {
		return "A" + rest
	}
	return text
}

// jittered spreads clients that are closed together: between half and one and
// a half of mean.
func (s *System) jittered(mean time.Duration) time.Duration {
	if mean <= 0 {
		return 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return mean/2 + time.Duration(s.jitter.Int64N(int64(mean)+1))
}

// clockMillis is the time since start, which a change of the wall clock does
// not touch.
func (s *System) clockMillis() int64 { return s.clock.Now().Sub(s.start).Milliseconds() }
