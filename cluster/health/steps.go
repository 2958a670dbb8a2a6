package health

import (
	"math"
	"time"

	"hawser/proto/support/backoff"
)

// Health levels in the ring, in permille.
const (
	Full     = 1000 // the node's full weight applies
	stepSize = 250
)

// Flap damping. If a node's level falls again within dampWindow after an increase, the
// dwell time (the wait before the next increase) doubles, up to dwellMax.
const (
	dampWindow = 10 * time.Minute
	dwellMax   = 5 * time.Minute
)

// Steps converts a score to a health level with hysteresis. The level falls immediately, by
// as many steps as the score requires. It rises one step at a time, and only after the
// dwell time has elapsed. A deadband on both sides of each boundary prevents noise from
// changing the level.
//
// If a score stays above a boundary for dwellMax, the level rises despite the deadband.
// Otherwise, the level could stay low forever.
type Steps struct {
	level  uint32
	since  time.Time // when the health level last changed
	rose   time.Time // when the health level last rose; zero if it never has
	damped time.Duration
	// When the score crossed the boundary to the next higher level; zero while the score is below that boundary.
	above time.Time
}

// NewSteps returns a Steps that starts at the given level.
func NewSteps(now time.Time, level uint32) Steps {
	return Steps{level: min(level, Full) / stepSize * stepSize, since: now}
}

// Level returns the current level: 0, 250, 500, 750 or 1000.
func (s Steps) Level() uint32 { return s.level }

// Dwell returns how long a node must stay at its current health level before the level can
// rise.
func (s Steps) Dwell(p Policy) time.Duration { return max(s.damped, p.StepUp) }

// Step returns s updated for the given score, which ranges from 0 to 1.
func (s Steps) Step(now time.Time, score float64, p Policy) Steps {
	level := float64(s.level) / Full
	const half = float64(stepSize) / 2 / Full
	switch {
	case score < level+half:
		s.above = time.Time{}
	case s.above.IsZero():
		s.above = now
	}
	hasStayedAbove := !s.above.IsZero() && now.Sub(s.above) >= dwellMax
	passed := score >= level+half+p.Deadband || hasStayedAbove
	switch {
	case s.level > 0 && score < level-half-p.Deadband:
		return s.lower(now, score, p)
	case s.level < Full && passed && now.Sub(s.since) >= s.Dwell(p):
		s.level += stepSize
		s.since, s.rose, s.above = now, now, time.Time{}
	}
	return s
}

// raiseTo adopts a higher health level that the leader has stored in the ring.
func (s Steps) raiseTo(now time.Time, level uint32) Steps {
	level = min(level, Full) / stepSize * stepSize
	if level > s.level {
		s.level, s.since = level, now
	}
	return s
}

// lower drops to the level that is nearest to the given score. It doubles the dwell time if
// the level rose recently.
func (s Steps) lower(now time.Time, score float64, p Policy) Steps {
	if s.rose.IsZero() || now.Sub(s.rose) > dampWindow {
		s.damped = 0
	} else {
		damping := backoff.Policy{First: p.StepUp, Max: max(dwellMax, p.StepUp)}
		s.damped = damping.Next(s.Dwell(p))
	}
	nearest := uint32(math.Round(max(score, 0)*Full/stepSize)) * stepSize
	s.level = min(nearest, s.level-stepSize)
	s.since = now
	return s
}
