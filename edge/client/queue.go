package client

import (
	"sync"

	"hawser/proto/support/wakeup"
)

// item is a queued callback. Its "change" field is true if the callback reports a state
// change.
type item struct {
	run    func()
	change bool
}

// queue passes callbacks from the sockets to the dispatch goroutine, in order. It never blocks. Each
// kind of callback has a limit of its own; see allowance and notices.
//
// During a move, two sockets push concurrently and may receive the same publication. To
// deliver it only once and in order, push creates the callback and enqueues it under the
// same lock.
type queue struct {
	work chan struct{} // capacity 1; signals that an item was added; never closed

	mu    sync.Mutex
	items []item // guarded by mu; a ring buffer that grows on demand
	head  int    // guarded by mu
	count int    // guarded by mu
}

func newQueue() *queue { return &queue{work: make(chan struct{}, 1)} }

// push calls the "decide" function and enqueues the resulting callback unless it is nil. The
// function runs with q.mu held, so it must not block or call push.
func (q *queue) push(decide func() func()) { q.add(decide, false) }

// pushChange is like push, but for a state change, which is reported even after Close.
func (q *queue) pushChange(decide func() func()) { q.add(decide, true) }

func (q *queue) add(decide func() func(), change bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	run := decide()
	if run == nil {
		return
	}
	if q.count == len(q.items) {
		q.grow()
	}
	q.items[(q.head+q.count)%len(q.items)] = item{run, change}
	q.count++
	wakeup.Send(q.work)
}

// grow doubles the ring buffer. The caller must hold q.mu.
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
	return oldest, true
}

func (q *queue) isEmpty() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.count == 0
}
