package serve

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"hawser/edge/node/config"
	"hawser/proto/support/freeport"
	"hawser/tests/testkit"
)

// mustPlan returns a plan for the given number of nodes, and each node's configuration.
func mustPlan(t *testing.T, cfg config.Config, nodes int) (*plan, []config.Config) {
	t.Helper()
	p, err := newPlan(cfg, nodes)
	if err != nil {
		t.Fatal(err)
	}
	return p, p.nodeConfigs(cfg)
}

// TestPlan verifies that every cluster size results in valid configurations with no
// duplicate addresses.
func TestPlan(t *testing.T) {
	for nodes := 2; nodes <= maxDevNodes; nodes++ {
		p, all := mustPlan(t, config.Dev(), nodes)
		if n := p.founderCount(); n%2 == 0 || n > nodes || n > p.voters || n < nodes-1 && n != p.voters {
			t.Errorf("%d nodes: %d found the cluster", nodes, n)
		}
		seen := map[string]string{}
		for i, c := range all {
			if err := c.Validate(); err != nil {
				t.Errorf("%d nodes: %s: %v", nodes, c.Node.ID, err)
			}
			if err := config.CheckDev(c); err != nil {
				t.Errorf("%d nodes: %s: %v", nodes, c.Node.ID, err)
			}
			for _, own := range []string{c.Node.ID, c.Node.DataDir, c.Edge.Listen, c.Admin.Listen, c.Cluster.Listen, c.NATS.Listen, c.NATS.ClusterListen} {
				if other, taken := seen[own]; taken {
					t.Errorf("%d nodes: %s and %s both have %s", nodes, other, c.Node.ID, own)
				}
				seen[own] = c.Node.ID
			}
			if c.Auth.ResumeSecret != all[0].Auth.ResumeSecret || len(c.Auth.ResumeSecret) < 32 {
				t.Errorf("%d nodes: %s has a resume secret of its own, or a short one", nodes, c.Node.ID)
			}
			if len(c.NATS.Routes) != nodes-1 || slices.Contains(c.NATS.Routes, "nats://"+c.NATS.ClusterListen) {
				t.Errorf("%d nodes: %s has routes %q", nodes, c.Node.ID, c.NATS.Routes)
			}
			if i >= p.founderCount() && (c.Cluster.BootstrapExpect != 0 || len(c.Cluster.Join) == 0) {
				t.Errorf("%d nodes: %s: %+v, want it to join", nodes, c.Node.ID, c.Cluster)
			}
		}
	}
}

// TestPlanAPIPorts verifies that each further node serves the API on the next port, unless
// another listener has that port.
func TestPlanAPIPorts(t *testing.T) {
	testkit.Eventually(t, "the second node to get the next port", func() bool { // another process may hold that port
		var r freeport.Reservation
		first, err := r.Pick("127.0.0.1")
		if r.Release(); err != nil {
			t.Fatal(err)
		}
		want, err := allocateAddresses(&r, first, 3)
		if err != nil {
			return false
		}
		apps, err := (&plan{admin: want[2:]}).allocateAPIAddresses(&r, first, 3)
		if r.Release(); err != nil || apps[2] == want[2] {
			t.Fatalf("got %v and %v, want the third node to avoid the admin port", apps, err)
		}
		return apps[1] == want[1]
	})
}

// TestPlanPorts verifies that the first node uses the configured ports and the other nodes
// use the following ports.
func TestPlanPorts(t *testing.T) {
	cfg := config.Dev()
	cfg.Edge.BalancerListen, cfg.Applications.Listen = "127.0.0.1:8100", "127.0.0.1:8060"
	p, all := mustPlan(t, cfg, 3)
	if all[0].Applications.Listen != "127.0.0.1:8060" || all[1].Applications.Listen == all[2].Applications.Listen {
		t.Errorf("applications call %s, %s, %s", all[0].Applications.Listen, all[1].Applications.Listen, all[2].Applications.Listen)
	}
	if got := p.addresses()["node-3"]; got.Edge != "127.0.0.1:8082" || got.App != all[2].Applications.Listen {
		t.Errorf("balancers are told of %+v for node-3", got)
	}
	for i, c := range all {
		got := fmt.Sprint(c.Node.ID, c.Edge.Listen, c.Edge.BalancerListen, c.Admin.Listen, c.NATS.Listen, c.Cluster.Listen, c.Node.DataDir)
		want := fmt.Sprint(fmt.Sprintf("node-%d", i+1), fmt.Sprintf("127.0.0.1:%d", 8080+i), fmt.Sprintf("127.0.0.1:%d", 8100+i), fmt.Sprintf("127.0.0.1:%d", 8090+i),
			fmt.Sprintf("127.0.0.1:%d", 4222+i), fmt.Sprintf("127.0.0.1:%d", 8070+i),
			filepath.Join("hawser-data", fmt.Sprintf("node-%d", i+1)))
		if got != want {
			t.Errorf("got %s\nwant %s", got, want)
		}
	}
}

// TestPlanBesideAnother verifies that a second cluster on the same machine picks free NATS
// cluster ports automatically. Users have to configure only the ports that they connect to.
func TestPlanBesideAnother(t *testing.T) {
	if first, err := net.Listen("tcp", "127.0.0.1:6223"); err == nil { // otherwise another cluster already holds the port
		defer first.Close()
	}
	cfg := config.Dev()
	_, all := mustPlan(t, cfg, 3)
	for _, c := range all {
		if _, port, err := net.SplitHostPort(c.NATS.ClusterListen); err != nil || port == "0" || slices.Contains([]string{"6222", "6223", "6224"}, port) {
			t.Errorf("%s takes routes on %s, %v: want a free port", c.Node.ID, c.NATS.ClusterListen, err)
		}
	}
	cfg.NATS.ClusterListen = "127.0.0.1:6222"
	if _, all = mustPlan(t, cfg, 3); all[1].NATS.ClusterListen != "127.0.0.1:6223" {
		t.Errorf("got %s, want the port that was asked for", all[1].NATS.ClusterListen)
	}
}

// TestPlanKeeps verifies that the plan preserves a configured node name, resume secret and
// external NATS URL.
func TestPlanKeeps(t *testing.T) {
	cfg := config.Dev()
	cfg.Node.ID, cfg.Auth.ResumeSecret, cfg.NATS.URL = "mine", config.Secret(strings.Repeat("s", 32)), "nats://127.0.0.1:4222"
	_, all := mustPlan(t, cfg, 3)
	for i, c := range all {
		if c.Node.ID != fmt.Sprintf("mine-%d", i+1) || c.Auth.ResumeSecret != cfg.Auth.ResumeSecret || c.NATS.ClusterName != "" || c.NATS.Routes != nil {
			t.Errorf("got %+v", c)
		}
		if err := c.Validate(); err != nil {
			t.Error(err)
		}
	}
	if p, again := mustPlan(t, config.Dev(), 3); p.nodeConfigs(config.Dev())[2].Auth.ResumeSecret != again[2].Auth.ResumeSecret {
		t.Error("a reload draws another secret")
	}
}

func TestPlanRefuses(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"node-1", "node-2", "node-3"} {
		if err := os.MkdirAll(filepath.Join(dir, name), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	for _, tt := range []struct {
		nodes  int
		change func(*config.Config)
		want   string
	}{
		{3, func(c *config.Config) { c.Edge.Listen = "127.0.0.1:65534" }, "edge.listen 127.0.0.1:65534 for 3 nodes: the port number is too high"},
		{3, func(c *config.Config) { c.Edge.BalancerListen = "127.0.0.1:8091" }, "edge.balancer_listen 127.0.0.1:8091: the port range overlaps the range of admin.listen"},
		{2, func(c *config.Config) { c.Admin.Tokens = []string{"a:admin:" + strings.Repeat("0", 64)} }, "--nodes 2: must be 1 when admin.tokens"},
		{3, func(c *config.Config) { c.Cluster.Join = []string{"http://127.0.0.1:9"} }, "cluster.join http://127.0.0.1:9: requires --nodes 1"},
		{3, func(c *config.Config) { c.Cluster.PublicURL = "ws://x" }, "cluster.public_url ws://x: requires --nodes 1"},
		{2, func(c *config.Config) { c.Node.DataDir = dir }, "contains a cluster of 3 nodes"},
	} {
		cfg := config.Dev()
		tt.change(&cfg)
		if _, err := newPlan(cfg, tt.nodes); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("got %v, want %s", err, tt.want)
		}
	}
}
