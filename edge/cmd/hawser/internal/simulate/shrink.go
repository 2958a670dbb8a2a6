package simulate

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"hawser/sim/report"
	"hawser/sim/scenario"
)

// shrinkFlags holds the flags of "hawser sim shrink".
type shrinkFlags struct {
	player
	seed   uint64
	trials int
	out    string
}

func newShrink(e engine) *cobra.Command {
	f := &shrinkFlags{player: player{engine: e, config: sourcesOf(e.Process)}}
	cmd := &cobra.Command{
		Use:   "shrink SCENARIO",
		Short: "Reduce a failing run to a minimal scenario",
		Long: "Repeat a failing run with progressively fewer faults, fewer clients and a shorter duration. The\n" +
			"result violates the same invariant if you run it with the same seed.",
		Example: "  hawser sim shrink my.sim --seed 7 -o small.sim",
		Args:    cobra.ExactArgs(1),
		RunE:    func(_ *cobra.Command, args []string) error { return f.run(args[0]) },
	}
	cmd.Flags().Uint64Var(&f.seed, "seed", 1, "seed of the failing run")
	cmd.Flags().IntVar(&f.trials, "trials", 200, "maximum number of runs to try")
	f.addFlags(cmd)
	cmd.Flags().StringVarP(&f.out, "output", "o", "", "write the reduced scenario to this file (default: standard output)")
	return cmd
}

func (f *shrinkFlags) run(name string) error {
	whole, err := f.loadRun(name)
	if err != nil {
		return err
	}
	ctx, cancel := f.engine.Interruptible(f.cmd.Context())
	defer cancel()
	first, err := f.runOnce(ctx, whole)
	if err != nil {
		return err
	}
	id, _, broken := first.Result.First()
	if !broken {
		return fmt.Errorf("%s --seed %d does not break an invariant, so there is nothing to shrink", name, f.seed)
	}
	progress := func(format string, args ...any) { fmt.Fprintf(f.cmd.ErrOrStderr(), format+"\n", args...) }
	progress("the run violates %s; searching for a smaller scenario with the same violation", id)
	frozen, err := parseScenario(name, []byte(first.Frozen))
	if err != nil {
		return err
	}
	trial := func(s *scenario.Scenario) (bool, error) {
		r, err := f.prepareRun(name, s)
		if err != nil {
			return false, err
		}
		r.batch.Hasty = true
		one, err := f.runOnce(ctx, r)
		if err != nil {
			return false, err
		}
		fails := hasViolation(one.Result, id)
		if fails {
			progress("%d faults, %d clients, %v", len(s.Steps), clientsIn(s), s.Length)
		}
		return fails, nil
	}
	if fails, err := trial(frozen); err != nil || !fails {
		return errors.Join(err, fmt.Errorf("the violation of %s does not recur when the random choices are replaced by fixed values; try --det or another seed", id))
	}
	small, err := scenario.Shrink(frozen, f.trials, trial)
	if err != nil && ctx.Err() == nil {
		return err
	}
	if f.out != "" {
		return writeFrozen(f.out, whole.batch.Replay, f.seed, small.String())
	}
	_, err = fmt.Fprint(f.cmd.OutOrStdout(), small)
	return err
}

// runOnce runs the scenario with the selected seed.
func (f *shrinkFlags) runOnce(ctx context.Context, r *preparedRun) (one *seedResult, err error) {
	err = f.runSeeds(ctx, r, []uint64{f.seed}, func(answer *seedResult) { one = answer })
	if err == nil && one == nil {
		err = context.Canceled
	}
	return one, err
}

func hasViolation(r *report.Result, id string) bool {
	for _, c := range r.Checks {
		if c.ID == id && c.Count > 0 {
			return true
		}
	}
	return false
}

func clientsIn(s *scenario.Scenario) (n int) {
	for _, crowd := range s.Clients {
		n += crowd.Count
	}
	return n
}
