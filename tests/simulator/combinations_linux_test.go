//go:build slow

package simulator

import (
	"fmt"
	"runtime"
	"testing"

	"hawser/sim/soak"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestCombinations runs the seeds that cover every pair of a feature and a fault.
// "hawser sim combinations --for 2h" runs many more. The clusters serve dense traffic, so each
// needs a CPU, and the package's other tests do not run beside them.
func TestCombinations(t *testing.T) {
	running := make(chan struct{}, runtime.NumCPU())
	for _, run := range soak.Suite {
		t.Run(fmt.Sprint("seed ", run.Seed), func(t *testing.T) {
			t.Parallel()
			running <- struct{}{}
			defer func() { <-running }()
			cfg, log := soak.Combine(run.Seed, run.Steps), new(harness.Log)
			cfg.Program, cfg.Log = harness.HawserBinary(t), log
			defer testkit.CountNodes(t, cfg.InitialNodes()+1)() // a second region has one node
			t.Log(cfg.Describe())
			r, err := soak.Run(t.Context(), cfg)
			passed := err == nil && r.OK() && r.Received() != 0
			if err == nil && !passed {
				err = fmt.Errorf("%d deliveries with the violations %q", r.Received(), r.Violations)
			}
			if err != nil {
				t.Errorf("%v\nrepeat it with: hawser sim combinations --seed %d --steps %d\n%s",
					err, run.Seed, run.Steps, log)
			}
		})
	}
}
