package home

import "time"

// Reasons that are reported to clients when a node is degraded.
const (
	DegradedNATS    = "nats"    // the node cannot send or receive messages through NATS
	DegradedEvicted = "evicted" // the node has been evicted from the cluster
)

// recoveryDelay is how long a node must be healthy before clients are notified of the
// recovery. Without this delay, every client would receive a message each time the NATS
// connection flaps.
const recoveryDelay = time.Second

// Condition is the node status that is reported to clients. The zero value means healthy.
type Condition struct {
	Reason string    // why the node cannot deliver messages; "" if it can
	since  time.Time // when the node was last found to be degraded
}

// Update returns the new condition, based on whether NATS is available and whether the node
// has been evicted.
func (c Condition) Update(now time.Time, natsAvailable, evicted bool) Condition {
	switch {
	case evicted:
		return Condition{DegradedEvicted, now}
	case !natsAvailable:
		return Condition{DegradedNATS, now}
	case now.Sub(c.since) >= recoveryDelay:
		return Condition{since: c.since}
	}
	return c
}
