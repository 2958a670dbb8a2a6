package ticks

import (
	"context"
	"iter"
	"time"
)

// Each yields when a Ticker ticks, until ctx ends. What ticks while the loop's body runs
// counts once, right after it.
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
