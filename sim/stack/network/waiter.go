package network

import (
	"math"
	"sync"
	"time"

	"hawser/proto/support/wakeup"
)

// never is a timestamp so far in the future that it is not reached. Timestamps are positive
// numbers of nanoseconds since Network.epoch.
const never = math.MaxInt64

// waiter blocks one kind of call (Read, Write or Accept) on one socket. It uses a single
// timer, which is reset whenever the time of the next event changes. Each segment therefore
// causes one wakeup and does not require a goroutine. All fields are guarded by the mutex
// passed to the methods.
type waiter struct {
	timer *time.Timer
	// Used for immediate wakeups, which a timer would delay until after synctest.Wait returns; never closed.
	now      chan struct{}
	asleep   bool
	busy     bool       // true while a Read, Write or Accept call is in progress
	turn     *sync.Cond // concurrent calls wait on this for their turn; created on demand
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

// sleep releases mu and waits until the given time. During the wait, waiter.set can change
// the wakeup time. sleep may return early, so callers must check their condition again.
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
		wakeup.Send(w.now)
	case at == never: // stop the timer so that synctest can detect a deadlock
		w.timer.Stop()
	default:
		w.timer.Reset(time.Duration(at - now))
	}
}

// hasExpired reports whether the deadline has passed.
func (w *waiter) hasExpired(now int64) bool { return w.deadline > 0 && w.deadline <= now }
