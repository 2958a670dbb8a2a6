package health

import (
	"math"
	"time"
)

// Smoothing is the time constant of a Score. A Score reflects 63% of a change after one
// time constant. With a value of 10 seconds, occasional lost probes are smoothed out. A
// broken node still loses half of its weight within 10 seconds, and three quarters within
// 14 seconds. See the table in cluster/DESIGN.md.
const Smoothing = 10 * time.Second

// Thresholds at which scheduling delay reduces the score. A delay of 50 ms indicates a busy
// node. At 500 ms, the node is close to answering its clients' pings too late.
const (
	lagFree = 50 * time.Millisecond
	lagFull = 500 * time.Millisecond
	lagCost = 0.5 // fraction of the score that is lost at lagFull and above
)

// Observation holds the inputs to a node's raw score at one point in time.
type Observation struct {
	Fresh   bool          // the node has missed fewer than two heartbeats
	Ready   bool          // the node's test message to itself (the canary) is getting through NATS
	Errors  float64       // fraction of handshakes, publishes and deliveries that failed
	LoopLag time.Duration // 99th percentile of the node's scheduling delay

	Observers int // number of nodes that recently probed this node
	Reached   int // number of probing nodes that got a response
}

// Raw returns the raw score, from 0 to 1. The score starts as the fraction of observers
// that can reach the node. It is then reduced according to the error rate and the
// scheduling delay. A node without observers is considered reachable. The score is 0 if the
// node is not ready or its last heartbeat is too old.
func (o Observation) Raw() float64 {
	if !o.Fresh || !o.Ready {
		return 0
	}
	raw := 1 - min(max(o.Errors, 0), 1)
	if o.Observers > 0 {
		raw *= float64(o.Reached) / float64(o.Observers)
	}
	late := float64(o.LoopLag-lagFree) / float64(lagFull-lagFree)
	return raw * (1 - lagCost*min(max(late, 0), 1))
}

// Cause returns the main reason for a reduced raw score, as a noun phrase. It returns "" if
// the score is high enough for the node to keep its full weight.
func (o Observation) Cause() string {
	const harmless = 0.99
	switch {
	case !o.Fresh:
		return "missed heartbeats"
	case !o.Ready:
		return "failed readiness checks"
	case o.Raw() >= harmless:
		return ""
	}
	probes := Observation{Fresh: true, Ready: true, Observers: o.Observers, Reached: o.Reached}.Raw()
	lag := Observation{Fresh: true, Ready: true, LoopLag: o.LoopLag}.Raw()
	switch min(probes, lag, 1-o.Errors) {
	case probes:
		return "failed probes from other nodes"
	case lag:
		return "scheduling delays (CPU overload)"
	}
	return "a high error rate"
}

// Score is an exponentially weighted moving average of raw scores, from 0 to 1. It supports
// updates at irregular intervals.
type Score struct {
	value float64
	at    time.Time
}

// NewScore returns a Score with the given initial value.
func NewScore(now time.Time, value float64) Score {
	return Score{value: value, at: now}
}

// Step returns s updated with the given raw score. The update is ignored unless its time is
// later than that of the previous update.
func (s Score) Step(now time.Time, raw float64) Score {
	passed := now.Sub(s.at)
	if passed <= 0 {
		return s
	}
	keep := math.Exp(-passed.Seconds() / Smoothing.Seconds())
	return Score{value: s.value*keep + raw*(1-keep), at: now}
}

// Value returns the smoothed score.
func (s Score) Value() float64 { return s.value }
