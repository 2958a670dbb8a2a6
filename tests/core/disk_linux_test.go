//go:build slow

package core

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"hawser/cluster/admin/api"
	"hawser/cluster/admin/checkup"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// mountDisk gives a directory its own file system until the test ends.
func mountDisk(t *testing.T, dir string) {
	const script = `truncate -s 1G "$1" && mkfs.ext4 -q "$1" && mount -o loop "$1" "$0" && rmdir "$0/lost+found"`
	if out, err := exec.Command("sh", "-c", script, dir, filepath.Join(t.TempDir(), "image")).CombinedOutput(); err != nil {
		t.Fatalf("cannot mount a file system at %s: %v: %s", dir, err, out)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(dir, syscall.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
}

// stallDisk freezes a file system of mountDisk. Another process thaws it, even if the test is killed.
func stallDisk(t *testing.T, dir string) (thaw func()) {
	thawer := exec.Command("sh", "-c", `read _; fsfreeze -u "$0"`, dir)
	thawer.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	input, err := thawer.StdinPipe()
	if err == nil {
		err = thawer.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	thaw = sync.OnceFunc(func() {
		input.Close()
		if err := thawer.Wait(); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(thaw)
	if out, err := exec.Command("fsfreeze", "-f", dir).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return thaw
}

// TestStalledDiskStaysLocal stalls the disk of the first node, which leads Raft and has led every stream from the start.
func TestStalledDiskStaysLocal(t *testing.T) {
	const probe = `test -w /dev/loop-control && command -v mkfs.ext4 && command -v fsfreeze`
	if os.Geteuid() != 0 || exec.Command("sh", "-c", probe).Run() != nil {
		t.Skip("this test requires root, loop devices, mkfs.ext4 and fsfreeze")
	}
	t.Parallel()
	testkit.ExpectNodes(t, 4)
	c := harness.StartCluster(t, harness.ClusterSetup{Nodes: 3, Config: config, Errors: harness.EvictionErrors,
		Own: func(n *harness.Node) []string {
			if n.ID == "n1" {
				mountDisk(t, n.Dir)
			}
			return nil
		}})
	c.Add(1)
	awaitCores(c, "n1", "n2", "n3")
	victim, healthy := c.Node("n1"), c.Node("n2")
	leadFrom(c, victim)
	traffic, admin := startStoredTraffic(c, healthy), healthy.AdminClient()
	await := func(what string, condition func(context.Context) bool) {
		t.Helper()
		if !testkit.PollFor(2*harness.DrainTime, func() bool { return condition(t.Context()) }) {
			t.Fatalf("timed out waiting until %s", what)
		}
	}

	thaw := stallDisk(t, victim.Dir)
	await("the node is evicted", func(ctx context.Context) bool {
		n, err := admin.Node(ctx, victim.ID)
		return err == nil && n.State == "down" && strings.Contains(n.Reason, "disk")
	})
	traffic.crowd.AwaitNews(traffic.publisher)
	report, err := admin.Checkup(t.Context())
	if err != nil || report.OK || report.Findings[0].Where != victim.ID || report.Findings[0].Runbook != checkup.BrokenDiskRunbook {
		t.Errorf("got %+v, %v, want the disk of %s first", report, err, victim.ID)
	}
	if victim.Ready() || victim.Metric("hawser_node_disk_broken") != 1 {
		t.Error("the node does not report its disk to load balancers and Prometheus")
	}
	settings, err := admin.ExportSettings(t.Context(), api.ExportSettings{Secrets: true})
	if err != nil {
		t.Fatal(err)
	}
	if outcome, err := admin.ChangeSettings(t.Context(), api.ChangeSettings{Text: settings.Text}); err != nil || len(outcome.Pending) > 0 {
		t.Errorf("storing the settings: got %+v, %v, want no node pending", outcome, err)
	}

	thaw()
	await("the node is ready", func(context.Context) bool { return victim.Ready() })
	awaitCores(c, "n1", "n2", "n3")
	traffic.check()
}
