package entry

import (
	"context"
	"errors"
	"net"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/internal/bus"
	"hawser/proto/support/ticks"
	"hawser/proto/support/wakeup"
)

const (
	// portBacklog is the number of waiting messages at which a port stops reading.
	portBacklog = 64
	// portCapacity also has room for all messages in one read of nats.go, which is 32 KiB.
	portCapacity = 4096
	// catchUpPoll is how often a node checks whether it knows the current rules.
	catchUpPoll = 20 * time.Millisecond
	// rulesWait limits how long it then waits for them to take effect.
	rulesWait = 2 * time.Second
	// drainWait limits how long a node whose server stops waits for progress with the messages that have
	// entered through it.
	drainWait = 2 * time.Second
)

// A port receives the messages that the node's server has mapped. A message that is dropped here has no number yet, and
// cannot be fetched. The port therefore has its own connection, and reads no faster than the node can pass the
// messages on. The server then buffers them, and slows down their publishers.
type port struct {
	// Immutable after Serve has opened the NATS connection.
	public  string // the beginning of the subjects that backends use
	prefix  string // the beginning of the mapped subjects
	link    *bus.Link
	queue   chan *nats.Msg  // never closed
	room    chan struct{}   // signaled when the queue is short; capacity 1, never closed
	flushed chan struct{}   // signaled when Serve reaches bus.FlushMessage; capacity 1, never closed
	stopped <-chan struct{} // closed when Serve no longer reads the queue
}

// destination returns the subject that leads from a released subject or filter to the port.
func (p *port) destination(subject string) string {
	return p.prefix + strings.TrimPrefix(subject, p.public)
}

// IsOpen reports whether the messages of a backend that logs in to the node's server now would be received.
func (r *Router) IsOpen() bool { return r.port.Load() != nil }

// Serve connects to the node's server, installs its mappings, and handles the mapped messages until ctx is done.
func (r *Router) Serve(ctx context.Context) error {
	// The mappings of outdated rules would keep the streams of the current ones from getting an exception.
	if err := ticks.Await(ctx, catchUpPoll, func() bool { return !r.cfg.Rules.IsCatchingUp() }); err != nil {
		return err
	}
	due := time.Now().Add(rulesWait)
	err := ticks.Await(ctx, catchUpPoll, func() bool { return !r.cfg.Rules.IsOutdated() || time.Now().After(due) })
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	p := &port{
		public:  r.subjects.Public,
		prefix:  "_" + r.endpoint.Prefix + ".enter." + r.endpoint.Process + ".",
		queue:   make(chan *nats.Msg, portCapacity),
		room:    make(chan struct{}, 1),
		flushed: make(chan struct{}, 1),
		stopped: ctx.Done(),
	}
	p.link = &bus.Link{Name: "entry", Log: r.endpoint.Log, OnSlow: func(*nats.Subscription) { r.reportLoss() }}
	p.link.OnConnect = func() {
		if p.link.Breaks.Load() == 0 {
			return
		}
		if err := p.link.Flush(ctx); err == nil { // the subscription exists again
			r.reportLoss()
		}
	}
	access := r.cfg.Access
	access.Server = throttledServer{r.cfg.Server, p}
	if err := p.link.Open(access); err != nil {
		cancel()
		return err
	}
	defer p.link.Close()
	defer cancel()
	if _, err := p.link.Connection.ChanSubscribe(p.prefix+">", p.queue); err != nil {
		return err
	}
	if err := ticks.Await(ctx, catchUpPoll, func() bool { return p.link.Flush(ctx) == nil }); err != nil {
		return err
	}
	if err := r.installMappings(p); err != nil {
		r.endpoint.Log.Error("cannot install the subject mappings", "err", err)
	}
	r.port.Store(p)
	r.cfg.OnOpen()
	r.readPort(ctx, p)
	r.port.Store(nil)
	return r.installMappings(nil)
}

func (r *Router) readPort(ctx context.Context, p *port) {
	handle := func(m *nats.Msg) {
		if m == bus.FlushMessage {
			wakeup.Send(p.flushed)
			return
		}
		m.Subject = p.public + strings.TrimPrefix(m.Subject, p.prefix)
		r.enter(m)
	}
	for {
		select {
		case <-ctx.Done():
			return
		case m := <-p.queue:
			handle(m)
			for range len(p.queue) { // cheaper than the select statement
				handle(<-p.queue)
			}
			wakeup.Send(p.room)
		}
	}
}

// Drain waits until the messages that the server has already accepted have been passed on, and until the
// streams of tenants have acknowledged them. The backends must have been disconnected.
func (r *Router) Drain(ctx context.Context) error {
	flush, cancel := context.WithTimeout(ctx, drainWait)
	defer cancel()
	var err error
	if p := r.port.Load(); p != nil {
		err = flushQueue(flush, p.link, p.queue, p.flushed)
	}
	err = errors.Join(err, flushQueue(flush, r.endpoint.Lanes[0].Link, r.forwarder.in, r.forwarder.flushed),
		r.endpoint.Control.Flush(flush))
	if r.cfg.History.HasTenants() {
		err = errors.Join(err, r.cfg.Writer.Drain(ctx, drainWait))
	}
	return err
}

// flushQueue waits until a loop has handled the messages that the server has sent to its NATS connection.
func flushQueue(ctx context.Context, l *bus.Link, queue chan<- *nats.Msg, flushed <-chan struct{}) error {
	if err := l.Flush(ctx); err != nil {
		return err
	}
	select {
	case <-flushed: // left by a call that timed out
	default:
	}
	select {
	case queue <- bus.FlushMessage:
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case <-flushed:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// throttledServer provides connections that are read only while a port has room.
type throttledServer struct {
	bus.Embedded
	port *port
}

// InProcessConn implements bus.Embedded.
func (s throttledServer) InProcessConn() (net.Conn, error) {
	conn, err := s.Embedded.InProcessConn()
	if err != nil {
		return nil, err
	}
	return throttledConn{conn, s.port}, nil
}

type throttledConn struct {
	net.Conn
	port *port
}

// Read implements net.Conn.
func (c throttledConn) Read(p []byte) (int, error) {
	for len(c.port.queue) >= portBacklog {
		select {
		case <-c.port.room:
		case <-c.port.stopped:
			return 0, net.ErrClosed
		}
	}
	return c.Conn.Read(p)
}
