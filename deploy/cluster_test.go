package deploy

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"hawser/edge/node/config"
	"hawser/edge/node/offline"
)

const clusterFile = "hawser-cluster.yml"

// configDir creates a temporary replacement for /etc/hawser. It contains every file that the
// example configurations refer to.
func configDir(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	tls := filepath.Join(dir, "tls")
	if _, err := offline.NewCA(tls, "test", time.Now(), time.Hour); err != nil {
		t.Fatal(err)
	}
	if _, err := offline.IssueNode(tls, "hawser", "node", []string{"10.0.0.1"}, time.Now(), time.Hour); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(filepath.Join(dir, "secrets"), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"hmac", "resume", "nats"} {
		write(t, filepath.Join(dir, "secrets", name+".secret"), strings.Repeat("s", 43)+"\n")
	}
	return dir
}

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// nodeEnv returns the example node.env from the comment at the top of hawser-cluster.yml.
func nodeEnv(t *testing.T, text string) (environ []string) {
	t.Helper()
	for line := range strings.Lines(text) {
		if setting, found := strings.CutPrefix(strings.TrimSpace(line), "#   HAWSER_"); found {
			environ = append(environ, "HAWSER_"+setting)
		}
	}
	if len(environ) < 5 {
		t.Fatalf("node.env in %s: got %q", clusterFile, environ)
	}
	return environ
}

// loadCluster loads the given configuration text and environment the same way as a node on a VM.
func loadCluster(t *testing.T, text string, environ []string) (config.Config, error) {
	t.Helper()
	dir := configDir(t)
	file := filepath.Join(dir, "hawser.yml")
	write(t, file, strings.ReplaceAll(text, "/etc/hawser", dir))
	return config.Load(config.Sources{Base: config.Default(), File: file, Environ: environ})
}

func TestClusterFileLoads(t *testing.T) {
	text := read(t, clusterFile)
	cfg, err := loadCluster(t, text, nodeEnv(t, text))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := cfg.Verifier(); err != nil {
		t.Error(err)
	}
	if cfg.Node.ID != "node-1" || cfg.Cluster.Zone != "a" || cfg.Cluster.BootstrapExpect != len(cfg.Cluster.Join) || len(cfg.NATS.Routes) != len(cfg.Cluster.Join) {
		t.Errorf("got %+v, %+v", cfg.Cluster, cfg.NATS)
	}
}

// TestClusterFileLeavesNothingOpen verifies that hawser-cluster.yml is rejected without
// node.env, so that a node cannot start with the wrong identity.
func TestClusterFileLeavesNothingOpen(t *testing.T) {
	_, err := loadCluster(t, read(t, clusterFile), nil)
	if err == nil || !strings.Contains(err.Error(), "cluster.advertise") {
		t.Errorf("without node.env: got %v, want the missing address", err)
	}
}
