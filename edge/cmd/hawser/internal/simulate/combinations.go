package simulate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"

	"github.com/spf13/cobra"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/sim/report"
	"hawser/sim/soak"
)

// combinationsFlags holds the flags of "hawser sim combinations".
type combinationsFlags struct {
	process command.Process
	seed    uint64
	steps   int
	length  time.Duration
	program string
	dryRun  bool
}

func newCombinations(p command.Process) *cobra.Command {
	f := &combinationsFlags{process: p}
	cmd := &cobra.Command{
		Use:   "combinations",
		Short: "Check the guarantees under random combinations of features and faults",
		Long: "Start a cluster on this machine with the features that a seed selects, and connect clients of several\n" +
			"protocols. Perform the operations and faults that the seed selects, and check what each client receives.\n" +
			"With --for, continue with the following seeds. A seed fixes the features and the steps, but not the timing.\n\n" +
			"The exit code is 1 if a seed has failed, and otherwise 2 if the run was interrupted.",
		Example: "  hawser sim combinations --seed 7\n  hawser sim combinations --for 2h",
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.Uint64Var(&f.seed, "seed", 1, "first seed")
	flags.DurationVar(&f.length, "for", 0, "start further seeds until this time has passed")
	flags.IntVar(&f.steps, "steps", 4, "number of operations and faults for each seed (at most 100)")
	flags.StringVar(&f.program, "bin", "", "hawser binary for the nodes (default: this binary)")
	flags.BoolVar(&f.dryRun, "dry-run", false, "print what the seed selects without running it")
	return cmd
}

func (f *combinationsFlags) run(cmd *cobra.Command) error {
	if f.steps < 0 || f.steps > 100 || f.length < 0 {
		return command.Usage(errors.New("--steps must be between 0 and 100, and --for must not be negative"))
	}
	if f.program != "" {
		if _, err := exec.LookPath(f.program); err != nil {
			return command.Usage(fmt.Errorf("--bin must name a hawser binary: %w", err))
		}
	}
	out := cmd.OutOrStdout()
	if f.dryRun {
		_, err := fmt.Fprintln(out, soak.Combine(f.seed, f.steps).Describe())
		return err
	}
	ctx, cancel := f.process.Interruptible(cmd.Context())
	defer cancel()
	var passed int
	var failed []uint64
	for seed, began := f.seed, time.Now(); ctx.Err() == nil && (seed == f.seed || time.Since(began) < f.length); seed++ {
		switch ok, err := f.runSeed(ctx, out, cmd.ErrOrStderr(), seed); {
		case err != nil:
			return err
		case !ok:
			failed = append(failed, seed)
		case ctx.Err() == nil:
			passed++
		}
	}
	if len(failed) > 0 {
		fmt.Fprintf(out, "Seeds passed: %d. Seeds failed: %v.\n", passed, failed)
		return command.ExitCode(report.ExitBroken)
	}
	_, err := fmt.Fprintf(out, "Seeds passed: %d.\n", passed)
	if ctx.Err() != nil {
		fmt.Fprintln(cmd.ErrOrStderr(), "interrupted: the run is inconclusive")
		return command.ExitCode(report.ExitUsage)
	}
	return err
}

// runSeed runs one seed and prints its outcome. It keeps the log of a seed that has failed.
func (f *combinationsFlags) runSeed(ctx context.Context, out, progress io.Writer, seed uint64) (ok bool, err error) {
	cfg := soak.Combine(seed, f.steps)
	repeat := fmt.Sprintf("hawser sim combinations --seed %d --steps %d", seed, f.steps)
	if cfg.Program = f.program; f.program != "" {
		repeat += " --bin " + command.ShellWord(f.program)
	} else if cfg.Program, err = os.Executable(); err != nil {
		return false, fmt.Errorf("cannot locate this binary: %w", err)
	}
	log, err := os.CreateTemp("", fmt.Sprintf("hawser-seed-%d-*.log", seed))
	if err != nil {
		return false, err
	}
	defer log.Close()
	cfg.Log, cfg.Progress = log, progress
	fmt.Fprintln(out, cfg.Describe())
	result, err := soak.Run(ctx, cfg)
	switch {
	case err == nil && !result.OK():
		for _, v := range result.Violations {
			fmt.Fprintln(out, v)
		}
	case ctx.Err() != nil:
		fmt.Fprintf(out, "seed %d was interrupted\n", seed)
		return true, os.Remove(log.Name())
	case err != nil:
		fmt.Fprintln(out, err)
	default:
		fmt.Fprintf(out, "seed %d passed: %d deliveries in %v\n", seed, result.Received(), result.Elapsed.Round(time.Second))
		return true, os.Remove(log.Name())
	}
	fmt.Fprintf(out, "seed %d FAILED; the log is %s\nrepeat it with: %s\n", seed, log.Name(), repeat)
	return false, nil
}
