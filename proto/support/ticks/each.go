package ticks

import (
	"context"
	"iter"
	"time"
)

// Each yields the current time at regular intervals, like a Ticker, until ctx is done.
// Ticks that occur while the loop body is running are coalesced into one tick, which is
// delivered when the body returns.
func Each(ctx context.Context, every time.Duration) iter.Seq[time.Time] {
	return func(yield func(time.Time) bool) {
		ticker := New(every)
		defer ticker.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case now := <-ticker.C:
				if !yield(now) {
					return
				}
			}
		}
	}
}
