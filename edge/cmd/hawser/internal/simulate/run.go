package simulate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/sim/report"
	"hawser/sim/scenario"
)

// player holds the flags and logic shared by the commands that run scenarios.
type player struct {
	engine   engine
	config   *command.Sources
	tier     string
	jobs     int
	det      bool
	patience time.Duration
	cmd      *cobra.Command
	program  string // binary that the child processes run; "" means the current executable
}

func (pl *player) addFlags(cmd *cobra.Command) {
	pl.cmd = cmd
	f := cmd.Flags()
	f.SortFlags = false
	f.StringVar(&pl.tier, "tier", "", "simulation tier: S0 (core logic), S1 (full nodes in virtual time) or S3 (real processes); defaults to the first tier that the scenario lists")
	f.IntVarP(&pl.jobs, "jobs", "j", 2, "number of parallel runs; each run uses a separate process and one CPU")
	f.BoolVar(&pl.det, "det", false, "make S1 runs deterministic; requires the Go toolchain to build a special binary")
	f.DurationVar(&pl.patience, "patience", 5*time.Minute, "wall-clock time to wait for the result of a run before aborting the run")
	pl.config.AddFileFlag(cmd)
}

// preparedRun is a scenario that is ready to run.
type preparedRun struct {
	scenario *scenario.Scenario
	batch    batch // the Seeds field is not set yet
}

// loadRun loads a scenario and checks that it can run.
func (pl *player) loadRun(name string) (*preparedRun, error) {
	s, err := readScenario(name)
	if err != nil {
		return nil, err
	}
	return pl.prepareRun(name, s)
}

// tierError reports that a scenario cannot run on the selected simulation tier.
type tierError struct{ error }

func (e *tierError) Unwrap() error { return e.error }

func (pl *player) prepareRun(name string, s *scenario.Scenario) (*preparedRun, error) {
	replay := []string{"hawser", "sim", "run", name}
	if pl.tier != "" {
		only, err := s.On(scenario.Tier(pl.tier))
		if err != nil {
			return nil, command.Usagef("--tier: %w", &tierError{err})
		}
		s = only
		replay = append(replay, "--tier", pl.tier)
	}
	tier := s.Tiers[0]
	if pl.engine.tiers[tier] == nil {
		return nil, command.Usagef("%s: tier %s is not supported by this version", name, tier)
	}
	if pl.jobs < 1 {
		return nil, command.Usagef("-j %d: must be at least 1", pl.jobs)
	}
	if _, err := pl.config.Load(); err != nil {
		return nil, err
	}
	if pl.det {
		replay = append(replay, "--det")
	}
	return &preparedRun{s, batch{Name: name, Text: s.String(), Tier: tier, Replay: pl.config.Replay(replay)}}, nil
}

// runSeeds runs the scenario once for each seed. It passes the results to onResult, one at
// a time.
func (pl *player) runSeeds(ctx context.Context, r *preparedRun, seeds []uint64, onResult func(*seedResult)) error {
	b := r.batch
	b.Seeds = seeds
	if b.Exact = pl.det && b.Tier == scenario.S1; b.Exact {
		if err := pl.selectBinary(ctx); err != nil {
			return err
		}
	}
	children := &pool{
		spawn: pl.engine.spawn, program: pl.program, environ: pl.engine.Environ, jobs: pl.jobs, patience: pl.patience,
		onResult: onResult, crashLog: pl.cmd.ErrOrStderr(),
	}
	if r.batch.Tier == scenario.S3 {
		children.patience += r.scenario.Length + r.scenario.Settle
	} else {
		// A high GOGC value uses more memory but noticeably less CPU time in these
		// short-lived processes.
		children.environ = append(slices.Clone(children.environ), "GOMAXPROCS=1", "GOGC=1000")
	}
	if path := pl.config.Path(); path != "" {
		children.args = []string{"--" + command.ConfigFlag, path}
	}
	return children.runBatch(ctx, r.scenario, b)
}

// selectBinary makes the child processes use the deterministic hawser binary, which it
// builds if necessary.
func (pl *player) selectBinary(ctx context.Context) (err error) {
	if pl.program == "" {
		pl.program, err = exactProgram(ctx, pl.cmd.ErrOrStderr())
	}
	return err
}

// runFlags holds the flags of "hawser sim run".
type runFlags struct {
	player
	seed   uint64
	seeds  int
	trace  string
	freeze string
	format string
}

func newRun(e engine) *cobra.Command {
	f := &runFlags{player: player{engine: e, config: sourcesOf(e.Process)}}
	cmd := &cobra.Command{
		Use:   "run SCENARIO…",
		Short: "Run scenarios and check that the guarantees hold",
		Long: "Run each scenario once for every seed. SCENARIO is a file or the name of a built-in scenario\n" +
			"from \"hawser sim ls\". For each failure, the output includes a command that reproduces it. See\n" +
			"deploy/manual/optional/simulator/README.md.\n\n" +
			"Exit codes:\n\n" +
			"  0  all checks passed\n" +
			"  1  an invariant was broken\n" +
			"  2  nothing ran, a run was inconclusive, or the command was interrupted\n" +
			"  3  a run missed a budget (a limit that the scenario sets on a metric)\n" +
			"  4  a run that should be deterministic was not reproducible",
		Example: "  hawser sim run rolling-deploy --seeds 100\n" +
			"  hawser sim run my.sim --config hawser.yml --seed 7 --trace trace.txt",
		Args: cobra.MinimumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error { return f.run(args) },
	}
	cmd.Flags().Uint64Var(&f.seed, "seed", 1, "first seed")
	cmd.Flags().IntVar(&f.seeds, "seeds", 1, "number of consecutive seeds to run")
	f.addFlags(cmd)
	cmd.Flags().StringVar(&f.trace, "trace", "", "write all events of the run to this file")
	cmd.Flags().StringVar(&f.freeze, "freeze", "", "write the scenario to this file, replacing each random choice with the value used in this run")
	cmd.Flags().StringVarP(&f.format, "output", "o", "text", "output format: text, json, html")
	return cmd
}

func (f *runFlags) run(names []string) error {
	if err := command.CheckFormat(f.format, resultFormats); err != nil {
		return err
	}
	single := f.seeds == 1 && len(names) == 1
	switch {
	case f.seeds < 1:
		return command.Usagef("--seeds %d: must be at least 1", f.seeds)
	case !single && (f.trace != "" || f.freeze != "" || f.format == "html"):
		return command.Usage(errors.New("--trace, --freeze and -o html require a single scenario and a single seed"))
	}
	var rehearsals []*preparedRun
	for _, name := range names {
		r, err := f.loadRun(name)
		if err != nil {
			return err
		}
		r.batch.Trace = f.trace
		rehearsals = append(rehearsals, r)
	}
	ctx, cancel := f.engine.Interruptible(f.cmd.Context())
	defer cancel()
	verdict := report.ExitOK
	for _, r := range rehearsals {
		exit, err := f.runScenario(ctx, r, single)
		if err != nil {
			return err
		}
		verdict = worseOf(verdict, exit)
	}
	return f.exitError(ctx, verdict)
}

// exitError converts the simulation's verdict to the error that the command returns. The
// result of an interrupted command is inconclusive, unless the command had already found a
// more severe failure.
func (pl *player) exitError(ctx context.Context, verdict report.Exit) error {
	if ctx.Err() != nil {
		fmt.Fprintln(pl.cmd.ErrOrStderr(), "interrupted: unfinished runs are inconclusive")
		verdict = worseOf(verdict, report.ExitUsage)
	}
	if verdict != report.ExitOK {
		return command.ExitCode(verdict)
	}
	return nil
}

// runScenario runs all seeds of one scenario.
func (f *runFlags) runScenario(ctx context.Context, r *preparedRun, single bool) (report.Exit, error) {
	seeds := make([]uint64, f.seeds)
	for i := range seeds {
		seeds[i] = f.seed + uint64(i)
	}
	out := f.cmd.OutOrStdout()
	sum := &summary{name: r.scenario.Name, tier: r.batch.Tier}
	var frozen string
	var failed error
	err := f.runSeeds(ctx, r, seeds, func(one *seedResult) {
		sum.add(one)
		frozen = one.Frozen
		if single || f.format == "json" {
			failed = errors.Join(failed, writeResult(out, f.format, one.Result))
		} else {
			failed = errors.Join(failed, sum.printFailure(out, one))
		}
	})
	if err = errors.Join(err, failed); err != nil {
		return 0, err
	}
	sum.unplayed = len(seeds) - sum.runs
	if f.freeze != "" && frozen != "" {
		if err := writeFrozen(f.freeze, r.batch.Replay, f.seed, frozen); err != nil {
			return 0, err
		}
	}
	if isDeterministic(r.batch.Tier, f.det) {
		if err := f.checkDeterminism(ctx, r, sum); err != nil {
			return 0, err
		}
	}
	switch {
	case !single && f.format == "text":
		fmt.Fprintln(out, sum)
	case sum.differ != "":
		fmt.Fprintln(f.cmd.ErrOrStderr(), sum.differ)
	}
	return sum.exitCode(), nil
}

// checkDeterminism reruns the first seed and some of the failed seeds to check that their results are
// reproducible. This matters because a failure that cannot be reproduced cannot be
// debugged.
func (pl *player) checkDeterminism(ctx context.Context, r *preparedRun, sum *summary) error {
	again := *r
	again.batch.Trace = ""
	return pl.runSeeds(ctx, &again, sum.reruns, func(one *seedResult) {
		if before := sum.digests[one.Seed]; before != one.Result.Digest {
			sum.exit = worseOf(sum.exit, report.ExitIrreplicable)
			sum.differ = fmt.Sprintf("seed %d is not reproducible: the first run had digest %s, and the second had digest %s", one.Seed, before, one.Result.Digest)
		}
	})
}

func writeFrozen(path, replay string, seed uint64, frozen string) error {
	text := fmt.Sprintf("# %s --seed %d\n# All random choices are resolved. Run this file with the same seed.\n%s", strings.TrimSpace(replay), seed, frozen)
	return os.WriteFile(path, []byte(text), 0o644)
}

var resultFormats = []string{"text", "json", "html"}

func writeResult(w io.Writer, format string, r *report.Result) error {
	switch format {
	case "json":
		return r.WriteJSON(w)
	case "html":
		return r.WriteHTML(w)
	}
	return r.WriteText(w)
}
