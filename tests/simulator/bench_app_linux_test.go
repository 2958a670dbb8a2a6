//go:build slow

package simulator

import (
	"encoding/json"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"testing"

	"hawser/sim/bench"
	"hawser/sim/testbed"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

func TestBenchApp(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	checkBenchApp(t, []string{"hawser"}, "--cpu-profiles="+dir)
	if profiles, _ := filepath.Glob(filepath.Join(dir, "*.pprof")); len(profiles) != 6 {
		t.Errorf("got the profiles %v, want two for each of three nodes", profiles)
	}
}

func TestBenchAppOnCentrifugo(t *testing.T) {
	centrifugo := os.Getenv("HAWSER_BENCH_CENTRIFUGO")
	redis, err := exec.LookPath("redis-server")
	if centrifugo == "" || err != nil {
		t.Skip("set HAWSER_BENCH_CENTRIFUGO to the path of Centrifugo, and install redis-server")
	}
	t.Parallel()
	checkBenchApp(t, []string{"centrifugo", "centrifugo-durable"},
		"--centrifugo="+centrifugo, "--redis="+redis, "--durable-redis")
}

// checkBenchApp runs "hawser bench app" with a few clients, and checks the results of the given products.
func checkBenchApp(t *testing.T, products []string, flags ...string) {
	t.Helper()
	args := []string{"bench", "app", "--conns=60", "--room-size=10", "--publish-rate=50", "--room-rate=10",
		"--duration=2s", "--after-crash=3s", "--fill=2MiB", "--core-memory=512MiB", "--output=json",
		"--idle=1s", "--sweep=20,1000000", "--saturate", "--step=1s"}
	command := exec.CommandContext(t.Context(), harness.HawserBinary(t), append(args, flags...)...)
	defer testkit.CountNodes(t, 3)()
	progress := testbed.NewTail(nil)
	command.Stderr = progress
	testbed.Tie(command)
	output, err := command.Output()
	var report bench.Report
	if err == nil {
		err = json.Unmarshal(output, &report)
	}
	if err != nil {
		t.Fatalf("%v\n%s", err, progress)
	}
	values := map[string]float64{}
	for _, run := range report.Runs {
		for _, v := range run.Values {
			values[path.Join(run.Target, run.Scenario, run.Case, v.Name)] = v.Value
		}
	}
	if values["bare-stream/app saturation/publications_per_second"] <= 0 {
		t.Errorf("the bare stream has stored nothing\n%s", progress)
	}
	for name, wantPositive := range map[string]bool{
		"app fill/stored_megabytes":                 true,
		"app connect/server_cpu_us_per_connection":  true,
		"app connect/presence_events_count":         true,
		"app empty/server_cpu_percent":              true,
		"app idle/server_cpu_percent":               true,
		"app steady/memory_megabytes":               true,
		"app sweep/20/personal_p99_ms":              true,
		"app saturation/publications_per_second":    true,
		"app total/personal_max_ms":                 true,
		"app total/personal_unconfirmed_count":      false,
		"app total/personal_lost_or_repeated_count": false,
		"app steady/rss_megabytes":                  true,
		"app steady/server_cpu_percent":             true,
		"app steady/personal_p50_ms":                true,
		"app steady/room_p50_ms":                    true,
		"app steady/lost_count":                     false,
		"app steady/duplicated_count":               false,
		"app reconnect/dropped_count":               true,
		"app reconnect/back_p99_ms":                 true,
		"app crash/cut_percent":                     true,
		"app crash/back_p99_ms":                     true,
		"app crash/member_list_max_ms":              true,
		"app crash/personal_max_ms":                 true,
		"app crash/personal_lost_or_repeated_count": false,
	} {
		for _, product := range products {
			if got, ok := values[product+"/"+name]; !ok || (got > 0) != wantPositive {
				t.Errorf("%s: %s: got %v (reported: %v), want a positive value: %v\n%s",
					product, name, got, ok, wantPositive, progress)
			}
		}
	}
}
