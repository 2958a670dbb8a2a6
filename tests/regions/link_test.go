//go:build slow

package regions

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"hawser/cluster/admin/api"
	"hawser/edge/client"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

func wantText(t *testing.T, got string, wants ...string) {
	t.Helper()
	for _, want := range wants {
		if !strings.Contains(got, want) {
			t.Errorf("the output lacks %q:\n%s", want, got)
		}
	}
}

// TestLinkLifecycle follows a hub and an edge site through a partition, restarts and an unlink.
func TestLinkLifecycle(t *testing.T) {
	t.Parallel()
	p := startPair(t, setup{RoundTrip: 20 * time.Millisecond})
	hub, site := p.East.Nodes[0], p.West.Nodes[0]
	local := harness.SubscribeSDK(t, harness.DialSDK(t, site.Process, client.Config{}), "fire.room")
	testkit.Eventually(t, "the hub has the site's summary", func() bool {
		s := p.East.view(hub, "west").Summary
		return s != nil && s.Connections == 1 && s.ActiveNodes == 1
	})
	wantText(t, p.East.run(0, "region", "ls"), "this region", "west", " up ", "1 of 1")
	wantText(t, p.West.run(1, "region", "invite"), "region.listen")
	again := p.East.invite()
	wantText(t, p.West.run(1, again...), "already linked to a region named east")
	audit, err := os.ReadFile(filepath.Join(site.Dir, "audit.jsonl"))
	if err != nil || !strings.Contains(string(audit), "linkRegion") || strings.Contains(string(audit), "hwr_") {
		t.Errorf("the audit log must record the link without its token: %v\n%s", err, audit)
	}

	harness.PublishFire(t, harness.ConnectApp(t, hub.NATS), "fire.room", []byte(`"from the hub"`))
	p.cut()
	testkit.Eventually(t, "the hub reports the link", func() bool {
		s := p.East.view(hub, "east").Summary
		return s != nil && strings.Contains(strings.Join(findings(s), "\n"), "the link to region west is down")
	})
	wantText(t, p.East.run(1, "doctor"), "a-region-link-is-down", "down since", "DATA AGE")
	age := p.East.view(hub, "west").AgeMS
	if age < 10_000 || !hub.Ready() || !site.Ready() || hub.Metric(`hawser_region_link_up{region="west"}`) != 0 {
		t.Errorf("in a partition: data age %d ms, hub ready %v, site ready %v", age, hub.Ready(), site.Ready())
	}
	harness.PublishFire(t, harness.ConnectApp(t, site.NATS), "fire.room", []byte(`"from the site"`))
	local.Want(t, []byte(`"from the site"`))
	if runtime.GOOS == "linux" {
		t.Log(p.West.run(0, "node", "upgrade"))
	}
	p.West.Crash(site)
	p.West.Start(site) // while the link is down
	testkit.Eventually(t, "the site is ready without its link", site.Ready)
	p.heal()

	if runtime.GOOS == "linux" {
		p.East.run(0, "node", "upgrade")
		p.awaitUp()
	}

	p.East.run(0, "region", "unlink", "west")
	testkit.Eventually(t, "the site learns why its link is down", func() bool {
		l := p.West.view(site, "east").Link
		return l != nil && l.State == api.LinkDown && strings.Contains(l.Cause, "region east has removed it")
	})
	p.West.run(0, "region", "unlink", "east")
	p.West.run(0, again...)
	p.awaitUp()
}

func findings(s *api.RegionSummary) (texts []string) {
	for _, f := range s.Findings {
		texts = append(texts, f.What)
	}
	return texts
}
