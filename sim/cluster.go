package sim

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"time"

	"hawser/sim/report"
)

// Options describes a run. Only Scenario is required.
type Options struct {
	// Scenario is the path of a scenario file, or the name of a built-in scenario.
	Scenario string
	// Config is the path of the cluster's hawser.yml. Its secrets are not needed.
	Config string
	// Seed determines the targets and the timing of random faults. The default is 1.
	Seed uint64
	// Command is the hawser command with any leading arguments. The default is "hawser" in the PATH.
	Command []string
}

// Cluster is a cluster of real processes on this machine that runs a scenario. Its methods are safe for
// concurrent use.
type Cluster struct {
	Access

	stop   context.CancelFunc
	ended  chan struct{} // closed when report or err has been set
	report *Report
	err    error
}

// Report is the simulator's verdict. It covers the scenario's own clients and backends, and the state of
// the nodes. The test must check what its application has received.
type Report struct {
	// OK is true if all invariants held and all budgets of the scenario were met.
	OK bool
	// LongestOutage is the longest time without an acknowledged publication or without a ready node.
	LongestOutage time.Duration
	// Metrics holds the metrics of sim/REFERENCE.md by name. Durations are in seconds.
	Metrics map[string]float64
	// Text is the report as the command prints it.
	Text string
}

// stopTimeout is the time that the command has to stop its nodes before it is killed.
const stopTimeout = 30 * time.Second

// Start starts a cluster, and returns when the scenario's time begins. The cluster runs for the scenario's
// length and settle time, unless ctx ends first. The caller must call Wait or Close.
func Start(ctx context.Context, o Options) (*Cluster, error) {
	words := []string{"hawser"}
	if len(o.Command) > 0 {
		words = append([]string(nil), o.Command...)
	}
	words = append(words, "sim", "chaos", "--output=json", "--seed="+strconv.FormatUint(cmp.Or(o.Seed, 1), 10))
	if o.Config != "" {
		words = append(words, "--config="+o.Config)
	}
	words = append(words, "--", o.Scenario)

	ctx, stop := context.WithCancel(ctx)
	var result bytes.Buffer
	announced := make(chan Access, 1)
	notes := &announcement{to: announced}
	command := exec.CommandContext(ctx, words[0], words[1:]...)
	command.Stdout, command.Stderr, command.WaitDelay = &result, notes, stopTimeout
	command.Cancel = func() error { return command.Process.Signal(syscall.SIGTERM) }
	if err := command.Start(); err != nil {
		stop()
		return nil, fmt.Errorf("sim: %w", err)
	}
	c := &Cluster{stop: stop, ended: make(chan struct{})}
	go func() {
		defer close(c.ended)
		defer stop()
		exit := command.Wait() // the exit code only repeats the outcome in the result
		if result.Len() == 0 {
			c.err = fmt.Errorf("sim: %s gave no result (%v): %s", words[0], exit, bytes.TrimSpace(notes.text))
			return
		}
		c.report, c.err = readReport(&result)
	}()
	select {
	case c.Access = <-announced:
		return c, nil
	case <-c.ended:
		return nil, cmp.Or(c.err, fmt.Errorf("sim: %s printed no addresses; use a newer release", words[0]))
	}
}

// Wait waits until the scenario has ended and the nodes have stopped. It returns an error if the run was
// inconclusive.
func (c *Cluster) Wait() (*Report, error) {
	<-c.ended
	return c.report, c.err
}

// Close stops the cluster if it is still running, and waits until its data has been deleted.
func (c *Cluster) Close() {
	c.stop()
	<-c.ended
}

func readReport(result *bytes.Buffer) (*Report, error) {
	r, err := report.ReadJSON(result)
	if err != nil {
		return nil, fmt.Errorf("sim: %w", err)
	}
	if r.Void != "" {
		return nil, fmt.Errorf("sim: the run is inconclusive: %s", r.Void)
	}
	var text strings.Builder
	_ = r.WriteText(&text) // a Builder cannot fail
	return &Report{
		OK:            r.Exit() == report.ExitOK,
		LongestOutage: r.LongestOutage(),
		Metrics:       r.Figures,
		Text:          text.String(),
	}, nil
}

// announcement receives the command's standard error, and passes on the line with the addresses.
type announcement struct {
	to   chan<- Access // nil after the line
	text []byte        // all output before the line, or after it
}

// Write implements io.Writer.
func (a *announcement) Write(p []byte) (int, error) {
	a.text = append(a.text, p...)
	if a.to == nil {
		return len(p), nil
	}
	for line := range bytes.Lines(a.text) {
		var access Access
		if json.Unmarshal(line, &access) == nil && access.URL != "" {
			a.to <- access
			a.to, a.text = nil, nil
			break
		}
	}
	return len(p), nil
}
