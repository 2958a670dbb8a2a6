package home

import "time"

// MoveStep is how often a node moves a batch of sessions. At 1000 sessions per second, a
// batch has 50 sessions.
const MoveStep = 50 * time.Millisecond

// DrainPace returns the number of sessions to move per second. The result is the drain's
// rate, increased if necessary to meet the deadline. One fifth of the remaining time is
// reserved for slow clients. deadlineMs is in Unix milliseconds, or 0 if there is no
// deadline.
func DrainPace(rate int, deadlineMs int64, left int, now time.Time) float64 {
	if deadlineMs == 0 {
		return float64(rate)
	}
	remaining := time.UnixMilli(deadlineMs).Sub(now).Seconds() * 0.8
	return max(float64(rate), float64(left)/max(remaining, MoveStep.Seconds()))
}

// pacer is a token bucket that limits how fast sessions are moved.
type pacer struct{ due float64 }

func (p *pacer) refill(rate float64) { p.due = min(p.due+rate*MoveStep.Seconds(), max(rate, 1)) }

func (p *pacer) tryTake() bool {
	if p.due < 1 {
		return false
	}
	p.due--
	return true
}
