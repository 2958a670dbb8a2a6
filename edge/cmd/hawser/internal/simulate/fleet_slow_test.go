//go:build slow

package simulate

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/sim/fleet"
)

func TestSimFleet(t *testing.T) {
	first := run(tiny...)
	if first.Code != command.ExitOK || !strings.HasPrefix(first.Stdout, "MODELLED") {
		t.Fatalf("exit %d:\n%s%s", first.Code, first.Stdout, first.Stderr)
	}
	if again := run(tiny...); again.Stdout != first.Stdout {
		t.Errorf("the second run differs: exit %d:\n%s%s", again.Code, again.Stdout, again.Stderr)
	}
}

// TestSimFleet_Seeds verifies that the command reports an interval unless it is given a
// seed, and that the JSON still contains the fields of a single run.
func TestSimFleet_Seeds(t *testing.T) {
	args := []string{
		"sim", "fleet", "--conns", "2k", "--nodes", "2", "--days", "0.05", "--cannot-move", "0.5",
		"--not-carried", "0.25", "-o", "json",
	}
	var many, one fleet.Report
	if err := json.Unmarshal([]byte(run(args...).Stdout), &many); err != nil {
		t.Fatal(err)
	}
	if many.Study == nil || len(many.Study.Runs) != fleet.DefaultSeeds || many.Opened == 0 {
		t.Errorf("got study %+v and %d connections, want %d runs and the first run's totals",
			many.Study, many.Opened, fleet.DefaultSeeds)
	}
	if k := many.Config.Clients.Kinds[1]; k.CannotMove != 0.5 || k.NotCarried != 0.25 {
		t.Errorf("got %+v, want the shares from the flags", k)
	}
	if err := json.Unmarshal([]byte(run(append(args, "--seed", "1")...).Stdout), &one); err != nil {
		t.Fatal(err)
	}
	if one.Study != nil || !strings.HasPrefix(one.Scope, "One sample") || one.Opened != many.Opened {
		t.Errorf("with --seed: got study %+v, scope %q and %d connections; want only the first run",
			one.Study, one.Scope, one.Opened)
	}
}

// TestSimFleet_Config verifies that the model uses the node configuration and that flags
// override it.
func TestSimFleet_Config(t *testing.T) {
	dir := t.TempDir()
	file, weights := filepath.Join(dir, "hawser.yml"), filepath.Join(dir, "weights")
	for name, text := range map[string]string{
		file: "auth: {allow_anonymous: true, resume_window: 90s}\nedge: {accept_rate: 123, ping_interval: 40s}\n" +
			"node: {drain_rate: 77}\n",
		weights: "# of the old machines\n50\n\n100\n",
	} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var r fleet.Report
	got := run(append(tiny, "--config", file, "--weights", weights, "--moves", "off", "-o", "json")...)
	if err := json.Unmarshal([]byte(got.Stdout), &r); err != nil {
		t.Fatalf("exit %d: %v: %s", got.Code, err, got.Stderr)
	}
	e := r.Config.Edge
	if e.AcceptRate != 123 || e.PingInterval.Seconds() != 40 || e.DrainRate != 77 || e.ResumeWindow.Seconds() != 90 {
		t.Errorf("got %+v, want what the file says", e)
	}
	if r.Config.Operations.Moves || len(r.Config.Weights) != 2 || r.Config.Weights[0] != 50 || r.Nodes[0].Weight != 50 {
		t.Errorf("got %+v and weights %v, want what the flags say", r.Config.Operations, r.Config.Weights)
	}
	got = run(append(tiny, "--config", file, "--accept-rate", "9", "-o", "json")...)
	if err := json.Unmarshal([]byte(got.Stdout), &r); err != nil || r.Config.Edge.AcceptRate != 9 {
		t.Errorf("accept rate %d (%v), want that of the flag", r.Config.Edge.AcceptRate, err)
	}
}
