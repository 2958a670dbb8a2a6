package fleet

import (
	"container/heap"
	"time"
)

// event is a function scheduled at a point in virtual time.
type event struct {
	at    time.Duration
	order uint64 // breaks ties between simultaneous events, so that they run in the order scheduled
	do    func()
}

// calendar is a priority queue of events. It implements heap.Interface.
type calendar struct {
	events []event
	count  uint64 // number of events scheduled so far
}

// schedule adds an event that calls the "do" callback at the given time.
func (c *calendar) schedule(at time.Duration, do func()) {
	c.count++
	heap.Push(c, event{at, c.count, do})
}

// nextTime returns the time of the next event, if there is one.
func (c *calendar) nextTime() (at time.Duration, ok bool) {
	if len(c.events) == 0 {
		return 0, false
	}
	return c.events[0].at, true
}

// popNext removes and returns the next event. The calendar must not be empty.
func (c *calendar) popNext() event { return heap.Pop(c).(event) }

func (c *calendar) Len() int { return len(c.events) }
func (c *calendar) Less(i, j int) bool {
	a, b := &c.events[i], &c.events[j]
	return a.at < b.at || a.at == b.at && a.order < b.order
}
func (c *calendar) Swap(i, j int) { c.events[i], c.events[j] = c.events[j], c.events[i] }
func (c *calendar) Push(e any)    { c.events = append(c.events, e.(event)) }
func (c *calendar) Pop() any {
	last := c.events[len(c.events)-1]
	c.events[len(c.events)-1] = event{} // release the closure for garbage collection
	c.events = c.events[:len(c.events)-1]
	return last
}

// cohort is a group of disconnected clients that act at the same time.
type cohort struct {
	at         time.Duration
	order      uint64
	count      int
	kind       uint8
	cause      Cause // why the clients were disconnected; noCause for new clients
	notices    bool  // the clients' next action is to detect the disconnect rather than to dial
	tries      uint8 // number of consecutive failed connection attempts
	storm      int16 // index of the reconnect storm that the cohort belongs to, or noStorm
	cut        time.Duration
	detectedAt time.Duration // when the clients detected the disconnect
}

// cohorts is a binary min-heap of scheduled cohorts. It does not use container/heap,
// because there are many cohorts and converting each one to an interface value would double
// the cost.
type cohorts struct {
	heap    []cohort
	count   uint64
	clients int // total number of clients in all cohorts
}

func (q *cohorts) isBefore(i, j int) bool {
	a, b := &q.heap[i], &q.heap[j]
	return a.at < b.at || a.at == b.at && a.order < b.order
}

// add schedules a cohort.
func (q *cohorts) add(c cohort) {
	q.count++
	q.clients += c.count
	c.order = q.count
	q.heap = append(q.heap, c)
	for i := len(q.heap) - 1; i > 0; {
		parent := (i - 1) / 2
		if !q.isBefore(i, parent) {
			return
		}
		q.heap[i], q.heap[parent] = q.heap[parent], q.heap[i]
		i = parent
	}
}

// next removes and returns the earliest cohort if it is due before the given end time.
func (q *cohorts) next(end time.Duration) (cohort, bool) {
	if len(q.heap) == 0 || q.heap[0].at >= end {
		return cohort{}, false
	}
	first, last := q.heap[0], len(q.heap)-1
	q.heap[0] = q.heap[last]
	q.heap = q.heap[:last]
	q.siftDown()
	q.clients -= first.count
	return first, true
}

// siftDown restores the heap order after the root has been replaced.
func (q *cohorts) siftDown() {
	for i := 0; ; {
		least := i
		for child := 2*i + 1; child <= 2*i+2 && child < len(q.heap); child++ {
			if q.isBefore(child, least) {
				least = child
			}
		}
		if least == i {
			return
		}
		q.heap[i], q.heap[least] = q.heap[least], q.heap[i]
		i = least
	}
}
