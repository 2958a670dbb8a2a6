package operate

import (
	"strings"
	"testing"

	"hawser/cluster/admin/api"
	"hawser/edge/cmd/hawser/internal/command"
	clusterv1 "hawser/proto/cluster/v1"
)

// TestClusterUpgrade verifies that --upgrade keeps the incarnations and needs no drain, and
// that it stops for a refused binary, a rollback or another node's problem.
func TestClusterUpgrade(t *testing.T) {
	f := hawser.Cluster(t, nil)
	upgrade := func(code int, want string) {
		t.Helper()
		r := f.Run("cluster", "restart", "--upgrade", "n1", "n2")
		text := r.Stdout + r.Stderr
		if r.Code != code || !strings.Contains(text, want) || strings.Contains(text, "drain") ||
			strings.Contains(text, "rebalanc") {
			t.Errorf("got %+v, want exit code %d and %q without a drain", r, code, want)
		}
	}
	if r := f.Run("cluster", "restart", "--upgrade", "--dry-run", "n1", "n2"); r.Code != command.ExitOK ||
		strings.Count(r.Stdout, " can be upgraded in place: test → newer\n") != 2 {
		t.Errorf("got %+v, want the versions of both nodes", r)
	}
	f.RefuseUpgrade("n1", api.Errorf(api.ReasonRefused, "unknown key edge.colour"))
	upgrade(command.ExitFailed, "n1 cannot be upgraded: refused: unknown key edge.colour")
	if got := f.View().Node("n2").GetProgram(); got != "test" {
		t.Errorf("n2 runs %q although n1 failed its check", got)
	}
	f.FailUpgrade("n1", "cannot listen")
	upgrade(command.ExitFailed,
		"the old binary is still serving: cannot listen\nhawser: to continue: hawser cluster restart --upgrade n1")
	f.RefuseUpgrade("n1", nil)
	f.SetTroubles("n3", &clusterv1.Trouble{What: "its disk is full", Runbook: "a-node-is-not-ready"})
	upgrade(command.ExitFailed, "n3: its disk is full")
	f.SetTroubles("n3")
	upgrade(command.ExitOK, "test → newer; paused for 0 ms; connections: 1000 kept open, 0 moved, 0 closed\ndone\n"+
		"hawser: warning: nodes run different versions: newer on n1, n2; test on n3")
	for _, id := range []string{"n1", "n2"} {
		if n := f.View().Node(id); n.GetIncarnation() != 1 || n.GetProgram() != "newer" {
			t.Errorf("got %v, want the newer version in the first incarnation", n)
		}
	}
}

// TestPauseIsShown verifies that the status commands show a paused node.
func TestPauseIsShown(t *testing.T) {
	f := hawser.Cluster(t, nil)
	for _, paused := range []bool{true, false} {
		f.SetPaused("n2", paused)
		for _, args := range [][]string{{"cluster", "status"}, {"node", "ls"}, {"node", "show", "n2"}} {
			if r := f.Run(args...); strings.Contains(r.Stdout, "paused") != paused {
				t.Errorf("%v with paused=%v: got %+v", args, paused, r)
			}
		}
	}
}
