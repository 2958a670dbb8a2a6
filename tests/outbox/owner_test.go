//go:build slow

package outbox

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestRestoredCopy restores a backup into a cluster with the same names and the same database.
func TestRestoredCopy(t *testing.T) {
	t.Parallel()
	db := startDatabase(t)
	production := startCluster(t, 1, db.URL())
	db.Run(t, "SELECT count_to(1, 2)")
	db.AwaitEmpty(t)
	backup := filepath.Join(t.TempDir(), "backup")
	harness.MustRun(t, "backup", backup, "--admin=http://"+production.Nodes[0].Process.Admin)

	restored := startCluster(t, 1, db.URL())
	admin := "--admin=http://" + restored.Nodes[0].Process.Admin
	out, text, code := harness.Run(t, nil, "restore", backup, "--yes", "--settings=restore", admin)
	if code != 0 || !strings.Contains(out+text, "outbox take-over") {
		t.Fatalf("restoring the settings: got exit code %d and %q, want advice on the outbox", code, out+text)
	}
	awaitDoctor(t, restored.Nodes[0], "hawser outbox take-over")
	if _, text, code := harness.Run(t, nil, "outbox", "take-over",
		admin); code == 0 || !strings.Contains(text, "--yes") {
		t.Errorf("taking the outbox of a running cluster: got exit code %d and %q", code, text)
	}
	production.Crash(production.Nodes...)
	db.Run(t, "UPDATE hawser.outbox_lease SET expires_at = now(); SELECT count_to(3, 3)")
	testkit.Stays(t, 2*time.Second, "the rows wait", func() bool {
		return db.Text(t, "SELECT count(*) FROM hawser.outbox") == "2"
	})

	harness.MustRun(t, "outbox", "take-over", admin)
	db.AwaitEmpty(t)
	if got, want := readState(restored, "board.1"), `sum=6 text3="x"`; got != want {
		t.Errorf("got the state %s, want %s", got, want)
	}
	production.Start(production.Nodes...)
	awaitDoctor(t, production.Nodes[0], "the table belongs to cluster")
}

// TestUpgradeFromPreviousRelease upgrades a cluster and rolls it back, with that release's schema. A
// staging copy with the same names has the new release from the start.
func TestUpgradeFromPreviousRelease(t *testing.T) {
	t.Parallel()
	_, previous := harness.Previous.Build(t)
	db := startDatabase(t)
	db.Run(t, "DROP SCHEMA hawser CASCADE;"+harness.MustRead(t, "testdata/schema-2.sql"))
	binary := previous
	setup := clusterSetup(3, db.URL())
	setup.Binary = func(*harness.Node) string { return binary }
	c := harness.StartCluster(t, setup)
	for _, n := range c.Nodes {
		testkit.Eventually(t, n.ID+" is ready", n.Ready)
	}
	findActive(c)
	staging := startCluster(t, 1, db.URL()).Nodes[0]
	awaitDoctor(t, staging, "the table belongs to")

	count := 0
	for _, binary = range []string{"", previous} {
		for _, n := range c.Nodes {
			c.Restart(n)
			count++
			db.Run(t, "SELECT count_to($1, $1)", count)
			db.AwaitEmpty(t)
		}
		owner := db.Text(t, "SELECT value FROM hawser.outbox_origins WHERE name = 'owner'")
		id := c.Nodes[0].MustView().State.GetClusterId()
		if !strings.HasPrefix(owner, id) {
			t.Errorf("got the owner %q, want %s", owner, id)
		}
	}
	if got, want := readState(c, "board.1"), `sum=21 text6="x"`; got != want {
		t.Errorf("got the state %s, want %s", got, want)
	}
}
