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

// AtOnce is the maximum delay before the first attempt after a stable connection is lost.
// Usually, only a single connection has failed, and the user should not notice the
// reconnect.
//
// If a whole node fails, all of its clients reconnect within this interval. The other nodes
// accept as many clients as edge.accept_rate allows and assign an individual retry time to
// each remaining client (503 with Retry-After). A rejection delays a client by at most one
// second, so a longer jitter would delay every client without any benefit.
const AtOnce = 50 * time.Millisecond

// Backoff returns the maximum delay after n consecutive failures.
func Backoff(n int) time.Duration {
	return reconnectBackoff.Delay(n)
}
