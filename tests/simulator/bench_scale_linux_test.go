//go:build slow

package simulator

import (
	"encoding/json"
	"os/exec"
	"testing"

	"hawser/sim/bench"
	"hawser/sim/testbed"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestBenchScale runs "hawser bench scale" with three core nodes, two other nodes and two workers. It leaves
// out the upgrade, because "hawser cluster restart" monitors the replicas for 35 seconds after each core node.
func TestBenchScale(t *testing.T) {
	t.Parallel()
	command := exec.CommandContext(t.Context(), harness.HawserBinary(t), "bench", "scale",
		"--nodes=5",
		"--conns=60",
		"--worker-conns=30",
		"--channels=2",
		"--fill=2MiB",
		"--core-memory=512MiB",
		"--room-size=10",
		"--publish-rate=20",
		"--duration=1s",
		"--phases=costs,kill-node,kill-core,store",
		"--timeout=5m",
		"--output=json",
	)
	defer testkit.CountNodes(t, 5)()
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
			values[run.Case+"/"+v.Name] = v.Value
		}
	}
	for _, name := range []string{
		"/non_core_nodes_count",
		"/stored_megabytes",
		"/connections_per_second",
		"core/heap_megabytes",
		"spare/cluster_channels_count",
		"steady/deliveries_count",
		"steady/core_nodes_cpu_percent",
		"steady/client_nodes_cpu_percent",
		"steady/workers_cpu_percent",
		"kill node/disconnected_count",
		"restart node/ready_seconds",
		"kill core/disconnected_count",
		"kill core/delay_max_seconds",
		"restart core/ready_seconds",
		"/publications_per_second",
	} {
		if values[name] <= 0 {
			t.Errorf("%s is %v, want a positive value\n%s", name, values[name], progress)
		}
	}
	for _, name := range []string{
		"direct message/cpu_us",
		"publish/needless_copies_count",
		"subscribe with stored history/cpu_us",
		"kill core/evacuations_count",
		"kill core/weight_changes_count",
		"kill core/ended_epochs_count",
		"kill core/idle_cpu_percent",
		"kill core/history_lookups_count",
		"kill core/failed_stream_reads_count",
	} {
		if _, ok := values[name]; !ok {
			t.Errorf("the report lacks %s: %v", name, values)
		}
	}
}
