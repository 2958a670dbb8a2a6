//go:build slow

package bench

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"

	"hawser/tests/testkit"
)

// clusterArgs returns the arguments for a small cluster benchmark with minimal idle time.
func clusterArgs(more ...string) []string {
	return append([]string{"cluster", "--conns", "30", "--channels", "10", "--duration", "50ms", "--rest", "1ms"},
		more...)
}

func percent(v float64) bool { return v >= 0 && v <= 100 }

func TestCluster(t *testing.T) {
	t.Parallel()
	args := clusterArgs("--weights", "100,100,50")
	if testkit.Sampled() { // the remaining phases restart nodes but use the same clients
		args = append(args, "--phases", "connect,deliver")
	}
	r, err := runBench(t, args...)
	if err != nil {
		t.Fatal(err)
	}
	type figures map[string]func(float64) bool
	places := figures{
		"relayed_percent":            percent,
		"node_1_sessions_percent":    percent,
		"node_2_sessions_percent":    percent,
		"node_3_sessions_percent":    percent,
		"off_weight_percent":         known,
		"least_health_percent":       percent,
		"relayed_after_rest_percent": percent,
	}
	deliveries := figures{"deliveries_count": above, "duplicated_count": zero, "server_cpu_ns_per_delivery": known,
		"rss_bytes_per_connection": known, "descriptors_per_connection": known}
	back := figures{"back_p50_ms": above, "back_p99_ms": above, "back_last_ms": above}
	// Relayed clients may move while deliveries are being counted. These channels have no
	// history, so such clients may miss a message (see lateMessage). All other clients must
	// receive every message.
	lostInMoves := func(lost float64) bool {
		inMoves, found := r.Runs[1].value("lost_in_moves_count")
		return found && lost == inMoves
	}
	want := []struct {
		scenario string
		figures  []figures
	}{
		{"cluster connect",
			[]figures{places, {"connections_per_second": above, "server_cpu_us_per_connection": known}}},
		{"cluster deliver", []figures{deliveries, {"lost_count": lostInMoves}}},
		{"cluster reconnect", []figures{places, deliveries, {"lost_count": known}}}, // see lateMessage
		{"cluster drop", []figures{back, {"dropped_count": func(v float64) bool { return v == 30 }}}},
		{"cluster kill", []figures{places, back, {"cut_percent": above}}},
		{"cluster restart", []figures{places, {"cut_percent": percent, "moved_count": above}}},
	}
	if testkit.Sampled() {
		want = want[:2]
	}
	if len(r.Runs) != len(want) {
		t.Fatalf("got %d phases, want %d", len(r.Runs), len(want))
	}
	for i, w := range want {
		if r.Runs[i].Scenario != w.scenario || r.Runs[i].Target != "hawser" {
			t.Errorf("phase %d: got %s of %s, want %s", i, r.Runs[i].Scenario, r.Runs[i].Target, w.scenario)
		}
		for _, f := range w.figures {
			for name, ok := range f {
				wantValue(t, r.Runs[i], name, ok)
			}
		}
	}
}

// TestClusterInterrupted verifies that an interrupted comparison stops all its processes
// and prints the results collected so far.
func TestClusterInterrupted(t *testing.T) {
	startsMany(t)
	t.Parallel()
	l := new(launched)
	ctx, cancel := context.WithCancelCause(t.Context())
	defer cancel(nil)
	interrupted := errors.New("interrupted")
	var out bytes.Buffer
	command := newCommand(l.launch)
	command.SilenceUsage, command.SilenceErrors = true, true
	command.SetOut(&out)
	command.SetErr(when{"hawser accept: deliver", func() { cancel(interrupted) }})
	command.SetArgs(clusterArgs("--compare", "accept", "--phases", "deliver"))
	if err := command.ExecuteContext(ctx); !errors.Is(err, interrupted) {
		t.Errorf("got %v, want %v", err, interrupted)
	}
	if want := "hawser  hawser accept"; !strings.Contains(out.String(), want) {
		t.Errorf("got %q, want the columns %q", out.String(), want)
	}
	if len(l.commands) != 2*clusterNodes {
		t.Errorf("got %d processes, want %d", len(l.commands), 2*clusterNodes)
	}
	for _, c := range l.commands {
		if c.ProcessState == nil {
			t.Errorf("process %d of %q is left", c.Process.Pid, c.Args)
		}
	}
}

func TestClusterRefusals(t *testing.T) {
	for name, l := range map[string]struct {
		args []string
		want string
	}{
		"two clients":    {[]string{"--conns", "2"}, "--conns 2"},
		"no channels":    {[]string{"--channels", "0"}, "--channels"},
		"two weights":    {[]string{"--weights", "100,50"}, "--weights"},
		"weight 0":       {[]string{"--weights", "100,100,0"}, "--weights"},
		"no placement":   {[]string{"--placement", "nearest"}, "--placement"},
		"another server": {[]string{"--compare", "bare-gws"}, "--compare"},
		"no program":     {[]string{"--compare", "centrifugo"}, "go install"},
		"JSON": {[]string{"--compare", "centrifugo", "--centrifugo", "c", "--protocol", "json"},
			"must be proto"},
		"no rest":          {[]string{"--rest", "0s"}, "--rest"},
		"no phase":         {[]string{"--phases", "connect,soak"}, "soak"},
		"shared flags too": {[]string{"--payload", "1"}, "--payload"},
		"too many files":   {[]string{"--conns", "1000000"}, "the open file limit is"},
	} {
		var out bytes.Buffer
		command := newCommand(testProgram)
		command.SetOut(&out)
		command.SetErr(&out)
		command.SetArgs(append([]string{"cluster"}, l.args...))
		if err := command.ExecuteContext(t.Context()); err == nil || !strings.Contains(err.Error(), l.want) {
			t.Errorf("%s: got %v, want %q", name, err, l.want)
		}
	}
}
