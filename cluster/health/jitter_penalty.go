package health

import (
	"time"

	"hawser/proto/support/backoff"
)

// A node whose weight is 0 does not receive clients, so it may never produce the samples
// that would end its penalty. A penalty therefore expires if no window has had enough
// samples for a while. That waiting time is called the pause.
var retryPause = backoff.Policy{First: time.Minute, Max: 30 * time.Minute}

// retryForget is how long a node must keep its full weight before jitterPenalty.pause
// is reset to retryPause.First.
const retryForget = time.Hour

// jitterPenalty limits the weight of a node that shows jitter. Two consecutive abnormal
// windows remove half of the node's full weight, and two consecutive normal windows restore
// the same amount. That amount is also restored after a period without enough samples.
type jitterPenalty struct {
	abnormal, clean int    // numbers of consecutive windows with abnormal and with normal latency
	cap             uint32 // highest health allowed for the node: 1000, 500 or 0

	pause   time.Duration // time without enough samples before half of the weight is restored
	idle    time.Duration // time since a window was last evaluated or the cap was raised for lack of samples
	full    time.Duration // how long the node has been allowed full health
	retried bool          // the last change raised the cap without new evidence, to measure the node again
}

func newJitterPenalty() jitterPenalty { return jitterPenalty{cap: Full, pause: retryPause.First} }

// step advances the penalty by jitterStep. Call it before evaluating that step.
func (l *jitterPenalty) step() {
	if l.cap == Full {
		l.full += jitterStep
		if l.full >= retryForget {
			l.pause, l.retried = retryPause.First, false
		}
		return
	}
	l.full = 0
	l.idle += jitterStep
	if l.idle >= l.pause {
		l.cap += jitterHalf
		l.idle, l.abnormal, l.retried = 0, 0, true
	}
}

// recordAbnormal counts a window with abnormally high latency and reports whether the
// node's health cap was lowered. If the cap had just been raised for lack of samples, the
// wait before it can be raised that way again doubles.
func (l *jitterPenalty) recordAbnormal() bool {
	l.clean, l.idle = 0, 0
	l.abnormal++
	if l.abnormal < jitterWindows || l.cap == 0 {
		return false
	}
	if l.retried {
		l.pause, l.retried = retryPause.Next(l.pause), false
	}
	l.abnormal = 0
	l.cap -= jitterHalf
	return true
}

// recordNormal counts a window with normal latency.
func (l *jitterPenalty) recordNormal() {
	l.abnormal, l.idle = 0, 0
	l.clean++
	if l.clean >= jitterWindows && l.cap < Full {
		l.clean = 0
		l.cap += jitterHalf
	}
}
