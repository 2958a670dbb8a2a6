//go:build slow

package hooks

import (
	"context"
	"sync"
	"testing"
	"time"
)

func TestOverloadIsNoOutage(t *testing.T) {
	for _, shape := range [][3]int{{1, 1, 330}, {1, 60, 16}, {200, 1, 8}} {
		withModel(t, func(t *testing.T, start func(modelApp) *Client) {
			var mu sync.Mutex
			var freeAt time.Time
			c := start(func(ctx context.Context, _ string) result { // a queue that keeps processing abandoned requests
				mu.Lock()
				freeAt = laterOf(freeAt, time.Now()).Add(20 * time.Millisecond)
				wait := time.Until(freeAt)
				mu.Unlock()
				return work(ctx, wait, refuseAll())
			})
			for range 5 {
				got := flood(c, shape[0], shape[1], shape[2])
				if got > 0 || subscribe(c, "accomplice", "secret") == nil {
					t.Fatalf("users, sessions and channels %v: %d requests of the flood were approved, "+
						"or the request after it", shape, got)
				}
			}
		})
	}
}
