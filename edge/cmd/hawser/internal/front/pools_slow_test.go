//go:build slow

package front

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestBalancersRoutePools runs HAProxy and nginx with 1,000 tenants, in front of servers that
// respond with their node ID.
func TestBalancersRoutePools(t *testing.T) {
	p := pooled()
	p.Proxy, p.Clients = false, 0
	for i := range 1000 {
		p.TenantPools[fmt.Sprintf("%064d", i)] = "silver"
	}
	for i := range p.Nodes {
		p.Nodes[i].Host = harness.Loopback()
		if i > 0 && p.Nodes[i].Host == p.Nodes[0].Host {
			t.Skip("requires several loopback addresses")
		}
		p.Clients = serveID(t, p.Nodes[i], p.Clients)
	}
	p.State = p.Clients
	for kind, start := range map[string]func(t *testing.T, config, address string) *exec.Cmd{
		"haproxy": haproxyCommand,
		"nginx":   nginxCommand,
	} {
		t.Run(kind, func(t *testing.T) {
			if _, err := exec.LookPath(kind); err != nil {
				t.Skip(err)
			}
			address := net.JoinHostPort(testkit.Host(t), fmt.Sprint(p.Clients))
			command := start(t, generate(t, kind, p), address)
			command.Stderr = t.Output()
			if err := command.Start(); err != nil {
				t.Fatal(err)
			}
			defer command.Wait()
			defer command.Process.Signal(syscall.SIGTERM)
			for path, want := range map[string]string{
				"/ws/acme":                    "node-2",
				"/ws/acme?stream=1":           "node-2",
				"/ws/acme/route":              "node-2",
				"/ws/default":                 "node-2",
				"/ws/-x":                      "node-3",
				fmt.Sprintf("/ws/%064d", 999): "node-3",
				"/ws/acme2":                   "node-1",
				"/ws/ACME":                    "node-1",
				"/ws/lost":                    "node-1",
				"/hawser.js":                  "node-1",
			} {
				testkit.Eventually(t, path+" reaches "+want, func() bool {
					return fetch("http://"+address+path) == want
				})
			}
		})
	}
}

// serveID starts a server that passes the health checks, and returns its port.
func serveID(t *testing.T, n Node, port int) int {
	listener, err := net.Listen("tcp", net.JoinHostPort(n.Host, fmt.Sprint(port)))
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/ws/health" {
			w.WriteHeader(http.StatusServiceUnavailable) // HAProxy accepts this instead of an upgrade
		}
		fmt.Fprint(w, n.ID)
	})}
	go server.Serve(listener) // ends when the server is closed
	t.Cleanup(func() { server.Close() })
	return listener.Addr().(*net.TCPAddr).Port
}

func fetch(url string) string {
	response, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Get(url)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body) // an incomplete body matches no node
	return string(body)
}

func writeConfig(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "balancer.conf")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func haproxyCommand(t *testing.T, config, address string) *exec.Cmd {
	config = regexp.MustCompile(`bind :443.*`).ReplaceAllString(config, "bind "+address)
	config = regexp.MustCompile(` agent-check .*`).ReplaceAllString(config, "")
	return exec.Command("haproxy", "-db",
		"-f", writeConfig(t, strings.Replace(config, "maxconn 200000", "maxconn 100", 1)))
}

func nginxCommand(t *testing.T, config, address string) *exec.Cmd {
	config = regexp.MustCompile(`(?m)^ *ssl_.*$`).ReplaceAllString(
		strings.Replace(config, "listen 443 ssl", "listen "+address, 1),
		"",
	)
	dir := t.TempDir()
	for _, name := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		config += fmt.Sprintf("%s_temp_path %s;\n", name, dir)
	}
	return exec.Command("nginx", "-e", "stderr",
		"-c", writeConfig(t,
			"daemon off; master_process off; pid "+dir+"/pid; events {} http { access_log off;\n"+config+"}"))
}
