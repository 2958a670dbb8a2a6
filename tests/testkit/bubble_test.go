package testkit

import (
	"runtime"
	"sync"
	"testing"
	"time"
)

// TestBubble_DueTimers fires a synctest bubble's timers from many goroutines while other
// bubbles start and end concurrently. With synctest.Test, this crashes the race detector.
func TestBubble_DueTimers(t *testing.T) {
	before := runtime.GOMAXPROCS(0)
	t.Cleanup(func() {
		if got := runtime.GOMAXPROCS(0); got != before {
			t.Errorf("after the bubbles: got %d processors, want %d", got, before)
		}
	})
	for name, timers := range map[string]int{"short": 100, "long": 20_000} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Bubble(t, func(*testing.T) {
				var all sync.WaitGroup
				for range 8 {
					all.Go(func() {
						for range timers {
							<-time.After(0)
						}
					})
				}
				all.Wait()
			})
		})
	}
}
