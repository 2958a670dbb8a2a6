//go:build slow

package simulator

import (
	"math"
	"strings"
	"testing"
	"time"

	"hawser/sim/soak"
	"hawser/sim/testbed/subscriber"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestDisconnectSoak runs a short soak test on one node. An upgrade must neither close nor lose
// anything, a crash must close every connection, and no client may lose a publication silently.
func TestDisconnectSoak(t *testing.T) {
	t.Parallel()
	const each = 8
	cfg := soak.DefaultConfig()
	cfg.Program = harness.HawserBinary(t)
	cfg.Nodes = 1
	cfg.Clients = each * len(subscriber.Kinds)
	cfg.Rate = 10
	cfg.DropEvery = 0
	cfg.Length, cfg.Schedule = 8*time.Second, soak.Schedule{Upgrade: 8 * time.Second, Crash: 8 * time.Second}
	defer testkit.CountNodes(t, cfg.Nodes)()
	r, err := soak.Run(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	var report strings.Builder
	r.WriteText(&report)
	t.Log(report.String())
	if !r.OK() {
		t.Error("a publication was lost or repeated, or a client did not return")
	}
	if upgrade := r.Causes[0]; upgrade.Performed != 1 || upgrade.Undelivered != 0 {
		t.Errorf("got %+v, want one upgrade that delivers every message", upgrade)
	}
	crashes := r.Causes[3].Performed // 0 if the upgrade took the whole run on a busy machine
	for _, k := range r.Kinds {
		d := k.Disconnects
		if d[soak.Upgrade] != 0 || d[soak.Crash] != each*crashes || d[soak.Unexplained] != 0 || k.Received == 0 {
			t.Errorf("%s: got the disconnects %v and %d publications, want none by the upgrade and %d by the crash",
				k.Kind, d, k.Received, each*crashes)
		}
	}
}

// TestReportedFigures crashes one of three nodes. The cluster must report the disconnects and the rate that the clients
// measured. The clients share a process, whose delays on a busy machine are part of their times to reconnect, so
// those times need only be of the same order. The soak test's report compares them more closely.
func TestReportedFigures(t *testing.T) {
	cfg := soak.DefaultConfig()
	cfg.Program = harness.HawserBinary(t)
	cfg.Kinds = []subscriber.Kind{subscriber.SDKProto, subscriber.SDKJSON}
	cfg.Clients, cfg.Rate = 300, 0.2
	cfg.Length, cfg.Schedule = 50*time.Second, soak.Schedule{Crash: 50 * time.Second}
	defer testkit.CountNodes(t, cfg.Nodes)()
	r, err := soak.Run(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	var report strings.Builder
	r.WriteText(&report)
	t.Log(report.String())
	got := r.Reported
	if got == nil || r.Disconnects == 0 || got.Count != r.Disconnects || got.Reconnects != r.Disconnects {
		t.Fatalf("the cluster reports %+v, want %d disconnects and as many resumes", got, r.Disconnects)
	}
	if math.Abs(got.RatePercent-r.Rate) > r.Rate/10 {
		t.Errorf("the cluster reports a rate of %.1f%%, and the clients %.1f%%", got.RatePercent, r.Rate)
	}
	if want := float64(r.ResumeP99.Milliseconds()); got.ReconnectP99MS < want/3 || got.ReconnectP99MS > 3*want {
		t.Errorf("the cluster reports a p99 of %.0f ms, and the clients %.0f ms", got.ReconnectP99MS, want)
	}
}
