package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/node/config"
)

// TestForeignEnvironment verifies that config check ignores HAWSER_ variables from an image
// or a platform, and prints a single warning about them.
func TestForeignEnvironment(t *testing.T) {
	r := run("HAWSER_AUTH_HMAC_SECRET="+strings.Repeat("s", 32), "HAWSER_VERSION=1.0", "HAWSER_URL=ws://h/ws/demo",
		`HAWSER_CHANNELS=[{pattern: ">", subscribe: token}]`, "config", "check")
	if r.Code != command.ExitOK || strings.Count(r.Stderr, "\n") != 1 || !strings.Contains(r.Stderr, "environment: ignoring HAWSER_URL, HAWSER_VERSION: ") {
		t.Errorf("got exit code %d and %q, want 0 and one line that names both", r.Code, r.Stderr)
	}
}

// writeInstallation writes hawser.yml and node.env to the same directory.
func writeInstallation(t *testing.T, settings, variables string) (file string) {
	t.Helper()
	file = filepath.Join(t.TempDir(), "hawser.yml")
	for path, text := range map[string]string{file: settings, config.EnvFile(file): variables} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return file
}

// TestCheckOfAnInstallation verifies that config check and token gen use the same settings
// as the node. They run in a shell, where systemd has not loaded node.env into the
// environment.
func TestCheckOfAnInstallation(t *testing.T) {
	config := "cluster: {listen: \":8070\", tls_ca_file: /c, tls_cert_file: /c, tls_key_file: /c}\nauth: {hmac_secret: " + strings.Repeat("s", 32) + "}\n"
	file := writeInstallation(t, config, "HAWSER_CLUSTER_ADVERTISE=10.0.0.1:8070\nHAWSER_EDGE_SHARDS=x\n")
	if r := run("config", "check", file); !strings.Contains(r.Stderr, "node.env:2: edge.shards") || strings.Contains(r.Stderr, "advertise") {
		t.Errorf("got %+v, want the one mistake of node.env", r)
	}
	file = writeInstallation(t, config, "HAWSER_CLUSTER_ADVERTISE=10.0.0.1:8070\n")
	if r := run("config", "check", file); !strings.Contains(r.Stderr, "cluster.tls_cert_file: ") {
		t.Errorf("got %+v, want nothing but the certificates", r)
	}
	if r := run("token", "gen", "--config", file, "--tenant", "demo", "--user", "ann"); r.Code != command.ExitOK {
		t.Errorf("token gen: %+v", r)
	}
}
