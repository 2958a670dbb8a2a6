package writes

import (
	"context"
	"crypto/rand"
	"sync/atomic"
	"time"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
	"hawser/proto/support/ticks"
)

// ackTimeout is how long to wait for a stream to acknowledge one attempt to store a publication.
const ackTimeout = 5 * time.Second

// idPrefixLength is the number of random characters in the Nats-Msg-Id that a node gives a publication. The ID is
// stored with the publication, so it is kept short.
const idPrefixLength = 12

// pendingPoll is how often AwaitPending checks the writes.
const pendingPoll = 2 * time.Millisecond

// Config configures a Writer.
type Config struct {
	Endpoint            *bus.Endpoint
	History             *history.History
	MaxWrites, MaxBytes int
	// APIPrefix is the subject prefix of the JetStream API.
	APIPrefix string
	// PlainIDs is the period during which ScopeID does nothing.
	PlainIDs *PlainIDs
	// CheckDisk returns an error if a stream's disks cannot take more data of a tenant. It must not block.
	CheckDisk func(stream, tenant string) *status.Error
	// Explain may replace the error of a failed write with one that names its cause. It must not block.
	Explain func(error) error
	// WakeExpiry requests a call of Expire. It must not block.
	WakeExpiry func()
}

// A Writer holds a node's pending writes. It is safe for concurrent use. Callbacks are called once, on any
// goroutine, and must not block. Their errors are of type *status.Error.
type Writer struct {
	// Immutable after New.
	cfg      Config
	endpoint *bus.Endpoint
	history  *history.History
	acks     *bus.Requests
	repeater *repeater
	outboxes *outboxes
	purging  chan struct{} // semaphore with one element per running purge; never closed

	purges, channelsRefused atomic.Uint64
}

// New must be called before the NATS connections are opened.
func New(cfg Config) *Writer {
	e := cfg.Endpoint
	w := &Writer{
		cfg:      cfg,
		endpoint: e,
		history:  cfg.History,
		acks:     bus.NewRequests(e.Publisher, cfg.MaxWrites, ackTimeout, cfg.WakeExpiry),
		outboxes: newOutboxes(cfg.MaxWrites, cfg.MaxBytes),
		purging:  make(chan struct{}, maxPurges),
	}
	w.acks.NoResponders = func(string) *status.Error { return status.ErrNoStream }
	w.repeater = newRepeater(repeaterConfig{
		Send:       w.sendOnce,
		FindLeader: w.findLeader,
		Dials:      e.Control.Dials.Load,
		IsPending:  isDuplicatePending,
		IDPrefix:   rand.Text()[:idPrefixLength],
		MaxWrites:  cfg.MaxWrites,
		MaxBytes:   cfg.MaxBytes,
	})
	e.Control.OnDown = func() { w.acks.FailAll(status.ErrAckLost) }
	return w
}

// Open subscribes to the acknowledgements.
func (w *Writer) Open() error {
	control := w.endpoint.Control.Connection
	inbox := control.NewInbox()
	w.acks.Inbox = inbox + "."
	_, err := control.ChanSubscribe(inbox+".*", w.acks.Replies)
	return err
}

// Loop handles the acknowledgements until StopLoop is called.
func (w *Writer) Loop() { w.acks.ReplyLoop() }

// Close fails all pending and later writes.
func (w *Writer) Close() {
	w.repeater.Close()
	w.acks.Close()
}

// StopLoop must be called after the control connection has been closed.
func (w *Writer) StopLoop() { w.acks.Replies <- nil }

// Expire fails the attempts that were not acknowledged in time. It returns the next deadline, if there is one.
func (w *Writer) Expire(now time.Time) (next time.Time, more bool) { return w.acks.Expire(now) }

// AwaitPending waits until the publications that are now in an outbox or in flight have a result.
func (w *Writer) AwaitPending(ctx context.Context) error {
	for _, hasOlder := range []func(time.Time) bool{w.outboxes.hasOlder, w.repeater.HasOlder, w.hasOlderAttempt} {
		since := time.Now()
		if err := ticks.Await(ctx, pendingPoll, func() bool { return !hasOlder(since) }); err != nil {
			return err
		}
	}
	return nil
}

// hasOlderAttempt reports whether an attempt that was sent before the given time still awaits its acknowledgement.
func (w *Writer) hasOlderAttempt(t time.Time) bool {
	due, isPending := w.Expire(time.Now())
	return isPending && !due.After(t.Add(ackTimeout))
}

// Drain is like AwaitPending, but gives up if the outboxes do not shrink within the given time.
func (w *Writer) Drain(ctx context.Context, patience time.Duration) error {
	for {
		before := w.outboxes.waitingBytes()
		round, cancel := context.WithTimeout(ctx, patience)
		err := w.AwaitPending(round)
		cancel()
		if err == nil || ctx.Err() != nil || w.outboxes.waitingBytes() >= before {
			return err
		}
	}
}

// Stats holds the counters of a Writer. See fabric.Stats.
type Stats struct {
	Pending                     int
	Refused, Repeated, Timeouts uint64
	Purges, ChannelsRefused     uint64
}

// Stats returns the current counters.
func (w *Writer) Stats() Stats {
	return Stats{
		Pending:         w.acks.InFlight(),
		Refused:         w.acks.Refused.Load() + w.repeater.Refused.Load(),
		Repeated:        w.repeater.Repeated.Load(),
		Timeouts:        w.acks.Timeouts.Load(),
		Purges:          w.purges.Load(),
		ChannelsRefused: w.channelsRefused.Load(),
	}
}
