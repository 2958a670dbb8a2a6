package writes

import (
	"bytes"
	"maps"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
)

const (
	// stallAfter is less than the shortest time in which a stream can replace its leader.
	stallAfter = 100 * time.Millisecond
	// probeInterval is the time between two attempts of a stalled stream's oldest write.
	probeInterval = 250 * time.Millisecond
	// maxWait is less than the clients' timeout.
	maxWait = 8 * time.Second
	// checkInterval is how often a stream with pending writes is checked for these deadlines.
	checkInterval = 50 * time.Millisecond
)

// A Stream is the destination of writes. Its values must be comparable.
type Stream interface {
	// ScheduleCheck is called when an attempt has failed, because the stream may have to be created again.
	ScheduleCheck()
	// DuplicateWindow returns for how long the stream recognizes a Nats-Msg-Id.
	DuplicateWindow() time.Duration
}

// Done receives a stream's acknowledgement, which can itself report an error, or a *status.Error. It must not block.
type Done func(ack []byte, err error)

// Config configures a Writer.
type Config struct {
	// Send makes one attempt. It must not block, must keep the order of its calls, and must call done once.
	Send func(o bus.Outgoing, done func(ack []byte, err error))
	// Dials returns the value of bus.Link.Dials for the connection that Send uses.
	Dials func() uint64
	// IsPending reports whether an acknowledgement says that an earlier attempt is still being replicated.
	IsPending func(ack []byte) bool
	// IDPrefix must be unique to the process.
	IDPrefix            string
	MaxWrites, MaxBytes int
}

// A Writer holds a node's pending writes. It is safe for concurrent use.
type Writer struct {
	cfg Config // immutable

	// Repeated counts the attempts after the first, and Refused counts the writes beyond the limits.
	Repeated, Refused atomic.Uint64

	lastID atomic.Uint64

	mu            sync.Mutex
	queues        map[Stream]*queue // guarded by mu, like their contents
	writes, bytes int               // in all queues; guarded by mu
	isClosed      bool              // guarded by mu
}

// New returns a Writer without pending writes.
func New(cfg Config) *Writer { return &Writer{cfg: cfg, queues: make(map[Stream]*queue)} }

// Store sends o to a stream until it is acknowledged or maxWait has passed. It copies the data, does not block,
// and calls done once, on any goroutine.
func (wr *Writer) Store(s Stream, o bus.Outgoing, done Done) {
	if o.Header.Get(jetstream.MsgIDHeader) == "" {
		o.Header = maps.Clone(o.Header) // the caller may use it for further writes
		o.AddHeader(jetstream.MsgIDHeader, wr.cfg.IDPrefix+strconv.FormatUint(wr.lastID.Add(1), 36))
	}
	o.Data = bytes.Clone(o.Data)
	now := time.Now()
	w := &write{out: o, done: done, queuedAt: now, due: now.Add(min(maxWait, s.DuplicateWindow()))}

	wr.mu.Lock()
	q := wr.queues[s]
	if q == nil {
		q = &queue{writer: wr, stream: s}
		wr.queues[s] = q
	}
	var refusal *status.Error
	switch {
	case wr.isClosed:
		refusal = status.ErrStopping
	case q.hasFailed:
		wr.mu.Unlock()
		wr.cfg.Send(o, func(ack []byte, err error) { q.finishSingleAttempt(ack, err, done) })
		return
	case wr.writes >= wr.cfg.MaxWrites || wr.writes > 0 && wr.bytes+len(o.Data) > wr.cfg.MaxBytes:
		wr.Refused.Add(1)
		refusal = status.ErrPublishFull
	default:
		q.add(w)
	}
	q.runAndUnlock()
	if refusal != nil {
		done(nil, refusal)
	}
}

// HasOlder reports whether a write has been pending since before the given time.
func (wr *Writer) HasOlder(t time.Time) bool {
	wr.mu.Lock()
	defer wr.mu.Unlock()
	for _, q := range wr.queues {
		if len(q.writes) > 0 && q.writes[0].queuedAt.Before(t) {
			return true
		}
	}
	return false
}

// Close fails all pending and later writes.
func (wr *Writer) Close() {
	var calls []func()
	wr.mu.Lock()
	wr.isClosed = true
	for _, q := range wr.queues {
		q.failAll(status.ErrStopping)
		calls, q.calls = append(calls, q.calls...), nil
		if q.timer != nil {
			q.timer.Stop()
		}
	}
	wr.mu.Unlock()
	for _, call := range calls {
		call()
	}
}
