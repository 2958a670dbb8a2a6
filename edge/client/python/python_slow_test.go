//go:build slow

package python

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// config is the nodes' configuration. Channels under "fire" have no history, and clients
// cannot access channels under "closed".
const config = `
auth: {allow_anonymous: true, hmac_secret: "a secret of the tests, of 32 bytes or more", resume_secret: "` +
	harness.Secret + `"}
edge: {accept_rate: 0}
channels:
  - {pattern: "fire.>", subscribe: allow, publish: allow, publish_to: channel}
  - {pattern: "room.>", subscribe: allow, publish: allow, publish_to: channel, presence: true, sender: true}
  - {pattern: "closed.>", subscribe: refuse, publish: refuse}
  - {pattern: "private:*", subscribe: token}
  - {pattern: "doc.*", subscribe: token, class: history}
  - {pattern: "order.*", subscribe: allow, publish: token, publish_to: channel, class: history, sender: true}
  - {pattern: "member.*", subscribe: token, presence: true}
  - {pattern: "state:*", class: state, subscribe: allow, publish: allow, presence: true, state_lease: 2m}
  - {pattern: "team.*", class: state, subscribe: token, publish: token}
  - {pattern: "answer.*", class: state, subscribe: allow}
  - {pattern: ">", subscribe: allow, publish: allow, publish_to: channel, class: history, presence: true, tags: true}
`

// find returns the Python interpreter to test with.
func find(t *testing.T) string {
	t.Helper()
	watch(t)
	if testkit.RaceEnabled {
		t.Skip("the race detector watches no Python, and package tests/messaging has the same stories in Go")
	}
	python, err := exec.LookPath("python3")
	if err != nil {
		t.Skip("python3 is not installed")
	}
	if out, err := exec.CommandContext(t.Context(), python, "-c", "import sys; sys.exit(sys.version_info < (3, 10))").
		CombinedOutput(); err != nil {
		t.Skipf("python3 is older than 3.10, which the SDK needs: %v %s", err, out)
	}
	return python
}

// unittest runs the given SDK test modules with extra environment variables. It fails if
// any test is skipped.
func unittest(t *testing.T, modules []string, environ ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 4*testkit.Patience)
	defer cancel()
	c := exec.CommandContext(ctx, find(t),
		append([]string{"-X", "dev", "-W", "error", "-m", "unittest", "-v"}, modules...)...)
	c.Dir = room
	c.Env = append(os.Environ(), environ...)
	harness.Tie(c)
	if out, err := c.CombinedOutput(); err != nil || strings.Contains(string(out), "... skipped") {
		t.Errorf("%s: %v\n%s", modules, err, out)
	}
}

// TestSDK runs the SDK tests that need no hawser server, including the vectors in
// proto/vectors.
func TestSDK(t *testing.T) {
	t.Parallel()
	modules := []string{
		"answer", "client", "grants", "groups", "imports", "lifetime", "login", "moves", "order", "pool", "readers",
		"regions", "route", "slow", "stall", "state", "values", "vectors", "waiting", "way", "websocket", "writes",
	}
	for _, module := range modules {
		t.Run(module, func(t *testing.T) {
			t.Parallel()
			unittest(t, []string{"tests.test_" + module})
		})
	}
}

// TestNode runs the SDK's integration tests and the Python tutorial against a node.
func TestNode(t *testing.T) {
	t.Parallel()
	find(t)
	key := sha256.Sum256([]byte("a-key-of-the-tests"))
	h := harness.Start(t, harness.Setup{
		Config: config,
		Args: []string{"--applications.listen=127.0.0.1:0",
			"--auth.leeway=2s", "--applications.keys=test:demo:publish+read+users+purge:" + hex.EncodeToString(key[:])},
	})
	serveRPC(t, harness.ConnectApp(t, h.NATS))
	api := h.Log.Find("application API listening")["app"]
	environ := append(startProxies(t, h.Edge), "HAWSER_URL=ws://"+h.Edge+"/ws/demo",
		fmt.Sprintf("HAWSER_API=http://%v", api))
	t.Run("asyncio", func(t *testing.T) { unittest(t, []string{"tests.test_node", "tests.test_tutorial"}, environ...) })
	t.Run("channels", func(t *testing.T) { unittest(t, []string{"tests.test_node_channels"}, environ...) })
	t.Run("grants", func(t *testing.T) { unittest(t, []string{"tests.test_node_grants"}, environ...) })
	t.Run("waiting", func(t *testing.T) { unittest(t, []string{"tests.test_node_waiting"}, environ...) })
	t.Run("uvloop", func(t *testing.T) {
		err := exec.CommandContext(t.Context(), find(t), "-c", "import uvloop").Run()
		if err != nil && os.Getenv("HAWSER_REQUIRE_UVLOOP") == "" {
			t.Skip("python3 cannot import uvloop")
		}
		unittest(t, []string{"tests.test_uvloop"}, environ...)
	})
}

// startProxies starts three proxies in front of a node. The first uses TLS. The other two
// reject WebSockets, one with TLS and one without. It returns the proxies' URLs and
// certificate as environment variables.
func startProxies(t *testing.T, node string) []string {
	t.Helper()
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: node})
	proxy.FlushInterval = -1
	httpOnly := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Upgrade") != "" {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		proxy.ServeHTTP(w, r)
	})
	servers := []*httptest.Server{
		httptest.NewTLSServer(proxy),
		httptest.NewTLSServer(httpOnly),
		httptest.NewServer(httpOnly),
	}
	var urls []string
	for _, server := range servers {
		t.Cleanup(server.Close)
		urls = append(urls, server.URL+"/ws/demo")
	}
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: servers[0].Certificate().Raw})
	return []string{"HAWSER_PROXIES=" + strings.Join(urls, " "), "HAWSER_CERTIFICATE=" + string(certificate)}
}

// serveRPC implements two RPC methods. The test.echo method returns its request, and
// test.direct sends a direct message to the given session.
func serveRPC(t *testing.T, app *nats.Conn) {
	t.Helper()
	for subject, answer := range map[string]func(m *nats.Msg) error{
		"hw.rpc.demo.test.echo": func(m *nats.Msg) error { return m.Respond(m.Data) },
		"hw.rpc.demo.test.direct": func(m *nats.Msg) error {
			var to struct{ Session string }
			if err := json.Unmarshal(m.Data, &to); err != nil {
				return err
			}
			if err := app.Publish("hw.session.demo."+to.Session, []byte(`"only you"`)); err != nil {
				return err
			}
			return m.Respond(nil)
		},
	} {
		if _, err := app.Subscribe(subject, func(m *nats.Msg) {
			if err := answer(m); err != nil {
				t.Error(err)
			}
		}); err != nil {
			t.Fatal(err)
		}
	}
	if err := app.Flush(); err != nil {
		t.Fatal(err)
	}
}
