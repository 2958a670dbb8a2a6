//go:build slow

package protocols

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

const serverAPIKey = "a-key-for-the-server-api"

// serverAPI calls Centrifugo's HTTP API at one address.
type serverAPI struct {
	t       *testing.T
	address string
}

// post sends a request with the given header names and values. The default header is the API key.
func (a serverAPI) post(path, body string, headers ...string) (status int, response string) {
	a.t.Helper()
	if headers == nil {
		headers = []string{"X-API-Key", serverAPIKey}
	}
	request, err := http.NewRequestWithContext(a.t.Context(), http.MethodPost, "http://"+a.address+path,
		strings.NewReader(body))
	if err != nil {
		a.t.Fatal(err)
	}
	for i := 0; i < len(headers); i += 2 {
		request.Header.Set(headers[i], headers[i+1])
	}
	got, err := harness.Web.Do(request)
	if err != nil {
		a.t.Fatal(err)
	}
	defer got.Body.Close()
	text, err := io.ReadAll(got.Body)
	if err != nil {
		a.t.Fatal(err)
	}
	return got.StatusCode, string(text)
}

// summarize sends a request and returns the response in the form of testdata/centrifugo_api.txt.
func (a serverAPI) summarize(path, body string, headers ...string) string {
	a.t.Helper()
	status, response := a.post(path, body, headers...)
	var summary strings.Builder
	summary.WriteString(strconv.Itoa(status))
	for line := range strings.Lines(response) {
		var value map[string]any
		if json.Unmarshal([]byte(line), &value) != nil {
			continue
		}
		maskResponse(value)
		summary.WriteByte(' ')
		encoder := json.NewEncoder(&summary)
		encoder.SetEscapeHTML(false)
		if err := encoder.Encode(value); err != nil {
			a.t.Fatal(err)
		}
	}
	return strings.ReplaceAll(summary.String(), "\n", "")
}

// maskResponse replaces the values that differ between servers.
func maskResponse(value any) {
	switch v := value.(type) {
	case []any:
		for _, item := range v {
			maskResponse(item)
		}
	case map[string]any:
		delete(v, "message")
		if epoch, _ := v["epoch"].(string); epoch != "" {
			v["epoch"] = "E"
		}
		if offset, _ := v["offset"].(float64); offset > 0 {
			v["offset"] = "N"
		}
		for _, field := range v {
			maskResponse(field)
		}
	}
}

// runScript checks the responses in testdata/centrifugo_api.txt.
func (a serverAPI) runScript(isHawser bool) {
	lines := strings.Split(harness.MustRead(a.t, "testdata/centrifugo_api.txt"), "\n")
	for i, line := range lines {
		request, ok := strings.CutPrefix(line, "> ")
		if !ok {
			continue
		}
		want := strings.TrimPrefix(lines[i+1], "= ")
		if own, differs := strings.CutPrefix(lines[i+2], "! "); differs && isHawser {
			want = own
		}
		path, body, _ := strings.Cut(request, " ")
		if got := a.summarize(path, strings.ReplaceAll(body, `\n`, "\n")); got != want {
			a.t.Errorf("line %d: %s\n got %s\nwant %s", i+1, request, got, want)
		}
	}
}

// checkHeaders checks the forms of the API key and the transport error mode.
func (a serverAPI) checkHeaders() {
	const ok, unknown = `200 {"result":{}}`, `{"channel":"none:a","data":1}`
	const known = `{"channel":"live:a","data":1}`
	for _, c := range []struct {
		query, body string
		headers     []string
		want        string
	}{
		{"", known, []string{"Authorization", "apikey " + serverAPIKey}, ok},
		{"", known, []string{"Authorization", "APIKEY " + serverAPIKey}, ok},
		{"?api_key=" + serverAPIKey, known, []string{}, ok},
		{"", known, []string{}, "401"},
		{"", known, []string{"X-API-Key", serverAPIKey + "x"}, "401"},
		{"", known, []string{"Authorization", "Bearer " + serverAPIKey}, "401"},
		{"", unknown, []string{"X-API-Key", serverAPIKey, "X-Centrifugo-Error-Mode", "transport"}, `404 {"code":102}`},
	} {
		if got := a.summarize("/api/publish"+c.query, c.body, c.headers...); got != c.want {
			a.t.Errorf("%s %q: got %s, want %s", c.query, c.headers, got, c.want)
		}
	}
}

// TestCentrifugoAPIScriptOnCentrifugo verifies the expected responses against Centrifugo itself.
func TestCentrifugoAPIScriptOnCentrifugo(t *testing.T) {
	program := os.Getenv("HAWSER_BENCH_CENTRIFUGO")
	if program == "" {
		t.Skip("set HAWSER_BENCH_CENTRIFUGO to the path of the program")
	}
	a := serverAPI{t, harness.FreeAddresses(t, 1)[0]}
	host, port, _ := net.SplitHostPort(a.address)
	file := filepath.Join(t.TempDir(), "config.json")
	settings := fmt.Sprintf(`{"http_server": {"address": %q, "port": %s}, "http_api": {"key": %q},
		"usage_stats": {"disabled": true}, "health": {"enabled": true},
		"channel": {"namespaces": [{"name": "kept", "history_size": 2000, "history_ttl": "1h", "presence": true}, {"name": "live"}]}}`,
		host, port, serverAPIKey)
	if err := os.WriteFile(file, []byte(settings), 0o600); err != nil {
		t.Fatal(err)
	}
	command := exec.CommandContext(t.Context(), program, "--config="+file)
	harness.Tie(command)
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = command.Wait() }) // the process is killed when the test ends
	testkit.Eventually(t, "Centrifugo is healthy", func() bool {
		status, _, _ := harness.Get("http://" + a.address + "/health")
		return status == http.StatusOK
	})
	a.runScript(false)
	a.checkHeaders()
	a.checkPaging()
}
