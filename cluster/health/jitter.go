package health

import (
	"slices"
	"time"

	"hawser/proto/latency"
)

// Parameters of the jitter detector. In this package's simulations, a factor of 1.8 with at
// least 500 samples per window does not produce any false alerts in a simulated day. A real
// latency increase is detected within 10 to 15 seconds.
const (
	jitterStep     = 5 * time.Second
	jitterSteps    = 4   // number of 5-second steps in each 20-second window
	jitterSamples  = 500 // minimum samples per window for a meaningful p99
	jitterNewest   = jitterSamples / jitterSteps / 2
	baselineSize   = 7 // non-overlapping windows in the baseline (140 seconds)
	jitterFloor    = 2 * time.Millisecond
	jitterSigmas   = 1.5
	jitterTrip     = 1.8 // a window of samples is abnormal if its p99 reaches this multiple of the learned threshold
	jitterWindows  = 2   // number of consecutive windows required to change a node's maximum health
	jitterHalf     = 500
	jitterForget   = 10 * time.Minute // after this long, abnormal latency becomes the new baseline
	jitterGapSteps = jitterSteps + 1  // after this many steps without samples, the window is empty
)

// JitterReading contains the jitter detector's measurements for the most recent window that
// had enough samples.
type JitterReading struct {
	P99       time.Duration
	Threshold time.Duration // upper end of the normal p99 range; 0 until the baseline has been learned
	Samples   int           // Samples in the latest window, even if there were too few to evaluate.
	Abnormal  bool
}

// Jitter detects increases in one node's round-trip times through NATS. The node measures
// these times with its own clock, so a slow voter cannot distort them.
type Jitter struct {
	steps [jitterSteps]latency.Histogram // circular buffer of histograms, one per step; steps[now] is the current one
	now   int
	since time.Time // start of the current step

	baseline    baseline // p99 values from recent windows with normal latency
	penalty     jitterPenalty
	penalizedAt time.Time
	reading     JitterReading

	isCalm    bool // the latest window was normal
	isExcused bool // another node may be the cause of abnormal windows; see Detector.excuseClients
}

// NewJitter returns a jitter detector. It needs 140 seconds of samples to learn its
// baseline.
func NewJitter(now time.Time) *Jitter {
	return &Jitter{since: now, penalty: newJitterPenalty(), baseline: newBaseline()}
}

// Cap returns the highest health that the node may have: 1000, 500 or 0.
func (j *Jitter) Cap() uint32 { return j.penalty.cap }

// Reading returns the latest measurements for display.
func (j *Jitter) Reading() JitterReading { return j.reading }

// Add records round-trip times, given in microseconds.
func (j *Jitter) Add(now time.Time, micros []uint32) {
	j.Step(now)
	for _, m := range micros {
		j.steps[j.now].Add(time.Duration(m)*time.Microsecond, 1)
	}
}

// changePath discards the samples and the baseline, because the node's round trips now pass through another core node.
func (j *Jitter) changePath() {
	j.steps, j.baseline, j.isCalm = [jitterSteps]latency.Histogram{}, newBaseline(), false
	j.penalty.abnormal = 0
}

// Step advances the detector to the given time. It evaluates the window once for each step
// that has ended.
func (j *Jitter) Step(now time.Time) {
	for range jitterGapSteps {
		end := j.since.Add(jitterStep)
		if end.After(now) {
			return
		}
		j.evaluateWindow(end)
		j.now = (j.now + 1) % jitterSteps
		j.steps[j.now] = latency.Histogram{}
		j.since = end
	}
	j.since = now // all steps have been cleared, so skip the rest of the gap
}

// evaluateWindow evaluates the window that ends with the current step.
func (j *Jitter) evaluateWindow(now time.Time) {
	var window latency.Histogram
	for i := range j.steps {
		window.Merge(&j.steps[i])
	}
	j.baseline.step()
	j.penalty.step()
	j.reading.Samples, j.isCalm = int(window.Total()), false
	if window.Total() < jitterSamples {
		j.reading.Abnormal = j.reading.Abnormal && j.penalty.cap < Full
		return // too few samples to decide whether latency is normal
	}
	p99 := window.Quantile(0.99)
	j.reading.P99 = p99
	if !j.baseline.isEstablished() {
		j.baseline.addWindow(p99)
		return
	}
	j.reading.Threshold = j.baseline.threshold()
	limit := time.Duration(jitterTrip * float64(j.reading.Threshold))
	newest := &j.steps[j.now]
	switch {
	case p99 < limit:
		j.reading.Abnormal, j.isCalm = false, true
		j.baseline.addWindow(p99)
		j.penalty.recordNormal()
	case j.isExcused:
		j.reading.Abnormal, j.penalty.abnormal = j.reading.Abnormal && j.penalty.cap < Full, 0
	// A single stall of a third of a second affects more than 1% of the samples in four
	// consecutive windows. To ignore such stalls, treat a window as abnormal only if its
	// newest step is abnormal too.
	case newest.Total() >= jitterNewest && newest.Quantile(0.99) >= limit:
		j.reading.Abnormal = true
		j.recordAbnormal(now)
	}
}

// recordAbnormal counts a window with abnormally high latency. If the node has been
// penalized for jitterForget, the penalty is lifted and a new baseline is learned.
func (j *Jitter) recordAbnormal(now time.Time) {
	if j.penalty.cap < Full && now.Sub(j.penalizedAt) > jitterForget {
		j.penalty, j.baseline.learned = newJitterPenalty(), 0
		j.reading.Abnormal = false
		return
	}
	if before := j.penalty.cap; j.penalty.recordAbnormal() && before == Full {
		j.penalizedAt = now
	}
}

// baseline stores the values of one quantile from the most recent normal, non-overlapping
// windows.
type baseline struct {
	values   [baselineSize]time.Duration // circular buffer
	learned  int                         // total number of windows added
	untilNew int                         // number of steps until a window no longer overlaps the last one added
}

func newBaseline() baseline { return baseline{untilNew: jitterSteps} }

// step counts down to the next window that may be added to the baseline.
func (u *baseline) step() { u.untilNew = max(u.untilNew-1, 0) }

// addWindow adds the value of a normal window, unless that window overlaps the previously
// added window.
func (u *baseline) addWindow(value time.Duration) {
	if u.untilNew > 0 {
		return
	}
	u.values[u.learned%baselineSize] = value
	u.learned++
	u.untilNew = jitterSteps
}

func (u *baseline) isEstablished() bool { return u.learned >= baselineSize }

// threshold returns the upper end of the normal latency range, which is the median plus a
// margin for variation.
func (u *baseline) threshold() time.Duration {
	sorted := slices.Sorted(slices.Values(u.values[:]))
	var seconds [baselineSize]float64
	for i, d := range sorted {
		seconds[i] = d.Seconds()
	}
	_, deviation := meanAndDeviation(seconds[:])
	slack := time.Duration(jitterSigmas * deviation * float64(time.Second))
	return sorted[baselineSize/2] + max(jitterFloor, slack)
}
