//go:build slow

package tenants

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"hawser/cluster/admin/adminclient"
	"hawser/edge/auth"
	"hawser/sim/testbed/wsclient"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// credentialsNode is the node that the cases of TestCredentials share.
type credentialsNode struct {
	*harness.Process
	admin *adminclient.Client
	app   string // address of the application API
}

// issued holds the credentials that a "hawser tenant" command prints.
type issued struct {
	Secret string `json:"signing_secret"`
	Key    string `json:"api_key"`
}

// try runs a command against the node.
func (n credentialsNode) try(t *testing.T, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	return harness.Run(t, []string{"HAWSER_ADMIN=http://" + n.Admin}, args...)
}

// tenant runs a "hawser tenant" command that must succeed.
func (n credentialsNode) tenant(t *testing.T, args ...string) (c issued) {
	t.Helper()
	stdout, stderr, code := n.try(t, slices.Concat([]string{"tenant"}, args, []string{"-o", "json"})...)
	if err := json.Unmarshal([]byte(stdout), &c); code != 0 || err != nil {
		t.Fatalf("tenant %v: exit code %d, %v: %s", args, code, err, stderr)
	}
	return c
}

// put registers a tenant or replaces its settings, which are given as JSON.
func (n credentialsNode) put(t *testing.T, name, format string, args ...any) {
	t.Helper()
	if _, err := n.admin.PutTenant(t.Context(), name, json.RawMessage(fmt.Sprintf(format, args...))); err != nil {
		t.Fatal(err)
	}
}

func signAs(t *testing.T, key auth.MintOptions, tenant, channel string) string {
	t.Helper()
	key.Tenant, key.User, key.Channel = tenant, "ann", channel
	token, err := auth.Mint(key)
	if err != nil {
		t.Fatal(err)
	}
	return token
}

// dial opens a WebSocket. The headers are pairs of names and values.
func (n credentialsNode) dial(t *testing.T, path string, headers ...string) *wsclient.Socket {
	t.Helper()
	cfg := wsclient.Config{Subprotocols: []string{"hawser.v1.json"}, Header: wsclient.Header(headers...)}
	return harness.DialSocket(t, "ws://"+n.Edge+path, cfg)
}

// connect returns a WebSocket and the response to its connect command.
func (n credentialsNode) connect(
	t *testing.T,
	tenant, token, resume string,
	headers ...string,
) (*wsclient.Socket, string) {
	t.Helper()
	s := n.dial(t, "/ws/"+tenant, headers...)
	return s, s.Ask(`{"id":1,"connect":{"token":%q,"resume_token":%q}}`, token, resume)
}

// open is like connect, but the connection must succeed. It returns the resume token.
func (n credentialsNode) open(t *testing.T, tenant, token string) (s *wsclient.Socket, resume string) {
	t.Helper()
	s, text := n.connect(t, tenant, token, "")
	var r harness.Reply
	if json.Unmarshal([]byte(text), &r) != nil || r.Connected == nil {
		t.Fatalf("connect to %s: got %s", tenant, text)
	}
	return s, r.Connected.ResumeToken
}

// request sends an HTTP request and returns the status and the body. For an event stream, it returns
// the body up to the event that reports a subscription or the end of the stream.
func request(t *testing.T, method, url, body string, headers ...string) string {
	t.Helper()
	r, _ := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	r.Header = wsclient.Header(append(headers, "Content-Type", "application/json")...)
	response, err := harness.Web.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text := fmt.Sprint("status ", response.StatusCode, " ", response.Header.Get("Access-Control-Allow-Origin"), " ")
	for lines := bufio.NewScanner(response.Body); !strings.Contains(text, "subscribed") && lines.Scan(); {
		text += lines.Text()
	}
	return text
}

func (n credentialsNode) follow(t *testing.T, tenant, token string, headers ...string) string {
	t.Helper()
	return request(t, "GET", "http://"+n.Edge+"/ws/"+tenant+"?channel=room.1", "",
		append(headers, "Accept", "text/event-stream", "Authorization", "Bearer "+token)...)
}

func (n credentialsNode) call(t *testing.T, key, method, tenant string) string {
	t.Helper()
	body := fmt.Sprintf(`{"tenant":%q,"channel":"room.1"}`, tenant)
	if method == "publish" {
		body = fmt.Sprintf(`{"tenant":%q,"channel":"room.1","data":{"kept":true}}`, tenant)
	}
	return request(t, "POST", "http://"+n.app+"/v1/"+method, body, "Authorization", "Bearer "+key)
}

func wantText(t *testing.T, got string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(got, part) {
			t.Errorf("got %s, want %s", got, part)
		}
	}
}

// recordingBackend is an HTTP server that keeps a line for each request.
type recordingBackend struct {
	URL   string
	mu    sync.Mutex
	lines []string // guarded by mu
}

// newRecordingBackend starts a server that responds with the result of the function.
func newRecordingBackend(t *testing.T, respond func(r *http.Request) string) *recordingBackend {
	b := new(recordingBackend)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		b.mu.Lock()
		b.lines = append(b.lines, fmt.Sprintln(r.URL.Path, r.Header, string(body)))
		b.mu.Unlock()
		io.WriteString(w, respond(r))
	}))
	t.Cleanup(func() { server.CloseClientConnections(); server.Close() })
	b.URL = server.URL
	return b
}

func respondWith(body string) func(*http.Request) string {
	return func(*http.Request) string { return body }
}

// neverRespond holds each request until its connection closes.
func neverRespond(r *http.Request) string {
	<-r.Context().Done()
	return ""
}

func (b *recordingBackend) received() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return strings.Join(b.lines, "")
}

func (b *recordingBackend) await(t *testing.T, part string) {
	t.Helper()
	testkit.Eventually(t, "a request with "+part, func() bool { return strings.Contains(b.received(), part) })
}
