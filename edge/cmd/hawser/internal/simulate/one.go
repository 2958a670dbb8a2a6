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
	"hawser/sim"
	"hawser/sim/report"
	"hawser/sim/scenario"
	"hawser/sim/stack/det"
)

// batch is what a child process is told to run, as JSON on its standard input.
// The input stays open until the parent wants no more: its end ends the child.
type batch struct {
	Name   string        `json:"name"` // of the scenario's file, for errors
	Text   string        `json:"text"`
	Tier   scenario.Tier `json:"tier"`
	Seeds  []uint64      `json:"seeds"`
	Replay string        `json:"replay"` // the command that runs one again, without its seed
	Trace  string        `json:"trace,omitempty"`
	Hasty  bool          `json:"hasty,omitempty"`
	Exact  bool          `json:"exact,omitempty"` // have the one seed repeat itself event by event; see package det
}

// played is what a child answers for one seed: a line of JSON.
type played struct {
	Seed   uint64         `json:"seed"`
	Result *report.Result `json:"result"`
	Frozen string         `json:"frozen"` // the scenario with nothing left open
}

func newOne(e engine) *cobra.Command {
	config := sourcesOf(e)
	cmd := &cobra.Command{
		Use:    "one",
		Short:  "Run a batch of seeds in this process, for the other commands",
		Hidden: true,
		Args:   cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if e.Notify != nil {
				e.Notify(make(chan os.Signal, 1), os.Interrupt) // the parent's to handle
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
		return command.Usagef("want a batch on standard input: %w", err)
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
		_, _ = io.Copy(io.Discard, in) // an end by an error is an end as well
		cancel()
	})
	answers := json.NewEncoder(out)
	for _, seed := range b.Seeds {
		r := sim.Rehearsal{Run: e.tiers[b.Tier], Scenario: s, Seed: seed, Config: cfg, Hasty: b.Hasty}
		answer, err := playSeed(ctx, r, b)
		if err != nil {
			return err // the input ends with the process
		}
		if ctx.Err() != nil {
			break
		}
		if err := answers.Encode(answer); err != nil {
			return err
		}
	}
	input.Wait() // the parent ends it when it has all answers
	return nil
}

func playSeed(ctx context.Context, r sim.Rehearsal, b batch) (*played, error) {
	if b.Trace != "" {
		f, err := os.Create(b.Trace)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		r.Trace = report.NewTrace(f, fmt.Sprintf("%s --seed %d", b.Replay, r.Seed))
	}
	if b.Exact && !det.Seed(r.Seed) {
		return nil, errors.New("this program cannot repeat itself")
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
	return &played{r.Seed, outcome.Result, outcome.Frozen.String()}, nil
}
