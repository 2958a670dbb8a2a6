package ticks

import (
	"context"
	"time"
)

// Sleep waits for d. It returns false if ctx is done first.
func Sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-timer.C:
		return true
	}
}

// Await calls condition immediately and then repeatedly at the given interval, until
// condition returns true. If ctx is done first, Await returns context.Cause(ctx).
func Await(ctx context.Context, every time.Duration, condition func() bool) error {
	for !condition() {
		if !Sleep(ctx, every) {
			return context.Cause(ctx)
		}
	}
	return nil
}
