package report

import (
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// runs returns n results with a single metric, normally distributed around the given mean.
func runs(n int, figure string, mean, spread float64, random *rand.Rand) (all []*Result) {
	for i := range n {
		all = append(all, &Result{Scenario: "s", Tier: "S1", Seed: uint64(i), Figures: map[string]float64{figure: mean + spread*random.NormFloat64()}})
	}
	return all
}

func TestDiff(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	noisy := runs(20, "reconnect.p99", 2, 0.5, random)
	slower := make([]*Result, len(noisy)) // each run is 0.1 s slower, which only a paired comparison can detect
	for i, r := range noisy {
		slower[len(noisy)-1-i] = &Result{Scenario: "s", Tier: "S1", Seed: r.Seed, Figures: map[string]float64{"reconnect.p99": r.Figures["reconnect.p99"] + 0.1 + 0.01*random.NormFloat64()}}
	}
	for _, c := range []struct {
		name    string
		a, b    []*Result
		figure  string
		verdict string
		pairs   int
	}{
		{"one each, better", runs(1, "gaps", 3, 0, random), runs(1, "gaps", 2, 0, random), "gaps", "better", 1},
		{"one each, equal", runs(1, "gaps", 3, 0, random), runs(1, "gaps", 3, 0, random), "gaps", "", 1},
		{"a count has no good side", runs(1, "acked", 3, 0, random), runs(1, "acked", 4, 0, random), "acked", "other", 1},
		{"higher is better", runs(5, "recovered", 0.5, 0.01, random), runs(6, "recovered", 0.9, 0.01, random), "recovered", "better", 0},
		{"chance", noisy, runs(21, "reconnect.p99", 2.1, 0.5, random), "reconnect.p99", "", 0},
		{"a small one, in pairs", noisy, slower, "reconnect.p99", "worse", 20},
	} {
		d := Diff(c.a, c.b)
		i := slices.IndexFunc(d.Changes, func(ch Change) bool { return ch.Figure.Name == c.figure })
		if got := d.Changes[i]; got.Verdict() != c.verdict || got.Pairs != c.pairs || d.Worse() != (c.verdict == "worse") {
			t.Errorf("%s: got %q of %d pairs, %+v; want %q of %d", c.name, got.Verdict(), got.Pairs, got, c.verdict, c.pairs)
		}
	}
}

func TestDiffBroken(t *testing.T) {
	whole, broken := &Result{Checks: []Check{{ID: "I2"}}}, &Result{Checks: []Check{{ID: "I2", Count: 1}}}
	var b strings.Builder
	d := Diff([]*Result{whole}, []*Result{broken})
	if err := d.WriteText(&b); err != nil || !d.Worse() || !strings.Contains(b.String(), "I2 is now violated") {
		t.Errorf("got worse %v, %q, %v; want I2 broken now", d.Worse(), b.String(), err)
	}
	if d := Diff([]*Result{broken}, []*Result{whole}); d.Worse() || !slices.Equal(d.Mended, []string{"I2"}) {
		t.Errorf("got %+v, want I2 mended", d)
	}
}

// TestDiffVoid verifies that inconclusive runs are not counted as successful.
func TestDiffVoid(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	before, after := runs(3, "gaps", 3, 0, random), runs(3, "gaps", 3, 0, random)
	after[1].Void, after[1].Figures = "no answer in time", nil
	var b strings.Builder
	d := Diff(before, after)
	if err := d.WriteText(&b); err != nil || !d.Worse() || !strings.Contains(b.String(), "inconclusive runs excluded: 0 before, 1 after") {
		t.Errorf("got worse %v, %q, %v; want a void run told", d.Worse(), b.String(), err)
	}
	if i := slices.IndexFunc(d.Changes, func(c Change) bool { return c.Figure.Name == "gaps" }); d.Changes[i].Verdict() != "" || d.Changes[i].Pairs != 2 {
		t.Errorf("got %+v, want the two pairs that have a verdict, and no difference", d.Changes[i])
	}
	if d := Diff(after, after); d.Worse() {
		t.Errorf("got %+v, want as many void runs as before not to be worse", d)
	}
}

// TestStudent compares the computed percentiles with published tables.
func TestStudent(t *testing.T) {
	for freedom, want := range map[float64]float64{1: 12.706, 2: 4.303, 3: 3.182, 4: 2.776, 9: 2.262, 30: 2.042, 1000: 1.962} {
		if got := studentTQuantile(freedom); math.Abs(got-want) > 0.03 {
			t.Errorf("%v degrees of freedom: got %.3f, want %.3f", freedom, got, want)
		}
	}
}
