package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hawser/edge/cmd/hawser/internal/command"
)

const frontConfig = `edge: {listen: ":8080", balancer_listen: ":8091", balancer_timeout: 75s}
auth: {hmac_secret_file: /etc/hawser/secrets/only-on-the-nodes}
`

func writeFile(t *testing.T, name, text string) (path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// TestFront generates a load balancer configuration for a running cluster. It uses the
// nodes' configuration file without the secret files, which a load balancer machine does
// not have.
func TestFront(t *testing.T) {
	f := hawser.Cluster(t, nil)
	config := writeFile(t, "hawser.yml", frontConfig)
	if r := f.Run("node", "weight", "n2", "50"); r.Code != command.ExitOK {
		t.Fatalf("%+v", r)
	}
	for kind, want := range map[string]string{
		"haproxy": "agent-port 8091",
		"nginx":   ":8080 weight=50 max_fails=3 fail_timeout=5s; # n2",
		"envoy":   `{envoy.lb: {hash_key: "n3"}}`,
	} {
		r := f.Run("front", kind, "--config", config)
		if r.Code != command.ExitOK || !strings.Contains(r.Stdout, want) || r.Stderr != "" {
			t.Errorf("%s: got %d, %s%s\nwant %s", kind, r.Code, r.Stdout, r.Stderr, want)
		}
	}
}

func TestFrontRefuses(t *testing.T) {
	config := writeFile(t, "hawser.yml", frontConfig)
	withACME := writeFile(t, "hawser.yml",
		frontConfig+"acme: {domains: [ws.example.test], directory: 'https://127.0.0.1:1/dir'}\n")
	withFiles := writeFile(t, "hawser.yml",
		"edge: {tls_cert_file: /nowhere/public.crt, tls_key_file: /nowhere/public.key}\n")
	for _, tt := range []struct {
		args []string
		want string
	}{
		{[]string{"haproxy", "--node", "n1=10.0.0.1"}, "edge.balancer_listen is not set"},
		{[]string{"envoy", "--node", "n1=10.0.0.1"}, "pass the nodes' configuration file with --config"},
		{[]string{"apache", "--node", "n1=10.0.0.1"}, "must be one of haproxy, nginx, envoy"},
		{[]string{"haproxy", "--config", config, "--node", "n1"}, "must have the form ID=ADDRESS"},
		{[]string{"haproxy", "--config", config, "--node", "n1=10.0.0.1", "--node", "n1=10.0.0.2"}, "a unique ID"},
		{[]string{"haproxy", "--config", config, "--node", "n1=10.0.0.1;x"}, "must be an IP address or a host name"},
		{[]string{"haproxy", "--config", withACME, "--node", "n1=10.0.0.1"}, "tls.md#behind-a-tcp-load-balancer"},
		{[]string{"nginx", "--config", withFiles, "--node", "n1=10.0.0.1"}, "the nodes terminate TLS"},
		{[]string{"nginx", "--follow"}, "require --out"},
		{[]string{"nginx", "--check", "/nowhere/nginx.conf"}, "no such file"},
	} {
		r := run(append([]string{"front"}, tt.args...)...)
		if r.Code != command.ExitUsage || !strings.Contains(r.Stderr, tt.want) {
			t.Errorf("%q: got %+v, want %s", tt.args, r, tt.want)
		}
	}
}

func TestFrontCheck(t *testing.T) {
	config := writeFile(t, "hawser.yml", frontConfig)
	own := writeFile(t, "haproxy.cfg", "defaults\n    timeout tunnel 30s\n")
	r := run("front", "haproxy", "--config", config, "--check", own)
	if r.Code != command.ExitFailed ||
		!strings.Contains(r.Stdout, own+": line 2: timeout tunnel 30s disconnects healthy clients") {
		t.Errorf("got %+v", r)
	}
	if r := run("front", "haproxy", "--config", config,
		"--check", "../../../../../deploy/front/haproxy.cfg"); r.Code != command.ExitOK ||
		!strings.HasSuffix(r.Stdout, ": ok\n") {
		t.Errorf("got %+v", r)
	}
}
