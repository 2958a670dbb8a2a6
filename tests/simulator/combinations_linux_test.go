//go:build slow

package simulator

import (
	"fmt"
	"testing"

	"hawser/sim/soak"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestCombinations runs the first steps of a few seeds, whose checks do not depend on the speed of the machine.
// "hawser sim combinations --for 2h" runs many more.
func TestCombinations(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		seed  uint64
		steps int
	}{{7, 2}, {37, 1}, {29, 3}, {176, 2}, {51, 1}} { // with non-core nodes, seed 176 kills a core node and seed 51 upgrades
		t.Run(fmt.Sprint("seed ", c.seed), func(t *testing.T) {
			cfg, log := soak.Combine(c.seed, c.steps), new(harness.Log)
			cfg.Program, cfg.Log = harness.HawserBinary(t), log
			defer testkit.CountNodes(t, cfg.InitialNodes()+1)() // a second region has one node
			t.Log(cfg.Describe())
			r, err := soak.Run(t.Context(), cfg)
			if err == nil && (!r.OK() || r.Received() == 0) {
				err = fmt.Errorf("%d deliveries with the violations %q", r.Received(), r.Violations)
			}
			if err != nil {
				t.Errorf("%v\nrepeat it with: hawser sim combinations --seed %d --steps %d\n%s", err, c.seed, c.steps, log)
			}
		})
	}
}
