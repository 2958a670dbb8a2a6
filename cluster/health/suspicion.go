package health

import (
	"fmt"
	"math"
	"time"
)

// Parameters of the phi accrual detector (Hayashibara et al., "The φ Accrual Failure
// Detector", 2004). Phi is the negative logarithm of the probability that an overdue
// heartbeat will still arrive.
const (
	phiLimit     = 8.0
	phiHistory   = 100 // number of heartbeat intervals retained
	phiLeast     = 10  // minimum number of heartbeat intervals before phi is used
	phiDeviation = 0.3 // minimum standard deviation, as a fraction of the mean; a node with regular heartbeats becomes suspect after 2.7 intervals
)

// graceShare is how late a heartbeat may be before it is considered missed, as a fraction of
// the interval. The sender's random jitter accounts for 10% of an interval. The remainder
// allows for delays in NATS and on both nodes.
const graceShare = 0.3

// Suspicion tracks the arrival times of one node's heartbeats.
type Suspicion struct {
	last      time.Time
	intervals [phiHistory]float64 // circular buffer of intervals between heartbeats, in seconds
	count     int                 // total number of intervals added
}

// NewSuspicion returns a Suspicion that behaves as if a heartbeat had arrived at the given
// time.
func NewSuspicion(now time.Time) Suspicion { return Suspicion{last: now} }

// RecordHeartbeat records the arrival of a heartbeat.
func (s *Suspicion) RecordHeartbeat(now time.Time) {
	if passed := now.Sub(s.last); passed > 0 {
		s.intervals[s.count%phiHistory] = passed.Seconds()
		s.count++
	}
	s.last = now
}

// ResetSilence resets the time since the last heartbeat to zero. It is called when this
// voter may have missed heartbeats because of its own problems.
func (s *Suspicion) ResetSilence(now time.Time) { s.last = now }

// Silence returns the time since the last heartbeat.
func (s *Suspicion) Silence(now time.Time) time.Duration { return max(now.Sub(s.last), 0) }

// Missed returns the number of consecutive heartbeats that the node has missed.
func (s *Suspicion) Missed(now time.Time, interval time.Duration) int {
	return int(max(float64(s.Silence(now))/float64(interval)-graceShare, 0))
}

// Phi returns the suspicion level of the phi accrual detector, or 0 if too few heartbeats
// have arrived.
func (s *Suspicion) Phi(now time.Time) float64 {
	n := min(s.count, phiHistory)
	if n < phiLeast {
		return 0
	}
	mean, deviation := meanAndDeviation(s.intervals[:n])
	deviation = max(deviation, phiDeviation*mean)
	late := (s.Silence(now).Seconds() - mean) / deviation
	chance := math.Erfc(late/math.Sqrt2) / 2
	// Clamp the probability so that phi stays finite, because JSON cannot encode infinity.
	return -math.Log10(max(chance, 1e-300))
}

// Suspect reports whether the node should be suspected of having failed, and why.
func (s *Suspicion) Suspect(now time.Time, p Policy) (why string, yes bool) {
	missed := s.Missed(now, p.Heartbeat)
	if missed >= p.SuspectAfter {
		return fmt.Sprintf("%d heartbeats missed; the last heartbeat arrived %s ago", missed, s.Silence(now).Round(100*time.Millisecond)), true
	}
	if missed < max(p.SuspectAfter-1, 1) { // phi may save one interval, but must not defeat a higher setting
		return "", false
	}
	if phi := s.Phi(now); phi >= phiLimit {
		return fmt.Sprintf("the next heartbeat is unusually late (suspicion level phi is %.1f after %s)", phi, s.Silence(now).Round(100*time.Millisecond)), true
	}
	return "", false
}

// meanAndDeviation returns the mean and the standard deviation of values.
func meanAndDeviation(values []float64) (mean, deviation float64) {
	for _, v := range values {
		mean += v
	}
	mean /= float64(len(values))
	for _, v := range values {
		deviation += (v - mean) * (v - mean)
	}
	return mean, math.Sqrt(deviation / float64(len(values)))
}
