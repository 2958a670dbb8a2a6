package health

import (
	"math"
	"slices"
	"time"
)

const (
	// calmEchoes is how many times each round-trip time is repeated in a heartbeat while
	// latency is normal.
	calmEchoes = 7
	// outlierPeriod is how long echoes are sent at the full rate after an unusually slow
	// round trip. It covers one window of the jitter detector, plus the 5-second step in
	// which that window is evaluated.
	outlierPeriod = (jitterSteps + 1) * jitterStep
	// usualShare is the weight of one sample in the moving average of round-trip times. The
	// average adapts over minutes, so a short burst barely changes it.
	usualShare = 1.0 / 4096
	// lateShare is the factor that converts a timer's delay into the expected delay of an
	// echo's round trip. It is greater than 1 because an echo has to wait for a CPU more
	// than once.
	lateShare = 2
)

// Echoes controls how often a node measures its round-trip time through NATS. It also
// prepares the samples for the node's heartbeats. While latency is normal, the node takes
// measurements infrequently and reports each measurement several times, so that every
// window contains the same number of samples. After an outlier, the node measures at the
// full rate for a while.
//
// CPU load delays echoes even on a healthy node, and it delays timers by a similar amount.
// Echoes therefore subtracts the largest timer delay from the longest round-trip time, the
// second largest delay from the second longest time, and so on. Normal round-trip times are
// not adjusted. If they were, a node with a long network path would appear to get worse
// when its load drops.
type Echoes struct {
	every       time.Duration
	trips       []uint32 // round-trip times not yet reported, in microseconds
	late        []uint32 // delays of the echo timer in the last window, in microseconds
	average     float64  // average round-trip time in seconds; 0 before the first sample
	count       int      // number of round-trip times measured
	lastOutlier time.Time
}

// NewEchoes returns a new Echoes. The "every" parameter is the interval between
// measurements at the full sampling rate.
func NewEchoes(every time.Duration) Echoes { return Echoes{every: every} }

// NextDelay returns the time to wait before sending the next echo.
func (e *Echoes) NextDelay(now time.Time) time.Duration {
	return time.Duration(e.weight(now)) * e.every
}

func (e *Echoes) weight(now time.Time) int {
	if !e.lastOutlier.IsZero() && now.Sub(e.lastOutlier) < outlierPeriod {
		return 1
	}
	return calmEchoes
}

// RecordLateness records how late the echo timer fired.
func (e *Echoes) RecordLateness(now time.Time, by time.Duration) {
	e.late = e.appendWeighted(e.late, now, by)
	if window := int(jitterSteps * jitterStep / e.every); len(e.late) > window {
		e.late = slices.Delete(e.late, 0, len(e.late)-window)
	}
}

// Add records a round-trip time. It returns true if the sample is an outlier that switches
// sampling to the full rate. The caller should then send the next echo immediately.
func (e *Echoes) Add(now time.Time, trip time.Duration) (alarm bool) {
	// A round trip that is shorter than "limit" is too fast to trigger the jitter detector
	// (see Jitter).
	if limit := jitterTrip * (e.average + jitterFloor.Seconds()); e.count > 0 && (trip-e.maxLocalDelay()).Seconds() >= limit {
		alarm = e.weight(now) > 1
		e.lastOutlier = now
	}
	e.updateAverage(trip, float64(e.weight(now)))
	e.trips = e.appendWeighted(e.trips, now, trip)
	return alarm
}

// updateAverage adds a round-trip time to the moving average. Long round-trip times are
// clamped to normalLimit.
func (e *Echoes) updateAverage(trip time.Duration, weight float64) {
	seconds := trip.Seconds()
	if e.count++; e.count > 1 {
		seconds = min(seconds, e.normalLimit())
	}
	e.average += (seconds - e.average) * max(usualShare*weight, 1/float64(e.count))
}

// normalLimit returns the longest round-trip time that is considered normal, in seconds. It
// is lower than the outlier limit in Add, because the jitter detector computes its own
// threshold slightly differently.
func (e *Echoes) normalLimit() float64 { return jitterTrip*e.average + jitterFloor.Seconds() }

// maxLocalDelay returns the largest delay that CPU load on this node could have added to a
// round trip.
func (e *Echoes) maxLocalDelay() time.Duration {
	if len(e.late) == 0 {
		return 0
	}
	return lateShare * time.Duration(slices.Max(e.late)) * time.Microsecond
}

func (e *Echoes) appendWeighted(list []uint32, now time.Time, d time.Duration) []uint32 {
	return append(list, slices.Repeat([]uint32{uint32(min(max(d.Microseconds(), 0), math.MaxUint32))}, e.weight(now))...)
}

// Len returns the number of samples that are waiting to be reported.
func (e *Echoes) Len() int { return len(e.trips) }

// Flush returns the round-trip times recorded since the previous call, longest first. Local
// scheduling delays are subtracted from the times.
func (e *Echoes) Flush() []uint32 {
	trips, late := e.trips, slices.Clone(e.late)
	e.trips = nil
	for _, list := range [][]uint32{trips, late} {
		slices.Sort(list)
		slices.Reverse(list)
	}
	ordinary := uint32(e.normalLimit() * 1e6)
	for i := range min(len(trips), len(late)) {
		if trips[i] > ordinary {
			trips[i] = max(trips[i]-min(trips[i], lateShare*late[i]), ordinary)
		}
	}
	return trips
}
