package network

import (
	"math"
	"sync"
	"time"
)

// never is a moment that does not come. Moments are nanoseconds since the
// network's epoch, and above 0.
const never = math.MaxInt64

// waiter is what one kind of call of one socket waits with: Read, Write or Accept. A
// single timer, made at the first wait, does for all that will happen at a known
// moment: a change of that moment moves the timer. So a segment costs one wake of its
// reader, and nothing costs a goroutine. All of it is guarded by the mutex that is
// passed in.
type waiter struct {
	timer    *time.Timer
	now      chan struct{} // what happens at once: a timer would fire after synctest.Wait only; never closed
	asleep   bool
	busy     bool       // a call is under way
	turn     *sync.Cond // of further calls; nil until there was one
	deadline int64      // 0: none
}

// enter takes the turn: calls of one kind come one after the other, as in
// package net.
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

// sleep gives mu up until the moment at, which set may change meanwhile. It may
// return early.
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
	case at == never: // no timer at all, so that a bubble can see a deadlock
		w.timer.Stop()
	default:
		w.timer.Reset(time.Duration(at - now))
	}
}

// expired reports whether the deadline has passed.
func (w *waiter) expired(now int64) bool { return w.deadline > 0 && w.deadline <= now }
