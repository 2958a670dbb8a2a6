//go:build slow

package simulator

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/sim"
	"hawser/sim/clients"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

func writeFile(t *testing.T, dir, name, text string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// initialConfig returns the text of the file that "hawser cluster init" writes.
func initialConfig(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "n1")
	harness.MustRun(t, "cluster", "init", "--dir", dir, "--name", "n1", "--address", harness.Loopback())
	return harness.MustRead(t, filepath.Join(dir, "hawser.yml"))
}

// startScenario runs a scenario with a configuration whose secrets are missing.
func startScenario(t *testing.T, nodes int, settings, steps string) *sim.Cluster {
	t.Helper()
	t.Cleanup(testkit.CountNodes(t, nodes))
	dir := t.TempDir()
	cluster, err := sim.Start(t.Context(), sim.Options{
		Scenario: writeFile(t, dir, "own.sim", "scenario own\nclients 6 channels=6 history\napp rate=10/s\n"+steps),
		Config:   writeFile(t, dir, "hawser.yml", settings),
		Command:  []string{harness.HawserBinary(t)},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Close)
	return cluster
}

func wantOutage(t *testing.T, cluster *sim.Cluster, least time.Duration) {
	t.Helper()
	r, err := cluster.Wait()
	if err != nil {
		t.Fatal(err)
	}
	t.Log(r.Text)
	if !r.OK || r.LongestOutage < least || r.Metrics["outage.publish"] < least.Seconds() {
		t.Errorf("got an outage of %v, want at least %v and no violation", r.LongestOutage, least)
	}
}

// TestOwnCoreNodesCrash verifies that the simulator forms the default cluster of five nodes, and shows
// the outage that guarantee P9 predicts.
func TestOwnCoreNodesCrash(t *testing.T) {
	t.Parallel()
	cluster := startScenario(t, 5, initialConfig(t),
		"nodes 5\nat 10s crash n1 for 15s\nat 10s crash n2 for 15s\nlength 30s\nsettle 20s\n")
	admin, err := adminclient.New(adminclient.Config{URLs: []string{cluster.Admin}})
	if err != nil {
		t.Fatal(err)
	}
	all, err := admin.Nodes(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var clientNodes []string
	for _, n := range all.Nodes {
		if n.NATSRole == api.RoleClient {
			clientNodes = append(clientNodes, n.ID)
		}
	}
	if slices.Sort(clientNodes); !slices.Equal(clientNodes, []string{"n4", "n5"}) {
		t.Errorf("got the client nodes %v, want n4 and n5", clientNodes)
	}
	wantOutage(t, cluster, 13*time.Second)
}

// TestOwnReplicas verifies that a stream with one replica is unavailable while its node is down.
func TestOwnReplicas(t *testing.T) {
	t.Parallel()
	cluster := startScenario(t, 3, `channels: [{pattern: ">", subscribe: token, class: history, replicas: 1}]`,
		"at 5s crash n1 for 10s\nat 25s crash n2 for 10s\nat 45s crash n3 for 10s\nlength 56s\nsettle 15s\n")
	nc, err := nats.Connect(cluster.NATS)
	if err != nil {
		t.Fatal(err)
	}
	streams, err := clients.Histories(t.Context(), nc)
	nc.Close()
	if err != nil || len(streams) == 0 {
		t.Fatalf("got %d streams and %v", len(streams), err)
	}
	for _, s := range streams {
		if c := s.CachedInfo().Config; c.Replicas != 1 {
			t.Errorf("%s has %d replicas, want 1", c.Name, c.Replicas)
		}
	}
	wantOutage(t, cluster, 9*time.Second)
}

// TestOwnMistakes verifies that Start explains why no cluster runs.
func TestOwnMistakes(t *testing.T) {
	t.Parallel()
	closed := writeFile(t, t.TempDir(), "hawser.yml", `channels: [{pattern: ">", subscribe: refuse}]`)
	command := []string{harness.HawserBinary(t)}
	for want, options := range map[string]sim.Options{
		"is neither a file nor a built-in scenario": {Scenario: "missing.sim", Command: command},
		"no channel rule lets a client subscribe":   {Scenario: "rolling-deploy", Config: closed, Command: command},
		"no such file": {Scenario: "rolling-deploy", Command: []string{"./missing"}},
	} {
		if _, err := sim.Start(t.Context(), options); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// shopScenario disconnects, moves and crashes whatever node the shop's client uses.
const shopScenario = `scenario shop
clients 3 history
at 4s drop-clients all
at 6s drain n1 for 2s
at 8s drain n2 for 2s
at 10s drain n3 for 2s
at 14s crash n1 for 5s
length 30s
settle 40s
`

// TestOwnApplication runs the manual's Go test in another module.
func TestOwnApplication(t *testing.T) {
	t.Parallel()
	defer testkit.CountNodes(t, 3)()
	root, err := filepath.Abs(harness.FromRoot("."))
	if err != nil {
		t.Fatal(err)
	}
	dir, bin := t.TempDir(), t.TempDir()
	if err := os.Symlink(harness.HawserBinary(t), filepath.Join(bin, "hawser")); err != nil {
		t.Fatal(err)
	}
	writeFile(t, dir, "chaos_test.go", harness.Example(t, "optional/simulator/README.md", "```go"))
	writeFile(t, dir, "shop_test.go", harness.MustRead(t, "testdata/shop/shop_test.go"))
	writeFile(t, dir, "leader-dies.sim", shopScenario)
	writeFile(t, dir, "hawser.yml", initialConfig(t))
	writeFile(t, dir, "go.sum", harness.MustRead(t, filepath.Join(root, "go.sum")))
	requirements := strings.TrimPrefix(harness.MustRead(t, filepath.Join(root, "go.mod")), "module "+harness.Module)
	writeFile(t, dir, "go.mod", "module example.org/shop"+requirements+
		"require "+harness.Module+" v0.0.0\nreplace "+harness.Module+" => "+root+"\n")

	command := exec.CommandContext(t.Context(), "go", "test", "-v", "-count=1", "-vet=off", ".")
	command.Dir = dir
	command.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "GOWORK=off", "GOPROXY=off")
	harness.Tie(command)
	out, err := command.CombinedOutput()
	t.Logf("%s", out)
	if err != nil || !strings.Contains(string(out), "--- PASS: TestShop") {
		t.Errorf("the example did not pass: %v", err)
	}
}
