package fleet

import (
	"time"

	"golang.org/x/time/rate"

	"hawser/edge/transport/admission"
)

// node models one machine and the hawser process that runs on it. The membership state is
// stored in the placement ring.
type node struct {
	id          string
	number      int
	incarnation uint64

	up          bool // the process is running
	machine     bool // the machine is reachable
	pausedUntil time.Duration
	jitterUntil time.Duration
	draining    bool   // a deploy is draining the node, so load balancers avoid it
	evicted     bool   // the node was evicted while still running
	beats       uint64 // number of heartbeats sent since the node last started

	online [maxKinds]int
	total  int // sum of the counts in node.online

	bucket *rate.Limiter // accept rate limiter; nil means unlimited
	slots  admission.Slots
	most   int           // connection limit; 0 means unlimited
	busy   time.Duration // when the CPU will finish its queued handshakes

	peak            int // highest value that node.total has reached
	opened, refused int64
}

// epoch is the arbitrary start of virtual time.
var epoch = time.Unix(1_800_000_000, 0).UTC()

func newNode(number int, id string, e Edge) *node {
	n := &node{id: id, number: number, incarnation: 1, up: true, machine: true, most: e.MaxConnections}
	n.restart(e)
	return n
}

// restart resets the node's in-memory state.
func (n *node) restart(e Edge) {
	n.slots, n.beats = admission.Slots{}, 0
	if e.AcceptRate > 0 {
		n.bucket = rate.NewLimiter(rate.Limit(e.AcceptRate), e.AcceptBurst)
	}
}

// isServing reports whether the load balancer routes clients to the node.
func (n *node) isServing(now time.Duration) bool {
	return n.up && !n.draining && !n.evicted && now >= n.pausedUntil
}

// isResponsive reports whether the node would respond to a probe.
func (n *node) isResponsive(now time.Duration) bool { return n.up && now >= n.pausedUntil }

// admit applies the connection limit and then the accept rate limit to k new sockets. It
// returns the number of sockets admitted and the number rejected because the node is full.
func (n *node) admit(now time.Duration, k int) (admitted, full int) {
	if n.most > 0 {
		room := max(0, n.most-n.total)
		full = max(0, k-room)
		k -= full
	}
	if n.bucket == nil || k == 0 {
		return k, full
	}
	at := epoch.Add(now)
	if !n.bucket.AllowN(at, k) {
		k = min(k, max(0, int(n.bucket.TokensAt(at))))
		n.bucket.AllowN(at, k)
	}
	return k, full
}

// queueHandshakes queues k handshakes, which the CPU processes sequentially. It returns the
// time until the first handshake completes and the time until the last one completes.
func (n *node) queueHandshakes(now, each time.Duration, k int) (first, last time.Duration) {
	begin := max(n.busy, now)
	n.busy = begin + time.Duration(k)*each
	return begin - now + each, n.busy - now
}

// add adjusts the node's connection count for one kind of client.
func (n *node) add(kind uint8, count int) {
	n.online[kind] += count
	n.total += count
	n.peak = max(n.peak, n.total)
}
