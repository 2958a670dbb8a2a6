package api

import (
	"context"
	"sync/atomic"
	"time"
)

// timeoutGrain is the longest time by which a shared timeout expires early.
const timeoutGrain = 100 * time.Millisecond

// sharedTimeouts lets the calls that begin within timeoutGrain share one timer. A context with its own
// deadline would cost a simple publish request a tenth of its allocations. The zero value is ready, and
// it is safe for concurrent use.
type sharedTimeouts struct {
	latest atomic.Pointer[sharedTimeout]
}

type sharedTimeout struct {
	began   time.Time
	expired chan struct{} // closed by a timer
}

// start returns a channel that is closed callTimeout after now, or up to timeoutGrain earlier.
func (ts *sharedTimeouts) start(now time.Time) <-chan struct{} {
	t := ts.latest.Load()
	if t == nil || now.Sub(t.began) > timeoutGrain {
		fresh := &sharedTimeout{began: now, expired: make(chan struct{})}
		time.AfterFunc(callTimeout, func() { close(fresh.expired) })
		ts.latest.Store(fresh)
		t = fresh
	}
	return t.expired
}

// expiryOf returns the shared timeout of a call, or nil if the call's deadline is in ctx itself.
func expiryOf(ctx context.Context) <-chan struct{} {
	if c, _ := ctx.Value(callerKey{}).(*caller); c != nil {
		return c.expired
	}
	return nil
}
