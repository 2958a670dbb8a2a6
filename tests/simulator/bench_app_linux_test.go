//go:build slow

package simulator

import (
	"encoding/json"
	"os"
	"os/exec"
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
	checkBenchApp(t, "hawser", "--cpu-profiles="+dir)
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
	checkBenchApp(t, "centrifugo", "--centrifugo="+centrifugo, "--redis="+redis)
}

// checkBenchApp runs "hawser bench app" with a few clients, and checks the results of one product.
func checkBenchApp(t *testing.T, product string, flags ...string) {
	t.Helper()
	args := []string{"bench", "app", "--conns=60", "--room-size=10", "--publish-rate=50", "--room-rate=10",
		"--duration=2s", "--after-crash=3s", "--fill=20MiB", "--core-memory=512MiB", "--output=json"}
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
			if run.Target == product {
				values[run.Scenario+"/"+v.Name] = v.Value
			}
		}
	}
	for name, wantPositive := range map[string]bool{
		"app fill/stored_megabytes":                 true,
		"app connect/server_cpu_us_per_connection":  true,
		"app connect/presence_events_count":         true,
		"app steady/rss_megabytes":                  true,
		"app steady/server_cpu_percent":             true,
		"app steady/personal_p50_ms":                true,
		"app steady/room_p50_ms":                    true,
		"app steady/lost_count":                     false,
		"app steady/duplicated_count":               false,
		"app crash/cut_percent":                     true,
		"app crash/back_p99_ms":                     true,
		"app crash/member_list_max_ms":              true,
		"app crash/personal_max_ms":                 true,
		"app crash/personal_lost_or_repeated_count": false,
	} {
		if got, ok := values[name]; !ok || (got > 0) != wantPositive {
			t.Errorf("%s: got %v (reported: %v), want a positive value: %v\n%s", name, got, ok, wantPositive, progress)
		}
	}
}
