package ticks

import (
	"context"
	"time"
)

// Sleep waits for d; it returns false when ctx ends first.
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

// Await looks for a condition, now and each every, until it holds. It returns the
// cause of ctx when that ends first.
func Await(ctx context.Context, every time.Duration, condition func() bool) error {
	for !condition() {
		if !Sleep(ctx, every) {
			return context.Cause(ctx)
		}
	}
	return nil
}
