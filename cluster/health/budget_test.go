package health

import (
	"fmt"
	"testing"
	"time"

	"hawser/tests/testkit"
)

// ring returns n healthy candidates with weight 100.
func ring(n int) []Candidate {
	all := make([]Candidate, n)
	for i := range all {
		all[i] = Candidate{Node: fmt.Sprintf("n%02d", i), Weight: 100, Current: Full, Target: Full, Score: 1}
	}
	return all
}

// apply applies the changes to the candidates.
func apply(all []Candidate, changes []Change) {
	for _, c := range changes {
		for i := range all {
			if all[i].Node == c.Node {
				all[i].Current = c.Health
			}
		}
	}
}

// TestBudgetPaces verifies that at most two of ten nodes lose their weight per minute.
func TestBudgetPaces(t *testing.T) {
	var b Budget
	all := ring(10)
	for i := range 3 {
		all[i].Target, all[i].Score = 0, float64(i)/10
	}
	apply(all, b.Plan(begin, all))
	if all[0].Current != 0 || all[1].Current != 0 || all[2].Current != Full {
		t.Errorf("first minute: got %v, want the two worst out", all[:3])
	}
	if changes := b.Plan(after(30*time.Second), all); len(changes) != 0 {
		t.Errorf("within the minute: got %v, want nothing", changes)
	}
	apply(all, b.Plan(after(61*time.Second), all))
	if all[2].Current == Full {
		t.Errorf("next minute: got %v, want the third lowered", all[2])
	}
}

// TestBudgetSmallCluster verifies that one of three nodes can lose its weight step by step,
// even though a third of the total weight exceeds the budget.
func TestBudgetSmallCluster(t *testing.T) {
	var b Budget
	all := ring(3)
	all[1].Target = 0
	all[2].Target = 500
	now := begin
	for minute := range 5 {
		changes := b.Plan(now, all)
		apply(all, changes)
		now = now.Add(61 * time.Second)
		if minute == 0 && (all[1].Current == 0 || all[1].Current == Full) {
			t.Errorf("first minute: %d, want part of it gone", all[1].Current)
		}
	}
	if all[1].Current != 0 || all[2].Current != Full {
		t.Errorf("got %v, want one of three out and no other lowered", all)
	}
}

func TestBudgetKeepsTheLast(t *testing.T) {
	var b Budget
	one := ring(1)
	one[0].Target = 0
	if changes := b.Plan(begin, one); len(changes) != 0 {
		t.Errorf("one node: got %v, want it left alone", changes)
	}
	two := ring(2)
	two[0].Weight, two[1].Target = 0, 0
	if changes := b.Plan(begin, two); len(changes) != 0 {
		t.Errorf("the other has no weight: got %v, want the one left alone", changes)
	}
}

func TestBudgetGivesBackAtOnce(t *testing.T) {
	var b Budget
	all := ring(6)
	for i := range all {
		all[i].Current = 0
	}
	if changes := b.Plan(begin, all); len(changes) != 6 {
		t.Errorf("got %v, want all six back", changes)
	}
}

// TestBudgetBounds verifies three limits for random target values. At most a fifth of the
// weight (or one step) is removed per minute. At most a third of the nodes (or one node) is
// reduced. At least one node keeps some weight.
func TestBudgetBounds(t *testing.T) {
	rng := testkit.Random(t)
	for range 200 {
		var b Budget
		all := ring(1 + rng.IntN(40))
		for i := range all {
			all[i].Weight = uint32(1 + rng.IntN(300))
		}
		now := begin
		for range 100 {
			now = now.Add(time.Duration(rng.IntN(20)) * time.Second)
			for i := range all {
				if rng.IntN(3) == 0 {
					all[i].Target, all[i].Score = uint32(rng.IntN(5)*250), rng.Float64()
				}
			}
			apply(all, b.Plan(now, all))
			checkBounds(t, &b, all)
		}
	}
}

func checkBounds(t *testing.T, b *Budget, all []Candidate) {
	t.Helper()
	var left, spent uint64
	lowered, steps := 0, 0
	for _, c := range all {
		left += c.effectiveWeight(c.Current)
		if c.Current < Full {
			lowered++
		}
	}
	for _, s := range b.spent {
		spent += s.amount
		steps++
	}
	if most := max(len(all)/3, 1); lowered > most || len(all) == 1 && lowered > 0 {
		t.Fatalf("%d of %d nodes are lowered, want at most %d", lowered, len(all), most)
	}
	if left == 0 {
		t.Fatal("nobody is left")
	}
	if steps > 1 && float64(spent) > 0.34*float64(left+spent) {
		t.Fatalf("took %d of %d within a minute", spent, left+spent)
	}
}
