//go:build slow

package machines

import (
	"crypto/tls"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"hawser/cluster/admin/api"
	"hawser/tests/harness"
)

// loneConfig is the hawser.yml of a node that is not part of the cluster.
const loneConfig = `
node: {id: lone, data_dir: /var/lib/hawser}
edge: {listen: ":8080", accept_rate: 0, tls_cert_file: /etc/hawser/lone.crt, tls_key_file: /etc/hawser/lone.key}
auth: {allow_anonymous: true}
nats: {listen: ":4222", user: hawser, password: ` + lonePassword + `}
channels:
  - {pattern: "fire.>", subscribe: allow}
  - {pattern: "room.>", subscribe: allow, class: history, history_messages: 5000}
`

const lonePassword = "only-for-the-tests-of-the-machines"

// reinstall is the command that replaces the binary with a new file, as a package manager would.
const reinstall = "cp /usr/local/bin/hawser /usr/local/bin/hawser.new && mv /usr/local/bin/hawser.new " +
	"/usr/local/bin/hawser"

// showProcess is the command that prints what changes if systemd starts the node again.
const showProcess = "systemctl show --property=MainPID,NRestarts,ActiveState,InvocationID hawser"

// loneUpgrade upgrades a single node under traffic, in the sandbox of the shipped unit file. It
// alternates between a signal from systemd and "hawser node upgrade".
func (c *cluster) loneUpgrade(t *testing.T) {
	m, dir := newMachine(t, c.dir, 10), t.TempDir()
	m.start(t)
	m.await(t)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(m.on(t, "journalctl --no-pager -o cat -u hawser -n 40"))
		}
		m.cutPower(t)
	})
	run(t, c.hawser, "cert", "ca", dir)
	run(t, c.hawser, "cert", "node", dir, "lone", "--host", m.address())
	if err := os.WriteFile(filepath.Join(dir, "hawser.yml"), []byte(loneConfig), 0o600); err != nil {
		t.Fatal(err)
	}
	m.on(t, "useradd --system --home-dir /var/lib/hawser --shell /usr/sbin/nologin hawser && install -d -m 750 -g "+
		"hawser /etc/hawser")
	m.put(t, c.hawser, "/usr/local/bin/hawser", "755")
	m.put(t, c.deploy("systemd/hawser.service"), "/etc/systemd/system/hawser.service", "644")
	for _, name := range []string{"hawser.yml", "lone.crt", "lone.key"} {
		m.put(t, filepath.Join(dir, name), "/etc/hawser/"+name, "640")
	}
	m.on(t, "systemctl daemon-reload && systemctl enable --now hawser")
	eventually(t, "the node is ready", func() bool { return len(m.logged(t, "ready")) > 0 })
	before, done := m.on(t, showProcess), 0

	harness.UpgradeUnderTraffic(t, harness.UpgradeTarget{
		Edge: m.address() + ":8080",
		NATS: "nats://hawser:" + lonePassword + "@" + m.address() + ":4222",
		TLS:  &tls.Config{InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{tls.X25519}},
		Upgrade: func(clients int) int64 {
			m.on(t, reinstall)
			m.on(t, []string{"systemctl kill --kill-whom=main --signal=SIGUSR2 hawser", "hawser node upgrade"}[done%2])
			var all []upgradeLog
			eventually(t, "the node has been upgraded", func() bool {
				all = m.logged(t, "upgraded in place")
				return len(all) > done
			})
			u := all[done]
			done++
			if u.Carried != clients || u.Closed != 0 {
				t.Fatalf("upgrade %d: got %+v, want %d connections carried", done, u, clients)
			}
			t.Logf("pause %s: %s", u.Pause, u.Steps)
			pause, _ := time.ParseDuration(u.Pause) // the node logs a time.Duration
			return pause.Milliseconds()
		},
	})
	if after := m.on(t, showProcess); after != before {
		t.Errorf("systemd reports\n%s\nwant no change from\n%s", after, before)
	}
	exe := m.on(t, "readlink /proc/$(systemctl show --property=MainPID --value hawser)/exe")
	if strings.TrimSpace(exe) != "/usr/local/bin/hawser" {
		t.Errorf("the node runs %s, want the file that was installed last", exe)
	}
}

// upgradeLog holds the fields of a log record about an upgrade.
type upgradeLog struct {
	Msg, Pause, Steps string
	Carried, Closed   int
}

// logged returns the node's log records with the given message.
func (m *machine) logged(t *testing.T, message string) (all []upgradeLog) {
	t.Helper()
	for line := range strings.Lines(m.on(t, "journalctl --no-pager -o cat -u hawser")) {
		var record upgradeLog
		if json.Unmarshal([]byte(line), &record) == nil && record.Msg == message {
			all = append(all, record)
		}
	}
	return all
}

// upgradeInPlace upgrades each node of the cluster and verifies that no client notices.
func upgradeInPlace(t *testing.T, c *cluster, w *crowd) {
	for _, m := range c.members {
		before := m.on(t, showProcess)
		m.on(t, reinstall)
		var u api.Upgrade
		err := json.Unmarshal([]byte(c.admin(t, "node", "upgrade", m.id(), "-o", "json")), &u)
		if err != nil || u.State != api.UpgradeDone {
			t.Fatalf("%s: got %+v, %v", m.id(), u, err)
		}
		t.Logf("%s paused for %d ms; %d connections carried, %d moved, %d closed",
			m.id(), u.PauseMs, u.Carried, u.Moved, u.Closed)
		c.awaitGreen(t)
		w.awaitNews(t)
		if after := m.on(t, showProcess); after != before {
			t.Errorf("%s: systemd reports\n%s\nwant no change from\n%s", m.id(), after, before)
		}
	}
	if n := w.cut(); n > 0 {
		t.Errorf("%d clients lost their connection, want none", n)
	}
}

// rollingUpgrade follows the documented procedure for upgrading a cluster in place.
func rollingUpgrade(t *testing.T, c *cluster, w *crowd) {
	c.awaitWell(t)
	out := c.admin(t, "cluster", "restart", "--upgrade")
	t.Log(out)
	if upgraded, cut := strings.Count(out, " upgraded in "), w.cut(); upgraded != len(c.members) || cut > 0 {
		t.Errorf("%d nodes were upgraded in place and %d clients lost their connection, want %d and none",
			upgraded, cut, len(c.members))
	}
}
