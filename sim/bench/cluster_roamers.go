package bench

import (
	"container/heap"
	"context"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"hawser/proto/latency"
)

// roamers are all clients of a cluster, with the balancer that they go through:
// it leads each connection to the next node in turn, and knows nothing of how
// they are.
type roamers struct {
	// Immutable after newRoamers.
	swarm *swarm
	nodes []netip.AddrPort // where clients reach each node
	all   []*roamer
	stop  context.CancelFunc
	loops sync.WaitGroup // dialLoop and expireLoop

	turns  atomic.Int64  // connections that the balancer has led
	dialed atomic.Int64  // connections
	window atomic.Int64  // connections that may be joining at once
	wake   chan struct{} // holds one: calls has a new first; never closed

	mu    sync.Mutex // may be taken while a loop's mu is held, not the other way round
	calls callQueue  // guarded by mu; at most a few for each client
	count roamed     // guarded by mu
}

// roamed is what the clients went through since it was last taken.
type roamed struct {
	up    int               // clients that are connected now; kept when taken
	moves int               // changes to another node without a gap
	cuts  int               // connections lost, but for those that were dropped on purpose
	last  time.Time         // when a client came back, moved or was cut, or this was taken
	back  latency.Histogram // from the loss until the client was subscribed again
	first error             // of the first cut
}

// newRoamers makes n clients, spread over the channels, and connects none.
func newRoamers(s *swarm, nodes []netip.AddrPort, n int, channel func(index int) string) *roamers {
	ctx, stop := context.WithCancel(context.Background())
	r := &roamers{swarm: s, nodes: nodes, stop: stop, wake: make(chan struct{}, 1)}
	r.window.Store(int64(cap(s.slots)))
	for i := range n {
		r.all = append(r.all, &roamer{all: r, loop: s.loops[i%len(s.loops)], channel: channel(i)})
	}
	r.loops.Go(func() { r.dialLoop(ctx) })
	r.loops.Go(func() { r.expireLoop(ctx) })
	return r
}

// close ends the dialing. The swarm has the connections, and ends them.
func (r *roamers) close() {
	r.stop()
	r.loops.Wait()
}

// turn is the node that the balancer leads the next connection to.
func (r *roamers) turn() netip.AddrPort {
	return r.nodes[int(r.turns.Add(1)-1)%len(r.nodes)]
}

// dials is the index of the next connection, see sourcePorts.
func (r *roamers) dials() int { return int(r.dialed.Add(1) - 1) }

// nodeAt is the address that a URL of the server's names. ours is false for
// whatever is no node of the cluster: no load goes there.
func (r *roamers) nodeAt(raw string) (at netip.AddrPort, ours bool) {
	u, err := url.Parse(raw)
	if err != nil {
		return at, false
	}
	at, err = netip.ParseAddrPort(u.Host)
	if err != nil || !slices.Contains(r.nodes, at) {
		return netip.AddrPort{}, false
	}
	return at, true
}

// connect has all clients connect for the first time.
func (r *roamers) connect() {
	now := r.swarm.now()
	for _, client := range r.all {
		client.loop.mu.Lock()
		client.lost = now
		client.loop.mu.Unlock()
		r.call(client, 0)
	}
}

// drop ends all connections at once.
func (r *roamers) drop() {
	for _, client := range r.all {
		client.drop()
	}
}

// call is one appointment to dial.
type call struct {
	client *roamer
	at     time.Duration
}

// call has a client dial after a wait.
func (r *roamers) call(client *roamer, wait time.Duration) {
	r.mu.Lock()
	heap.Push(&r.calls, call{client, r.swarm.now() + wait})
	first := r.calls[0].client == client
	r.mu.Unlock()
	if !first {
		return
	}
	select {
	case r.wake <- struct{}{}:
	default: // it is awake
	}
}

// due takes the first client whose time has come; without one it says how long
// that takes.
func (r *roamers) due() (client *roamer, wait time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.calls) == 0 {
		return nil, time.Hour
	}
	if wait = r.calls[0].at - r.swarm.now(); wait > 0 {
		return nil, wait
	}
	return heap.Pop(&r.calls).(call).client, 0
}

// windowLook is how often dialLoop looks for room in the window.
const windowLook = 200 * time.Microsecond

// dialLoop dials what is due, with at most the window joining at once.
func (r *roamers) dialLoop(ctx context.Context) {
	for ctx.Err() == nil {
		client, wait := r.due()
		if client == nil {
			select {
			case <-ctx.Done():
			case <-r.wake:
			case <-time.After(wait):
			}
			continue
		}
		for len(r.swarm.slots) >= int(r.window.Load()) {
			if pause(ctx, windowLook) != nil {
				return
			}
		}
		r.swarm.slots <- struct{}{} // only this loop takes them
		client.dial()
	}
}

// expireLoop ends attempts that nothing comes of: they would hold their slots.
func (r *roamers) expireLoop(ctx context.Context) {
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			for _, client := range r.all {
				client.expire()
			}
		}
	}
}

func (r *roamers) countMove() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.count.moves++
	r.count.last = time.Now()
}

func (r *roamers) countBack(after time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.count.up++
	r.count.back.Add(after, 1)
	r.count.last = time.Now()
}

func (r *roamers) countDrop() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.count.up--
	r.count.last = time.Now()
}

func (r *roamers) countCut(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.count.up--
	r.count.cuts++
	r.count.last = time.Now()
	if r.count.first == nil {
		r.count.first = err
	}
}

// take returns what was counted, and counts anew.
func (r *roamers) take() roamed {
	r.mu.Lock()
	defer r.mu.Unlock()
	taken := r.count
	r.count = roamed{up: taken.up, last: time.Now()}
	return taken
}

// awaitAll waits until all clients are connected, and nothing has happened to
// any of them for so long.
func (r *roamers) awaitAll(ctx context.Context, calm time.Duration) error {
	for {
		r.mu.Lock()
		up, quiet := r.count.up, time.Since(r.count.last)
		r.mu.Unlock()
		if up == len(r.all) && quiet >= calm {
			return nil
		}
		if err := pause(ctx, time.Millisecond); err != nil {
			return fmt.Errorf("bench: %d of %d clients are connected: %w", up, len(r.all), err)
		}
	}
}

// callQueue implements heap.Interface, the earliest first.
type callQueue []call

func (q callQueue) Len() int           { return len(q) }
func (q callQueue) Less(i, j int) bool { return q[i].at < q[j].at }
func (q callQueue) Swap(i, j int)      { q[i], q[j] = q[j], q[i] }
func (q *callQueue) Push(x any)        { *q = append(*q, x.(call)) }
func (q *callQueue) Pop() any {
	last := (*q)[len(*q)-1]
	*q = (*q)[:len(*q)-1]
	return last
}
