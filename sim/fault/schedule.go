package fault

import (
	"cmp"
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"hawser/sim/scenario"
)

// Schedule holds the steps of one run and their times. It is immutable and can be executed
// more than once.
type Schedule struct {
	scenario *scenario.Scenario
	seed     uint64
	moments  []moment // sorted by time
}

// moment is one scheduled occurrence of a scenario step.
type moment struct {
	at    time.Duration // measured from when all clients are connected
	step  scenario.Step // the step's own time fields are ignored
	draws uint64        // seed for choosing the targets
	swarm bool
}

// NewSchedule computes the schedule for a run on the first simulator tier that the scenario
// lists. All steps occur before the heal time, when every fault ends.
func NewSchedule(s *scenario.Scenario, seed uint64) *Schedule {
	schedule := &Schedule{scenario: s, seed: seed}
	equal := map[string]int{} // counts identical steps so that each gets a different seed
	for _, step := range s.Steps {
		words := step.String()
		schedule.add(step, deriveSeed(seed, words, equal[words]))
		equal[words]++
	}
	if s.Random != nil {
		schedule.addSwarm()
	}
	slices.SortStableFunc(schedule.moments, func(a, b moment) int { return cmp.Compare(a.at, b.at) })
	return schedule
}

// add schedules every occurrence of a step.
func (s *Schedule) add(step scenario.Step, draws uint64) {
	heal := s.scenario.HealAt()
	for i := 0; ; i++ {
		at := step.At + time.Duration(i)*step.Every
		if at >= heal {
			return
		}
		own := deriveSeed(draws, "time", i)
		r := newRand(own)
		chance, shift := r.Float64(), 2*r.Float64()-1
		at += time.Duration(shift * float64(step.Jitter)).Round(time.Millisecond)
		if chance < step.Chance && at < heal {
			s.moments = append(s.moments, moment{at: max(at, 0), step: step, draws: own})
		}
		if step.Every == 0 {
			return
		}
	}
}

// Steps returns the scheduled occurrences in order, with unresolved targets.
func (s *Schedule) Steps() []scenario.Step {
	steps := make([]scenario.Step, len(s.moments))
	for i, m := range s.moments {
		steps[i] = m.step
		steps[i].At, steps[i].Jitter, steps[i].Every, steps[i].Chance = m.at, 0, 0, 1
	}
	return steps
}

// deriveSeed derives a separate random seed for the given purpose from the seed argument.
// The result depends only on the arguments.
func deriveSeed(seed uint64, purpose string, n int) uint64 {
	h := fnv.New64a()
	h.Write([]byte(strconv.FormatUint(seed, 10) + " " + strconv.Itoa(n) + " " + purpose)) // hash writes never fail
	return h.Sum64()
}

func newRand(seed uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, 0)) }
