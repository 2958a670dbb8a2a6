package live

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/live/catchup"
	"hawser/cluster/fabric/live/locate"
	"hawser/cluster/fabric/live/republish"
	"hawser/cluster/fabric/live/sources"
	"hawser/cluster/fabric/peers"
	clientv1 "hawser/proto/client/v1"
	pausev1 "hawser/proto/support/pause/v1"
)

// maxSwitchWait is how long a message waits while the node changes its NATS server. It is less than the clients' timeout.
const maxSwitchWait = 8 * time.Second

// stallWait is how much longer a message waits for a session's node that has fallen silent. A longer stall
// counts as a failure.
const stallWait = 2500 * time.Millisecond

// A Receiver handles the messages. See fabric.Receiver.
type Receiver interface {
	Deliver(tenant string, p *clientv1.Publication)
	DeliverUser(tenant, user string, data []byte) (sessions int)
	DeliverSession(tenant, session string, data []byte) bool
}

// Peers reports on the node's contact with the other nodes. Only Broadcast may block.
type Peers interface {
	State() *peers.State
	// Err returns nil while the node accepts publications without history.
	Err() error
	// Broadcast sends a peer heartbeat, and waits until the linked core nodes have received it.
	Broadcast(context.Context) error
}

// Server describes the NATS server that the node uses. Its methods must not block.
type Server interface {
	// IsClient reports whether the node has no server of its own.
	IsClient() bool
	// CoreInUse returns the other node whose server the node uses, or "".
	CoreInUse() string
	// RouteResets counts the routes that the node's own server has replaced.
	RouteResets() uint64
	// IsAlone reports whether nothing but this node subscribes to a subject.
	IsAlone(subject string) bool
	// Interest counts the subscriptions that match a subject on the node's own server. It returns 0 if
	// there is no server.
	Interest(subject string) int
}

// Config configures a Delivery.
type Config struct {
	Endpoint *bus.Endpoint
	Receiver Receiver
	Peers    Peers
	Server   Server
	Export   *Export // may be nil
	// Sender holds the retained messages from before an in-place upgrade. It is nil after a normal start.
	Sender *pausev1.Sender
	// IsExternal is true if NATS is external, and IsNumbered is false if the server is standalone.
	IsExternal, IsNumbered bool
	// HasJetStream is true if the embedded servers can have streams.
	HasJetStream bool
	// Start is the reference time for the uptime that peer heartbeats report.
	Start time.Time
	// Interval and Timeout are those of the peer heartbeats.
	Interval, Timeout time.Duration
	GoneDelay         time.Duration
	// Home returns the node that the placement ring assigns to a session, or "". It may be nil, and must not block.
	Home func(tenant, session string) string
	// Dispatch handles a message that Admit has delayed, as if Admit had just accepted it.
	Dispatch func(n *bus.Lane, m *nats.Msg, age time.Duration)
	// WakeExpiry requests a call of Expire. It must not block.
	WakeExpiry func()
	// OnRepublish is called when RepublishedSubjects may have changed. It may be nil, and must not block.
	OnRepublish func()

	// These fields are used only if NATS is external.
	Failover        *bus.Failover
	SourcesFile     string // see sources.Config.File
	JetStreamDomain string
}

// A Delivery sends and receives a node's messages. It is safe for concurrent use.
type Delivery struct {
	// Immutable after New.
	ctx         context.Context // ends when the node begins to stop
	cfg         Config
	endpoint    *bus.Endpoint
	stamps      *catchup.Subjects
	origin      string          // the sender ID in this node's stamps
	sender      *catchup.Sender // nil unless Config.IsNumbered
	lanes       []*lane         // in the order of Endpoint.Lanes; nil unless Config.IsNumbered
	verdicts    *verdicts
	locator     *locate.Router
	republished *republish.Watcher // runs only if watchesStreams is true
	sources     *sources.Registry  // runs only if NATS is external

	counters  catchup.Counters
	listeners listeners
	losses    losses
	activity  activity
	relay     atomic.Pointer[DirectRelay]
	stop      func() // stops the loops and waits for them; set by Run

	isBehind   atomic.Bool  // see IsBehind
	acceptedAt atomic.Int64 // when the node was last accepting, in nanoseconds since Endpoint.Start

	failedAt atomic.Pointer[time.Time] // when the node may last have missed unnumbered messages, or nil
}

// New must be called before the NATS connections are opened. No message waits for a recovery after ctx has ended.
func New(ctx context.Context, cfg Config) *Delivery {
	e := cfg.Endpoint
	d := &Delivery{
		ctx:      ctx,
		cfg:      cfg,
		endpoint: e,
		stamps:   catchup.NewSubjects(e.Prefix),
		verdicts: newVerdicts(cfg.GoneDelay, cfg.WakeExpiry),
	}
	d.activity.kick = make(chan struct{}, 1)
	d.origin, d.republished, d.sources = e.Process, d.newWatcher(), d.newRegistry()
	d.listeners.endpoint, d.listeners.server = e, cfg.Server
	d.locator = locate.New(locate.Config{Transport: sessionTransport{d}, Patience: cfg.GoneDelay, StallWait: stallWait})
	for _, n := range e.Lanes {
		n.OnDrop = d.handleOverflow
	}
	if !cfg.IsNumbered {
		return d
	}
	numbering := catchup.Config{
		Subjects:   d.stamps,
		Node:       e.Node,
		Process:    e.Process,
		Start:      cfg.Start,
		Interval:   cfg.Interval,
		Counters:   &d.counters,
		LateAt:     func() time.Time { return cfg.Peers.State().LateAt },
		IsExternal: cfg.IsExternal,
	}
	d.sender, e.Publisher.Live = catchup.NewSender(numbering, route{d}), route{d}
	if cfg.Sender != nil {
		d.sender.Import(cfg.Sender, time.Now())
		d.origin, _ = d.sender.Origin()
		d.cfg.Sender = nil // releases the memory
	}
	for i, n := range e.Lanes {
		l := &lane{Lane: n, delivery: d}
		l.tracker = catchup.NewTracker(numbering, l, i, cap(n.In))
		n.OnReconnect = func() { l.tracker.CheckPath(time.Now()) }
		d.lanes = append(d.lanes, l)
	}
	return d
}

// Open subscribes to the direct messages, and to the marks, requests and responses of package catchup.
func (d *Delivery) Open() (err error) {
	if d.sender != nil {
		err = errors.Join(d.sender.Open(d.endpoint.Control.Connection), d.subscribeDeclines())
	}
	if d.watchesStreams() {
		err = errors.Join(err, d.republished.Open(d.endpoint.Control.Connection))
	}
	if d.cfg.IsExternal {
		err = errors.Join(err, d.sources.Open())
	}
	for _, l := range d.lanes {
		for _, subject := range l.tracker.Subjects() {
			_, e := l.Link.Connection.ChanSubscribe(subject, l.In)
			err = errors.Join(err, e)
		}
	}
	users, sessions := d.directLanes()
	return errors.Join(err, d.subscribeDirect(users, d.endpoint.Subjects.User), d.subscribeSessions(sessions))
}

// Run starts the loops. They last until Close, so that a stopping node still serves its last messages.
func (d *Delivery) Run() {
	ctx, cancel := context.WithCancel(context.WithoutCancel(d.ctx))
	var loops sync.WaitGroup
	if d.sender != nil {
		loops.Go(func() { d.sender.Loop(ctx) })
		loops.Go(d.activityLoop)
	}
	if d.watchesStreams() {
		loops.Go(func() { d.republished.Loop(ctx) })
	}
	if d.cfg.IsExternal {
		loops.Go(func() { d.sources.Loop(ctx) })
	}
	for _, l := range d.lanes {
		loops.Go(func() { l.tracker.RequestLoop(ctx, l.Link.Connection) })
	}
	d.stop = func() {
		cancel()
		loops.Wait()
	}
}

// Leave tells the other nodes that the node has sent its last message.
func (d *Delivery) Leave() {
	if d.sender != nil {
		d.sender.Leave()
	}
}

// Close stops the loops. It must be called after Run, when the NATS connections have been closed.
func (d *Delivery) Close() { d.stop() }

// HandleConnect must be called when the control connection has been established, so that the other nodes need not wait
// for the next mark.
func (d *Delivery) HandleConnect() {
	if d.sender != nil {
		d.sender.MarkSoon()
	}
}

// HandlePeers must be called after each update of Config.Peers, with the states before and after it.
func (d *Delivery) HandlePeers(before, after *peers.State) {
	d.handleReturn(before, after)
	if after.Err == nil {
		d.acceptedAt.Store(int64(time.Since(d.endpoint.Start)))
	}
	if before.Losses != after.Losses {
		d.handleBreak()
		d.republished.ScanSoon()
	}
}

// Stats holds the counters of a Delivery. See fabric.Stats.
type Stats struct {
	Fetched, Resent, Duplicates, Lost uint64
	RetainedBytes                     int64
	Gone, VerdictsDropped             uint64
	VerdictsOpen                      int
	Sessions                          locate.Stats
}

// Stats returns the current counters.
func (d *Delivery) Stats() Stats {
	s := Stats{
		Fetched:         d.counters.Fetched.Load(),
		Resent:          d.counters.Resent.Load(),
		Duplicates:      d.counters.Duplicates.Load(),
		Lost:            d.counters.Lost.Load(),
		Gone:            d.verdicts.gone.Load(),
		VerdictsDropped: d.verdicts.dropped.Load(),
		VerdictsOpen:    d.verdicts.size(),
		Sessions:        d.locator.Stats(),
	}
	if d.sender != nil {
		s.RetainedBytes = d.sender.Retained()
	}
	return s
}
