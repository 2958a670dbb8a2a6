package fault

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"hawser/sim/event"
	"hawser/sim/scenario"
)

// Freeze returns a copy of s whose steps are the faults that were actually injected during
// a run, with fixed times and targets. It ignores all events except FaultBegan. With the
// same seed, the frozen scenario injects the same faults. Removing a step from the frozen
// scenario does not affect the other steps.
func Freeze(s *scenario.Scenario, events []event.Event) (*scenario.Scenario, error) {
	frozen := *s
	frozen.Steps, frozen.Random = nil, nil
	frozen.Tiers = s.Tiers[:1] // other tiers may not support the random faults that were chosen
	for _, e := range events {
		if e.Kind != event.FaultBegan || strings.Contains(e.ID, ".") {
			continue
		}
		step, err := scenario.ParseStep(fmt.Sprintf("at %v %s", time.Duration(e.N), e.Text))
		if err != nil {
			return nil, fmt.Errorf("fault: cannot convert fault %s to a scenario step: %w", e.ID, err)
		}
		step.Line = 0
		frozen.Steps = append(frozen.Steps, step)
	}
	slices.SortStableFunc(frozen.Steps, func(a, b scenario.Step) int { return cmp.Compare(a.At, b.At) })
	return &frozen, nil
}
