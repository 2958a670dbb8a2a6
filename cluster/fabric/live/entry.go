package live

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync/atomic"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/internal/bus"
	"hawser/proto/support/conditions"
)

const (
	// entryBacklog is the number of waiting messages at which an Entry stops reading.
	entryBacklog = 64
	// entryCapacity also has room for all messages in one read of nats.go, which is 32 KiB.
	entryCapacity = 4096
)

// flushed is passed through an Entry's queue to find out when the earlier messages have been sent.
var flushed = new(nats.Msg)

// A Mapping is a subject mapping of the embedded NATS server.
type Mapping struct{ From, To string }

// BypassMapping returns the mapping that every clustered server needs for the subjects of Bypass.
func (s *Subjects) BypassMapping() Mapping { return Mapping{s.internal + "send.>", s.public + ">"} }

// Bypass returns the subject from which a message reaches the subscribers of a released subject, and no Entry.
func (s *Subjects) Bypass(subject string) string {
	return s.internal + "send." + strings.TrimPrefix(subject, s.public)
}

// EntryConfig configures an Entry.
type EntryConfig struct {
	Sender *Sender
	// Access must lead to the node's own server.
	Access bus.Access
	Log    *conditions.Log
	// Divert returns the subject on which a message must be passed on without a number, or "" to number it.
	Divert func(subject string) string
}

// An Entry numbers the messages that backends publish on the node's embedded server. The server maps their subjects
// to one that only the Entry subscribes to, and the Entry publishes them again on the original subjects.
//
// A message that is dropped before it has a number cannot be fetched. The Entry therefore has its own connection,
// and reads no faster than it can send. The server then buffers the messages, and slows down their publishers.
type Entry struct {
	// Immutable after NewEntry.
	cfg      EntryConfig
	subjects *Subjects
	prefix   string
	link     *bus.Link
	queue    chan *nats.Msg // never closed
	room     chan struct{}  // signaled when the queue is short; capacity 1, never closed
	drained  chan struct{}  // signaled when Run reaches flushed; capacity 1, never closed
	stopped  chan struct{}  // closed when Run returns

	isOpen atomic.Bool
}

// NewEntry returns an Entry that is not connected yet.
func NewEntry(cfg EntryConfig) *Entry {
	e := &Entry{
		cfg:      cfg,
		subjects: cfg.Sender.cfg.Subjects,
		prefix:   cfg.Sender.cfg.Subjects.internal + "enter." + cfg.Sender.cfg.Process + ".",
		queue:    make(chan *nats.Msg, entryCapacity),
		room:     make(chan struct{}, 1),
		drained:  make(chan struct{}, 1),
		stopped:  make(chan struct{}),
	}
	e.link = &bus.Link{Name: "entry", Log: cfg.Log, OnConnect: e.handleConnect, OnSlow: func(*nats.Subscription) { e.reportLoss() }}
	return e
}

// IsOpen reports whether the server may use the results of Destination and Mappings. It accepts a nil receiver.
func (e *Entry) IsOpen() bool { return e != nil && e.isOpen.Load() }

// Destination returns the subject that leads from a released subject or pattern to the Entry.
func (e *Entry) Destination(subject string) string {
	return e.prefix + strings.TrimPrefix(subject, e.subjects.public)
}

// Mappings returns the mappings that lead all publications without history and direct messages to the Entry.
func (e *Entry) Mappings() (all []Mapping) {
	for _, prefix := range []string{e.subjects.fire, e.subjects.user, e.subjects.session} {
		all = append(all, Mapping{prefix + ">", e.Destination(prefix + ">")})
	}
	return all
}

// Run connects to the server, calls install to have the mappings added, and passes messages on until ctx is done.
func (e *Entry) Run(ctx context.Context, install func() error) error {
	defer close(e.stopped)
	access := e.cfg.Access
	access.Server = throttledServer{access.Server, e}
	if err := e.link.Open(access); err != nil {
		return err
	}
	defer e.link.Close()
	if _, err := e.link.Connection.ChanSubscribe(e.prefix+">", e.queue); err != nil {
		return err
	}
	if err := e.link.Flush(ctx); err != nil {
		return err
	}
	e.isOpen.Store(true)
	failure := install() // some mappings may be in place even after an error
	for {
		select {
		case <-ctx.Done():
			return failure
		case m := <-e.queue:
			e.forward(m)
			for range len(e.queue) { // cheaper than the select statement
				e.forward(<-e.queue)
			}
			signal(e.room)
		}
	}
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func (e *Entry) forward(m *nats.Msg) {
	if m == flushed {
		signal(e.drained)
		return
	}
	m.Subject = e.subjects.public + strings.TrimPrefix(m.Subject, e.prefix)
	detour := e.cfg.Divert(m.Subject)
	// Only an inbox fits into a stamp, because the sender publishes the responses with the node's permissions.
	canStamp := m.Reply == "" || bus.IsInbox(m.Reply) && !e.subjects.IsStamp(m.Reply)
	if detour == "" && !canStamp {
		detour = e.subjects.Bypass(m.Subject)
	}
	var err error
	if detour == "" {
		err = e.cfg.Sender.Send(m)
	} else {
		err = e.cfg.Sender.conn.PublishMsg(&nats.Msg{Subject: detour, Reply: m.Reply, Header: m.Header, Data: m.Data})
	}
	switch {
	case err == nil:
	case errors.Is(err, nats.ErrMaxPayload) || errors.Is(err, nats.ErrBadSubject): // one backend's mistake is no gap for all tenants
		e.cfg.Log.Warn("dropping a backend's message that cannot be published again", "err", err)
	default:
		e.reportLoss()
	}
}

func (e *Entry) handleConnect() {
	if e.link.Breaks.Load() > 0 && e.link.Flush(context.Background()) == nil { // the subscription exists again
		e.reportLoss()
	}
}

func (e *Entry) reportLoss() {
	e.cfg.Log.Error("messages of NATS backends were lost because this node could not pass them on in time; notifying clients")
	e.cfg.Sender.ReportLoss()
}

// Flush waits until the messages that the server has accepted have been passed on. It accepts a nil receiver.
func (e *Entry) Flush(ctx context.Context) error {
	if !e.IsOpen() {
		return nil
	}
	if err := e.link.Flush(ctx); err != nil {
		return err
	}
	select {
	case <-e.drained: // left by a call that timed out
	default:
	}
	select {
	case e.queue <- flushed:
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case <-e.drained:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// throttledServer provides connections that are read only while an Entry has room.
type throttledServer struct {
	bus.Embedded
	entry *Entry
}

// InProcessConn implements bus.Embedded.
func (s throttledServer) InProcessConn() (net.Conn, error) {
	conn, err := s.Embedded.InProcessConn()
	if err != nil {
		return nil, err
	}
	return throttledConn{conn, s.entry}, nil
}

type throttledConn struct {
	net.Conn
	entry *Entry
}

// Read implements net.Conn.
func (c throttledConn) Read(p []byte) (int, error) {
	for len(c.entry.queue) >= entryBacklog {
		select {
		case <-c.entry.room:
		case <-c.entry.stopped:
			return 0, net.ErrClosed
		}
	}
	return c.Conn.Read(p)
}
