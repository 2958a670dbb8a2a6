package health

import "time"

// A node whose weight is 0 does not receive clients, so it may never produce the samples
// that would end its penalty. A penalty therefore expires if no window has had enough
// samples for a while. That waiting time is called the pause.
const (
	minRetryPause = time.Minute
	maxRetryPause = 30 * time.Minute
	// retryForget is how long a node must keep its full weight before the pause is reset to
	// minRetryPause.
	retryForget = time.Hour
)

// jitterPenalty limits the weight of a node that shows jitter. Two consecutive abnormal
// windows remove half of the node's full weight, and two consecutive normal windows restore
// the same amount. That amount is also restored after a period without enough samples.
type jitterPenalty struct {
	abnormal, clean int    // counts of consecutive windows
	cap             uint32 // highest health allowed for the node: 1000, 500 or 0

	pause   time.Duration // time without enough samples before half of the weight is restored
	idle    time.Duration // time since the last evaluated window or retry
	full    time.Duration // time since the cap was last below Full
	retried bool          // the last change raised the cap without new evidence, to measure the node again
}

func newJitterPenalty() jitterPenalty { return jitterPenalty{cap: Full, pause: minRetryPause} }

// step advances the penalty by jitterStep. Call it before evaluating that step.
func (l *jitterPenalty) step() {
	if l.cap == Full {
		if l.full += jitterStep; l.full >= retryForget {
			l.pause, l.retried = minRetryPause, false
		}
		return
	}
	l.full = 0
	if l.idle += jitterStep; l.idle >= l.pause {
		l.cap += jitterHalf
		l.idle, l.abnormal, l.retried = 0, 0, true
	}
}

// recordAbnormal counts an abnormal window and reports whether the cap was lowered. If the
// cap had just been raised by a retry, the pause before the next retry doubles.
func (l *jitterPenalty) recordAbnormal() bool {
	l.clean, l.idle = 0, 0
	l.abnormal++
	if l.abnormal < jitterWindows || l.cap == 0 {
		return false
	}
	if l.retried {
		l.pause, l.retried = min(2*l.pause, maxRetryPause), false
	}
	l.abnormal = 0
	l.cap -= jitterHalf
	return true
}

// recordNormal counts a normal window.
func (l *jitterPenalty) recordNormal() {
	l.abnormal, l.idle = 0, 0
	l.clean++
	if l.clean >= jitterWindows && l.cap < Full {
		l.clean = 0
		l.cap += jitterHalf
	}
}
