package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"hawser/sim/bench/server"
)

// preset describes a benchmark of a cluster: `hawser bench cluster`, `app` or `scale`. It consists of one
// trial for each target.
type preset struct {
	name       string // of the command; it begins every scenario and every progress line
	conns      int
	format     string
	timeout    time.Duration // for the whole command
	timeoutErr error         // optional; replaces the usual error
	report     *Report
	targets    []presetTarget
}

// presetTarget is a product in a certain configuration, and a column of the report.
type presetTarget struct {
	name        string
	notes       []string // added to the report when the trial begins
	newWorkload func(*trial) workload
}

// workload is the part of a trial in which the presets differ.
type workload interface {
	// listPhases returns the phases in the order in which they run. The first one starts the servers.
	listPhases() []trialPhase
	// awaitRecovery waits until all clients are back after a fault.
	awaitRecovery(context.Context) error
	// closeClients stops whatever the phases have started, except for the servers. It is also called after an error.
	closeClients()
}

// trialPhase is one part of a trial. The values that it adds to the Run are recorded under its name, even if
// it then fails. A phase with several cases calls trial.record instead.
type trialPhase struct {
	name     string
	isWanted bool
	run      func(context.Context, *Run) error
}

// run measures one target after another and prints the report. After an error, it prints the results so far.
func (p preset) run(cmd *cobra.Command, launch server.Launcher) (err error) {
	ctx, stop := withInterrupt(cmd.Context())
	defer stop()
	ctx, cancel := context.WithTimeoutCause(ctx, p.timeout, cmp.Or(p.timeoutErr, timedOut(p.timeout)))
	defer cancel()
	for _, target := range p.targets {
		for _, note := range target.notes {
			p.report.addNote(note)
		}
		t := &trial{preset: p, name: target.name, launch: launch, began: time.Now(), output: cmd.ErrOrStderr()}
		t.workload = target.newWorkload(t)
		if err = t.runPhases(ctx); err != nil {
			break
		}
	}
	// Some libraries return ctx.Err() without the cause.
	if cause := context.Cause(ctx); err != nil && cause != nil && !errors.Is(err, cause) {
		err = fmt.Errorf("%w: %w", cause, err)
	}
	return errors.Join(err, p.report.finish(cmd.OutOrStdout(), p.format))
}

func timedOut(after time.Duration) error { return fmt.Errorf("timed out after %v", after) }

// withTimeLimit is like context.WithTimeout, but the cause states the limit.
func withTimeLimit(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, limit, timedOut(limit))
}
