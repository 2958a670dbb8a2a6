//go:build slow

package operate

import (
	"context"
	"encoding/json"
	"strings"
	"sync"
	"testing"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/commandtest"
)

// keepTicking lets the cluster's drains and role changes advance until the test ends.
func keepTicking(t *testing.T, f *commandtest.Cluster) {
	ctx, stop := context.WithCancel(t.Context())
	var ticking sync.WaitGroup
	ticking.Go(func() { f.TickUntil(ctx) })
	t.Cleanup(func() {
		stop()
		ticking.Wait()
	})
}

func TestClusterCore(t *testing.T) {
	f := hawser.Mesh(t, 6)
	wantOutput(t, f, "cluster core", command.ExitOK, "all nodes (full mesh)", "n6 active zone-n6 100 yes")
	wantOutput(t, f, "doctor", command.ExitOK, "no problems found", "advice: 6 nodes run NATS servers")
	wantOutput(t, f, "cluster restart --dry-run", command.ExitOK, "restart order: n2, n3, n4, n5, n6, n1")
	wantOutput(t, f, "node ls", command.ExitOK, "ZONE VERSION")
	wantOutput(t, f, "cluster core 4", command.ExitUsage, "must be 3 or 5")
	wantOutput(t, f, "cluster core n9", command.ExitFailed, "n9")
	wantOutput(t, f, "cluster core 3", command.ExitUsage, "--yes")
	wantOutput(t, f, "cluster core 3 --dry-run", command.ExitOK, "nothing was changed")
	if core := f.View().State.GetCore(); core != nil {
		t.Fatalf("got the core %v without a confirmation", core)
	}

	wantOutput(t, f, "cluster freeze", command.ExitOK, "ok")
	wantOutput(t, f, "cluster core n6 --yes --wait-limit=0", command.ExitOK,
		"is 6 instead of 3, and no role changes until the ring is unfrozen")
	wantOutput(t, f, "cluster core n6 --wait-limit=1ms", command.ExitFailed, "the change continues")
	wantOutput(t, f, "cluster unfreeze", command.ExitOK, "ok")
	keepTicking(t, f)
	wantOutput(t, f, "cluster core n6", command.ExitOK,
		"3 requested, including n6 client nodes 3 CORE NODE", "n6 active")
	wantOutput(t, f, "node ls", command.ExitOK, "ZONE ROLE CORE NODE VERSION", "zone-n5 client", "zone-n6 core")
	wantOutput(t, f, "node show n5", command.ExitOK, "role client")
	wantOutput(t, f, "cluster status", command.ExitOK, "core nodes 3 requested, including n6")
	wantOutput(t, f, "doctor", command.ExitOK,
		"advice: the Raft voters (n1, n2, n3) differ from the core nodes (n1, n2, n6)")
	wantOutput(t, f, "raft promote n6", command.ExitOK, "ok") // the fake has no autopilot
	wantOutput(t, f, "raft demote n3", command.ExitOK, "ok")
	if out := wantOutput(t, f, "doctor", command.ExitOK, "no problems found"); strings.Contains(out, "advice") {
		t.Errorf("got %q, want no advice", out)
	}

	var report coreReport
	r := f.Run("cluster", "core", "5", "-o", "json")
	err := json.Unmarshal([]byte(r.Stdout), &report)
	if err != nil || len(report.Nodes) != 5 || report.ClientNodes != 1 || report.Outcome == nil {
		t.Errorf("got %+v and %v, want a report of five core nodes", r, err)
	}
}
