//go:build slow

package bench

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"hawser/sim/bench/server"
	"hawser/tests/testkit"
)

// runBench runs the command with -o json and returns its report.
func runBench(t *testing.T, args ...string) (*Report, error) {
	t.Helper()
	var out, progress bytes.Buffer
	command := newCommand(testProgram)
	command.SilenceUsage, command.SilenceErrors = true, true
	command.SetOut(&out)
	command.SetErr(&progress)
	command.SetArgs(append(args, "-o", "json"))
	err := command.ExecuteContext(t.Context())
	report := new(Report)
	if out.Len() > 0 {
		if err := json.Unmarshal(out.Bytes(), report); err != nil {
			t.Fatalf("output %q: %v", out.String(), err)
		}
	}
	return report, err
}

// spawned starts a node for a test to measure.
func spawned(t *testing.T) *server.Process {
	t.Helper()
	c, err := server.StartHawser(t.Context(), testProgram)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Stop)
	return c
}

func urls(c *server.Process) []string {
	return []string{
		"--url", "ws://" + c.Addrs.Edge + "/ws/demo", "--nats", c.Addrs.NATS, "--admin", "http://" + c.Addrs.Admin,
	}
}

// wantValue checks that the named measurement exists and satisfies the ok predicate.
func wantValue(t *testing.T, r Run, name string, ok func(float64) bool) {
	t.Helper()
	if v, found := r.value(name); !found || !ok(v) {
		t.Errorf("%s %s %s: %s is %v, found: %v", r.Target, r.Scenario, r.Case, name, v, found)
	}
}

func zero(v float64) bool  { return v == 0 }
func above(v float64) bool { return v > 0 }

// startsMany skips a test in a sampled run (see testkit.Sampled). It is for tests that
// differ from others mainly by starting many processes. If the test binary uses the race
// detector, so does each of those processes.
func startsMany(t *testing.T) {
	t.Helper()
	if testkit.Sampled() {
		t.Skip("starts many processes")
	}
}

func TestSpawnedAgainstBareServer(t *testing.T) {
	startsMany(t)
	t.Parallel()
	r, err := runBench(t, "fanout", "--spawn", "--compare", "bare-gws", "--conns", "50",
		"--duration", "100ms", "--bursts", "1,16")
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, run := range r.Runs {
		got = append(got, run.Target+" "+run.Case)
		messages, _ := run.value("messages_count")
		wantValue(t, run, "deliveries_count", func(v float64) bool { return v == messages*50 && v > 0 })
		for _, name := range []string{"lost_count", "duplicated_count", "reordered_count", "failed_count"} {
			wantValue(t, run, name, zero)
		}
	}
	want := []string{"hawser burst 1", "hawser burst 16", "bare gws burst 1", "bare gws burst 16"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestBareServersInAllScenarios(t *testing.T) {
	t.Parallel()
	t.Run("bare-gws", func(t *testing.T) { allScenarios(t, "bare-gws") })
	if pollOffered {
		t.Run("bare-epoll", func(t *testing.T) { allScenarios(t, "bare-epoll") })
	}
}

func allScenarios(t *testing.T, name string) {
	c, err := server.StartBare(t.Context(), testProgram, name)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Stop)
	r, err := runBench(t,
		append([]string{"all", "--conns", "20", "--duration", "50ms", "--bursts", "4"}, urls(c)...)...)
	if err != nil {
		t.Fatal(err)
	}
	figures := map[string]string{"connect": "connections_per_second", "idle": "user_bytes_per_connection",
		"fanout": "deliveries_count", "echo": "echoes_per_second"}
	for _, run := range r.Runs {
		if name := figures[run.Scenario]; name != "user_bytes_per_connection" {
			wantValue(t, run, name, above)
		} else {
			// With only 20 connections, noise can make the value negative.
			wantValue(t, run, name, func(float64) bool { return true })
		}
		delete(figures, run.Scenario)
	}
	if len(figures) > 0 {
		t.Errorf("no run of %v", figures)
	}
}

func TestStorm(t *testing.T) {
	t.Parallel()
	r, err := runBench(t, append([]string{"storm", "--conns", "20", "--duration", "50ms"}, urls(spawned(t))...)...)
	if err != nil || len(r.Runs) != 2 {
		t.Fatalf("got %+v, %v; want a run before the storm and one during it", r, err)
	}
	for _, run := range r.Runs {
		wantValue(t, run, "delivery_p99_ms", above)
		wantValue(t, run, "lost_count", zero)
	}
	wantValue(t, r.Runs[1], "connections_per_second", above)
}

func TestAgainstARunningServer(t *testing.T) {
	t.Parallel()
	c := spawned(t)
	for name, args := range map[string][]string{
		"poll":                {"fanout", "--engine", "auto"},
		"goroutines":          {"all", "--engine", "goroutine"},
		"JSON":                {"echo", "--protocol", "json"},
		"WebSocket publisher": {"fanout", "--nats", ""},
		"JSON publisher":      {"fanout", "--nats", "", "--protocol", "json"},
		"goroutine echo":      {"echo", "--engine", "goroutine", "--protocol", "json"},
		"open loop":           {"echo", "--rate", "500"},
		"open loop, one peer": {"echo", "--rate", "500", "--conns", "1"},
		"paced":               {"connect", "--rate", "500"},
		"small window":        {"connect", "--window", "1"},
		"large messages":      {"fanout", "--payload", "40000", "--bursts", "4"},
		"no meter":            {"fanout", "--admin", ""},
	} {
		t.Run(name, func(t *testing.T) {
			full := append(append([]string{args[0]}, urls(c)...), "--conns", "20",
				"--duration", "50ms", "--bursts", "1,8")
			r, err := runBench(t, append(full, args[1:]...)...)
			if err != nil {
				t.Fatal(err)
			}
			for _, run := range r.Runs {
				for _, figure := range []string{
					"lost_count", "duplicated_count", "reordered_count", "failed_count", "refused_count",
				} {
					if v, ok := run.value(figure); ok && v != 0 {
						t.Errorf("%s %s: %s is %v", run.Scenario, run.Case, figure, v)
					}
				}
			}
			if name == "no meter" && len(r.Notes) != 1 {
				t.Errorf("notes: got %q, want one about the missing figures", r.Notes)
			}
		})
	}
}

func TestRefusals(t *testing.T) {
	t.Parallel()
	c := spawned(t)
	refusing := testkit.RefusingAddress(t)
	_, port, err := net.SplitHostPort(c.Addrs.Edge)
	if err != nil {
		t.Fatal(err)
	}
	for name, l := range map[string]struct {
		args []string // appended after the node's addresses
		want string
	}{
		"nobody there": {[]string{"connect", "--url", "ws://" + refusing + "/ws/demo", "--admin", ""},
			"connection refused"},
		"not a tenant": {[]string{"connect", "--url", "ws://" + c.Addrs.Edge + "/ws/a.b"}, "tenant"},
		"bad token":    {[]string{"connect", "--token", "forged"}, errNoneJoined.Error()},
		// 0.0.0.0 reaches the same local node.
		"not on loopback":   {[]string{"connect", "--url", "ws://0.0.0.0:" + port + "/ws/demo"}, "--i-own-this-target"},
		"no admin there":    {[]string{"idle", "--admin", "http://" + refusing}, "connection refused"},
		"no memory figures": {[]string{"idle", "--admin", ""}, "--admin or --pid"},
		"no NATS there":     {[]string{"fanout", "--nats", "nats://" + refusing}, "connect publisher"},
		"bad flag":          {[]string{"echo", "--conns", "0"}, "--conns"},
		"no servers":        {[]string{"crowd", "--servers", "0"}, "--servers"},
		"crowd of others":   {[]string{"crowd", "--compare", "bare-gws"}, "--compare"},
		"unknown scenario":  {[]string{"soak"}, "unknown command"},
	} {
		args := append(append([]string{l.args[0], "--conns", "5"}, urls(c)...), l.args[1:]...)
		if _, err := runBench(t, args...); err == nil || !strings.Contains(err.Error(), l.want) {
			t.Errorf("%s: got %v, want %q", name, err, l.want)
		}
	}
}

func TestInterrupted(t *testing.T) {
	t.Parallel()
	c := spawned(t)
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	command := newCommand(testProgram)
	command.SetOut(new(bytes.Buffer))
	command.SetErr(new(bytes.Buffer))
	command.SetArgs(append([]string{"fanout", "--conns", "5", "--duration", "10m"}, urls(c)...))
	if err := command.ExecuteContext(ctx); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v", err)
	}
}

// TestServerGoesAway verifies that the benchmark reports an error instead of hanging if the
// server exits under load.
func TestServerGoesAway(t *testing.T) {
	t.Parallel()
	c := spawned(t)
	target, err := childTarget(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	o := goodOptions()
	s, err := newSwarm(target.swarmConfig(o))
	if err != nil {
		t.Fatal(err)
	}
	defer s.close()
	if _, err := s.join(t.Context(), 10, sameChannel(fanoutChannel)); err != nil {
		t.Fatal(err)
	}
	f := &fanout{target: target, options: o, swarm: s, publisher: discard{}, payload: newStampedPayload(64)}
	complete, err := f.runRound(t.Context(), 1)
	if err != nil || complete {
		t.Errorf("nothing published: got %v, %v, want incomplete after %v", complete, err, o.tolerance)
	}
	if got := s.lostCount(f.number); got != 10 {
		t.Errorf("got %d lost, want 10", got)
	}
	c.Stop()
	for s.takeCounts().ready > 0 {
		if err := pause(t.Context(), time.Millisecond); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := f.runRound(t.Context(), 1); err == nil {
		t.Error("round without a server: no error")
	}
}

// discard is a publisher that drops all messages.
type discard struct{}

func (discard) publish([]byte) error        { return nil }
func (discard) flush(context.Context) error { return nil }
func (discard) close()                      {}
