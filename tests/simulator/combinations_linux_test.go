//go:build slow

package simulator

import (
	"fmt"
	"testing"

	"hawser/sim/soak"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// busyNodeWeight is the number of idle nodes for which a node of a combination counts, because it serves dense
// traffic. With this weight, two cores run about two clusters at a time.
const busyNodeWeight = 3

// TestCombinations runs the seeds that cover every pair of a feature and a fault.
// "hawser sim combinations --for 2h" runs many more.
func TestCombinations(t *testing.T) {
	t.Parallel()
	for _, run := range soak.Suite {
		t.Run(fmt.Sprint("seed ", run.Seed), func(t *testing.T) {
			t.Parallel()
			cfg, log := soak.Combine(run.Seed, run.Steps), new(harness.Log)
			cfg.Program, cfg.Log = harness.HawserBinary(t), log
			defer testkit.CountNodes(t, busyNodeWeight*(cfg.InitialNodes()+1))() // one more for the clients and the backends
			t.Log(cfg.Describe())
			r, err := soak.Run(t.Context(), cfg)
			if err == nil && (!r.OK() || r.Received() == 0) {
				err = fmt.Errorf("%d deliveries with the violations %q", r.Received(), r.Violations)
			}
			if err != nil {
				t.Errorf("%v\nrepeat it with: hawser sim combinations --seed %d --steps %d\n%s", err, run.Seed, run.Steps, log)
			}
		})
	}
}
