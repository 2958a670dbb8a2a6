//go:build slow

package releases

import (
	"path/filepath"
	"strings"
	"testing"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestUsedCluster upgrades five nodes of the previous release in place, rolls them back, and upgrades them
// again, with only the commands from the manual. The cluster has every kind of stored data, clients of every
// protocol, and continuous traffic. Finally, a backup of the previous release is restored into a new cluster.
func TestUsedCluster(t *testing.T) {
	t.Parallel()
	tree, old := harness.Previous.Build(t)
	present := harness.HawserBinary(t)
	requireYjs(t)
	shop := newShop(t, old)
	c := formCluster(t, old, 5)
	shop.moveInto(c)
	shop.fillHistory()
	shop.addRecords()
	traffic := startTraffic(shop)
	editors := startEditors(shop, tree)

	// check runs after each step, and leaves new data for the other version to read.
	check := func(step string) {
		t.Helper()
		traffic.check()
		editors.check(c, editors.awaitProgress())
		shop.checkArchive(11)
		shop.check()
		shop.checkRevokedSettings()
		shop.checkWebhook()
		c.checkDoctor()
		if t.Failed() {
			t.Fatalf("the checks have failed %s", step)
		}
		c.logf("the checks have passed %s", step)
	}
	// changeVersion stops halfway, with one core node and one client node on the other version.
	changeVersion := func(binary string) {
		t.Helper()
		c.upgrade(binary, c.nodes[1], c.nodes[3])
		shop.checkRemovals(c.nodes[1], c.nodes[2])
		traffic.check()
		c.upgrade(binary, c.nodes[0], c.nodes[2], c.nodes[4])
		shop.addRecords()
	}
	check("before the upgrade")
	changeVersion(present)
	check("after the upgrade")
	changeVersion(old)
	check("after the rollback")

	dir := t.TempDir()
	backup, passphrase := filepath.Join(dir, "backup.age"), "--passphrase-file="+filepath.Join(dir, "backup.secret")
	c.run("token", "keygen", "--out", filepath.Join(dir, "backup.secret"))
	published, typed, saved := traffic.confirmed(), editors.saved(), *shop
	traffic.check() // the outbox has now published its rows
	c.run("backup", backup, passphrase)

	c.upgrade(present)
	shop.addRecords()
	check("after the second upgrade")
	traffic.stop()
	shop.checkOutbox(traffic.confirmed()["outbox"])
	traffic.close()
	editors.stopTyping()
	shop.checkArchive(1)
	c.kill()

	saved.cluster, saved.epoch = formCluster(t, present, 3), "" // a restore starts a new epoch
	saved.cluster.run("restore", backup, passphrase, "--settings=restore", "--yes")
	saved.checkArchive(1)
	saved.check()
	saved.checkFeeds(published)
	editors.check(saved.cluster, typed)
	saved.takeOverOutbox()
}

// wantSoon waits until a function returns a text that contains want.
func wantSoon(t *testing.T, what, want string, get func() string) {
	t.Helper()
	var got string
	if !testkit.Poll(func() bool { got = get(); return strings.Contains(got, want) }) {
		t.Fatalf("%s: got %.500s, want %s", what, got, want)
	}
}
