//go:build slow

package fleet

import (
	"testing"
	"time"
)

func TestRunSeeds(t *testing.T) {
	c := calm(2_000, 4, time.Hour)
	c.Seed, c.Faults.CrashMTBF = 5, 2*time.Hour
	r, err := RunSeeds(c, 3)
	if err != nil {
		t.Fatal(err)
	}
	s, sum := r.Study, 0.0
	for _, cause := range s.Causes {
		sum += cause.Rate.Mean
	}
	near(t, "sum of the causes", sum, s.Rate.Mean, 1e-9)
	c.Seed = 7
	if got, want := s.Runs[2].Rate, run(t, c).Groups[Fabric].Percent; got != want || s.Rate.Min == s.Rate.Max {
		t.Errorf("the third run has rate %v in %+v, want %v as for seed 7, and runs that differ", got, s.Rate, want)
	}
	checkFormats(t, r, map[string][]string{
		"text": {"MODELLED", "seeds 5 to 7", "95% interval", "Each node crashes every 2 h"},
		"html": {"Results of 3 seeds", "95% interval", "one sample: seed 5"},
		"json": {`"study"`, `"low"`, `"groups"`, "one sample: seed 5"},
	})
	if _, err := RunSeeds(c, 1); err == nil {
		t.Error("one seed was accepted, but gives no interval")
	}
}
