package live

import (
	"slices"
	"time"

	"github.com/nats-io/nats.go"
)

const (
	// maxMergeBytes limits a merge, and mergeOverhead is the memory that a message needs apart from its contents.
	maxMergeBytes, mergeOverhead = 32 << 20, 192
	// A merge is delivered at mergeRate bytes per second, because a single burst could fill the outboxes of healthy
	// clients. It does not make up for a stall that is longer than maxMergeBurst.
	mergeRate, maxMergeBurst = 16 << 20, 16 * time.Millisecond
)

// A merge sorts the messages missed during an upgrade by send time. Each origin repeats its messages
// separately, so the publications of a backend behind a load balancer would otherwise arrive grouped by node.
// The order within one origin never changes. A merge is not safe for concurrent use.
type merge struct {
	// sentAt estimates when a message was sent. It returns the zero time for all messages of an origin or for none.
	sentAt  func(m *nats.Msg) time.Time
	deliver func(m *nats.Msg, age time.Duration)

	queue    []heldMessage
	bytes    int
	isSorted bool      // delivery has begun, and further messages keep their order of arrival
	credit   int       // the bytes that may be delivered
	pacedAt  time.Time // the time of the latest call of release
}

type heldMessage struct {
	*nats.Msg
	age            time.Duration // as of heldAt
	heldAt, sentAt time.Time
}

func mergeCost(m *nats.Msg) int { return m.Size() + mergeOverhead }

// hold queues a message. After the delivery has begun, it also delivers as many bytes as it has queued, so
// that the queue never grows.
func (q *merge) hold(m *nats.Msg, age time.Duration, now time.Time) {
	q.queue = append(q.queue, heldMessage{Msg: m, age: age, heldAt: now})
	q.bytes += mergeCost(m)
	if q.isSorted || q.bytes > maxMergeBytes {
		q.spend(mergeCost(m), now)
	}
}

// release delivers the next messages at mergeRate, and reports whether the queue is empty.
func (q *merge) release(now time.Time) bool {
	elapsed := min(now.Sub(q.pacedAt), maxMergeBurst)
	q.pacedAt = now
	q.spend(int(elapsed.Seconds()*mergeRate), now)
	return len(q.queue) == 0
}

// flush delivers all messages.
func (q *merge) flush(now time.Time) { q.spend(q.bytes-q.credit, now) }

func (q *merge) spend(bytes int, now time.Time) {
	if !q.isSorted {
		q.sort()
	}
	q.credit += bytes
	for q.credit > 0 && len(q.queue) > 0 {
		next := q.queue[0]
		q.queue[0], q.queue = heldMessage{}, q.queue[1:]
		q.credit -= mergeCost(next.Msg)
		q.bytes -= mergeCost(next.Msg)
		q.deliver(next.Msg, next.age+now.Sub(next.heldAt))
	}
}

func (q *merge) sort() {
	for i := range q.queue {
		m := &q.queue[i]
		m.sentAt = q.sentAt(m.Msg)
		if m.sentAt.IsZero() {
			m.sentAt = m.heldAt
		}
	}
	slices.SortStableFunc(q.queue, func(a, b heldMessage) int { return a.sentAt.Compare(b.sentAt) })
	q.isSorted = true
}
