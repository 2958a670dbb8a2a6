package cli

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"log"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"hawser/cluster/admin"
	"hawser/cluster/admin/admintest"
	"hawser/edge/cmd/hawser/internal/command"
)

// TestCertificates verifies that the admin endpoint can serve a certificate from hawser
// cert and that --ca trusts it. It also verifies that no file is overwritten.
func TestCertificates(t *testing.T) {
	dir := t.TempDir()
	for _, step := range []struct {
		args string
		code int
		want string
	}{
		{"cert node DIR node-1", command.ExitFailed, "load CA"},
		{"cert ca DIR", command.ExitOK, "ca.crt\n"},
		{"cert ca DIR", command.ExitFailed, "exists"},
		{"cert node DIR node-1 --host 127.0.0.1 --host localhost", command.ExitOK, "node-1.key\n"},
		{"cert node DIR node-1", command.ExitFailed, "exists"},
		{"cert node DIR ca", command.ExitFailed, "choose another name"},
		{"cert node DIR a/b", command.ExitFailed, "letters, digits"},
	} {
		r := run(strings.Fields(strings.ReplaceAll(step.args, "DIR", dir))...)
		if text := r.Stdout + r.Stderr; r.Code != step.code || !strings.Contains(text, step.want) {
			t.Errorf("%s: exit %d, want %d and %q:\n%s", step.args, r.Code, step.code, step.want, text)
		}
	}
	url := serveTLS(t, dir)
	r := run("node", "ls", "--admin", url, "--ca", filepath.Join(dir, "ca.crt"))
	if r.Code != command.ExitOK || !strings.Contains(r.Stdout, "n1 *") {
		t.Errorf("with --ca: %+v", r)
	}
	if r := run("node", "ls", "--admin", url); r.Code != command.ExitFailed ||
		!strings.Contains(r.Stderr, "certificate") {
		t.Errorf("without --ca: %+v", r)
	}
}

// TestClientCertificate verifies that a node accepts only the client certificates that are
// listed in its configuration.
func TestClientCertificate(t *testing.T) {
	dir := t.TempDir()
	for _, step := range []string{
		"ca DIR", "node DIR node-1 --host 127.0.0.1", "client DIR ann", "client DIR mallory",
	} {
		if r := run(strings.Fields("cert " + strings.ReplaceAll(step, "DIR", dir))...); r.Code != command.ExitOK {
			t.Fatalf("cert %s: %+v", step, r)
		}
	}
	file := func(name string) string { return filepath.Join(dir, name) }
	node := hawser.Start(t, nil, append(freePorts(t), "--admin.certificates=CN:ann:operator",
		"--admin.tls_client_ca_file="+file("ca.crt"),
		"--admin.tls_cert_file="+file("node-1.crt"), "--admin.tls_key_file="+file("node-1.key")))
	url := strings.TrimSuffix(banner(t, node, "admin")[0], "/readyz")
	for _, step := range []struct {
		args string
		code int
		want string
	}{
		{"cluster freeze --cert ann.crt --key ann.key", command.ExitOK, "outcome"},
		{"token join --cert ann.crt --key ann.key", command.ExitFailed,
			"forbidden: ann (CN:ann) has the operator role"},
		{"cluster freeze --cert mallory.crt --key mallory.key", command.ExitFailed, "unauthorized"},
		{"cluster freeze", command.ExitFailed, "--cert and --key"},
		{"cluster freeze --cert ann.crt", command.ExitUsage, "must be used together"},
		{"cluster freeze --cert ann.crt --key mallory.key", command.ExitUsage, "private key does not match"},
	} {
		words := strings.Fields(step.args)
		for i, word := range words {
			if strings.Contains(word, ".") {
				words[i] = file(word)
			}
		}
		r := run(append(words, "--admin", url, "--ca", file("ca.crt"))...)
		if r.Code != step.code || !strings.Contains(r.Stdout+r.Stderr, step.want) {
			t.Errorf("%s: want exit %d and %q: %+v", step.args, step.code, step.want, r)
		}
	}
	node.Signals <- syscall.SIGTERM
	if code := node.Wait(); code != command.ExitOK {
		t.Errorf("exit %d, want 0", code)
	}
}

// serveTLS starts an admin endpoint with the certificate of node-1.
func serveTLS(t *testing.T, dir string) string {
	t.Helper()
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, "node-1.crt"), filepath.Join(dir, "node-1.key"))
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := x509.ParseCertificate(pair.Certificate[0])
	if err != nil || len(leaf.URIs) != 1 || leaf.URIs[0].String() != "hawser://hawser/node-1" {
		t.Errorf("got %v, %v, want a certificate for hawser://hawser/node-1", leaf.URIs, err)
	}
	cfg := admin.DefaultConfig()
	cfg.NodeID, cfg.Listen = "n1", "127.0.0.1:0"
	s, err := admin.Open(t.Context(), cfg, admintest.New("n1").Member("n1").Deps())
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewUnstartedServer(s)
	server.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
	server.Config.ErrorLog = log.New(io.Discard, "", 0) // one client deliberately fails the handshake
	server.StartTLS()
	t.Cleanup(func() { _ = s.Close(); server.Close() })
	return server.URL
}

// TestAdminEnvIsNoSetting verifies that the variables for admin commands do not make a
// node's configuration invalid.
func TestAdminEnvIsNoSetting(t *testing.T) {
	path := filepath.Join(t.TempDir(), "hawser.yml")
	if err := os.WriteFile(path, []byte("auth: {allow_anonymous: true}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Chdir(filepath.Dir(path))
	r := run("HAWSER_ADMIN=http://127.0.0.1:8090", "HAWSER_ADMIN_TOKEN=x", "config", "check", path)
	if r.Code != command.ExitOK {
		t.Errorf("got %+v", r)
	}
}
