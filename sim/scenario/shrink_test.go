package scenario

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// big returns a scenario with 300 clients, 40 pauses, a crash of n2 and a cut of n3.
func big(t *testing.T) *Scenario {
	t.Helper()
	var b strings.Builder
	b.WriteString("scenario big\nnodes 5\nclients 200\nclients 100 kind=json\napp\n")
	for i := range 40 {
		fmt.Fprintf(&b, "at %ds pause n1 for 5s\n", 10+5*i)
		switch i {
		case 7:
			b.WriteString("at 46s crash n2 for 20s\n")
		case 31:
			b.WriteString("at 166s cut n3 <-> others for 20s\n")
		}
	}
	b.WriteString("heal 8m\nlength 10m\n")
	s, err := Parse("big.sim", []byte(b.String()))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func has(s *Scenario, verb string) bool {
	return slices.ContainsFunc(s.Steps, func(step Step) bool { return step.Verb == verb })
}

// needsBoth simulates a failure that requires a crash, a cut and at least 10 clients of
// kind sdk.
func needsBoth(s *Scenario) bool {
	return has(s, "crash") && has(s, "cut") && slices.ContainsFunc(s.Clients, func(c ClientGroup) bool { return c.Kind == "sdk" && c.Count >= 10 })
}

func TestShrink(t *testing.T) {
	whole := big(t)
	before, trials := whole.String(), 0
	small, err := Shrink(whole, 200, func(s *Scenario) (bool, error) {
		trials++
		if _, err := Parse("trial", []byte(s.String())); err != nil {
			t.Fatalf("a trial is no scenario: %v", err)
		}
		return needsBoth(s), nil
	})
	if err != nil || !needsBoth(small) {
		t.Fatalf("got %v, which does not fail: %v", small, err)
	}
	if len(small.Steps) != 2 || len(small.Clients) != 1 || small.Clients[0].Count >= 20 || len(small.Apps) != 0 {
		t.Errorf("after %d trials it is still\n%v", trials, small)
	}
	if small.Length > 170*time.Second || small.Steps[0].For > time.Second {
		t.Errorf("it takes %v, its first fault %v: want no more than it takes", small.Length, small.Steps[0].For)
	}
	if whole.String() != before {
		t.Error("the scenario that it was given has changed")
	}
	t.Logf("%d trials", trials)
}

func TestShrinkStops(t *testing.T) {
	for _, limit := range []int{0, 1, 7} {
		trials := 0
		small, err := Shrink(big(t), limit, func(s *Scenario) (bool, error) { trials++; return needsBoth(s), nil })
		if err != nil || trials > limit || !needsBoth(small) {
			t.Errorf("limit %d: %d trials, %v", limit, trials, err)
		}
	}
	broken := errors.New("broken")
	trials := 0
	small, err := Shrink(big(t), 200, func(s *Scenario) (bool, error) {
		if trials++; trials > 10 {
			return false, broken
		}
		return needsBoth(s), nil
	})
	if !errors.Is(err, broken) || trials != 11 || !needsBoth(small) {
		t.Errorf("got %v after %d trials: want the error, at once, and the best so far", err, trials)
	}
}
