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

	"hawser/cluster/fabric/embedded"
	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/names"
	"hawser/proto/support/conditions"
	"hawser/proto/trace"
)

// Receiver takes what comes in. Its methods are called on dispatch goroutines,
// one at a time for a channel, in order. They may block for backpressure: then
// the lane's channel fills, and at its end NATS drops messages, which shows in
// Stats.Dropped. Data is theirs to keep, and not shared.
type Receiver interface {
	// Deliver hands over a publication to a channel. It has no sender unless a client
	// published it, or the application says so. Its seq is 0 without
	// history. With history it rises for each channel, and
	// no publication is missing in between, unless Lost says so.
	Deliver(tenant string, p *clientv1.Publication)
	// Lost says that publications of a channel with history up to p were lost
	// to this node, or may have been, and cannot be had again. Deliver goes on
	// after p.
	Lost(tenant, channel string, p *clientv1.Position)
	// DeliverUser hands over a message to a user; it returns how many sessions
	// on this node took it.
	DeliverUser(tenant, user string, data []byte) (sessions int)
	// DeliverSession hands over a message to a session; it returns whether the
	// session is on this node.
	DeliverSession(tenant, session string, data []byte) bool
}

// Fabric is one node's connection to NATS. Its methods may be called from any
// goroutine between Open and Close, and later: they then fail with 503.
type Fabric struct {
	// Immutable after Open.
	cfg       Config
	receiver  Receiver
	log       *slog.Logger
	limit     *conditions.Log // bounds what the log gets
	closeLog  func()
	outage    *bus.Outage
	subjects  bus.Subjects
	nonce     string // of this Open; distinguishes our canaries from a namesake's
	start     time.Time
	server    *embedded.Server // nil with an external NATS
	control   *bus.Link
	answers   *nats.Subscription // of our inbox, on control
	lanes     bus.Lanes
	count     *bus.InterestCount
	publisher *bus.Publisher
	requests  *bus.Requests
	verdicts  *bus.Verdicts
	nodes     *bus.Nodes
	history   *history.History // nil: no class has it
	following *following       // nil: the same
	sweepKick chan struct{}    // capacity 1; never closed

	// ctx ends with Close, and all loops but PublishLoop with it; publishing
	// ends when PublishLoop has sent the rest.
	ctx        context.Context
	cancel     context.CancelCauseFunc
	loops      sync.WaitGroup // InterestLoop, sweepLoop, canaryLoop
	dispatches sync.WaitGroup // dispatchLoop, ReplyLoop, ListenLoop
	publishing sync.WaitGroup // PublishLoop
	closing    sync.Once
	closed     chan struct{} // closed by Close, last of all
	closeErr   error         // readable once closed is closed

	strays strays

	messagesIn, bytesIn, foreign, forwarded atomic.Uint64
	rtt                                     atomic.Int64 // nanoseconds, of the last canary
}

// Open starts the embedded server, if there is no URL, connects and starts
// the goroutines. ctx bounds the start only; Close ends the fabric. An
// external NATS that is not reachable is no error: Ready says so. Errors are a
// bad Config, a port in use, a store of another mode, and unreadable files.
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
		f.server.Close()
		return nil, err
	}
	f.run()
	return f, nil
}

func newFabric(cfg Config, receiver Receiver) *Fabric {
	f := &Fabric{
		cfg:       cfg,
		receiver:  receiver,
		log:       cfg.Logger,
		subjects:  bus.NewSubjects(cfg.Prefix, cfg.NodeID),
		nonce:     nuid.Next(),
		start:     time.Now(),
		count:     &bus.InterestCount{Max: int64(cfg.MaxInterests)},
		sweepKick: make(chan struct{}, 1),
		closed:    make(chan struct{}),
	}
	f.limit, f.closeLog = conditions.Of(cfg.Conditions, cfg.Logger)
	f.outage = bus.NewOutage(f.limit)
	// The fabric outlives the ctx of Open, which bounds the start.
	f.ctx, f.cancel = context.WithCancelCause(context.Background())
	f.verdicts = bus.NewVerdicts(cfg.GoneDelay, f.wakeSweep)
	f.control = &bus.Link{Name: "control", Log: f.limit, Outage: f.outage, InOrder: true, OnConnect: func() {}}
	f.control.OnSlow = func(*nats.Subscription) {} // Stats asks answers itself
	f.publisher = bus.NewPublisher(f.control, cfg.PendingPublishes, cfg.PendingPublishBytes)
	f.requests = bus.NewRequests(f.publisher, cfg.PendingRequests, cfg.RPCTimeout, f.wakeSweep)
	f.requests.Archives = &bus.Archives{Ask: f.askStream, Streams: make(map[bus.StreamID]*bus.Archive)}
	f.nodes = bus.NewNodes(f.ctx, cfg.Prefix, f.control, f.publisher)
	tuning := bus.LaneConfig{Linger: cfg.InterestLinger, Wait: cfg.interestWait, Pending: cfg.PendingMessages, Now: cfg.clock()}
	for i := range cfg.DataConns {
		l := &bus.Link{Name: "data " + strconv.Itoa(i), Log: f.limit, Outage: f.outage}
		f.lanes = append(f.lanes, bus.NewLane(f.ctx, tuning, l, f.count))
	}
	f.history = history.New(cfg.history(), history.Node{Log: f.limit, Outage: f.outage, Replicas: f.replicas, OnChange: func(s *history.Stream) { f.following.changed(s) }})
	f.following = newFollowing(f)
	f.strays.subjects, f.strays.kick = f.straySubjects(), make(chan struct{}, 1)
	return f
}

// open does what may fail: the server, the links and their fixed
// subscriptions.
func (f *Fabric) open(ctx context.Context) (err error) {
	if f.cfg.URL == "" {
		if f.server, err = embedded.Start(ctx, f.cfg.server(), f.limit); err != nil {
			return err
		}
		if err = f.mapStrays(); err != nil {
			return fmt.Errorf("fabric: open: %w", err)
		}
	}
	for _, l := range f.links() {
		if err := ctx.Err(); err != nil {
			return fmt.Errorf("fabric: open: %w", context.Cause(ctx))
		}
		if err := l.Open(f.cfg.access(f.server)); err != nil {
			return err
		}
	}
	if err := f.subscribeFixed(); err != nil {
		return fmt.Errorf("fabric: open: %w", err)
	}
	for _, n := range f.lanes {
		n.Settle()
	}
	return nil
}

// subscribeFixed makes the subscriptions that the fabric has for life.
func (f *Fabric) subscribeFixed() (err error) {
	inbox := f.control.Connection.NewInbox()
	f.requests.Inbox = inbox + "."
	f.answers, err = f.control.Connection.ChanSubscribe(inbox+".*", f.requests.Replies)
	err = errors.Join(err, f.nodes.Open(), f.listenServers(), f.history.Open(), f.following.open(), f.listenStrays(), f.followStrays(time.Now()))
	for _, n := range f.lanes {
		_, e := n.Link.Connection.ChanSubscribe(f.subjects.Canary, n.In)
		err = errors.Join(err, e)
	}
	// Users and sessions on different lanes, if there are two.
	users, sessions := f.lanes[0], f.lanes[len(f.lanes)-1]
	return errors.Join(err,
		subscribeDirect(users, f.subjects.User),
		subscribeDirect(sessions, f.subjects.Session))
}

// subscribeDirect takes each direct message once to look for its target, and
// once more when this node is picked as its arbiter.
func subscribeDirect(n *bus.Lane, prefix string) error {
	_, err := n.Link.Connection.ChanSubscribe(prefix+">", n.In)
	_, arbiter := n.Link.Connection.ChanQueueSubscribe(prefix+">", arbiterQueue, n.In)
	return errors.Join(err, arbiter)
}

func (f *Fabric) run() {
	for _, n := range f.lanes {
		f.loops.Go(n.InterestLoop)
		f.dispatches.Go(func() { f.dispatchLoop(n) })
	}
	f.server.Watch(f.ctx, &f.loops, f.history)
	f.dispatches.Go(f.requests.ReplyLoop)
	f.dispatches.Go(f.nodes.ListenLoop)
	f.publishing.Go(func() { f.publisher.PublishLoop(f.ctx) })
	f.history.Run(f.ctx)
	if f.following != nil {
		f.dispatches.Go(f.following.acks.ReplyLoop)
		f.history.Reader.Do(f.following.tick)
	}
	f.loops.Go(func() { f.sweepLoop(f.ctx) })
	f.loops.Go(func() { f.canaryLoop(f.ctx) })
	retirer := history.NewRetirer(f.cfg.history(), f.limit)
	f.loops.Go(func() { retirer.Loop(f.ctx, f.control.Connection) })
	f.loops.Go(func() { f.strayLoop(f.ctx) })
}

// Close stops: nothing more is accepted, what waits to be published is sent,
// requests in flight fail with 503, messages that already came are handed to
// the Receiver, and all goroutines are joined. ctx bounds the wait for a
// Receiver that blocks; then the error says so, and Close may be called again.
// The embedded server is shut down in any case.
func (f *Fabric) Close(ctx context.Context) error {
	f.closing.Do(func() {
		f.cancel(status.ErrStopping)
		go f.shutdown(ctx) // ends by closing f.closed, which Close waits for
	})
	select {
	case <-f.closed:
		return f.closeErr
	case <-ctx.Done():
		return fmt.Errorf("fabric: close: the receiver or NATS holds a goroutine: %w", context.Cause(ctx))
	}
}

// shutdown is Close's work, in the order that loses least.
func (f *Fabric) shutdown(ctx context.Context) {
	defer close(f.closed)
	f.closeLog()
	f.loops.Wait()
	f.history.Stop()
	if f.following != nil {
		f.following.acks.Close()
	}
	f.requests.Close()
	f.nodes.Close()
	f.publishing.Wait()
	if f.control.IsConnected() {
		if err := f.control.Flush(ctx); err != nil {
			f.closeErr = fmt.Errorf("fabric: close: the last publishes may be lost: %w", err)
		}
	}
	f.closeLinks()
	f.server.Close()
	// No message comes any more: a nil one behind the last ends each loop.
	for _, n := range f.lanes {
		n.In <- nil
	}
	f.requests.Replies <- nil
	if f.following != nil {
		f.following.acks.Replies <- nil
	}
	f.nodes.In <- nil
	f.dispatches.Wait()
}

func (f *Fabric) closeLinks() {
	for _, l := range f.links() {
		l.Close()
	}
}

// links are all links, control first.
func (f *Fabric) links() []*bus.Link {
	links := append(make([]*bus.Link, 0, 1+len(f.lanes)), f.control)
	for _, n := range f.lanes {
		links = append(links, n.Link)
	}
	if f.history != nil {
		links = append(links, f.history.Link)
	}
	return links
}

// URL is where applications connect: that of the embedded server with its
// real port, or Config.URL with whatever password stands in it.
func (f *Fabric) URL() string {
	if f.server != nil {
		return f.server.URL()
	}
	return f.cfg.URL
}

// ServerGoroutines is about how many the NATS server inside this node needs for its clients;
// 0 without one.
func (f *Fabric) ServerGoroutines() int { return f.server.Goroutines() }

// Subscribe asks for the live messages of a channel. ready is called once,
// maybe before Subscribe returns, and must not block; messages may come before
// it. After an error, of type *Error, there is nothing to unsubscribe. A
// Subscribe that is pending when NATS goes down, or silent, becomes ready when
// NATS is back, or gets a 503 after 5s.
//
// For a channel without history p is nil, and no error says that the NATS
// server holds the interest. For one with history p is where the subscription
// begins: what Receiver gets for the channel after p is everything published
// after p, once and in order, or Receiver.Lost comes first. It may get
// publications up to p.Seq as well, which are to be ignored. p must not be
// changed.
func (f *Fabric) Subscribe(tenant, channel string, ready func(p *clientv1.Position, err error)) {
	subject, bad := f.subjects.FireSubject(tenant, channel)
	if bad != nil {
		ready(nil, bad)
		return
	}
	if s := f.history.Find(channel); s != nil {
		f.following.subscribe(s, tenant, channel, ready)
		return
	}
	f.lanes.Of(subject).Subscribe(subject, nil, func(err error) { ready(nil, err) })
}

// Unsubscribe gives up one Subscribe that became ready.
func (f *Fabric) Unsubscribe(tenant, channel string) {
	subject, bad := f.subjects.FireSubject(tenant, channel)
	if bad != nil {
		return
	}
	if f.history.Find(channel) != nil {
		subject = f.subjects.Live + tenant + "." + channel
	}
	f.lanes.Of(subject).Unsubscribe(subject)
}

// PublishChannel sends a publication to the subscribers of its channel, on all nodes.
// They get its sender and its traceparent as well, where it has them.
// done is called once and must not block. Without history that is before
// PublishChannel returns, and nil means that it waits for the control link,
// with which it may still be lost. With history it is on any goroutine, and
// nil means that the stream has it; after errors of code 503 it may have it or
// not, and the message says which. Its data is copied. Errors are of type *Error.
func (f *Fabric) PublishChannel(tenant string, p *clientv1.Publication, done func(error)) {
	o, bad := f.publication(tenant, p)
	if bad != nil {
		done(bad)
		return
	}
	s := f.history.Find(p.Channel)
	if s == nil {
		done(status.OrNil(f.publisher.Push(o)))
		return
	}
	o.Subject = f.subjects.Pub + tenant + "." + p.Channel
	f.following.publish(s, o, done)
}

// publication returns a message to a channel, on the subject of those without
// history, or why there is none.
func (f *Fabric) publication(tenant string, p *clientv1.Publication) (bus.Outgoing, *status.Error) {
	subject, bad := f.subjects.FireSubject(tenant, p.Channel)
	from := p.Sender
	if bad == nil {
		bad = bus.CheckUser(from.GetUser())
	}
	return bus.Outgoing{Subject: subject, Client: from != nil, User: from.GetUser(), Claims: string(from.GetClaims()),
		Tags: bus.WriteTags(p.Tags), Trace: trace.Join(p.Traceparent, p.Tracestate), Data: p.Data}, bad
}

// PublishApp sends the publication of a client to the application, with the user and the session
// as headers. It copies the data. done is called once and must not block. Its error is an *Error,
// which has the code 503 if no application is subscribed.
func (f *Fabric) PublishApp(tenant string, p *clientv1.Publication, session string, done func(error)) {
	subject, bad := bus.JoinSubject(f.subjects.In, tenant, p.Channel, names.CheckChannel)
	from := p.Sender
	if bad == nil {
		bad = bus.CheckSender(from.GetUser(), session)
	}
	if bad != nil {
		done(bad)
		return
	}
	o := f.withClaims(bus.Outgoing{Subject: subject, User: from.GetUser(), Claims: string(from.GetClaims()),
		Tags: bus.WriteTags(p.Tags), Session: session, Trace: trace.Join(p.Traceparent, p.Tracestate), Data: p.Data})
	f.requests.Deliver(o, time.Now(), func(err error) {
		if err == status.ErrNoSubscriber {
			f.limit.Warn("publications of clients are rejected because no application is subscribed to their NATS subject: "+
				"start the application, or set publish_to in the channel's rule to channel or hook", conditions.Detail("subject", subject))
		}
		done(err)
	})
}

// Request calls a service method, such as "billing.quote". done is called
// once, with the answer or an *Error; it must not block. Data is copied.
func (f *Fabric) Request(tenant, method, user, session, path, trace string, data []byte, done func([]byte, error)) {
	subject, bad := bus.JoinSubject(f.subjects.Rpc, tenant, method, names.CheckMethod)
	if bad == nil {
		bad = bus.CheckSender(user, session)
	}
	if bad != nil {
		done(nil, bad)
		return
	}
	f.requests.AskAt(subject, f.withClaims(bus.Outgoing{Subject: subject, User: user, Session: session, Path: path, Trace: trace, Data: data}), method, time.Now(), done)
}

// askStream asks JetStream for the state of a stream of the application.
func (f *Fabric) askStream(s bus.StreamID, done func([]byte, error)) {
	prefix := streams.APIPrefix(cmp.Or(s.Domain, f.cfg.JetStreamDomain))
	f.requests.Ask(bus.Outgoing{Subject: prefix + "STREAM.INFO." + s.Stream}, "JetStream", time.Now(), done)
}

// dispatchLoop hands the messages of one lane to the Receiver until a nil
// message comes.
func (f *Fabric) dispatchLoop(n *bus.Lane) {
	for m := range n.In {
		n.RunPosts()
		if m == nil {
			n.EndPosts()
			return
		}
		if m != bus.WakeMessage {
			f.dispatch(n, m)
		}
	}
}

func (f *Fabric) dispatch(n *bus.Lane, m *nats.Msg) {
	if n.Follower != nil && strings.HasPrefix(m.Subject, f.subjects.Live) {
		taken, foreign := n.Follower.Receive(m)
		if taken {
			f.countIn(m)
		}
		if foreign {
			f.foreign.Add(1)
		}
		return
	}
	if m.Sub.Queue == strayQueue {
		f.forward(m)
		return
	}
	k, tenant, name := f.subjects.Parse(m.Subject)
	switch k {
	case bus.KindFire:
		f.countIn(m)
		p := &clientv1.Publication{Channel: name, Data: m.Data}
		p.Traceparent, p.Tracestate = trace.Split(bus.ReadTrace(m.Header))
		p.Sender, p.Tags = bus.ReadHeaders(m.Header, f.limit)
		f.receiver.Deliver(tenant, p)
	case bus.KindUser, bus.KindSession:
		f.direct(m, k, tenant, name)
	case bus.KindCanary:
		f.takeCanary(n, m)
	default:
		if m.Sub.Queue == "" { // else it is counted twice
			f.foreign.Add(1)
			return
		}
		f.refuseDirect(m)
	}
}

func (f *Fabric) countIn(m *nats.Msg) {
	f.messagesIn.Add(1)
	f.bytesIn.Add(uint64(len(m.Data)))
}

// sweepLoop ends what waited too long. It sleeps until the oldest deadline.
func (f *Fabric) sweepLoop(ctx context.Context) {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.sweepKick:
		case <-timer.C:
		}
		timer.Reset(f.sweep(time.Now()))
	}
}

// sweep returns how long nothing will be due.
func (f *Fabric) sweep(now time.Time) time.Duration {
	wait := time.Hour
	if next, more := f.requests.Expire(now); more {
		wait = min(wait, next.Sub(now))
	}
	if next, more := f.following.expire(now); more {
		wait = min(wait, next.Sub(now))
	}
	gone := func(reply string) { f.respond(reply, answerGone) }
	if next, more := f.verdicts.Expire(now, gone); more {
		wait = min(wait, next.Sub(now))
	}
	return wait
}

func (f *Fabric) wakeSweep() {
	select {
	case f.sweepKick <- struct{}{}:
	default:
	}
}

// replicas returns what decides on the copies of a stream that is kept over the
// connection of l.
func (f *Fabric) replicas(l *bus.Link) streams.Replicas {
	few := f.cfg.URL == "" && len(f.cfg.Embedded.Cluster.Routes) < 2
	return streams.Replicas{Servers: func() int { return f.server.Count() }, Number: func() int {
		if few {
			return 1
		}
		return streams.AutoReplicas(l.Connection)
	}}
}

// Held reports whether the embedded server waits for Admit.
func (f *Fabric) Held() bool { return f.server.IsHeld() }

// Admit starts the embedded server that Config.Embedded.Held kept back; else it
// does nothing. routes are more of Config.Embedded.Cluster, known by now. After an
// error it may be called again.
func (f *Fabric) Admit(ctx context.Context, routes ...string) error {
	if !f.Held() {
		return nil
	}
	if err := f.server.Admit(ctx, routes); err != nil {
		return err
	}
	return f.mapStrays()
}
