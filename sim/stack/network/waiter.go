package network

import (
	"math"
	"sync"
	"time"
)

// never is a timestamp that is never reached. Timestamps are positive nanoseconds since the
// network's epoch.
const never = math.MaxInt64

// waiter blocks one kind of call (Read, Write or Accept) on one socket. It uses a single
// timer, which is reset whenever the time of the next event changes. Each segment therefore
// causes one wakeup and does not require a goroutine. All fields are guarded by the mutex
// passed to the methods.
type waiter struct {
	timer    *time.Timer
	now      chan struct{} // signals immediate wakeups, because a timer would not fire until after synctest.Wait; never closed
	asleep   bool
	busy     bool       // a call is in progress
	turn     *sync.Cond // queues concurrent calls; created on demand
	deadline int64      // 0 if there is no deadline
}

// enter waits for any call in progress to finish. Calls of the same kind are serialized, as
// in package net.
func (w *waiter) enter(mu *sync.Mutex) {
	for w.busy {
		if w.turn == nil {
			w.turn = sync.NewCond(mu)
		}
		w.turn.Wait()
	}
	w.busy = true
}

func (w *waiter) leave() {
	w.busy = false
	if w.turn != nil {
		w.turn.Signal()
	}
}

// sleep releases mu and waits until the given time. The set method can reschedule the
// wakeup during the wait. Callers must allow for early wakeups.
func (w *waiter) sleep(mu *sync.Mutex, now, at int64) {
	if w.timer == nil {
		w.timer, w.now = time.NewTimer(time.Hour), make(chan struct{}, 1)
		w.timer.Stop()
	}
	w.asleep = true
	w.set(now, at)
	mu.Unlock()
	select {
	case <-w.timer.C:
	case <-w.now:
	}
	mu.Lock()
	w.asleep = false
}

func (w *waiter) set(now, at int64) {
	switch {
	case at <= now:
		select {
		case w.now <- struct{}{}:
		default:
		}
	case at == never: // stop the timer so that synctest can detect a deadlock
		w.timer.Stop()
	default:
		w.timer.Reset(time.Duration(at - now))
	}
}

// hasExpired reports whether the deadline has passed.
func (w *waiter) hasExpired(now int64) bool { return w.deadline > 0 && w.deadline <= now }
