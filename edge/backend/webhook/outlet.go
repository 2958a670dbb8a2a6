package webhook

import (
	"context"
	"net/http"
	"sync"
	"time"

	"hawser/edge/backend/outbound"
	"hawser/proto/support/wakeup"
)

// outlet holds the undelivered events of one receiver. The mutex of its owner guards the queue.
type outlet struct {
	queue *queue
	wake  chan struct{} // wakes courier.sendLoop; capacity 1, never closed
	room  chan struct{} // wakes a journal reader that is waiting for room in the queue; capacity 1, never closed
}

func newOutlet(q *queue) outlet {
	return outlet{queue: q, wake: make(chan struct{}, 1), room: make(chan struct{}, 1)}
}

// enqueue adds an event to the queue and wakes the courier. The caller must hold the owner's mutex.
func (o *outlet) enqueue(e *event, now time.Time) {
	o.queue.push(e, now)
	wakeup.Send(o.wake)
}

// courier sends the events of an outlet to its receiver. It owns the connections and the requests
// in flight.
type courier struct {
	// Set by the owner of the outlet, before open.
	outlet   *outlet
	mu       *sync.Mutex // guards the outlet
	receiver Receiver
	// Called with mu held after the queue is updated; the failure is nil on success.
	onOutcome    func(*request, *failure)
	countAborted bool // whether a request that the courier aborts counts as failed

	// Immutable after open.
	counts     *counts
	transport  *outbound.Transport
	client     *http.Client
	requestCtx context.Context
	abort      context.CancelFunc // cancels requestCtx

	running sync.WaitGroup
}

// open prepares the courier to send on behalf of s. If it succeeds, the caller must call close.
// Canceling ctx does not abort any request.
func (c *courier) open(ctx context.Context, s *sender) error {
	transport, err := outbound.New(outbound.Config{URL: c.receiver.URL, Proxy: http.ProxyFromEnvironment, TLS: s.tls})
	if err != nil {
		return err
	}
	c.counts = s.counts
	c.transport = transport
	c.client = transport.Client()
	c.requestCtx, c.abort = context.WithCancel(context.WithoutCancel(ctx))
	return nil
}

// drain waits for the requests in flight, and aborts them after shutdownGrace.
func (c *courier) drain() {
	timer := time.AfterFunc(shutdownGrace, c.abort)
	defer timer.Stop()
	c.running.Wait()
}

// close aborts the requests in flight, waits for them and closes the connections.
func (c *courier) close() {
	c.abort()
	c.running.Wait()
	c.transport.Close()
}

// sendLoop starts requests until ctx is canceled or prepare returns false. It calls prepare with mu
// held before each round of requests, and at least once in every idleCheckInterval.
func (c *courier) sendLoop(ctx context.Context, prepare func(now time.Time) (proceed bool)) {
	start := func(r *request) {
		c.running.Go(func() { c.deliver(r) })
	}
	timer := time.NewTimer(0)
	defer timer.Stop()
	for proceed := true; proceed; {
		select {
		case <-ctx.Done():
			return
		case <-c.outlet.wake:
		case <-timer.C:
		}
		c.mu.Lock()
		now := time.Now()
		proceed = prepare(now)
		if proceed {
			timer.Reset(c.outlet.queue.startReady(now, start))
		}
		c.mu.Unlock()
	}
}

// startReady calls start for each request that is allowed now, and returns how long to wait
// before the next check.
func (q *queue) startReady(now time.Time, start func(*request)) time.Duration {
	for {
		r, next := q.nextRequest(now)
		if r != nil {
			start(r)
			continue
		}
		if next.IsZero() {
			return idleCheckInterval
		}
		return min(max(next.Sub(now), time.Millisecond), idleCheckInterval)
	}
}

// deliver sends one request and records its outcome.
func (c *courier) deliver(r *request) {
	f := post(c.requestCtx, c.client, c.receiver, r.events)
	aborted := f != nil && c.requestCtx.Err() != nil
	if aborted && !c.countAborted {
		return // the events stay in the queue, so the next courier or the next term sends them
	}
	defer wakeup.Send(c.outlet.wake)
	c.mu.Lock()
	defer c.mu.Unlock()
	if f == nil {
		c.counts.sent.Add(uint64(len(r.events)))
		c.outlet.queue.recordSuccess(r, time.Now())
	} else {
		c.counts.failed.Add(1)
		c.outlet.queue.recordFailure(r, f, time.Now())
	}
	c.onOutcome(r, f)
}
