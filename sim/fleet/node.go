package fleet

import (
	"time"

	"golang.org/x/time/rate"

	"hawser/edge/transport/admission"
)

// node is one machine with its process. What the ring says of it is in the
// ring.
type node struct {
	id          string
	number      int
	incarnation uint64

	up          bool // its process runs
	machine     bool // its machine answers
	pausedUntil time.Duration
	jitterUntil time.Duration
	draining    bool   // a deploy empties it: balancers look elsewhere
	evicted     bool   // taken out of the ring while it lived
	beats       uint64 // of this incarnation

	online [maxKinds]int
	total  int // of online

	bucket *rate.Limiter // nil: no limit
	slots  admission.Slots
	most   int           // connections it accepts; 0: no limit
	busy   time.Duration // when its CPU will have done what came

	peak            int // of total
	opened, refused int64
}

// epoch is when virtual time begins: any moment will do.
var epoch = time.Unix(1_800_000_000, 0).UTC()

func newNode(number int, id string, e Edge) *node {
	n := &node{id: id, number: number, incarnation: 1, up: true, machine: true, most: e.MaxConnections}
	n.restart(e)
	return n
}

// restart forgets what a process forgets.
func (n *node) restart(e Edge) {
	n.slots, n.beats = admission.Slots{}, 0
	if e.AcceptRate > 0 {
		n.bucket = rate.NewLimiter(rate.Limit(e.AcceptRate), e.AcceptBurst)
	}
}

// serves reports whether a balancer sends clients here.
func (n *node) serves(now time.Duration) bool {
	return n.up && !n.draining && !n.evicted && now >= n.pausedUntil
}

// answers reports whether a probe of it is answered.
func (n *node) answers(now time.Duration) bool { return n.up && now >= n.pausedUntil }

// admit lets as many of k sockets in as the edge's admission would: first the
// cap, then the token bucket. The others of the cap are full.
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

// work queues k handshakes and returns when the first and the last are done,
// from now on: a CPU serves one after the other.
func (n *node) work(now, each time.Duration, k int) (first, last time.Duration) {
	begin := max(n.busy, now)
	n.busy = begin + time.Duration(k)*each
	return begin - now + each, n.busy - now
}

// add changes how many of a kind there are.
func (n *node) add(kind uint8, count int) {
	n.online[kind] += count
	n.total += count
	n.peak = max(n.peak, n.total)
}
