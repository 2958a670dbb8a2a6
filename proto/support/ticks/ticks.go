// Package ticks has tickers that fire together, so that an idle process wakes five
// times a second and not once for each loop. A wake costs some 100 µs, far more than
// the work of most loops.
//
// It has no goroutines: the ticks come from timers.
package ticks

import (
	"sync"
	"time"
)

// Step is the shortest common interval.
const Step = 200 * time.Millisecond

// Ticker is a time.Ticker that ticks when the clock shows a multiple of its
// interval. Its first tick may come early.
type Ticker struct {
	C <-chan time.Time // capacity 1: a tick that finds one waiting is dropped

	every time.Duration
	out   chan time.Time
	mu    sync.Mutex
	timer *time.Timer // guarded by mu; nil after Stop
}

// New ticks each every until Stop: Step, or a multiple of it.
func New(every time.Duration) *Ticker {
	t := &Ticker{every: every, out: make(chan time.Time, 1)}
	t.C = t.out
	t.mu.Lock()
	defer t.mu.Unlock()
	t.timer = time.AfterFunc(next(time.Now(), every), t.tick)
	return t
}

func (t *Ticker) tick() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.timer == nil {
		return
	}
	now := time.Now()
	select {
	case t.out <- now:
	default:
	}
	wait := next(now, t.every)
	if wait < t.every/2 { // the clock is behind the timer
		wait += t.every
	}
	t.timer.Reset(wait)
}

// Stop ends the ticks. It does not close C.
func (t *Ticker) Stop() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.timer != nil {
		t.timer.Stop()
		t.timer = nil
	}
}

// Within is the time until the last common tick that is at most d away. A d below
// Step is returned as it is.
func Within(d time.Duration) time.Duration {
	if d < Step {
		return d
	}
	first := next(time.Now(), Step)
	return first + (d-first)/Step*Step
}

// next is the time until the clock shows a multiple of every.
func next(now time.Time, every time.Duration) time.Duration {
	return every - time.Duration(now.UnixNano())%every
}
