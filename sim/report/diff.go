package report

import (
	"fmt"
	"io"
	"math"
	"slices"
	"text/tabwriter"
)

// Change compares one metric between two sets of runs.
type Change struct {
	Figure Figure
	A, B   float64 // the metric's mean in the first and second sets of runs
	// Low and High bound the 95% confidence interval for the difference between the means.
	// Both equal B-A if either set contains only one run.
	Low, High float64
	Pairs     int // number of pairs of runs; 0 for an unpaired comparison
}

// Verdict returns "" if the difference is not significant. Otherwise, it returns "better"
// or "worse", or "other" for a metric with no preferred direction. If each set contains a
// single run, any difference is considered significant.
func (c Change) Verdict() string {
	switch side := Better(0); {
	case c.Low <= 0 && c.High >= 0:
		return ""
	case c.Low > 0:
		side = Higher
		fallthrough
	default:
		if c.High < 0 {
			side = Lower
		}
		return map[Better]string{0: "other", 1: "better", -1: "worse"}[side*c.Figure.Better]
	}
}

// Difference is the result of [Diff].
type Difference struct {
	RunsA, RunsB int      // number of runs compared
	VoidA, VoidB int      // number of inconclusive runs; each is excluded along with its counterpart in the other set
	Changes      []Change // one entry per metric, in the order of Figures
	Broken       []string // invariants violated only in the second set of runs
	Mended       []string // invariants violated only in the first set of runs
}

// Diff compares two sets of runs, using the first set as the baseline. If every run has a
// counterpart in the other set with the same scenario, tier and seed, Diff uses a paired
// comparison, which detects smaller differences. Inconclusive runs and their counterparts
// are excluded.
func Diff(a, b []*Result) *Difference {
	d := &Difference{}
	a, b, d.VoidA, d.VoidB = dropInconclusive(a, b)
	d.RunsA, d.RunsB = len(a), len(b)
	paired := pairRuns(a, b)
	for _, f := range Figures {
		if hasFigure(a, f.Name) != hasFigure(b, f.Name) {
			continue // the runs are from different versions of hawser
		}
		x, y := figureValues(a, f.Name), figureValues(b, f.Name)
		if paired != nil {
			y = figureValues(paired, f.Name)
		}
		d.Changes = append(d.Changes, compare(f, x, y, paired != nil))
	}
	before, after := brokenIn(a), brokenIn(b)
	for _, id := range after {
		if !slices.Contains(before, id) {
			d.Broken = append(d.Broken, id)
		}
	}
	for _, id := range before {
		if !slices.Contains(after, id) {
			d.Mended = append(d.Mended, id)
		}
	}
	return d
}

// key identifies a run's scenario, tier and seed. Runs with equal keys can be paired for
// comparison.
type key struct {
	scenario, tier string
	seed           uint64
}

func keyOf(r *Result) key { return key{r.Scenario, r.Tier, r.Seed} }

// dropInconclusive removes the inconclusive runs from both sets of runs, along with the
// runs that they would be paired with.
func dropInconclusive(a, b []*Result) (wholeA, wholeB []*Result, voidA, voidB int) {
	void := make(map[key]bool)
	count := func(runs []*Result) (n int) {
		for _, r := range runs {
			if r.Void != "" {
				void[keyOf(r)] = true
				n++
			}
		}
		return n
	}
	voidA, voidB = count(a), count(b)
	lost := func(r *Result) bool { return void[keyOf(r)] }
	return slices.DeleteFunc(slices.Clone(a), lost), slices.DeleteFunc(slices.Clone(b), lost), voidA, voidB
}

// pairRuns reorders the runs in b to match their counterparts in the baseline set. It
// returns nil unless every run has exactly one counterpart.
func pairRuns(a, b []*Result) []*Result {
	partners := make(map[key]*Result)
	for _, r := range b {
		partners[keyOf(r)] = r
	}
	if len(partners) != len(b) || len(a) != len(b) {
		return nil
	}
	var ordered []*Result
	for _, r := range a {
		k := keyOf(r)
		if partners[k] == nil {
			return nil
		}
		ordered = append(ordered, partners[k])
		delete(partners, k)
	}
	return ordered
}

// hasFigure reports whether no run lacks a metric.
func hasFigure(runs []*Result, figure string) bool {
	return !slices.ContainsFunc(runs, func(r *Result) bool {
		_, has := r.Figures[figure]
		return !has
	})
}

func figureValues(runs []*Result, figure string) (all []float64) {
	for _, r := range runs {
		all = append(all, r.Figures[figure])
	}
	return all
}

func compare(f Figure, x, y []float64, paired bool) Change {
	meanX, varX := meanAndVariance(x)
	meanY, varY := meanAndVariance(y)
	c := Change{Figure: f, A: meanX, B: meanY}
	var spread, freedom float64
	if paired {
		c.Pairs = len(x)
		each := make([]float64, len(x))
		for i := range x {
			each[i] = y[i] - x[i]
		}
		_, variance := meanAndVariance(each)
		spread, freedom = math.Sqrt(variance/float64(max(len(x), 1))), float64(len(x)-1)
	} else if len(x) > 1 && len(y) > 1 {
		// Use Welch's t-test, which does not assume equal variances.
		p, q := varX/float64(len(x)), varY/float64(len(y))
		spread = math.Sqrt(p + q)
		freedom = (p + q) * (p + q) / max(p*p/float64(len(x)-1)+q*q/float64(len(y)-1), 1e-300)
	}
	margin := 0.0
	if spread > 0 {
		margin = studentTQuantile(freedom) * spread
	}
	c.Low, c.High = meanY-meanX-margin, meanY-meanX+margin
	return c
}

// meanAndVariance returns the mean and sample variance of x. The variance is 0 if x has
// fewer than two values.
func meanAndVariance(x []float64) (mean, variance float64) {
	if len(x) == 0 {
		return 0, 0
	}
	for _, v := range x {
		mean += v / float64(len(x))
	}
	if len(x) < 2 {
		return mean, 0
	}
	for _, v := range x {
		variance += (v - mean) * (v - mean) / float64(len(x)-1)
	}
	return mean, variance
}

// studentTQuantile returns the 97.5th percentile of Student's t distribution, using the
// series in Abramowitz and Stegun, 26.7.5. The series is inaccurate for 1 and 2 degrees of
// freedom, so exact values are used in those cases.
func studentTQuantile(freedom float64) float64 {
	switch {
	case freedom < 1.5:
		return 12.706
	case freedom < 2.5:
		return 4.303
	}
	const z = 1.959964
	n := freedom
	return z + (z*z*z+z)/(4*n) + (5*math.Pow(z, 5)+16*z*z*z+3*z)/(96*n*n) + (3*math.Pow(z, 7)+19*math.Pow(z, 5)+17*z*z*z-15*z)/(384*n*n*n)
}

func brokenIn(runs []*Result) (ids []string) {
	for _, r := range runs {
		for _, c := range r.Checks {
			if c.Count > 0 && !slices.Contains(ids, c.ID) {
				ids = append(ids, c.ID)
			}
		}
	}
	return ids
}

// Worse reports whether the second set of runs is worse than the first. A set is worse if
// it violates an additional invariant, contains more inconclusive runs, or shows a
// significant regression in a metric.
func (d *Difference) Worse() bool {
	return len(d.Broken) > 0 || d.VoidB > d.VoidA || slices.ContainsFunc(d.Changes, func(c Change) bool { return c.Verdict() == "worse" })
}

// WriteText writes a table of the metrics that are nonzero in either set of runs.
func (d *Difference) WriteText(w io.Writer) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintf(t, "%d runs before, %d after\n\nmetric\tbefore\tafter\tdifference (95%% interval)\t\t\n", d.RunsA, d.RunsB)
	for _, c := range d.Changes {
		if c.A == 0 && c.B == 0 {
			continue
		}
		between := fmt.Sprintf("%+.3g", c.B-c.A)
		if c.High > c.Low {
			between = fmt.Sprintf("%+.3g to %+.3g", c.Low, c.High)
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\t\n", c.Figure.Name, c.Figure.Format(c.A), c.Figure.Format(c.B), between, c.Verdict())
	}
	if d.VoidA+d.VoidB > 0 {
		fmt.Fprintf(t, "inconclusive runs excluded: %d before, %d after\n", d.VoidA, d.VoidB)
	}
	for _, id := range d.Broken {
		fmt.Fprintf(t, "%s is now violated\n", id)
	}
	for _, id := range d.Mended {
		fmt.Fprintf(t, "%s is no longer violated\n", id)
	}
	return t.Flush()
}
