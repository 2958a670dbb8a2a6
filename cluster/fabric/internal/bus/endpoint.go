package bus

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/status"
	"hawser/proto/support/conditions"
	"hawser/proto/support/lateness"
	"hawser/proto/support/refusals"
)

// FlushPoll is how often a flush checks whether a loop has caught up.
const FlushPoll = time.Millisecond

// FlushMessage is passed through a queue to find out when the earlier messages have been handled.
var FlushMessage = new(nats.Msg)

// An Endpoint holds what all parts of a node's fabric share: its identity, its NATS connections and its counters.
// It is safe for concurrent use.
type Endpoint struct {
	// Immutable once the NATS connections are open.
	Node      string
	Process   string // distinguishes this process from others with the same node ID
	Prefix    string
	Start     time.Time
	Subjects  Subjects
	Log       *conditions.Log
	Drops     *refusals.Log // see LogDrop
	Control   *Link
	Lanes     Lanes
	Publisher *Publisher
	Requests  *Requests
	Nodes     *Nodes
	Barrier   *Barrier
	Lateness  *lateness.Meter // may be nil

	MessagesIn, BytesIn atomic.Uint64
	Foreign             atomic.Uint64 // messages with a subject or a reply subject that is not valid

	unflushed atomic.Int64 // the number of FlushMessage values in the lanes
	flushMu   sync.Mutex
	flushed   chan struct{} // closed when unflushed reaches 0; nil if nothing waits; guarded by flushMu
}

// CountIn counts a message that the node has accepted from NATS.
func (e *Endpoint) CountIn(m *nats.Msg) {
	e.MessagesIn.Add(1)
	e.BytesIn.Add(uint64(len(m.Data)))
}

// Respond queues the response to a request. If the queue is full or NATS is down, the response is
// dropped and counted in Publisher.Refused.
func (e *Endpoint) Respond(reply, response string) {
	if e.Publisher.Push(Outgoing{Subject: reply, Data: []byte(response)}) == status.ErrStopping {
		_ = e.Publisher.Write(&nats.Msg{Subject: reply, Data: []byte(response)}) // the lanes outlast the queue
	}
}

// Sync waits until all servers know the subscriptions of a NATS connection, and that connection has received every
// message that was sent to it before the call.
func (e *Endpoint) Sync(ctx context.Context, l *Link) error {
	if err := e.Barrier.Pass(ctx, l); err != nil {
		return err
	}
	return l.Flush(ctx)
}

// SyncLanes calls Sync for all lanes at once.
func (e *Endpoint) SyncLanes(ctx context.Context) error {
	errs := make([]error, len(e.Lanes))
	var syncing sync.WaitGroup
	for i, n := range e.Lanes {
		syncing.Go(func() { errs[i] = e.Sync(ctx, n.Link) })
	}
	syncing.Wait()
	return errors.Join(errs...)
}

// FlushLanes waits until every message that was sent to this node before the call has been dispatched.
func (e *Endpoint) FlushLanes(ctx context.Context) error {
	unsynced := e.SyncLanes(ctx)
	return errors.Join(unsynced, e.DrainLanes(ctx))
}

// DrainLanes waits until the messages in the lanes' queues have been dispatched.
func (e *Endpoint) DrainLanes(ctx context.Context) error {
	for _, n := range e.Lanes {
		e.unflushed.Add(1)
		select {
		case n.In <- FlushMessage:
		case <-ctx.Done():
			e.CountFlush()
			return ctx.Err()
		}
	}
	e.flushMu.Lock()
	if e.IsFlushed() {
		e.flushMu.Unlock()
		return nil
	}
	if e.flushed == nil {
		e.flushed = make(chan struct{})
	}
	flushed := e.flushed
	e.flushMu.Unlock()
	select {
	case <-flushed:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// CountFlush must be called when a lane's dispatch goroutine reads FlushMessage.
func (e *Endpoint) CountFlush() {
	e.flushMu.Lock()
	defer e.flushMu.Unlock()
	if e.unflushed.Add(-1) == 0 && e.flushed != nil {
		close(e.flushed)
		e.flushed = nil
	}
}

// IsFlushed reports whether the lanes have caught up with every call of FlushLanes.
func (e *Endpoint) IsFlushed() bool { return e.unflushed.Load() == 0 }
