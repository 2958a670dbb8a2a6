package scenario

import (
	"slices"
	"time"
)

// This file makes a failing scenario small: what is left is what it takes
// to break the same promise.
//
// # Vocabulary
//
//   - Trial: whether a smaller scenario still fails in the same way.
//   - Frozen: a scenario that leaves nothing open; see package fault. Only that
//     can lose a line and do the rest as before.
//
// # Goroutines
//
// None. Trials run one at a time.
//
// # What it refuses to do
//
// It runs nothing itself, and does not promise the smallest: only that no single
// step can go any more.

// Trial reports whether s still fails in the way that is looked for. An error
// ends the search.
type Trial func(s *Scenario) (fails bool, err error)

// Shrink gives the smallest scenario that it finds for which trial is true,
// given one that fails. It drops faults, then clients and applications, then
// time, and goes round until nothing more can go, or trials of them have been
// made. With an error it gives the best so far as well.
func Shrink(s *Scenario, trials int, trial Trial) (*Scenario, error) {
	search := &search{best: s, left: trials, trial: trial}
	for round := -1; round != search.found && search.open(); {
		round = search.found
		search.steps()
		search.crowds()
		search.time()
	}
	return search.best, search.err
}

// search is one run of Shrink.
type search struct {
	best  *Scenario
	left  int // trials
	found int // smaller ones
	trial Trial
	err   error
}

func (s *search) open() bool { return s.err == nil && s.left > 0 }

// try keeps a copy of the best with change, if it still fails.
func (s *search) try(change func(*Scenario)) bool {
	if !s.open() {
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

// steps is delta debugging (Zeller and Hildebrandt, 2002) over complements:
// halves of the steps go first, then ever smaller parts, then single ones.
func (s *search) steps() {
	for size := len(s.best.Steps); size >= 1 && s.open(); size /= 2 {
		for from := 0; from < len(s.best.Steps); {
			to := min(from+size, len(s.best.Steps))
			if !s.try(func(c *Scenario) { c.Steps = without(c.Steps, from, to) }) {
				from = to
			}
			if !s.open() {
				return
			}
		}
	}
}

func without[T any](all []T, from, to int) []T { return slices.Delete(slices.Clone(all), from, to) }

// crowds drops whole lines of clients and applications, then halves crowds.
func (s *search) crowds() {
	for i := len(s.best.Apps) - 1; i >= 0; i-- {
		s.try(func(c *Scenario) { c.Apps = without(c.Apps, i, i+1) })
	}
	for i := len(s.best.Clients) - 1; i >= 0; i-- {
		if len(s.best.Clients) > 1 && s.try(func(c *Scenario) { c.Clients = without(c.Clients, i, i+1) }) {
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

// time has the run end soon after its last fault, and faults be shorter.
func (s *search) time() {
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
