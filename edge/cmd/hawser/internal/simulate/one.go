package simulate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/sim/report"
	"hawser/sim/runner"
	"hawser/sim/scenario"
	"hawser/sim/stack/det"
)

// batch describes the work for one child process. The parent sends it as JSON on the
// child's standard input, and the child exits when the parent closes that input.
type batch struct {
	Name   string        `json:"name"` // scenario file name, for error messages
	Text   string        `json:"text"`
	Tier   scenario.Tier `json:"tier"`
	Seeds  []uint64      `json:"seeds"`
	Replay string        `json:"replay"` // command line that reproduces a run, without --seed
	Trace  string        `json:"trace,omitempty"`
	Hasty  bool          `json:"hasty,omitempty"`
	Exact  bool          `json:"exact,omitempty"` // whether to run the batch's only seed deterministically; see package det
}

// seedResult is the result of one simulation run. The child process sends it to the parent
// as one line of JSON.
type seedResult struct {
	Seed   uint64         `json:"seed"`
	Result *report.Result `json:"result"`
	Frozen string         `json:"frozen"` // the scenario with all random choices resolved
}

func newOne(e engine) *cobra.Command {
	config := sourcesOf(e.Process)
	cmd := &cobra.Command{
		Use:    "one",
		Short:  "Run a batch of seeds in this process (internal)",
		Hidden: true,
		Args:   cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if e.Notify != nil {
				e.Notify(make(chan os.Signal, 1), os.Interrupt) // ignore interrupts, because the parent process handles them
			}
			return playBatch(cmd.Context(), e, config, cmd.InOrStdin(), cmd.OutOrStdout())
		},
	}
	config.AddFileFlag(cmd)
	return cmd
}

func playBatch(ctx context.Context, e engine, config *command.Sources, in io.Reader, out io.Writer) error {
	decoder := json.NewDecoder(in)
	var b batch
	if err := decoder.Decode(&b); err != nil {
		return command.Usagef("cannot read a batch from standard input: %w", err)
	}
	s, err := parseScenario(b.Name, []byte(b.Text))
	if err != nil {
		return err
	}
	cfg, err := config.Load()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var input sync.WaitGroup
	input.Go(func() {
		_, _ = io.Copy(io.Discard, in) // a read error also ends the input
		cancel()
	})
	answers := json.NewEncoder(out)
	for _, seed := range b.Seeds {
		r := runner.Simulation{Run: e.tiers[b.Tier], Scenario: s, Seed: seed, Config: cfg, FailFast: b.Hasty}
		r.IsConfigured = config.Path() != ""
		answer, err := playSeed(ctx, r, b)
		if err != nil {
			return err // the reader goroutine exits with the process
		}
		if ctx.Err() != nil {
			break
		}
		if err := answers.Encode(answer); err != nil {
			return err
		}
	}
	input.Wait() // the parent closes this process's standard input once it has all results
	return nil
}

func playSeed(ctx context.Context, r runner.Simulation, b batch) (*seedResult, error) {
	if b.Trace != "" {
		f, err := os.Create(b.Trace)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		r.Trace = report.NewTrace(f, fmt.Sprintf("%s --seed %d", b.Replay, r.Seed))
	}
	if b.Exact && !det.Seed(r.Seed) {
		return nil, errors.New("this binary was not built for deterministic runs")
	}
	began := time.Now()
	outcome := r.Do(ctx)
	outcome.Result.Real = time.Since(began)
	outcome.Result.Replay = fmt.Sprintf("%s --seed %d", b.Replay, r.Seed)
	if r.Trace != nil {
		if err := r.Trace.Flush(); err != nil {
			return nil, err
		}
	}
	return &seedResult{r.Seed, outcome.Result, outcome.Frozen.String()}, nil
}
