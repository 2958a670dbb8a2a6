package client

import (
	"sync"
	"sync/atomic"

	"hawser/proto/support/wakeup"
)

// item is a queued callback. Its "change" field is true if the callback reports a state
// change.
type item struct {
	run    func()
	change bool
}

// maxChanges is the number of state changes that are queued individually. Merging can hide the
// close code of a connection, so it is reserved for a handler that has been blocked for a long time.
const maxChanges = 256

// queue passes callbacks from the sockets to the dispatch goroutine, in order. It limits
// the number of messages, and push blocks when it is full. State changes do not count
// toward the limit. Once maxChanges of them are waiting, consecutive state changes are merged.
//
// During a move, two sockets push concurrently and may receive the same publication. To
// deliver it only once and in order, push creates the callback and enqueues it under the
// same lock.
type queue struct {
	limit  int
	stalls atomic.Uint64 // number of times that push had to wait for space in the queue

	work chan struct{} // capacity 1; signals that an item was added; never closed
	room chan struct{} // capacity 1; signals that the queue may have space; never closed

	mu       sync.Mutex
	items    []item // guarded by mu; a ring buffer that grows on demand
	head     int    // guarded by mu
	count    int    // guarded by mu
	messages int    // guarded by mu; number of items that are not state changes
}

func newQueue(limit int) *queue {
	return &queue{limit: limit, work: make(chan struct{}, 1), room: make(chan struct{}, 1)}
}

// push waits until the queue has space, calls the "decide" function and enqueues the
// resulting callback unless it is nil. If the channel "cut" is closed first, push returns
// false without calling the function. The "decide" function runs with q.mu held, so it must
// not block or call push.
func (q *queue) push(decide func() func(), cut <-chan struct{}) bool {
	if q.offer(decide) {
		return true
	}
	q.stalls.Add(1)
	for {
		select {
		case <-q.room:
			if q.offer(decide) {
				return true
			}
		case <-cut:
			return false
		}
	}
}

func (q *queue) offer(decide func() func()) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.messages >= q.limit {
		return false
	}
	if run := decide(); run != nil {
		q.messages++
		q.add(item{run: run})
	}
	if q.messages < q.limit {
		wakeup.Send(q.room) // pass the signal on, because this call may have consumed one intended for the other socket
	}
	return true
}

// pushChange enqueues the state change callback that the "decide" function returns. It does
// not block, even if the queue is full. The "decide" function runs with q.mu held, so
// messages received in the new state are delivered after the state change.
func (q *queue) pushChange(decide func() func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	run := decide()
	if q.count-q.messages >= maxChanges {
		last := &q.items[(q.head+q.count-1)%len(q.items)]
		if last.change {
			last.run = run
			return
		}
	}
	q.add(item{run: run, change: true})
}

// add appends an item. The caller must hold q.mu.
func (q *queue) add(it item) {
	if q.count == len(q.items) {
		q.grow()
	}
	q.items[(q.head+q.count)%len(q.items)] = it
	q.count++
	wakeup.Send(q.work)
}

// grow doubles the ring buffer. In the worst case, state changes and messages alternate, so
// the queue never holds more than 2*limit+maxChanges items. The caller must hold q.mu.
func (q *queue) grow() {
	const least = 16 // initial capacity; most clients never fall behind
	bigger := make([]item, max(least, 2*len(q.items)))
	for i := range q.count {
		bigger[i] = q.items[(q.head+i)%len(q.items)]
	}
	q.items, q.head = bigger, 0
}

// pop removes and returns the oldest item. It returns false if the queue is empty.
func (q *queue) pop() (item, bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.count == 0 {
		return item{}, false
	}
	oldest := q.items[q.head]
	q.items[q.head] = item{}
	q.head = (q.head + 1) % len(q.items)
	q.count--
	if !oldest.change {
		q.messages--
		wakeup.Send(q.room)
	}
	return oldest, true
}

func (q *queue) isEmpty() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.count == 0
}
