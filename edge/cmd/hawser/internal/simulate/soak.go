package simulate

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/sim"
	"hawser/sim/report"
)

// soakFlags holds the flags of "hawser sim soak".
type soakFlags struct {
	player
	seed   uint64
	seeds  int
	length time.Duration
	format string
}

func newSoak(e engine) *cobra.Command {
	f := &soakFlags{player: player{engine: e, config: sourcesOf(e.Process)}}
	cmd := &cobra.Command{
		Use:   "soak [DIR]",
		Short: "Run many scenarios with many seeds for a long time",
		Long: "Run all scenarios in DIR, or all built-in scenarios if you omit DIR. If a scenario breaks an\n" +
			"invariant, the command prints how to reproduce the failure and continues. The exit codes are the\n" +
			"same as for \"hawser sim run\".",
		Example: "  hawser sim soak --for 8h\n  hawser sim soak scenarios --seeds 10000 -o json > results.json",
		Args:    cobra.MaximumNArgs(1),
		RunE:    func(_ *cobra.Command, args []string) error { return f.run(args) },
	}
	cmd.Flags().Uint64Var(&f.seed, "seed", 1, "first seed")
	cmd.Flags().IntVar(&f.seeds, "seeds", 0, "number of seeds per scenario; if 0, only --for limits the run")
	cmd.Flags().DurationVar(&f.length, "for", 0, "how long to run; if 0, only --seeds limits the run")
	f.addFlags(cmd)
	cmd.Flags().StringVarP(&f.format, "output", "o", "text", "output format: text, json")
	return cmd
}

// soakScenario holds one scenario of a soak test and its results.
type soakScenario struct {
	*preparedRun
	summary
}

// hasFailed reports whether the scenario has failed. The remaining seeds of a failed scenario
// are skipped.
func (s *soakScenario) hasFailed() bool {
	return s.exit == report.ExitBroken || s.exit == report.ExitIrreplicable
}

// perTurn is the number of seeds that one scenario runs before the next scenario takes its
// turn.
const perTurn = 2 * perChild

func (f *soakFlags) run(dirs []string) error {
	if err := command.CheckFormat(f.format, []string{"text", "json"}); err != nil {
		return err
	}
	if f.seeds <= 0 && f.length <= 0 {
		return command.Usage(errors.New("either --seeds or --for is required"))
	}
	all, err := f.loadScenarios(dirs)
	if err != nil {
		return err
	}
	user, cancel := f.engine.Interruptible(f.cmd.Context())
	defer cancel()
	ctx := user
	if f.length > 0 {
		ctx, cancel = context.WithTimeout(user, f.length)
		defer cancel()
	}
	for from := 0; (f.seeds <= 0 || from < f.seeds) && ctx.Err() == nil; from += perTurn {
		going := 0
		for _, one := range all {
			if one.hasFailed() {
				continue
			}
			going++
			if err := f.runTurn(ctx, one, from); err != nil {
				return err
			}
		}
		if going == 0 {
			break
		}
		fmt.Fprintf(f.cmd.ErrOrStderr(), "%s: %d scenarios have finished their runs up to seed %d\n", time.Now().Format(time.TimeOnly), going, f.lastSeed(from))
	}
	verdict := report.ExitOK
	for _, one := range all {
		if user.Err() != nil && !one.hasFailed() {
			one.unplayed = max(0, f.seeds-one.runs)
		}
		verdict = worseOf(verdict, one.exitCode())
		if f.format == "text" {
			fmt.Fprintln(f.cmd.OutOrStdout(), &one.summary)
		}
	}
	return f.exitError(user, verdict)
}

// loadScenarios loads all scenarios up front, so that errors are reported before any run
// starts. It skips scenarios that the selected tier does not support.
func (f *soakFlags) loadScenarios(dirs []string) ([]*soakScenario, error) {
	names := sim.Builtins()
	if len(dirs) > 0 {
		found, err := filepath.Glob(filepath.Join(dirs[0], "*.sim"))
		if err != nil || len(found) == 0 {
			return nil, command.Usagef("%s does not contain any *.sim files", dirs[0])
		}
		names = found
	}
	var all []*soakScenario
	var errs []error
	for _, name := range names {
		r, err := f.loadRun(name)
		if cannot := (*tierError)(nil); errors.As(err, &cannot) {
			fmt.Fprintf(f.cmd.ErrOrStderr(), "skipping %s: %v\n", name, cannot)
			continue
		}
		if errs = append(errs, err); err == nil {
			all = append(all, &soakScenario{r, summary{name: r.scenario.Name, tier: r.batch.Tier}})
		}
	}
	if err := errors.Join(errs...); err != nil || len(all) > 0 {
		return all, err
	}
	return nil, command.Usagef("none of these scenarios supports --tier %s", f.tier)
}

// lastSeed returns the last seed that a scenario runs in one turn, given the offset of the
// turn's first seed.
func (f *soakFlags) lastSeed(from int) uint64 {
	n := perTurn
	if f.seeds > 0 {
		n = min(n, f.seeds-from)
	}
	return f.seed + uint64(from+n) - 1
}

// runTurn runs one scenario with its next group of seeds.
func (f *soakFlags) runTurn(ctx context.Context, one *soakScenario, from int) error {
	var seeds []uint64
	for seed := f.seed + uint64(from); seed <= f.lastSeed(from); seed++ {
		seeds = append(seeds, seed)
	}
	out := f.cmd.OutOrStdout()
	one.reruns = nil
	var failed error
	turn, enough := context.WithCancel(ctx)
	defer enough()
	err := f.runSeeds(turn, one.preparedRun, seeds, func(p *seedResult) {
		if one.add(p); one.exit == report.ExitBroken {
			enough()
		}
		if f.format == "json" {
			failed = errors.Join(failed, writeResult(out, f.format, p.Result))
		} else {
			failed = errors.Join(failed, one.printFailure(out, p))
		}
	})
	if err = errors.Join(err, failed); err != nil || !isDeterministic(one.batch.Tier, f.det) || ctx.Err() != nil {
		return err
	}
	return f.checkDeterminism(ctx, one.preparedRun, &one.summary)
}
