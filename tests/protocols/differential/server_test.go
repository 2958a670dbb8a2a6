//go:build slow

package differential

import (
	"cmp"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// A server is Centrifugo or hawser, with a proxy backend of its own.
type server struct {
	address string
	backend *backend
	api     *http.Client
}

// newServer starts the backend and writes the configuration file that names it.
func newServer(t *testing.T, c *config) (s *server, file string) {
	s = &server{backend: new(backend), api: &http.Client{Transport: new(http.Transport), Timeout: testkit.Patience}}
	t.Cleanup(s.api.CloseIdleConnections)
	s.backend.otherURL = serve(t, harness.Loopback(), s.backend)
	text := strings.ReplaceAll(encode(c.file), backendURL, serve(t, "127.0.0.1", s.backend))
	file = filepath.Join(t.TempDir(), "config.json")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return s, file
}

func serve(t *testing.T, host string, h http.Handler) (url string) {
	listener, err := net.Listen("tcp", host+":0")
	if err != nil {
		t.Fatal(err)
	}
	s := &httptest.Server{Listener: listener, Config: &http.Server{Handler: h, ReadHeaderTimeout: testkit.Patience}}
	s.Start()
	t.Cleanup(s.Close)
	return s.URL
}

func startCentrifugo(t *testing.T, program string, c *config) *server {
	s, file := newServer(t, c)
	s.address = harness.FreeAddresses(t, 1)[0]
	host, port, _ := net.SplitHostPort(s.address)
	cmd := exec.CommandContext(t.Context(), program, "-c", file, "-a", host, "-p", port)
	cmd.Env, cmd.Stdout = []string{"CENTRIFUGO_USAGE_STATS_DISABLED=true", "CENTRIFUGO_LOG_LEVEL=fatal"}, t.Output()
	harness.Tie(cmd)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // the context kills the process
	testkit.Eventually(t, "Centrifugo listens", func() bool {
		conn, err := net.Dial("tcp", s.address)
		return err == nil && conn.Close() == nil
	})
	return s
}

// startHawser turns off the rate limit and the grace period, because a script does not pause.
func startHawser(t *testing.T, c *config) *server {
	s, file := newServer(t, c)
	program := *binary
	if program == "" {
		program = harness.HawserBinary(t)
	}
	translated, notes, code := harness.RunBinary(t, program, nil, "config", "starter", "--from-centrifugo", file)
	if code != 0 {
		t.Fatal(notes)
	}
	args := []string{"--edge.rate_messages=0", "--edge.presence_grace=0s", "--edge.ebpf=off", "--node.log_level=info"}
	s.address = harness.Start(t, harness.Setup{Binary: program, Config: translated, Args: args}).Edge
	return s
}

// A response is what the backend answers during one step.
type response struct {
	Status      int    `json:"status,omitempty"`
	Body        string `json:"body,omitempty"`
	Redirect    int    `json:"redirect,omitempty"` // the status of a redirect that precedes the response
	ToOtherHost bool   `json:"to_other_host,omitempty"`
}

// otherHostPath starts the paths of the requests that were redirected to another host.
const otherHostPath = "/other"

var credentialHeaders = []string{"Cookie", "Authorization", "X-Token", "X-Static"}

// A backend records the proxy requests of one server.
type backend struct {
	otherURL string // the same backend on another host

	mu       sync.Mutex
	response response // guarded by mu
	requests []object // guarded by mu
}

// exchange sets the next response, and returns the requests since the previous call.
func (b *backend) exchange(next response) (requests []object) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.response, requests, b.requests = next, b.requests, nil
	return requests
}

func (b *backend) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body) // an incomplete body appears as a difference
	header := object{}
	for name, values := range r.Header {
		if name != "Content-Length" && name != "Referer" { // both depend on IDs or addresses
			header[name] = strings.Join(values, ", ")
		}
	}
	request := object{"line": r.Method + " " + r.URL.Path, "header": header, "body": string(body)}
	if json.Valid(body) {
		request["body"] = json.RawMessage(body)
	}
	b.mu.Lock()
	b.requests = append(b.requests, request)
	answer := b.response
	b.mu.Unlock()
	switch {
	case answer.Redirect == 0 || strings.HasSuffix(r.URL.Path, "/"):
		w.WriteHeader(cmp.Or(answer.Status, http.StatusOK))
		_, _ = io.WriteString(w, answer.Body) // a failure appears as a difference
	case answer.ToOtherHost:
		http.Redirect(w, r, b.otherURL+otherHostPath+r.URL.Path+"/", answer.Redirect)
	default:
		http.Redirect(w, r, r.URL.Path+"/", answer.Redirect)
	}
}
