package chaos

import (
	"fmt"
	"time"

	"hawser/sim/scenario"
)

// Fit returns a copy of s with its timeline scaled to the given length. The recovery period
// after the last fault (s.Settle) is not scaled, because it depends on hawser's own
// timeouts.
func Fit(s *scenario.Scenario, length time.Duration) (*scenario.Scenario, error) {
	heal := length - s.Settle
	if heal < time.Second {
		return nil, fmt.Errorf("chaos: %v is too short for %s; the length must exceed its settle time of %v by at least 1s", length, s.Name, s.Settle)
	}
	factor := heal.Seconds() / s.HealAt().Seconds()
	scale := func(d time.Duration) time.Duration {
		return time.Duration(float64(d) * factor).Round(time.Millisecond)
	}
	fit := *s
	fit.Heal, fit.Length = heal, length
	fit.Steps = make([]scenario.Step, len(s.Steps))
	for i, step := range s.Steps {
		step.At, step.Jitter, step.Every, step.For = scale(step.At), scale(step.Jitter), scale(step.Every), scale(step.For)
		fit.Steps[i] = step
	}
	if s.Random != nil {
		random := *s.Random
		random.Rate /= factor // preserve the expected number of faults
		fit.Random = &random
	}
	return &fit, nil
}
