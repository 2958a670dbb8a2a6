package bench

import (
	"container/heap"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"hawser/proto/latency"
	"hawser/proto/support/wakeup"
)

// roamers holds all clients of the cluster benchmark. It also simulates a load balancer
// that assigns connections to nodes round-robin, without health checks.
type roamers struct {
	// Immutable after newRoamers.
	swarm *swarm
	nodes []netip.AddrPort // address on which each node accepts clients
	all   []*roamer
	stop  context.CancelFunc
	loops sync.WaitGroup // waits for dialLoop and expireLoop

	turns  atomic.Int64  // number of connections assigned by the load balancer
	spare  atomic.Int64  // number of nodes, at the end of the list, to which the load balancer sends no clients
	dialed atomic.Int64  // total connections dialed
	window atomic.Int64  // limit on concurrent connection attempts
	wake   chan struct{} // capacity 1; signaled when the earliest scheduled dial changes; never closed

	inSeries atomic.Bool  // see nextNode
	withheld atomic.Int64 // the slots that narrowWindow has taken

	mu    sync.Mutex  // if a loop's mu is also needed, lock the loop's mu first
	calls callQueue   // guarded by mu; at most a few entries per client
	count clientStats // guarded by mu
}

// clientStats counts client events since the last call to takeCounts.
type clientStats struct {
	up    int               // number of clients currently connected; not reset by takeCounts
	moves int               // number of times that a client moved to another node
	cuts  int               // number of lost connections, excluding those that the benchmark closed deliberately
	last  time.Time         // when a client last reconnected, moved or disconnected, or the counters were reset
	back  latency.Histogram // time from disconnect to resubscription
	first error             // error that caused the first lost connection
}

// newRoamers creates n clients spread over the channels. It does not connect them.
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

// close stops dialing new connections. It leaves open connections for swarm.close to close.
func (r *roamers) close() {
	r.stop()
	r.loops.Wait()
}

// A series is a number of consecutive connections that go to the same node.
const (
	maxSeries = 256
	// A series is at most 1/seriesShare of a node's connections, so that the nodes stay balanced.
	seriesShare = 8
)

// nextNode returns the address of the next node in round-robin order. If inSeries is set, each node gets
// a series of connections. Its work is then batched, as it would be at the rate that a node with its own CPUs sees.
// A client that the node of a series has refused tries the following nodes.
func (r *roamers) nextNode(refusals int) netip.AddrPort {
	turn, nodes, series := int(r.turns.Add(1)-1), len(r.nodes)-int(r.spare.Load()), 1
	for r.inSeries.Load() && series < maxSeries && turn >= 2*series*seriesShare*nodes {
		series *= 2 // at the end of a round
	}
	if series > 1 {
		turn = turn/series + refusals
	}
	return r.nodes[turn%nodes]
}

// nextDialIndex returns the index of the next connection. The index determines the
// connection's source address (see sourcePorts).
func (r *roamers) nextDialIndex() int { return int(r.dialed.Add(1) - 1) }

// nodeAt extracts the address from a URL that the server sent. The second result reports
// whether the address belongs to a node of this cluster. Other addresses must not be
// dialed.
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

// connect schedules the first connection of every client.
func (r *roamers) connect() { r.connectEvery(0) }

// connectEvery is like connect, but leaves the given interval between two clients.
func (r *roamers) connectEvery(interval time.Duration) {
	now := r.swarm.now()
	for i, client := range r.all {
		client.loop.mu.Lock()
		client.lost = now
		client.loop.mu.Unlock()
		r.scheduleDial(client, time.Duration(i)*interval)
	}
}

// drop closes the connections of all clients simultaneously.
func (r *roamers) drop() {
	for _, client := range r.all {
		client.drop()
	}
}

// scheduledDial is an entry in the dial queue.
type scheduledDial struct {
	client *roamer
	at     time.Duration
}

// scheduleDial queues a dial for client after the given delay.
func (r *roamers) scheduleDial(client *roamer, wait time.Duration) {
	r.mu.Lock()
	heap.Push(&r.calls, scheduledDial{client, r.swarm.now() + wait})
	first := r.calls[0].client == client
	r.mu.Unlock()
	if !first {
		return
	}
	wakeup.Send(r.wake)
}

// nextDue removes and returns the first client that is due to dial. If no client is due,
// nextDue returns how long to wait.
func (r *roamers) nextDue() (client *roamer, wait time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.calls) == 0 {
		return nil, time.Hour
	}
	if wait = r.calls[0].at - r.swarm.now(); wait > 0 {
		return nil, wait
	}
	return heap.Pop(&r.calls).(scheduledDial).client, 0
}

// windowPollInterval is how often dialLoop checks whether it may start another connection
// attempt.
const windowPollInterval = 200 * time.Microsecond

// dialLoop starts scheduled dials and enforces the limit on concurrent attempts.
func (r *roamers) dialLoop(ctx context.Context) {
	for ctx.Err() == nil {
		client, wait := r.nextDue()
		if client == nil {
			select {
			case <-ctx.Done():
			case <-r.wake:
			case <-time.After(wait):
			}
			continue
		}
		if r.acquireSlot(ctx) {
			client.dial()
		}
	}
}

// acquireSlot waits until another connection attempt may start. It returns false if ctx ends
// first. It polls only while the window is smaller than the swarm's semaphore.
func (r *roamers) acquireSlot(ctx context.Context) bool {
	for {
		if window := int(r.window.Load()); window >= cap(r.swarm.slots) || len(r.swarm.slots) < window {
			break
		}
		if pause(ctx, windowPollInterval) != nil {
			return false
		}
	}
	select {
	case r.swarm.slots <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

// expireLoop aborts connection attempts that have timed out, so that they no longer count
// toward the limit on concurrent attempts.
func (r *roamers) expireLoop(ctx context.Context) {
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			if r.isSettled() {
				continue
			}
			for _, client := range r.all {
				client.expire()
			}
		}
	}
}

// isSettled reports whether no connection attempt is in progress.
func (r *roamers) isSettled() bool { return len(r.swarm.slots) <= int(r.withheld.Load()) }

// narrowWindow lowers the limit on concurrent connection attempts by n. It waits for attempts in progress.
func (r *roamers) narrowWindow(n int) {
	for range n {
		r.swarm.slots <- struct{}{}
		r.withheld.Add(1)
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

// takeCounts returns the counters and resets them.
func (r *roamers) takeCounts() clientStats {
	r.mu.Lock()
	defer r.mu.Unlock()
	taken := r.count
	r.count = clientStats{up: taken.up, last: time.Now()}
	return taken
}

// awaitAll waits until all clients are connected and no client has changed state for the
// given period.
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

// clusterWait is the timeout for all clients to connect.
const clusterWait = 5 * time.Minute

// awaitConnected is like awaitAll, but gives up after clusterWait. Its error includes the first connection error.
func (r *roamers) awaitConnected(ctx context.Context, calm time.Duration) error {
	ctx, cancel := withTimeLimit(ctx, clusterWait)
	defer cancel()
	if err := r.awaitAll(ctx, calm); err != nil {
		return errors.Join(err, r.swarm.takeCounts().firstError)
	}
	return nil
}

// callQueue implements heap.Interface, ordered by due time.
type callQueue []scheduledDial

func (q callQueue) Len() int           { return len(q) }
func (q callQueue) Less(i, j int) bool { return q[i].at < q[j].at }
func (q callQueue) Swap(i, j int)      { q[i], q[j] = q[j], q[i] }
func (q *callQueue) Push(x any)        { *q = append(*q, x.(scheduledDial)) }
func (q *callQueue) Pop() any {
	last := (*q)[len(*q)-1]
	*q = (*q)[:len(*q)-1]
	return last
}
