// Package backoff computes the delays of exponential backoff. It has no state and does not read the
// clock, so deterministic code can use it. A caller that needs jitter adds it to the result.
package backoff

import "time"

// Policy describes a delay that starts at First and doubles until it reaches Max.
// If First exceeds Max, every delay is Max.
type Policy struct {
	First time.Duration
	Max   time.Duration
}

// Next returns the delay that follows last. It is never less than the first delay, so a caller
// resets the backoff by passing zero.
func (p Policy) Next(last time.Duration) time.Duration {
	if last > p.Max/2 {
		return p.Max
	}
	return min(max(2*last, p.First), p.Max)
}

// Delay returns the delay after n doublings. If n is zero or negative, it returns the first delay.
func (p Policy) Delay(n int) time.Duration {
	n = max(n, 0)
	if p.First > p.Max>>n { // shifting First instead could overflow
		return p.Max
	}
	return p.First << n
}
