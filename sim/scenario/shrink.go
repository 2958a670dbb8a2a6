package scenario

import (
	"slices"
	"time"
)

// A Trial runs s and reports whether it still reproduces the failure being investigated. If
// a Trial returns an error, [Shrink] stops.
type Trial func(s *Scenario) (fails bool, err error)

// Shrink reduces the failing scenario s to a smaller scenario that still fails according to
// the trial function. It removes steps, then removes clients and applications, and finally
// shortens durations. It repeats these passes until they stop making progress or the given
// number of trials is used up. If a trial returns an error, Shrink returns that error along
// with the smallest failing scenario found so far.
//
// The scenario should not contain random choices (see fault.Freeze), so that removing a
// step does not change the other steps. Trials run sequentially. The result is a local
// minimum, not necessarily the smallest failing scenario.
func Shrink(s *Scenario, trials int, trial Trial) (*Scenario, error) {
	search := &shrinker{best: s, left: trials, trial: trial}
	for round := -1; round != search.found && search.canContinue(); {
		round = search.found
		search.removeSteps()
		search.removeClients()
		search.shortenTimes()
	}
	return search.best, search.err
}

// shrinker holds the state of one call to [Shrink].
type shrinker struct {
	best  *Scenario
	left  int // remaining trials
	found int // number of successful reductions
	trial Trial
	err   error
}

func (s *shrinker) canContinue() bool { return s.err == nil && s.left > 0 }

// try applies the given change to a copy of the smallest failing scenario found so far. If
// the copy still fails, it becomes the new smallest scenario.
func (s *shrinker) try(change func(*Scenario)) bool {
	if !s.canContinue() {
		return false
	}
	smaller := *s.best
	change(&smaller)
	s.left--
	fails, err := s.trial(&smaller)
	s.err = err
	if !fails || err != nil {
		return false
	}
	s.best = &smaller
	s.found++
	return true
}

// removeSteps minimizes the list of steps by delta debugging (Zeller and Hildebrandt,
// 2002). It tries to remove smaller and smaller groups of steps, down to single steps.
func (s *shrinker) removeSteps() {
	for size := len(s.best.Steps); size >= 1 && s.canContinue(); size /= 2 {
		for from := 0; from < len(s.best.Steps); {
			to := min(from+size, len(s.best.Steps))
			if !s.try(func(c *Scenario) { c.Steps = withoutRange(c.Steps, from, to) }) {
				from = to
			}
			if !s.canContinue() {
				return
			}
		}
	}
}

func withoutRange[T any](all []T, from, to int) []T {
	return slices.Delete(slices.Clone(all), from, to)
}

// removeClients tries to remove applications and client groups, and to halve the size of
// each remaining group.
func (s *shrinker) removeClients() {
	for i := len(s.best.Apps) - 1; i >= 0; i-- {
		s.try(func(c *Scenario) { c.Apps = withoutRange(c.Apps, i, i+1) })
	}
	for i := len(s.best.Clients) - 1; i >= 0; i-- {
		if len(s.best.Clients) > 1 && s.try(func(c *Scenario) { c.Clients = withoutRange(c.Clients, i, i+1) }) {
			continue
		}
		for s.best.Clients[i].Count > 1 && s.try(func(c *Scenario) {
			c.Clients = slices.Clone(c.Clients)
			c.Clients[i].Count /= 2
		}) {
			continue
		}
	}
}

// shortenTimes tries to end the run soon after the last fault. It also tries to shorten
// each fault and the recovery period that follows the faults.
func (s *shrinker) shortenTimes() {
	last := time.Duration(0)
	for _, step := range s.best.Steps {
		last = max(last, step.At+step.For)
	}
	if end := last + time.Second; end < s.best.HealAt() {
		s.try(func(c *Scenario) { c.Heal, c.Length = 0, end })
	}
	for s.best.Settle > time.Second && s.try(func(c *Scenario) { c.Settle /= 2 }) {
		continue
	}
	for i := range s.best.Steps {
		for s.best.Steps[i].For > time.Second && s.try(func(c *Scenario) {
			c.Steps = slices.Clone(c.Steps)
			c.Steps[i].For = (c.Steps[i].For / 2).Round(time.Millisecond)
		}) {
			continue
		}
	}
}
