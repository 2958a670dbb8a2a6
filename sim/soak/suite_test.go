package soak

import (
	"fmt"
	"maps"
	"slices"
	"testing"
)

// pair is an action together with a condition under which it is performed.
type pair struct {
	sort      pairSort
	condition string
	action    Cause
}

type pairSort string

const (
	alone          pairSort = "action"
	withFault      pairSort = "feature and fault"
	withOperation  pairSort = "feature and operation"
	withoutFeature pairSort = "absent feature and fault"
	withTarget     pairSort = "target and fault"
)

func (p pair) String() string { return fmt.Sprintf("%s (%s)", p.action, p.condition) }

// alternatives lists the features without which a node takes a different path, and not merely a shorter one.
var alternatives = []Feature{Tenants, TLS, ShortRetention, StoredSettings, CoreNodes, ExternalNATS}

// faults lists the actions that take a node or a link out of service, or add a node. The other actions are operations.
var faults = []Cause{
	Upgrade, Restart, Join, ChangeClass, Pause, Crash, FullDisk, CutLink, Isolate, CutRegion, CrashNATS, LoseQuorum,
}

// pairsOf returns the pairs that one step of a run covers.
func pairsOf(c Config, s Step) (all []pair) {
	for _, action := range []Cause{s.Action, s.During} {
		isRefusedUpgrade := action == Upgrade && s.Action == FullDisk
		if action == "" || action == StoreSettings || isRefusedUpgrade {
			continue
		}
		all = append(all, pair{alone, "with any features", action})
		sort := withOperation
		if slices.Contains(faults, action) {
			sort = withFault
		}
		for _, f := range c.Combination.Features {
			all = append(all, pair{sort, string(f), action})
		}
		for _, f := range alternatives {
			if !c.has(f) && sort == withFault {
				all = append(all, pair{withoutFeature, "without " + string(f), action})
			}
		}
		if c.Nodes == 1 && slices.Contains([]Cause{Upgrade, Restart, Crash}, action) {
			all = append(all, pair{withoutFeature, "without other nodes", action})
		}
	}
	// With short retention, the worker's batches are small, so a crash is less likely to leave rows that have run.
	isTooWeak := s.Target == Worker && s.Action == Crash && c.has(ShortRetention)
	stopsNode := s.Action == Crash || s.Action == Pause
	if s.Target != "" && stopsNode && !isTooWeak {
		all = append(all, pair{withTarget, "of " + string(s.Target), s.Action})
	}
	return all
}

func coveredBy(runs ...Selection) map[pair]bool {
	covered := map[pair]bool{}
	for _, run := range runs {
		c := Combine(run.Seed, run.Steps)
		for _, s := range c.Combination.Steps {
			for _, p := range pairsOf(c, s) {
				covered[p] = true
			}
		}
	}
	return covered
}

// possiblePairs returns the pairs that some seed covers.
func possiblePairs() map[pair]bool {
	var runs []Selection
	for seed := range uint64(300) {
		runs = append(runs, Selection{seed, len(drawnActions)})
	}
	return coveredBy(runs...)
}

// propose returns the shortest run among the first seeds that covers most of the missing pairs.
func propose(missing map[pair]bool) (best Selection, most int) {
	for seed := range uint64(6_000) {
		c, left := Combine(seed, len(drawnActions)), maps.Clone(missing)
		steps := slices.DeleteFunc(c.Combination.Steps, func(s Step) bool { return s.Action == StoreSettings })
		for i, s := range steps {
			for _, p := range pairsOf(c, s) {
				delete(left, p)
			}
			gain := len(missing) - len(left)
			winsTie := gain == most && i+1 < best.Steps
			if gain > most || winsTie {
				best, most = Selection{seed, i + 1}, gain
			}
		}
	}
	return best, most
}

// TestSuiteCoverage checks that the runs of the test suite cover every pair that any seed can cover. It only counts
// the pairs of a feature and an operation, which it leaves to the runs with other seeds.
func TestSuiteCoverage(t *testing.T) {
	covered, missing := coveredBy(Suite...), map[pair]bool{}
	got, possible := map[pairSort]int{}, map[pairSort]int{}
	for p := range possiblePairs() {
		possible[p.sort]++
		if covered[p] {
			got[p.sort]++
		} else if p.sort != withOperation {
			missing[p] = true
		}
	}
	for _, sort := range slices.Sorted(maps.Keys(possible)) {
		t.Logf("%s: %d of %d", sort, got[sort], possible[sort])
	}
	if len(missing) > 0 {
		run, gain := propose(missing)
		t.Errorf("Suite does not cover %d pairs, of which the run %v would cover %d: %v",
			len(missing), run, gain, slices.Collect(maps.Keys(missing)))
	}
}
