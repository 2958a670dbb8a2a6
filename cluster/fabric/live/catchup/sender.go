package catchup

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"hawser/cluster/fabric/internal/bus"
	livev1 "hawser/proto/support/live/v1"
	"hawser/proto/support/memlimit"
	"hawser/proto/support/ticks"
	"hawser/proto/support/wakeup"
)

// maxQueuedRequests limits the requests and the responses of subscribers that wait for Sender.Loop.
const maxQueuedRequests = 4096

// Conn is the part of a NATS connection that a Sender or a Tracker writes to. It must keep the order of the calls.
type Conn interface {
	PublishMsg(*nats.Msg) error
}

// Config holds the settings that a node's Sender and Trackers share.
type Config struct {
	Subjects      *Subjects
	Node, Process string
	// Start is the time from which the numbers count.
	Start time.Time
	// Interval is the time between two marks.
	Interval time.Duration
	Counters *Counters
	// LateAt returns when a node of the cluster was last known to be late. It must not block.
	LateAt func() time.Time
	// IsExternal is true if NATS is external. No node then sees a backend's message first and can remove a stamp that
	// the backend has copied, so the stamps are sealed. Backends may also have fewer permissions than the node.
	IsExternal bool
}

// retentionAt returns the retention that is in effect. A node may begin to catch up only when it is no longer late.
func (c *Config) retentionAt(now time.Time) time.Duration {
	if now.Sub(c.LateAt()) < retention {
		return maxRetention
	}
	return retention
}

// Counters holds the metrics of a node's Sender and Trackers.
type Counters struct {
	Resent     atomic.Uint64 // messages that this node has sent again
	Fetched    atomic.Uint64 // missed messages that this node has fetched and delivered
	Duplicates atomic.Uint64 // messages that this node has dropped because it had passed their number
	Lost       atomic.Uint64 // losses that this node has reported
}

// Link describes a Sender's connection. Its methods are called concurrently, and must not block for long.
type Link interface {
	// Dials counts the attempts to connect. It must increase before a new connection is used.
	Dials() uint64
	// RouteResets returns the value for Mark.route_resets. It must increase before a new route is used.
	RouteResets() uint64
	// IsAccepting reports whether the node is in contact with the other nodes.
	IsAccepting() bool
	// Bypass returns the subject on the wire. See bus.Subjects.Bypass.
	Bypass(subject string) string
}

// A Sender numbers a node's messages, and repeats them on request. It is safe for concurrent use.
type Sender struct {
	// Immutable after Open.
	cfg   Config
	link  Link
	conn  Conn
	inbox chan *nats.Msg // requests of lanes and responses of subscribers; never closed
	kick  chan struct{}  // requests a mark; capacity 1, never closed

	// mu is held while messages are written, so that they are on the wire in the order of their numbers.
	mu       sync.Mutex
	log      *log
	number   uint64 // the latest number of a message, a mark or a response
	count    uint64 // of the latest mark
	dials    uint64 // as of the latest mark
	hasLeft  bool   // see Leave
	markedAt time.Time
	served   time.Duration // how long the node has been accepting since the log was last rotated
	wire     nats.Msg      // reused for every message

	retained atomic.Int64 // the value of log.bytes as of the latest mark
}

// NewSender returns a Sender that must be opened before it is used.
func NewSender(cfg Config, link Link) *Sender {
	return &Sender{
		cfg:   cfg,
		link:  link,
		inbox: make(chan *nats.Msg, maxQueuedRequests),
		kick:  make(chan struct{}, 1),
		log:   newLog(memlimit.RetainedMessages.Bytes(), maxLogKeys),
	}
}

// Open subscribes to the requests of lanes and to the responses of subscribers.
func (s *Sender) Open(conn *nats.Conn) error {
	s.conn = conn
	_, errRequests := conn.ChanSubscribe(s.cfg.Subjects.requests(s.cfg.Process), s.inbox)
	_, errResponses := conn.ChanSubscribe(s.cfg.Subjects.inboxStamp+s.cfg.Process+".>", s.inbox)
	return errors.Join(errRequests, errResponses)
}

// Send numbers a message and publishes it. It takes ownership of the message's header and data, and may block
// on the socket. After an error, the message has not been sent and never will be.
//
// The subject must be one for which Subjects.Carries is true.
func (s *Sender) Send(m *nats.Msg) error { return s.send(m, time.Now()) }

func (s *Sender) send(m *nats.Msg, now time.Time) error {
	tenant, key := s.cfg.Subjects.keyOf(m.Subject)
	s.mu.Lock()
	defer s.mu.Unlock()
	numbered := message{
		number:   s.nextNumber(now),
		previous: s.log.tenants[tenant].latest(key),
		key:      key,
		subject:  m.Subject,
		inbox:    m.Reply,
		header:   m.Header,
		data:     m.Data,
	}
	if err := s.write(s.link.Bypass(m.Subject), &numbered); err != nil {
		return err
	}
	s.log.add(tenant, numbered)
	return nil
}

// nextNumber returns a number that is never less than the uptime, so that no delay is overestimated. The
// caller must hold mu.
func (s *Sender) nextNumber(now time.Time) uint64 {
	s.number = max(s.number, micros(now.Sub(s.cfg.Start))) + 1
	return s.number
}

func micros(d time.Duration) uint64 { return uint64(max(d, 0).Microseconds()) }

// write publishes a message with its stamp. The caller must hold mu.
func (s *Sender) write(subject string, m *message) error {
	s.wire = nats.Msg{Subject: subject, Reply: s.stampOf(m), Header: m.header, Data: m.data}
	return s.conn.PublishMsg(&s.wire)
}

func (s *Sender) stampOf(m *message) string {
	st := stamp{process: s.cfg.Process, number: m.number, previous: m.previous, inbox: m.inbox}
	if s.cfg.IsExternal {
		return s.cfg.Subjects.formatSealed(st, m.subject)
	}
	return s.cfg.Subjects.format(st)
}

// ReportLoss tells all lanes that messages on unknown channels were lost before they could be numbered.
func (s *Sender) ReportLoss() {
	s.mu.Lock()
	s.log.forgotten = s.nextNumber(time.Now())
	s.count++
	s.mu.Unlock()
	s.MarkSoon()
}

// MarkSoon requests an early mark. Call it after a reconnect, so that the lanes need not wait for the next one.
func (s *Sender) MarkSoon() { wakeup.Send(s.kick) }

// Leave publishes a mark that announces the end of the sender, so that no paused lane waits for it.
func (s *Sender) Leave() {
	s.mu.Lock()
	s.hasLeft = true
	s.mu.Unlock()
	s.mark(time.Now())
}

// Retained returns the size of the retained messages in bytes. It is updated with each mark.
func (s *Sender) Retained() int64 { return s.retained.Load() }

// Loop sends the marks and serves the requests until ctx is done.
func (s *Sender) Loop(ctx context.Context) {
	ticker := ticks.New(s.cfg.Interval)
	defer ticker.Stop()
	s.mark(time.Now())
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			s.mark(time.Now())
		case <-s.kick:
			s.mark(time.Now())
		case m := <-s.inbox:
			s.receive(m, time.Now())
		}
	}
}

// mark publishes a mark. It reads the counters of the path after the previous mark was written, which is what
// allows a lane to rely on that mark.
func (s *Sender) mark(now time.Time) {
	resets := s.link.RouteResets()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.count++
	if dials := s.link.Dials(); dials != s.dials {
		s.dials = dials
		s.count++
	}
	s.publish(s.cfg.Subjects.Marks(), &livev1.Mark{
		Node:        s.cfg.Node,
		Process:     s.cfg.Process,
		Count:       s.count,
		Number:      s.nextNumber(now),
		RouteResets: resets,
		IsLeaving:   s.hasLeft,
	})
	s.expire(now)
}

// publish sends a mark or a response. A failure needs no handling, because the lanes notice that it is missing.
func (s *Sender) publish(subject string, m proto.Message) {
	if data, err := proto.Marshal(m); err == nil {
		_ = s.conn.PublishMsg(&nats.Msg{Subject: subject, Data: data})
	}
}

// expire drops the old messages. Keys age only while the node is running and accepting. A node that returns after a
// long absence could otherwise name none of its last channels, and every subscriber in the cluster would see a gap.
// The caller must hold mu.
func (s *Sender) expire(now time.Time) {
	limit := s.cfg.retentionAt(now)
	s.log.dropThrough(micros(now.Sub(s.cfg.Start) - limit))
	if s.link.IsAccepting() {
		s.served += min(now.Sub(s.markedAt), s.cfg.Interval)
	}
	s.markedAt = now
	if s.served >= limit {
		s.served = 0
		s.log.rotateAll()
	}
	s.retained.Store(int64(s.log.bytes))
}

// receive handles a lane's request, or passes a subscriber's response on to the inbox in its subject.
func (s *Sender) receive(m *nats.Msg, now time.Time) {
	if st, isResponse := s.cfg.Subjects.parse(m.Subject); isResponse {
		// The response is published with the node's permissions. On embedded servers, a backend that can choose
		// another reply subject than an inbox has those permissions too.
		isAllowed := bus.IsInbox(st.inbox) || !s.cfg.IsExternal
		if st.inbox != "" && isAllowed {
			// If publishing fails, the request times out.
			_ = s.conn.PublishMsg(&nats.Msg{Subject: st.inbox, Header: m.Header, Data: m.Data})
		}
		return
	}
	if q := new(livev1.Request); proto.Unmarshal(m.Data, q) == nil && s.cfg.Subjects.isLaneInbox(q.GetInbox()) {
		s.serve(q, now)
	}
}
