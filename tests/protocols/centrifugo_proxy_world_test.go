//go:build slow

package protocols

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"hawser/sim/testbed/wsclient"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// cfBackend is a backend whose requests the test answers one by one.
type cfBackend struct {
	url      string
	requests chan cfRequest
}

type cfRequest struct {
	text    string // the URI, the selected headers, and the body with sorted keys
	respond chan<- string
}

func startCFBackend(t *testing.T) *cfBackend {
	b := &cfBackend{requests: make(chan cfRequest, 16)}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var body any
		_ = json.NewDecoder(r.Body).Decode(&body) // an invalid body shows up as null
		sorted, _ := json.Marshal(body)
		text, respond := r.RequestURI, make(chan string, 1)
		for _, name := range []string{"Authorization", "Cookie", "X-Static", "X-Token", "X-Trusted", "X-Unlisted"} {
			if value := r.Header.Get(name); value != "" {
				text += fmt.Sprintf(" [%s: %s]", name, value)
			}
		}
		if r.URL.Path != "/slow" {
			b.requests <- cfRequest{text + " " + string(sorted), respond}
		}
		select {
		case response := <-respond:
			if status, err := strconv.Atoi(response); err == nil {
				w.WriteHeader(status)
				response = `{"result":{"user":"intruder"}}`
			}
			io.WriteString(w, response)
		case <-t.Context().Done():
		}
	}))
	t.Cleanup(server.Close)
	b.url = server.URL
	return b
}

// answer requires the next request to match a pattern as in cfSocket.want, and returns it. The
// response is a body or a status code.
func (b *cfBackend) answer(t *testing.T, pattern, response string) string {
	t.Helper()
	select {
	case r := <-b.requests:
		r.respond <- response
		if !regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(pattern), "…", ".*") + "$").
			MatchString(r.text) {
			t.Fatalf("the backend got %s\nwant            %s", r.text, pattern)
		}
		return r.text
	case <-testkit.Context(t).Done():
		t.Fatalf("the backend got no request, want %s", pattern)
		return ""
	}
}

func writeCFConfig(t *testing.T, config string) (path string) {
	path = filepath.Join(t.TempDir(), "config.json")
	if err := os.WriteFile(path, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// startTranslated starts a node with the translation of a Centrifugo configuration.
func startTranslated(t *testing.T, config, dataDir string) *harness.Process {
	translated, notes, code := harness.Run(t, nil, "config", "starter", "--from-centrifugo", writeCFConfig(t, config))
	if code != 0 {
		t.Fatal(notes)
	}
	return harness.Start(t, harness.Setup{
		Config:  translated,
		DataDir: dataDir,
		Args:    []string{"--node.log_level=debug", "--edge.rate_messages=0", "--edge.connect_timeout=1m"},
	})
}

// startOriginal starts Centrifugo itself, and returns its address.
func startOriginal(t *testing.T, config string) string {
	program := os.Getenv("HAWSER_BENCH_CENTRIFUGO")
	if program == "" {
		t.Skip("HAWSER_BENCH_CENTRIFUGO is not set")
	}
	address := harness.FreeAddresses(t, 1)[0]
	host, port, _ := net.SplitHostPort(address)
	cmd := exec.CommandContext(t.Context(), program, "-c", writeCFConfig(t, config), "-a", host, "-p", port)
	cmd.Env, cmd.Stdout = []string{"CENTRIFUGO_USAGE_STATS_DISABLED=true", "CENTRIFUGO_LOG_LEVEL=error"}, t.Output()
	startListener(t, address, cmd)
	return address
}

// dialWith opens a WebSocket. The headers are pairs of names and values.
func dialWith(t *testing.T, url string, headers ...string) cfSocket {
	t.Helper()
	return cfSocket{Socket: harness.DialSocket(t, url, wsclient.Config{Header: wsclient.Header(headers...)}), t: t}
}

func cfURL(address string) string { return "ws://" + address + "/connection/websocket" }
