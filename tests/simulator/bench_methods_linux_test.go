//go:build slow

package simulator

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	appapi "hawser/edge/backend/api"
	"hawser/sim/bench"
	"hawser/sim/testbed"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestBenchMethods verifies that every row of the benchmark works through every caller.
func TestBenchMethods(t *testing.T) {
	for _, program := range []string{"node", "python3"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("install %s", program)
		}
	}
	t.Parallel()
	measured := runBenchMethods(t)
	for _, via := range []string{"http", "nats", "go", "javascript", "python"} {
		for _, method := range appapi.Methods() {
			if n := measured[via+" "+method]; n < 2 {
				t.Errorf("got %d results for %s through %s, want at least 2", n, method, via)
			}
		}
	}
}

func TestBenchMethodsOnCentrifugo(t *testing.T) {
	centrifugo := os.Getenv("HAWSER_BENCH_CENTRIFUGO")
	if _, err := exec.LookPath("redis-server"); centrifugo == "" || err != nil {
		t.Skip("set HAWSER_BENCH_CENTRIFUGO to the path of Centrifugo, and install redis-server")
	}
	t.Parallel()
	measured := runBenchMethods(t, "--via=", "--centrifugo="+centrifugo)
	if measured["centrifugo presence"] != 2 || measured["centrifugo send"] != 0 {
		t.Errorf("got %v, want results for presence and none for send", measured)
	}
}

// runBenchMethods counts the results of "hawser bench methods" by caller and method.
func runBenchMethods(t *testing.T, flags ...string) map[string]int {
	t.Helper()
	sdk, err := filepath.Abs("../../edge/client/python")
	if err != nil {
		t.Fatal(err)
	}
	args := append([]string{"bench", "methods", "--calls=1", "--output=json"}, flags...)
	command := exec.CommandContext(t.Context(), harness.HawserBinary(t), args...)
	defer testkit.CountNodes(t, 3)()
	progress := testbed.NewTail(nil)
	command.Env, command.Stderr = append(testbed.Environ(), "PYTHONPATH="+sdk), progress
	testbed.Tie(command)
	output, err := command.Output()
	var report bench.Report
	if err == nil {
		err = json.Unmarshal(output, &report)
	}
	if err != nil {
		t.Fatalf("%v\n%s", err, progress)
	}
	measured := map[string]int{}
	for _, run := range report.Runs {
		measured[run.Target+" "+run.Scenario]++
	}
	return measured
}
