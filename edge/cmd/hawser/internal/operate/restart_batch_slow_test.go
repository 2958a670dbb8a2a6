//go:build slow

package operate

import (
	"strings"
	"testing"

	"hawser/cluster/admin/checkup"
	"hawser/cluster/health"
	"hawser/edge/cmd/hawser/internal/command"
	clusterv1 "hawser/proto/cluster/v1"
)

func TestRestartInBatches(t *testing.T) {
	f := hawser.Mesh(t, 6)
	keepTicking(t, f)
	wantOutput(t, f, "cluster core 3 --yes", command.ExitOK, "client nodes 3")
	wantOutput(t, f, "cluster restart --batch=-1", command.ExitUsage, "must not be negative")

	f.FailUpgrade("n5", "cannot listen")
	wantOutput(t, f, "cluster restart --upgrade --batch=2", command.ExitFailed,
		"restart order: n2, n3, n4 + n5, n6, n1", "n3 upgraded",
		"stopped at n4, n5: n5: the upgrade failed",
		"to continue: hawser cluster restart --upgrade --batch 2 n4 n5 n6 n1")
	f.RefuseUpgrade("n5", nil)
	wantOutput(t, f, "cluster restart --upgrade --batch=2 n4 n5 n6 n1", command.ExitOK, "n4 upgraded", "n5 upgraded",
		"n1 upgraded", "done")

	// A restart that was interrupted during the drain can be resumed.
	wantOutput(t, f, "node drain n4", command.ExitOK, "ok")
	wantOutput(t, f, "node drain n5", command.ExitOK, "ok")
	out := wantOutput(t, f, "cluster restart --batch=2 n4 n5", command.ExitOK, "n4 is empty", "n5 is empty",
		"n4 restarted", "n5 restarted", "done")
	if strings.Index(out, "n4 restarted") < strings.Index(out, "n5 is empty") {
		t.Errorf("got %q, want both nodes to drain before either restarts", out)
	}
	for id, want := range map[string]uint64{"n4": 2, "n5": 2, "n6": 1} {
		if got := f.View().Node(id).GetIncarnation(); got != want {
			t.Errorf("%s: got incarnation %d, want %d", id, got, want)
		}
	}

	f.URLs = f.URLs[3:4]
	wantOutput(t, f, "cluster restart --batch=2 --dry-run", command.ExitOK, "restart order: n2, n3, n4, n5 + n6, n1")
}

// Neither a client node that was shut down nor a core node on probation is a fault.
func TestRestartIgnoresAdvice(t *testing.T) {
	f := hawser.Mesh(t, 5)
	keepTicking(t, f)
	wantOutput(t, f, "cluster core 3 --yes", command.ExitOK, "client nodes 2")
	shutDown := func(id string) {
		f.Apply(&clusterv1.Command{Body: &clusterv1.Command_SetNodeState{SetNodeState: &clusterv1.SetNodeState{
			Id: id, Incarnation: f.View().Node(id).GetIncarnation(), State: clusterv1.NodeState_NODE_STATE_LEFT,
		}}})
	}
	shutDown("n5")
	f.SetTroubles("n1", &clusterv1.Trouble{What: checkup.DescribeSlowCore(health.SlowCore{Node: "n2"}), Runbook: checkup.SlowCoreRunbook})
	wantOutput(t, f, "cluster restart --upgrade", command.ExitOK, "n5 is skipped", "restart order: n2, n3, n4, n1", "done")
	wantOutput(t, f, "cluster restart n5", command.ExitFailed, "none of these nodes is running")
	shutDown("n3")
	wantOutput(t, f, "cluster restart --upgrade", command.ExitFailed, "n3: the node has stopped")
}
