//go:build slow

package tenants

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/cluster/ring"
	"hawser/cluster/tenants"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// localTenant returns a node's own copy of a tenant.
func localTenant(t *testing.T, n *harness.Node, name string) *api.Tenant {
	t.Helper()
	got, err := n.AdminClient().Tenant(testkit.Context(t), name, harness.Stale)
	if err != nil {
		t.Fatalf("%s: %v", n.ID, err)
	}
	return got
}

// exportOf returns an export of n tenants with the settings that "hawser tenant add" generates.
func exportOf(t *testing.T, n int) []byte {
	t.Helper()
	var records []*clusterv1.TenantRecord
	for i := range n {
		name := fmt.Sprintf("t%04d", i)
		key, _ := tenants.NewAPIKey(name, "default")
		settings := tenants.Settings{
			Auth:    tenants.Auth{HMACSecret: tenants.NewSigningSecret()},
			APIKeys: []tenants.APIKey{key},
		}
		records = append(records, &clusterv1.TenantRecord{
			Name:      name,
			CreatedMs: 1,
			Salt:      make([]byte, ring.TenantSaltBytes),
			Document:  settings.Encode(),
		})
	}
	data, err := tenants.Export(records)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// TestManageTenants runs the commands against a cluster in which only n1 is a Raft member.
func TestManageTenants(t *testing.T) {
	c := harness.StartCluster(t, harness.ClusterSetup{Nodes: 1, Voters: 1, Errors: harness.EvictionErrors})
	join := func(id string) *harness.Node {
		n := &harness.Node{
			ID:   id,
			Host: harness.Loopback(),
			Dir:  t.TempDir(),
			Join: []string{
				"--cluster.join=http://" + c.Nodes[0].Admin,
				"--cluster.join_token=" + c.Secret,
				"--cluster.voter=false",
			},
		}
		c.Nodes = append(c.Nodes, n)
		c.Launch(n, n.Host+":0", n.Host+":0", n.Host+":0")
		c.Serve(n)
		c.AwaitRing()
		return n
	}
	n1, n2 := c.Nodes[0], join("n2")
	run := func(wantCode int, args ...string) string {
		t.Helper()
		out, errOut, code := harness.Run(t, nil, append([]string{"tenant", "--admin=http://" + n2.Admin}, args...)...)
		if code != wantCode {
			t.Fatalf("tenant %v: exit code %d, want %d\n%s%s", args, code, wantCode, out, errOut)
		}
		return out + errOut
	}

	var added struct {
		Secret string `json:"signing_secret"`
		Key    string `json:"api_key"`
	}
	if err := json.Unmarshal([]byte(run(0, "add", "acme", "--max-connections=10", "-o", "json")),
		&added); err != nil || len(added.Secret) < 32 || added.Key == "" {
		t.Fatalf("got %+v, %v; want a secret and a key", added, err)
	}
	if got := localTenant(t, n2, "acme"); got.State != api.TenantActive { // the command has waited for n2
		t.Errorf("got %+v", got)
	}

	file := filepath.Join(t.TempDir(), "acme.yml")
	shown := run(0, "show", "acme", "-o", "yaml")
	if err := os.WriteFile(file,
		[]byte(strings.Replace(shown, "connections: 10", "history_bytes: 1MiB", 1)), 0o600); err != nil {
		t.Fatal(err)
	}
	run(0, "set", "acme", "--file", file, "--replace")
	export, err := c.Admin().ExportTenant(testkit.Context(t), "acme")
	text := string(export)
	if err != nil || !strings.Contains(text, added.Secret) ||
		!strings.Contains(text, `"limits":{"history_bytes":1048576}`) {
		t.Errorf("after editing the output of show: got %s, %v", export, err)
	}

	// Concurrent patches of one tenant do not conflict or overwrite each other.
	var patches sync.WaitGroup
	for _, limit := range []string{"connections", "messages_per_second", "history_bytes", "state_bytes"} {
		patches.Go(func() {
			_, err := n2.AdminClient().PatchTenant(testkit.Context(t), "acme", map[string]any{
				"limits": map[string]int{limit: 1 << 24},
			})
			if err != nil {
				t.Error(err)
			}
		})
	}
	patches.Wait()
	got := fmt.Sprint(localTenant(t, n2, "acme").Settings["limits"])
	if strings.Count(got, fmt.Sprint(float64(1<<24))) != 4 {
		t.Errorf("after four patches: got the limits %s", got)
	}

	if _, err := c.Admin().ImportTenants(testkit.Context(t), exportOf(t, 1000)); err != nil {
		t.Fatal(err)
	}
	if lines := strings.Count(run(0, "ls"), " active "); lines != 1001 {
		t.Errorf("ls printed %d tenants, want 1001", lines)
	}
	first := strings.Fields(strings.Split(run(0, "usage"), "\n")[1])
	if strings.Join(first[:4], " ") != "acme 0 of 16777216" {
		t.Errorf("usage: got the row %v", first)
	}
	run(2, "show", "..")
	run(2, "remove", "t0001")
	run(0, "remove", "t0001", "--yes")
	run(0, "suspend", "acme", "--reason", "unpaid")

	wantAll := func(n *harness.Node) {
		t.Helper()
		page, err := n.AdminClient().Tenants(testkit.Context(t), adminclient.TenantQuery{Limit: 1}, harness.Stale)
		if err != nil || page.Total != 1000 || page.Tenants[0].State != api.TenantSuspended ||
			localTenant(t, n, "t0001").State != api.TenantRemoved {
			t.Errorf("%s: got %+v, %v", n.ID, page, err)
		}
	}
	n3 := join("n3") // a new node has the tenants as soon as it is ready
	wantAll(n3)

	// A node restarts with its saved copy while no other node runs.
	testkit.Eventually(t, "n2 saves the suspension", func() bool {
		saved, _ := os.ReadFile(filepath.Join(n2.Dir, "tenants.pb"))
		return strings.Contains(string(saved), "unpaid")
	})
	var logs []string
	for _, n := range c.Nodes {
		logs = append(logs, n.Log.String())
	}
	c.Crash(n1, n2, n3)
	c.Launch(n2, n2.Edge, n2.Process.Admin, n2.Peer)
	n2.AwaitServing()
	wantAll(n2)

	for _, name := range []string{"audit.jsonl", "ring/last.pb"} {
		text, err := os.ReadFile(filepath.Join(n1.Dir, name))
		if err != nil {
			t.Fatal(err)
		}
		logs = append(logs, string(text))
	}
	if all := strings.Join(logs, shown); strings.Contains(all, added.Secret) || strings.Contains(all, added.Key) {
		t.Error("a log, the audit file, the ring or the output of show contains a secret")
	}
}
