package simulate

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/commandtest"
	"hawser/edge/node/config"
	"hawser/sim/event"
	"hawser/sim/fault"
	"hawser/sim/runner"
	"hawser/sim/scenario"
)

// toy is a fake simulation tier without a cluster. A "crash" fault on n2 reports a
// goroutine panic, which breaks invariant I12. The clock is a simple counter.
type toy struct {
	s   *scenario.Scenario
	now time.Duration
	log *event.Log
}

func (w *toy) Now() time.Duration                             { return w.now }
func (w *toy) SleepUntil(_ context.Context, at time.Duration) { w.now = max(w.now, at) }
func (w *toy) Leader() string                                 { return "n1" }
func (w *toy) Clients() int                                   { return clientsIn(w.s) }
func (w *toy) End(context.Context, *fault.Fault) error        { return nil }
func (w *toy) Add(e event.Event)                              { e.At = w.now + 1; w.log.Add(e) }
func (w *toy) Nodes() (ids []string, up []bool) {
	for i := range w.s.Nodes {
		ids, up = append(ids, fmt.Sprint("n", i+1)), append(up, true)
	}
	return ids, up
}

func (w *toy) Begin(_ context.Context, f *fault.Fault) error {
	if f.Verb == "crash" && slices.Contains(f.Nodes, "n2") {
		w.Add(event.Event{Kind: event.NodePanicked, Node: "n2", Text: "nil map"})
	}
	if f.Verb == "twin" {
		return errors.New("no room for two")
	}
	return nil
}

func playToy(ctx context.Context, s *scenario.Scenario, seed uint64, _ config.Config, log *event.Log) error {
	w := &toy{s: s, log: log}
	return fault.Drive(ctx, fault.NewSchedule(s, seed), w, w)
}

// runs counts the runs, so that each run produces a different log.
var runs atomic.Int64

func playNeverTwice(_ context.Context, _ *scenario.Scenario, _ uint64, _ config.Config, log *event.Log) error {
	log.Add(event.Event{At: 1, Kind: event.Note, Text: fmt.Sprint("run ", runs.Add(1))})
	return nil
}

// sims writes the given files to a temporary directory and runs a sim command there with
// toy tiers.
func sims(t *testing.T, files map[string]string, words ...string) commandtest.Result {
	t.Helper()
	t.Chdir(t.TempDir())
	for name, text := range files {
		if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return simsHere(words...)
}

func simsHere(words ...string) commandtest.Result {
	return simsOf(engine{tiers: map[scenario.Tier]runner.Runner{scenario.S1: playToy, scenario.S0: playNeverTwice}},
		words...)
}

// simsOf runs a sim command with the tiers and signals of the given engine. Goroutines take
// the place of child processes.
func simsOf(e engine, words ...string) commandtest.Result {
	var out, errs bytes.Buffer
	e.Args, e.Stdin, e.Stdout, e.Stderr = append([]string{"sim"}, words...), strings.NewReader(""), &out, &errs
	e.spawn = func(
		ctx context.Context,
		_ string,
		_, args []string,
		input []byte,
		done <-chan struct{},
		stdout, stderr io.Writer,
	) error {
		in, feed := io.Pipe()
		go func() {
			_, _ = feed.Write(input)
			select {
			case <-done:
			case <-ctx.Done():
			}
			feed.Close()
		}()
		child := engine{Process: command.Process{Args: args, Stdin: in, Stdout: stdout, Stderr: stderr}, tiers: e.tiers}
		if code := child.run(); code != 0 {
			return fmt.Errorf("exit status %d", code)
		}
		return nil
	}
	code := e.run()
	return commandtest.Result{Code: code, Stdout: out.String(), Stderr: errs.String()}
}

// run runs hawser with only the sim commands of this engine.
func (e engine) run() int { return command.Run(e.Process, newGroup(e)) }

const (
	calm = "scenario calm\nat 1m crash n1 for 5s\nlength 2m\nsettle 10s\n"
	grim = "scenario grim\nclients 40\nat 30s pause n1 for 5s\nat 40s drop-clients 10%\nat 1m crash n2 for 5s\n" +
		"at 70s pause n3 for 5s\nlength 5m\nsettle 10s\n"
	stuck  = "scenario stuck\nat 1m twin n1\nlength 2m\n"
	dear   = "scenario dear\nlength 2m\nbudget recovered >= 2\n"
	fickle = "scenario fickle\ntier S0\n"
)

// TestSimSoakStops verifies that a scenario gets no more seeds after it breaks an
// invariant, while the other scenarios continue.
func TestSimSoakStops(t *testing.T) {
	got := sims(t, map[string]string{"calm.sim": calm, "grim.sim": grim}, "soak", ".", "--seeds", "100")
	for _, want := range []string{"ok: calm, tier S1, 100 seeds", "BROKEN: grim, tier S1"} {
		if !strings.Contains(got.Stdout, want) {
			t.Errorf("printed no %q:\n%s%s", want, got.Stdout, got.Stderr)
		}
	}
	if got.Code != 1 || strings.Count(got.Stdout, "I12 broken") > perTurn {
		t.Errorf("exit %d, want 1 and no second turn of what is broken:\n%s", got.Code, got.Stdout)
	}
}

func TestCombinationsAreInconclusive(t *testing.T) {
	interrupt := func(c chan<- os.Signal, _ ...os.Signal) { c <- os.Interrupt }
	t.Chdir(t.TempDir())
	// A program that failed at once could end the seed before the interrupt has been noticed.
	if err := os.WriteFile("stuck", []byte("#!/bin/sh\nexec sleep 600\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	for words, want := range map[string]string{
		"combinations --for 1h --bin ./missing": "--bin must name a hawser binary",
		"combinations --steps 0 --bin ./stuck":  "interrupted",
	} {
		got := simsOf(engine{Process: command.Process{Notify: interrupt}}, strings.Fields(words)...)
		if got.Code != 2 || !strings.Contains(got.Stderr, want) {
			t.Errorf("%s: exit %d, want 2 and %q:\n%s%s", words, got.Code, want, got.Stdout, got.Stderr)
		}
	}
}

// TestSimInterrupted verifies that an interrupted command does not report success.
func TestSimInterrupted(t *testing.T) {
	for _, test := range []struct {
		words string
		after int64 // number of runs before the interrupt
		want  string
	}{
		{"run calm.sim", 0, "interrupted: "},
		{"run calm.sim --seeds 5 -j 1", 2, "VOID: calm, tier S1, 2 seeds, 3 not run"},
		{"run calm.sim calm.sim -j 1", 1, "VOID: calm, tier S1, 0 seeds, 1 not run"},
		{"soak . --seeds 5 -j 1", 2, "VOID: calm, tier S1, 2 seeds, 3 not run"},
		{"soak . --for 1h -j 1", 2, "interrupted: "},
	} {
		t.Run(test.words, func(t *testing.T) {
			t.Chdir(t.TempDir())
			if err := os.WriteFile("calm.sim", []byte(calm), 0o644); err != nil {
				t.Fatal(err)
			}
			signals := make(chan chan<- os.Signal, 1) // receives the command's signal channel
			var played atomic.Int64
			play := func(
				ctx context.Context,
				s *scenario.Scenario,
				seed uint64,
				cfg config.Config,
				log *event.Log,
			) error {
				if played.Add(1) > test.after {
					select {
					case c := <-signals:
						c <- os.Interrupt
					default:
					}
					<-ctx.Done()
				}
				return playToy(ctx, s, seed, cfg, log)
			}
			got := simsOf(engine{tiers: map[scenario.Tier]runner.Runner{scenario.S1: play},
				Process: command.Process{Notify: func(c chan<- os.Signal, _ ...os.Signal) { signals <- c }}},
				strings.Fields(test.words)...)
			if got.Code != 2 || !strings.Contains(got.Stdout+got.Stderr, test.want) ||
				!strings.Contains(got.Stderr, "interrupted") {
				t.Errorf("exit %d, want 2 and %q:\n%s%s", got.Code, test.want, got.Stdout, got.Stderr)
			}
		})
	}
}

// TestSimReplay verifies that the printed command line reproduces the run when it is pasted
// into a shell.
func TestSimReplay(t *testing.T) {
	files := map[string]string{"it's calm.sim": calm, "my hawser.yml": "edge: {ping_interval: 20s}\n"}
	_ = sims(t, files, "ls")
	const line = `HAWSER_EDGE_ORIGINS='https://*.example' hawser sim run 'it'\''s calm.sim' --tier S1 --config 'my hawser.yml' --seed 3`
	got := simsOf(engine{
		tiers: map[scenario.Tier]runner.Runner{scenario.S1: playToy},
		Process: command.Process{Environ: []string{
			"HOME=/",
			"HAWSER_CONFIG=my hawser.yml",
			"HAWSER_NATS_TOKEN=0123456789abcdef0123456789abcdef",
			"HAWSER_EDGE_ORIGINS=https://*.example",
		}},
	}, "run", "it's calm.sim", "--tier", "S1", "--seed", "3")
	if !strings.Contains(got.Stdout, "replay: "+line+"\n") {
		t.Errorf("exit %d, want %s:\n%s%s", got.Code, line, got.Stdout, got.Stderr)
	}
}

// TestSimSettings verifies that the settings of a scenario are validated together rather
// than one at a time.
func TestSimSettings(t *testing.T) {
	const quick = "scenario quick\nset edge.ping_interval 5s\nset edge.pong_timeout 3s\n"
	for text, want := range map[string]string{
		quick: "ok: quick",
		"scenario slow\nset edge.pong_timeout 50s\nset edge.ping_interval 1m\n": "ok: slow",
		"scenario slow\nset edge.pong_timeout 50s\nset edge.ping_interval 40s\n": "x.sim:2:5: " +
			"edge.pong_timeout 50s: must be less than edge.ping_interval (40s)",
		"scenario quick\nset edge.ping_interval 5s\n": "edge.pong_timeout 10s: " +
			"must be less than edge.ping_interval (5s)",
		"scenario odd\nset edge.ping_interval soon\nset edge.pingpong_timeout 3s\n": "x.sim:2:5: edge.ping_interval: ",
	} {
		got := sims(t, map[string]string{"x.sim": text}, "run", "x.sim")
		ok := strings.HasPrefix(want, "ok")
		if !strings.Contains(got.Stdout+got.Stderr, want) || ok != (got.Code == 0) {
			t.Errorf("exit %d, want %q:\n%s%s", got.Code, want, got.Stdout, got.Stderr)
		}
	}
}

// TestSimShrink verifies that shrinking keeps only the relevant fault and that the
// resulting scenario still fails.
func TestSimShrink(t *testing.T) {
	got := sims(t, map[string]string{"grim.sim": grim}, "shrink", "grim.sim", "--seed", "7", "-o", "small.sim")
	if got.Code != 0 {
		t.Fatalf("exit %d:\n%s", got.Code, got.Stderr)
	}
	text, err := os.ReadFile("small.sim")
	if err != nil {
		t.Fatal(err)
	}
	s, err := scenario.Parse("small.sim", text)
	if err != nil {
		t.Fatal(err)
	}
	if len(s.Steps) != 1 || s.Steps[0].Verb != "crash" || clientsIn(s) != 1 || s.Length > 70*time.Second {
		t.Errorf("got\n%s\nwant the crash only, one client, and no time after it", text)
	}
	if again := simsHere("run", "small.sim", "--seed", "7"); again.Code != 1 {
		t.Errorf("the small scenario: exit %d, want 1:\n%s", again.Code, again.Stdout)
	}
}

func TestSimFilesOfARun(t *testing.T) {
	got := sims(t, map[string]string{"grim.sim": grim}, "run", "grim.sim", "--trace", "trace.txt",
		"--freeze", "frozen.sim")
	trace, _ := os.ReadFile("trace.txt")
	frozen, _ := os.ReadFile("frozen.sim")
	if !strings.Contains(string(trace), "nil map") || !strings.Contains(string(frozen), "drop-clients c") {
		t.Errorf("exit %d, trace:\n%s\nfrozen:\n%s", got.Code, trace, frozen)
	}
}

func TestSimDiff(t *testing.T) {
	got := sims(t, map[string]string{"calm.sim": calm, "grim.sim": grim}, "run", "calm.sim",
		"--seeds", "5", "-o", "json")
	if got.Code != 0 {
		t.Fatalf("exit %d: %s", got.Code, got.Stderr)
	}
	if err := os.WriteFile("a.json", []byte(got.Stdout), 0o644); err != nil {
		t.Fatal(err)
	}
	if same := simsHere("diff", "a.json", "a.json"); same.Code != 0 {
		t.Errorf("a run and itself: exit %d:\n%s%s", same.Code, same.Stdout, same.Stderr)
	}
	if err := os.WriteFile("none.json", nil, 0o644); err != nil {
		t.Fatal(err)
	}
	none := simsHere("diff", "a.json", "none.json")
	if none.Code != 2 || !strings.Contains(none.Stderr, "nothing to compare") {
		t.Errorf("no runs: exit %d, want 2:\n%s", none.Code, none.Stderr)
	}
	if missing := simsHere("diff", "a.json", filepath.Join("no", "b.json")); missing.Code != 2 {
		t.Errorf("no file: exit %d, want 2", missing.Code)
	}
}

func TestSimLs(t *testing.T) {
	got := simsHere("ls")
	if got.Code != 0 || !strings.Contains(got.Stdout, "rolling-deploy") {
		t.Errorf("exit %d:\n%s%s", got.Code, got.Stdout, got.Stderr)
	}
	one := simsHere("ls", "roling-deploy")
	if one.Code != 2 || !strings.Contains(one.Stderr, `did you mean "rolling-deploy"?`) {
		t.Errorf("exit %d:\n%s", one.Code, one.Stderr)
	}
}
