package machine

import (
	"time"

	"hawser/proto/support/backoff"
)

// The reconnect delay is rand(0, min(BackoffMost, BackoffFirst × 2ⁿ)), which is known as
// exponential backoff with full jitter.
const (
	BackoffFirst = 500 * time.Millisecond
	BackoffMost  = 20 * time.Second
)

// reconnectBackoff is the reconnect delay before jitter.
var reconnectBackoff = backoff.Policy{First: BackoffFirst, Max: BackoffMost}

// Backoff returns the maximum delay after n consecutive failures.
func Backoff(n int) time.Duration {
	return reconnectBackoff.Delay(n)
}
