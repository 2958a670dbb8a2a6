//go:build slow

package handover

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"hawser/cluster/admin/api"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestSafeToTry tries upgrades that cannot work, and then some that change the configuration. One
// client stays connected throughout.
func TestSafeToTry(t *testing.T) {
	t.Parallel()
	n := startNode(t, true, harness.Setup{
		Config: baseConfig,
		Errors: []string{"upgrade rolled back; the old binary serves with its previous configuration"},
	})
	c := n.open(t, "")
	session := c.MustCall(t, `"connect":{}`).Connected
	step := func(name string, f func()) {
		t.Helper()
		t.Log(name)
		n.install(harness.HawserBinary(t))
		n.Configure(baseConfig)
		f()
		c.Ping(t, name)
		if t.Failed() {
			t.FailNow()
		}
	}

	step("a broken binary", func() {
		n.installScript("echo out of order >&2; exit 3")
		n.wantRefusal("exit status 3", "out of order")
		n.installScript("exit 0")
		n.wantRefusal("did not respond like a hawser binary")
		n.install(filepath.Join(t.TempDir(), "missing"))
		n.wantRefusal("cannot find the new binary")
	})
	step("a release without in-place upgrades", func() {
		n.installScript(`echo "hawser: unknown flag: --check-upgrade; see hawser serve --help" >&2; exit 78`)
		n.wantRefusal("0.6.0 or earlier", "back to 0.7.0 first")
	})
	step("an invalid configuration", func() {
		n.Configure(baseConfig + "edge: {ping_intervall: 1s}")
		n.wantRefusal("rejects the configuration", "ping_intervall")
	})
	step("a setting that only a restart can change", func() {
		n.Configure(baseConfig + "cluster: {name: other}")
		n.wantRefusal("only a restart can change cluster.name", "hawser node drain")
	})
	step("a port that is in use", func() {
		taken, err := net.Listen("tcp", harness.Loopback()+":0")
		must(t, err)
		defer taken.Close()
		n.Configure(baseConfig + fmt.Sprintf("edge: {balancer_listen: '%s'}", taken.Addr()))
		n.wantRefusal("edge.balancer_listen", "address already in use")
	})
	step("a request that names a program", func() {
		id := n.Log.Find("serving")["node"]
		response, err := harness.Web.Post(fmt.Sprintf("http://%s/v1/nodes/%s/upgrade", n.Admin, id), "application/json",
			strings.NewReader(`{"program":"/bin/true"}`))
		must(t, err)
		response.Body.Close()
		if response.StatusCode != http.StatusBadRequest {
			t.Errorf("status %d, want 400", response.StatusCode)
		}
	})
	step("a dry run", func() {
		report, stderr, code := n.tryUpgrade("--dry-run")
		if code != 0 || report.State != api.UpgradeChecked || report.Carried != 1 || report.Program != n.program {
			t.Errorf("exit code %d, %+v, %s; want a successful check of %s", code, report, stderr, n.program)
		}
		if started := n.Log.Count("upgrading in place"); started != 0 {
			t.Errorf("%d upgrades have begun, want none", started)
		}
	})
	step("a binary that passes its check but cannot start", func() {
		n.Configure(baseConfig + fmt.Sprintf("admin: {audit_file: '%s'}", t.TempDir()))
		report, stderr, code := n.tryUpgrade()
		if code != 1 || report.State != api.UpgradeRolledBack || report.Carried != 1 ||
			!strings.Contains(stderr, "audit file") {
			t.Errorf("exit code %d, %+v, %s; want a rollback because of the audit file", code, report, stderr)
		}
	})
	first, second := freeAddress(t), freeAddress(t)
	step("settings that need a restart", func() {
		n.Configure(baseConfig + fmt.Sprintf("edge: {ping_interval: 77s, balancer_listen: '%s'}", first))
		n.upgrade(1, 0)
		fresh := n.open(t, "")
		if got := fresh.MustCall(t, `"connect":{}`).Connected.PingMs; got != 77_000 {
			t.Errorf("a new client has a ping interval of %d ms, want 77000", got)
		}
		if !isListening(first) {
			t.Errorf("the node does not listen on %s", first)
		}
	})
	step("a signal, and a listener whose address has changed", func() {
		n.Configure(baseConfig + fmt.Sprintf("edge: {balancer_listen: '%s'}", second))
		n.Signal(syscall.SIGUSR2)
		testkit.Eventually(t, "the node has upgraded", func() bool { return n.Log.Count("upgraded in place") == 2 })
		if isListening(first) || !isListening(second) {
			t.Errorf("listening on the old address: %v, on the new address: %v",
				isListening(first), isListening(second))
		}
		testkit.Eventually(t, "the node is ready", n.Ready)
		n.Signal(syscall.SIGHUP)
		testkit.Eventually(t, "the node has reloaded", func() bool {
			return n.Log.Count("configuration reloaded") == 1
		})
	})

	for outcome, want := range map[string]float64{"done": 2, "refused": 7, "rolled_back": 1, "failed": 0} {
		if got := n.Metric(`hawser_node_upgrades_total{outcome="` + outcome + `"}`); got != want {
			t.Errorf("the metric counts %v upgrades with outcome %s, want %v", got, outcome, want)
		}
	}
	audit, err := os.ReadFile(filepath.Join(n.dataDir, "audit.jsonl"))
	must(t, err)
	if lines := strings.Count(string(audit), `"action":"upgradeNode"`); lines != 2*11 {
		t.Errorf("the audit log has %d lines about upgrades, want two for each of 11 requests:\n%s", lines, audit)
	}
	c.Wire.Close()
	again := n.open(t, "").MustCall(t, `"connect":{"resume_token":%q}`, session.ResumeToken).Connected
	if !again.Resumed || again.Session != session.Session {
		t.Errorf("a resume token from before the upgrades gives %+v, want session %s", again, session.Session)
	}
}

func isListening(address string) bool {
	c, err := net.Dial("tcp", address)
	if err == nil {
		c.Close()
	}
	return err == nil
}

// TestGoroutineEngine checks the refusal of a node that cannot hand over, as on macOS.
func TestGoroutineEngine(t *testing.T) {
	t.Parallel()
	n := startNode(t, false, harness.Setup{Config: baseConfig + "edge: {engine: goroutine}"})
	n.wantRefusal("an in-place upgrade is not possible", "edge.engine", "hawser node drain")
}
