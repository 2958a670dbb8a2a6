//go:build slow

package handover

import (
	"cmp"
	"crypto/tls"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hawser/cluster/admin/api"
	"hawser/cluster/peer/peertest"
	"hawser/proto/support/freeport"
	"hawser/tests/harness"
)

func TestMain(m *testing.M) {
	os.Exit(harness.RunTests(m))
}

// baseConfig has channels with history, and channels without history that start with "fire.".
const baseConfig = `
auth: {allow_anonymous: true}
channels:
  - {pattern: 'fire.>', subscribe: allow, publish: allow, publish_to: channel}
  - {pattern: 'room.>', subscribe: allow, publish: allow, publish_to: channel, class: history, history_messages: 5000}
`

// slowPings is for tests whose clients do not answer pings while the test waits for an upgrade.
func slowPings() []string { return []string{"--edge.ping_interval=4m", "--edge.pong_timeout=2m"} }

// node is a hawser process that was started through a symbolic link, which the test can change.
type node struct {
	*harness.Process
	t       *testing.T
	id      string      // empty unless the node is part of a cluster
	program string      // path of the link
	dataDir string      // node.data_dir
	tls     *tls.Config // for clients; nil if the node does not use TLS
}

func startNode(t *testing.T, secure bool, s harness.Setup) *node {
	t.Helper()
	n := &node{
		t:       t,
		program: filepath.Join(t.TempDir(), "hawser"),
		dataDir: cmp.Or(s.DataDir, filepath.Join(t.TempDir(), "data")),
	}
	n.install(harness.HawserBinary(t))
	s.Binary, s.DataDir = n.program, n.dataDir
	s.Args = append([]string{
		"--edge.ebpf=off", "--edge.accept_rate=0", "--nats.listen=" + freeAddress(t), "--edge.header_timeout=1m",
	}, s.Args...)
	if secure {
		files := peertest.NewCA(t).Files(t, "edge")
		s.Args = append(s.Args, "--edge.tls_cert_file="+files.Cert, "--edge.tls_key_file="+files.Key)
		n.tls = &tls.Config{InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{tls.X25519}}
	}
	n.Process = harness.Start(t, s)
	return n
}

func freeAddress(t *testing.T) string {
	t.Helper()
	var ports freeport.Reservation
	defer ports.Release()
	address, err := ports.Pick(harness.Loopback())
	if err != nil {
		t.Fatal(err)
	}
	return address
}

// install makes the node's program refer to another file.
func (n *node) install(target string) {
	n.t.Helper()
	_ = os.Remove(n.program) // the link does not exist at first
	if err := os.Symlink(target, n.program); err != nil {
		n.t.Fatal(err)
	}
}

// installScript installs a shell script as the node's program.
func (n *node) installScript(text string) {
	n.t.Helper()
	path := filepath.Join(n.t.TempDir(), "script")
	if err := os.WriteFile(path, []byte("#!/bin/sh\n"+text+"\n"), 0o700); err != nil {
		n.t.Fatal(err)
	}
	n.install(path)
}

// tryUpgrade runs "hawser node upgrade". The report is empty if the node refused.
func (n *node) tryUpgrade(args ...string) (report api.Upgrade, stderr string, code int) {
	n.t.Helper()
	stdout, stderr, code := harness.Run(n.t, nil,
		append([]string{"node", "upgrade", "--admin=http://" + n.Admin, "--output=json"}, args...)...)
	if stdout != "" {
		if err := json.Unmarshal([]byte(stdout), &report); err != nil {
			n.t.Fatalf("hawser node upgrade printed %q: %v", stdout, err)
		}
	}
	return report, stderr, code
}

// upgrade upgrades the node, and checks how many connections were carried and closed.
func (n *node) upgrade(carried, closed int) api.Upgrade {
	n.t.Helper()
	report, stderr, code := n.tryUpgrade(strings.Fields(n.id)...)
	if code != 0 || report.State != api.UpgradeDone || report.Carried != carried || report.Closed != closed {
		n.t.Fatalf("upgrade: exit code %d, %+v, %s; want %d carried and %d closed",
			code, report, stderr, carried, closed)
	}
	return report
}

// wantRefusal checks that an upgrade is refused with a message that contains all of the texts.
func (n *node) wantRefusal(texts ...string) {
	n.t.Helper()
	report, stderr, code := n.tryUpgrade()
	for _, text := range texts {
		if code != 1 || report.State != "" || !strings.Contains(stderr, text) {
			n.t.Errorf("upgrade: exit code %d, state %q, %q; want a refusal that mentions %q",
				code, report.State, stderr, text)
		}
	}
}
