package fault

import (
	"cmp"
	"math"
	"slices"
	"time"

	"hawser/sim/scenario"
)

// Random faults use swarm testing (Groce et al., 2012): each run injects many faults of a
// few types. Such runs find bugs that an even mix of all types would hide. Each type of
// fault is enabled with probability 1/2. Out of every 8 consecutive seeds, one seed
// disables random faults to provide a baseline, and another seed enables at least three
// types of fault.
const (
	seedsInRow  = 8
	calmSeed    = 0 // a seed disables random faults if seed%seedsInRow equals this value
	crowdedSeed = 1
	crowd       = 3
)

// class pairs a type of fault (a scenario verb) with the random number that determines
// whether that type is enabled.
type class struct {
	verb *scenario.Verb
	u    float64
}

// randomFaultVerbs returns the scenario verbs that are used for random faults with the
// given seed.
func randomFaultVerbs(s *scenario.Scenario, seed uint64) []*scenario.Verb {
	if seed%seedsInRow == calmSeed {
		return nil
	}
	var all []class
	for i := range scenario.Verbs {
		verb := &scenario.Verbs[i]
		listed := len(s.Random.Verbs) == 0 || slices.Contains(s.Random.Verbs, verb.Name)
		if listed && verb.Swarm != "" && verb.In(s.Tiers[0]) {
			all = append(all, class{verb, newRand(deriveSeed(seed, "class "+verb.Name, 0)).Float64()})
		}
	}
	slices.SortStableFunc(all, func(a, b class) int { return cmp.Compare(a.u, b.u) })
	var on []*scenario.Verb
	for i, c := range all {
		if c.u < 0.5 || seed%seedsInRow == crowdedSeed && i < crowd {
			on = append(on, c.verb)
		}
	}
	return on
}

// addSwarm schedules random faults of each enabled type as a Poisson process. It divides
// the total fault rate equally among the types and then scales each type's rate by a factor
// between 0.5 and 2.
func (s *Schedule) addSwarm() {
	on := randomFaultVerbs(s.scenario, s.seed)
	for _, verb := range on {
		r := newRand(deriveSeed(s.seed, "swarm "+verb.Name, 0))
		rate := s.scenario.Random.Rate / float64(len(on)) * math.Exp2(2*r.Float64()-1)
		step, err := scenario.ParseStep("at 0s " + verb.Swarm)
		if err != nil {
			panic(err) // invalid template in scenario.Verbs
		}
		lasts := step.For
		for seconds := r.ExpFloat64() / rate; ; seconds += r.ExpFloat64() / rate {
			at := time.Duration(seconds * float64(time.Second)).Round(time.Millisecond)
			if at >= s.scenario.HealAt() {
				break
			}
			// Scale the template's duration by a factor between 0.2 and 1.8.
			step.For = time.Duration((0.2 + 1.6*r.Float64()) * float64(lasts)).Round(time.Millisecond)
			s.moments = append(s.moments, moment{at: at, step: step, draws: r.Uint64(), swarm: true})
		}
	}
}
