//go:build slow

package machines

import (
	"encoding/csv"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/tests/testkit"
)

// followRing tests the documented load balancer setup. HAProxy must use the weights of the
// placement ring and exclude a draining node.
func followRing(t *testing.T, c *cluster, w *crowd) {
	// Health also affects the weights. A node that started slowly has lost some weight, and
	// by default it regains a quarter every 30 s. Round-trip times also jitter when the
	// shared CPUs are busy.
	c.setHealthPolicy(t, api.HealthPolicy{StepUpMS: 1000, Jitter: false})
	defer c.setHealthPolicy(t, api.HealthPolicy{Jitter: true})
	for _, step := range []struct{ command, node, want string }{
		{"node weight node-2 50", "node-2", "UP 50"},
		{"node weight node-2 200", "node-1", "UP 50"}, // relative to the heaviest node
		{"node weight node-2 100", "node-1", "UP 100"},
		{"node drain node-2", "node-2", " 0"}, // the agent check sets the weight; the health check later reports DOWN
		{"node undrain node-2", "node-2", "UP 100"},
	} {
		c.admin(t, strings.Fields(step.command)...)
		took := eventually(t, "HAProxy has "+step.node+" as "+step.want, func() bool {
			return strings.HasSuffix(c.server(t, step.node), step.want)
		})
		t.Logf("hawser %s: seen by HAProxy after %v", step.command, took.Round(10*time.Millisecond))
	}
	if n := w.cut(); n > 0 {
		t.Errorf("%d clients lost their connection, want none", n)
	}
}

// setHealthPolicy replaces the cluster's health policy. Numeric fields that are 0 get their
// defaults.
func (c *cluster) setHealthPolicy(t *testing.T, policy api.HealthPolicy) {
	t.Helper()
	token, err := os.ReadFile(c.file("secrets/admin.token"))
	if err != nil {
		t.Fatal(err)
	}
	admin, err := adminclient.New(adminclient.Config{
		URLs:  strings.Split(c.urls("https://", ":8090"), ","),
		Token: strings.TrimSpace(string(token)),
		HTTP:  &http.Client{Transport: &http.Transport{TLSClientConfig: c.trust(t), DisableKeepAlives: true}},
	})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := admin.SetHealthPolicy(testkit.Context(t), policy); err != nil {
		t.Fatal(err)
	}
}

// server returns the status and weight that HAProxy reports for a node.
func (c *cluster) server(t *testing.T, id string) string {
	t.Helper()
	conn, err := net.Dial("unix", c.file("haproxy.sock"))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := io.WriteString(conn, "show stat\n"); err != nil {
		t.Fatal(err)
	}
	rows, err := csv.NewReader(conn).ReadAll()
	if err != nil || len(rows) == 0 {
		t.Fatalf("HAProxy said %q, %v", rows, err)
	}
	column := map[string]int{}
	for i, name := range rows[0] {
		column[name] = i
	}
	for _, row := range rows[1:] {
		if row[0] == "nodes" && row[column["svname"]] == id { // the first column is the backend
			return row[column["status"]] + " " + row[column["weight"]]
		}
	}
	t.Fatalf("HAProxy does not know %s: %q", id, rows)
	return ""
}
