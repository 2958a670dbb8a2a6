//go:build slow

package machines

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"hawser/cluster/admin/api"
)

// stories lists the scenarios in the order in which they run. Each scenario starts with all
// nodes ready and all clients connected.
var stories = []struct {
	name string
	long bool // only with HAWSER_TEST_MACHINES=all
	play func(*testing.T, *cluster, *crowd)
	join []int // numbers of the machines that join
}{
	{"RollingRestart", false, rollingRestart, nil},
	{"UpgradeInPlace", false, upgradeInPlace, nil},
	{"RollingUpgrade", true, rollingUpgrade, nil},
	{"Balancer", false, followRing, nil},
	{"VanishedHost", false, vanishedHost, nil},
	{"Crash", false, crash, nil},
	{"Hang", true, hang, nil},
	{"PowerLoss", false, powerLoss, nil},
	{"FullDisks", true, fullDisks, nil},
	{"Secrets", true, secrets, nil},
	{"CloudInit", true, cloudInit, nil},
	{"ReplaceEach", true, replaceEach, joiners},
	{"LostForGood", true, lostForGood, nil},
}

// joiners lists the machines that replace the first three.
var joiners = []int{4, 5, 6}

func TestMachines(t *testing.T) {
	if unable != "" {
		t.Skip(unable)
	}
	t.Parallel()
	c := newSite(t, "machines", 1, 2, 3)
	t.Run("LoneUpgrade", c.loneUpgrade)
	c.setUp(t)
	if os.Getenv(wantEnv) == "all" {
		c.startBalancer(t, joiners...)
	} else {
		c.startBalancer(t)
	}
	for _, story := range stories {
		if story.long && os.Getenv(wantEnv) != "all" {
			continue
		}
		if !t.Run(story.name, func(t *testing.T) {
			c.awaitGreen(t)
			w := c.gather(t, story.join...)
			w.awaitNews(t)
			story.play(t, c, w)
			w.awaitNews(t)
			w.report(t)
		}) {
			return // the next scenario's preconditions are not met
		}
	}
}

// setUp powers the machines on and follows the documented procedure for setting up a
// cluster.
func (c *cluster) setUp(t *testing.T) {
	for _, m := range c.members {
		m.start(t)
	}
	for _, m := range c.members {
		m.await(t)
		t.Logf("%s has booted in %v", m.network(), time.Since(m.booting).Round(10*time.Millisecond))
	}
	began := time.Now()
	t.Logf("cluster-3vm.sh up:\n%s", c.up(t))
	t.Logf("three nodes are active %v after cluster-3vm.sh began", time.Since(began).Round(10*time.Millisecond))
	for _, m := range c.members {
		m.on(t, "hawser config check /etc/hawser/hawser.yml")
	}
}

// rollingRestart follows the documented rolling upgrade procedure and verifies that no
// client notices.
func rollingRestart(t *testing.T, c *cluster, w *crowd) {
	for _, m := range c.members {
		began := time.Now()
		c.admin(t, "node", "drain", m.id(), "--wait")
		drained := time.Since(began)
		m.on(t, "systemctl restart hawser")
		c.awaitGreen(t)
		t.Logf("%s: empty after %v, green again after %v",
			m.id(), drained.Round(10*time.Millisecond), time.Since(began).Round(10*time.Millisecond))
	}
	if n := w.cut(); n > 0 {
		t.Errorf("%d clients lost their connection, want none", n)
	}
}

// vanishedHost unplugs a machine's cable, so its clients get no notification. They must
// detect the loss within 15 s.
func vanishedHost(t *testing.T, c *cluster, w *crowd) {
	m := c.members[1]
	m.cable(t, "down")
	took := w.awaitNews(t)
	t.Logf("every client has the news %v after the cable was pulled", took.Round(10*time.Millisecond))
	m.cable(t, "up")
	c.awaitGreen(t)
}

// crash aborts a node with the watchdog's signal and verifies that systemd restarts it.
func crash(t *testing.T, c *cluster, _ *crowd) {
	m := c.members[2]
	before := strings.TrimSpace(m.on(t, countRestarts))
	m.on(t, "systemctl kill --kill-whom=main --signal=ABRT hawser")
	c.awaitRestart(t, m, before)
}

// awaitRestart waits until an aborted node has restarted and is ready. The before parameter
// is systemd's restart count before the abort.
func (c *cluster) awaitRestart(t *testing.T, m *machine, before string) {
	t.Helper()
	took := eventually(t, m.id()+" is green again", func() bool {
		now := m.restarts()
		return now != "" && now != before && c.readyz(t, m) == ""
	})
	t.Logf("%s is green again %v after the abort", m.id(), took.Round(10*time.Millisecond))
}

// countRestarts is the command that prints how many times systemd has restarted the unit
// automatically.
const countRestarts = "systemctl show --property=NRestarts --value hawser"

// restarts returns systemd's restart count, or "" if systemd does not respond.
func (m *machine) restarts() string {
	out, _ := m.command(countRestarts).Output()
	return strings.TrimSpace(string(out))
}

// hang freezes a node. The watchdog must abort it after WatchdogSec.
func hang(t *testing.T, c *cluster, w *crowd) {
	m := c.members[2]
	before := strings.TrimSpace(m.on(t, countRestarts))
	m.on(t, "systemctl kill --kill-whom=main --signal=STOP hawser")
	t.Logf("every client has the news %v after the process hung", w.awaitNews(t).Round(10*time.Millisecond))
	took := eventually(t, "the watchdog aborts it", func() bool {
		return m.command("journalctl --no-pager -o cat -u hawser | grep -q 'Watchdog timeout'").Run() == nil
	})
	t.Logf("the watchdog aborted it %v later", took.Round(10*time.Millisecond))
	c.awaitRestart(t, m, before)
}

// powerLoss cuts the power to all machines at the same time. The cluster must recover
// without intervention, and report a gap because it may have lost confirmed publications.
func powerLoss(t *testing.T, c *cluster, w *crowd) {
	w.wantsGap = true
	for _, m := range c.members {
		m.cutPower(t)
	}
	for _, m := range c.members {
		m.start(t)
	}
	for _, m := range c.members {
		m.await(t)
	}
	booted := time.Now()
	c.awaitGreen(t)
	t.Logf("all nodes are green %v after the machines had booted", time.Since(booted).Round(10*time.Millisecond))
	t.Logf("every client has the news after %v more", w.awaitNews(t).Round(10*time.Millisecond))
}

// fullDisks fills the disks of all nodes. Each node must report the problem and recover as
// soon as space is freed.
func fullDisks(t *testing.T, c *cluster, w *crowd) {
	for _, m := range c.members {
		m.on(t, "cat /dev/zero >/var/lib/hawser/ballast 2>/dev/null || true")
	}
	for _, m := range c.members {
		eventually(t, "/readyz of "+m.id()+" names the disk", func() bool {
			return strings.Contains(c.readyz(t, m), "disk")
		})
	}
	t.Logf("/readyz of a full disk: %s", c.readyz(t, c.members[0]))
	for _, m := range c.members {
		m.on(t, "rm /var/lib/hawser/ballast")
	}
	t.Logf("all nodes are green %v after there was space again", c.awaitGreen(t).Round(10*time.Millisecond))
	t.Logf("every client has the news after %v more", w.awaitNews(t).Round(10*time.Millisecond))
}

// replaceEach replaces all three machines one at a time, following the documented
// procedure. It then kills one of the new machines and verifies that the others keep
// working.
func replaceEach(t *testing.T, c *cluster, w *crowd) {
	for _, n := range joiners {
		old := c.members[0]
		began := time.Now()
		old.cutPower(t)
		c.forget(old)
		eventually(t, old.id()+" is down", func() bool {
			return slices.ContainsFunc(c.nodes(), func(n api.Node) bool {
				return n.ID == old.id() && n.State == "down"
			})
		})
		c.join(t, n)
		c.awaitGreen(t)
		c.admin(t, "node", "remove", old.id())
		eventually(t, "one node may fail again", func() bool { return c.spare() == 1 })
		t.Logf("node-%d has the place of %s, and one node may fail again, after %v",
			n, old.id(), time.Since(began).Round(10*time.Millisecond))
	}
	victim := c.leader(t)
	victim.on(t, "systemctl kill --signal=KILL hawser; systemctl stop hawser")
	c.forget(victim)
	for _, m := range c.members {
		if why := c.readyz(t, m); why != "" {
			t.Errorf("%s is red after %s died: %s", m.id(), victim.id(), why)
		}
	}
	t.Logf("%s was killed; every client has the news after %v", victim.id(), w.awaitNews(t).Round(10*time.Millisecond))
	victim.on(t, "systemctl start hawser")
	c.members = append(c.members, victim)
	c.awaitGreen(t)
}
