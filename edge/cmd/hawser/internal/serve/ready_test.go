package serve

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/node/config"
)

// TestReady runs the container health check, with and without TLS, against a node whose
// only problem is that NATS is unavailable.
func TestReady(t *testing.T) {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /livez", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, `{"status":"ok"}`) })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
		fmt.Fprintln(w, `{"status":"failing","reason":"canary"}`)
	})
	plain, secure := httptest.NewServer(mux), httptest.NewTLSServer(mux)
	defer plain.Close()
	defer secure.Close()
	closed := httptest.NewServer(mux)
	closed.Close()
	address := func(s *httptest.Server) string { return s.Listener.Addr().String() }
	_, port, _ := strings.Cut(address(plain), ":")
	// The file has no token key. hawser dev does not need one, so hawser ready must not
	// require one either.
	file := filepath.Join(t.TempDir(), "hawser.yml")
	if err := os.WriteFile(file, []byte("admin: {listen: \":"+port+"\"}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		args []string
		code int
		want string
	}{
		{[]string{"ready", "--config", file, "--live"}, command.ExitOK, ""},
		{[]string{"ready", "--config", file}, command.ExitFailed, "hawser: not ready: canary\n"},
		{[]string{config.FileEnv + "=" + file, "ready"}, command.ExitFailed, "not ready: canary"},
		{[]string{"HAWSER_ADMIN_LISTEN=" + address(plain), "ready", "--live"}, command.ExitOK, ""},
		{[]string{"HAWSER_ADMIN_LISTEN=" + address(secure), "HAWSER_ADMIN_TLS_CERT_FILE=node.crt", "ready", "--live"}, command.ExitOK, ""},
		{[]string{"HAWSER_ADMIN_LISTEN=" + address(plain), "ready", "--live", "--admin.listen", address(closed)}, command.ExitFailed, "cannot connect to http://" + address(closed)},
		{[]string{"ready", "--admin.listen", "127.0.0.1:0"}, command.ExitUsage, "port that the node listens on"},
		{[]string{"ready", "--admin.listen", "8090"}, command.ExitUsage, "must have the form host:port"},
		{[]string{"ready", "--config", file + ".old"}, command.ExitUsage, "configuration file: "},
	} {
		r := run(test.args...)
		if r.Code != test.code || r.Stdout != "" || !strings.Contains(r.Stderr, test.want) || test.want == "" && r.Stderr != "" {
			t.Errorf("%q: got %+v, want exit %d and %q", test.args, r, test.code, test.want)
		}
	}
}
