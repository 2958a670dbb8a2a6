//go:build slow

package stack

import (
	"bytes"
	"os"
	"os/exec"
	"testing"
	"time"

	"hawser/sim/report"
	"hawser/tests/testkit"
)

// brief is a one-minute scenario that exercises every cluster component. It is used with
// the race detector.
const brief = `scenario brief
tier S1
nodes 3
clients 10 channels=3 each=2 history publish=4/m state=1 update=6/m
app rate=1/s channels=history answers=4/m
at 5s cut leader <-> others nats for 10s
at 20s deploy n2
length 35s
settle 25s
`

// TestScenarios runs a few built-in scenarios that cover the most components. Use hawser
// sim to run all of them with many seeds.
func TestScenarios(t *testing.T) {
	if testkit.Sampled() {
		play(t, brief)
		return
	}
	for _, name := range []string{"leader-isolated", "rolling-deploy", "same-name-again", "two-nodes-one-id"} {
		t.Run(name, func(t *testing.T) { play(t, name) })
	}
}

// TestRegions runs a small version of the built-in region scenarios. The sim step of CI runs
// region-partition and region-loss in full.
//
// The last client fails over to a node that has no subscriber of its channel.
func TestRegions(t *testing.T) {
	play(t, `scenario two-sites
proves I2 I4 I22 I23 L9
region east nodes=1
region west nodes=1
link east <-> west latency=40ms
clients 4 channels=1 history keep=5 home=east publish=6/m
clients 1 channels=1 history home=west region=west
app rate=2/s
at 5s partition west for 20s
at 35s lose-region west for 65s
length 101s
settle 50s
budget gaps >= 2
`)
}

// play runs a scenario in a separate process and fails the test if any check fails. The
// scenario is given by name or as source text.
func play(t *testing.T, scenario string) *report.Result {
	t.Helper()
	if testkit.Sampled() && scenario != brief {
		t.Skip("runs the same code as the scenario that TestScenarios has for the race detector")
	}
	child := exec.CommandContext(t.Context(), os.Args[0])
	child.Env = append(os.Environ(), playVariable+"="+scenario, "GOMAXPROCS=1")
	var complaint bytes.Buffer
	child.Stderr = &complaint
	out, err := child.Output()
	if err != nil {
		t.Fatalf("%v: %s", err, complaint.Bytes())
	}
	r, err := report.ReadJSON(bytes.NewReader(out))
	if err != nil {
		t.Fatal(err)
	}
	if broken, missed := r.Verdict(); broken || missed || r.Void != "" {
		var text bytes.Buffer
		if err := r.WriteText(&text); err != nil {
			t.Fatal(err)
		}
		t.Errorf("want nothing broken and no budget missed:\n%s", text.Bytes())
	}
	return r
}

// TestBatch verifies that the nodes in a deploy batch restart together.
func TestBatch(t *testing.T) {
	r := play(t, `scenario batches
tier S1
nodes 5
clients 10 channels=2 history
app rate=1/s channels=history
at 10s deploy n1 n2 n3 n4 batch=2
length 90s
settle 30s
`)
	if most := stoppedAtOnce(r); most != 2 {
		t.Errorf("%d nodes stopped at a time, want 2", most)
	}
}

// TestLateMoves verifies that a move is recorded even if the old node closes the connection
// before the new node has accepted the client.
func TestLateMoves(t *testing.T) {
	r := play(t, `scenario late-moves
tier S1
nodes 3
clients 20 channels=4 each=2 history
app rate=4/s channels=history
link client* latency=400ms
set cluster.move_within 1s
at 10s drain n1 for 45s
length 70s
settle 30s
`)
	if moves := r.Figures["moves"]; moves == 0 {
		t.Error("nobody was seen to move from a node that drained")
	}
}

// TestClonedMachine verifies that the older of two processes with the same node ID exits.
// Clients keep reconnecting during the test, so the older process first detects the
// conflict when it finds its journal records closed.
func TestClonedMachine(t *testing.T) {
	r := play(t, `scenario cloned-machine
tier S1
nodes 4
clients 20 channels=2 history
app rate=1/s channels=history
at 10s twin n4 for 30s
at 10s every 500ms drop-clients 2
length 50s
settle 30s
`)
	for _, s := range r.Timeline.Spans {
		if s.Row == "n4" && s.To > time.Minute {
			t.Errorf("the first process ran until %s, long after the second began", s.To)
		}
	}
}

// stoppedAtOnce returns the largest number of nodes that were not ready at the same time,
// ignoring cluster startup.
func stoppedAtOnce(r *report.Result) (most int) {
	var red []report.Span
	for _, s := range r.Timeline.Spans {
		if !s.Fault && s.State == "red" && s.From > 10*time.Second {
			red = append(red, s)
		}
	}
	for _, one := range red {
		n := 0
		for _, s := range red {
			endsLater := one.From < s.To || s.To < 0
			if s.From <= one.From && endsLater {
				n++
			}
		}
		most = max(most, n)
	}
	return most
}
