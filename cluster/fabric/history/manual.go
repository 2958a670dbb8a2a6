package history

import (
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
)

// Wire replaces JetStream for a Manual. Its methods must not call back synchronously.
// Responses may arrive later or not at all.
type Wire interface {
	// Read performs a JetStream direct get request.
	Read(stream string, q streams.Query, answer func(streams.Response))
	// StreamInfo requests the state of a stream. A non-empty "renew" argument names an
	// epoch that has lost its latest messages. If the stream still has that epoch, the
	// implementation must assign it a new one.
	StreamInfo(stream, renew string, answer func(StreamInfo, bool))
}

// StreamInfo is the state of a simulated stream.
type StreamInfo struct {
	Epoch             string
	Created           time.Time
	FirstSeq, LastSeq uint64
	MaxAge            time.Duration
	MaxMessages       int64 // maximum number of messages retained per subject
}

// A Manual drives a History step by step for the simulator, without NATS, goroutines or a
// real clock.
type Manual struct {
	// Immutable after NewManual.
	history  *History
	wire     Wire
	checkers []*manualChecker

	now time.Time
}

// A manualChecker replaces streamLoop for one stream.
type manualChecker struct {
	stream  *Stream
	next    time.Time // time of the next check
	due     time.Time // deadline of the current check, or zero if no check is running
	number  int       // number of the most recent check
	waiters []waiter
}

// NewManual returns a driver for h, or nil if h is nil.
func NewManual(h *History, wire Wire) *Manual {
	if h == nil {
		return nil
	}
	m := &Manual{history: h, wire: wire}
	h.Reader.request, h.Reader.lookups = m.read, nil
	for _, s := range h.All() {
		m.checkers = append(m.checkers, &manualChecker{stream: s, next: h.Reader.Now()})
	}
	return m
}

// Connect simulates connecting or reconnecting to NATS.
func (m *Manual) Connect() {
	if m != nil {
		m.history.handleConnect()
	}
}

// Step performs all work that is due and returns the time of the next step.
func (m *Manual) Step(now time.Time) (next time.Time) {
	next = now.Add(time.Hour)
	if m == nil {
		return next
	}
	m.now = now
	for _, l := range m.checkers {
		next = earlierOf(next, m.stepChecker(l))
	}
	return earlierOf(next, now.Add(m.history.Reader.step(now)))
}

// HasTasks reports whether any functions are waiting to run on the reader.
func (m *Manual) HasTasks() bool {
	if m == nil {
		return false
	}
	return m.history.Reader.WaitingTasks() > 0
}

func earlierOf(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

// stepChecker simulates one iteration of streamLoop and returns the time of the next
// iteration.
func (m *Manual) stepChecker(l *manualChecker) time.Time {
	if !l.due.IsZero() {
		if m.now.Before(l.due) {
			l.waiters = l.stream.expireWaiters(l.waiters)
			return earlierOf(l.due, m.now.Add(l.stream.timeUntilExpiry(l.waiters)))
		}
		m.finishCheck(l, CheckResult{}, status.ErrNoStream)
	}
	select {
	case <-l.stream.kick:
		l.next = m.now
	default:
	}
	if m.now.Before(l.next) {
		return l.next
	}
	l.waiters, l.due = l.stream.takeWaiters(), m.now.Add(streams.CheckTimeout)
	l.number++
	number, renew := l.number, ""
	l.stream.mu.Lock()
	if l.stream.lostEpoch == l.stream.epoch {
		renew = l.stream.epoch
	}
	l.stream.mu.Unlock()
	if !m.history.Link.IsConnected() {
		return l.due
	}
	m.wire.StreamInfo(l.stream.Name, renew, func(s StreamInfo, ok bool) {
		switch {
		case l.due.IsZero() || l.number != number: // the check has already timed out
		case !ok:
			m.finishCheck(l, CheckResult{}, status.ErrNoStream)
		default:
			m.finishCheck(l, CheckResult{epoch: s.Epoch, created: s.Created, maxAge: s.MaxAge, maxMessages: s.MaxMessages,
				State: jetstream.StreamState{FirstSeq: s.FirstSeq, LastSeq: s.LastSeq}}, nil)
		}
	})
	return l.due
}

func (m *Manual) finishCheck(l *manualChecker, v CheckResult, err error) {
	asks := l.waiters
	l.waiters, l.due = nil, time.Time{}
	l.next = m.history.Reader.Now().Add(l.stream.finishCheck(asks, v, err))
}

// read replaces Reader.request in simulations.
func (m *Manual) read(g *get) error {
	r := m.history.Reader
	id := g.id
	m.wire.Read(g.stream.Name, g.request, func(a streams.Response) {
		r.Do(func() {
			if r.acceptReply(id) == nil {
				return // the request has already timed out
			}
			r.finishGet(g, a)
		})
	})
	return nil
}
