package simulate

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"hawser/sim/report"
	"hawser/sim/scenario"
)

// shrinkFlags are those of sim shrink.
type shrinkFlags struct {
	player
	seed   uint64
	trials int
	out    string
}

func newShrink(e engine) *cobra.Command {
	f := &shrinkFlags{player: player{engine: e, config: sourcesOf(e)}}
	cmd := &cobra.Command{
		Use:   "shrink SCENARIO",
		Short: "Find what little of a failing run it takes to break the same invariant",
		Long: "shrink plays a scenario with a seed that fails, and plays it again with fewer faults, clients and less\n" +
			"time for as long as the same invariant breaks. It writes a scenario that leaves nothing open: play it\n" +
			"with the same seed.",
		Example: "  hawser sim shrink my.sim --seed 7 -o small.sim",
		Args:    cobra.ExactArgs(1),
		RunE:    func(_ *cobra.Command, args []string) error { return f.run(args[0]) },
	}
	cmd.Flags().Uint64Var(&f.seed, "seed", 1, "the seed that fails")
	cmd.Flags().IntVar(&f.trials, "trials", 200, "how many runs it may take")
	f.addFlags(cmd)
	cmd.Flags().StringVarP(&f.out, "output", "o", "", "file for the small scenario; default: standard output")
	return cmd
}

func (f *shrinkFlags) run(name string) error {
	whole, err := f.prepare(name)
	if err != nil {
		return err
	}
	ctx, cancel := f.engine.Interruptible(f.cmd.Context())
	defer cancel()
	first, err := f.once(ctx, whole)
	if err != nil {
		return err
	}
	id, _, broken := first.Result.First()
	if !broken {
		return fmt.Errorf("%s --seed %d breaks no invariant: there is nothing to shrink", name, f.seed)
	}
	say := func(format string, args ...any) { fmt.Fprintf(f.cmd.ErrOrStderr(), format+"\n", args...) }
	say("%s is broken; looking for less that breaks it", id)
	frozen, err := parseScenario(name, []byte(first.Frozen))
	if err != nil {
		return err
	}
	trial := func(s *scenario.Scenario) (bool, error) {
		r, err := f.ready(name, s)
		if err != nil {
			return false, err
		}
		r.batch.Hasty = true
		one, err := f.once(ctx, r)
		if err != nil {
			return false, err
		}
		fails := breaks(one.Result, id)
		if fails {
			say("%d faults, %d clients, %v", len(s.Steps), clientsIn(s), s.Length)
		}
		return fails, nil
	}
	if fails, err := trial(frozen); err != nil || !fails {
		return errors.Join(err, fmt.Errorf("%s does not break again with all decided beforehand: try --det, or another seed", id))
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

// once plays the seed.
func (f *shrinkFlags) once(ctx context.Context, r *rehearsal) (one *played, err error) {
	err = f.play(ctx, r, []uint64{f.seed}, func(answer *played) { one = answer })
	if err == nil && one == nil {
		err = context.Canceled
	}
	return one, err
}

func breaks(r *report.Result, id string) bool {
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
