package report

// Exit is the exit code of a command that runs scenarios.
type Exit int

// Exit codes. If a run both violates an invariant and fails to meet a budget, the code is
// ExitBroken.
const (
	ExitOK           Exit = 0
	ExitBroken       Exit = 1 // an invariant was violated
	ExitUsage        Exit = 2 // no scenario was run, or the run was inconclusive
	ExitMissed       Exit = 3 // a metric did not meet the limit set by the scenario
	ExitIrreplicable Exit = 4 // two runs with the same seed produced different events
)

// Verdict reports whether an invariant was violated and whether a budget was missed. Both
// results are false for an inconclusive run.
func (r *Result) Verdict() (broken, missed bool) {
	if r.Void != "" {
		return false, false
	}
	for _, c := range r.Checks {
		broken = broken || c.Count > 0
	}
	for _, b := range r.Budgets {
		missed = missed || !b.Kept
	}
	return broken, missed
}

// Exit returns the exit code for this run.
func (r *Result) Exit() Exit {
	broken, missed := r.Verdict()
	switch {
	case r.Void != "":
		return ExitUsage
	case broken:
		return ExitBroken
	case missed:
		return ExitMissed
	}
	return ExitOK
}

// First returns the earliest violation and the ID of its invariant. It returns false if
// there were no violations.
func (r *Result) First() (id string, first Broken, ok bool) {
	for _, c := range r.Checks {
		for _, b := range c.Broken {
			if !ok || b.Step < first.Step {
				id, first, ok = c.ID, b, true
			}
		}
	}
	return id, first, ok
}
