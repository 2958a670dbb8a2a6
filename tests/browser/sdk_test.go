//go:build slow

package browser

import (
	"encoding/json"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/edge/auth"
	"hawser/edge/node/config"
	"hawser/proto/support/channelrule"
	"hawser/proto/support/statemap"
	"hawser/tests/harness"
)

// sdk is the directory of the JavaScript SDK.
const sdk = "../../edge/client/js"

// TestSDKInNode runs the SDK's integration tests in Node.js against a real node, using the
// ws package for WebSockets.
func TestSDKInNode(t *testing.T) {
	t.Parallel()
	runSDK := buildSDKTests(t)
	n := startNode(t)
	serveTestRPC(t, n.NATS())
	runSDK("integration.test.js", "HAWSER_URL="+n.addrs.WebSocket("demo"))
}

// TestSDKTokens runs the SDK's token tests against a node that requires tokens.
func TestSDKTokens(t *testing.T) {
	t.Parallel()
	runSDK := buildSDKTests(t)
	const secret = "a secret of the tests, of 32 bytes or more"
	n := startNode(t, func(c *config.Config) {
		c.Auth.AllowAnonymous = false
		c.Auth.HMACSecret = secret
		c.Auth.Leeway = 0 // leeway would delay the token expirations that the tests wait for
	})
	tokens := map[string]string{
		"ann":       mint(t, auth.MintOptions{Tenant: "demo", User: "ann", Secret: secret}),
		"bob":       mint(t, auth.MintOptions{Tenant: "demo", User: "bob", Secret: secret}),
		"elsewhere": mint(t, auth.MintOptions{Tenant: "elsewhere", User: "ann", Secret: secret}),
		"forged":    mint(t, auth.MintOptions{Tenant: "demo", User: "ann", Secret: strings.ToUpper(secret)}),
	}
	list, err := json.Marshal(tokens)
	if err != nil {
		t.Fatal(err)
	}
	runSDK("integration-tokens.test.js", "HAWSER_URL="+n.addrs.WebSocket("demo"), "HAWSER_TOKENS="+string(list),
		"HAWSER_SECRET="+secret)
}

// TestSDKGrants runs the SDK's tests of the renewal and the end of grants.
func TestSDKGrants(t *testing.T) {
	t.Parallel()
	runSDK := buildSDKTests(t)
	api := harness.FreeAddresses(t, 1)[0]
	n := startNode(t, func(c *config.Config) {
		c.Auth.HMACSecret, c.Auth.Leeway, c.Applications.Listen = harness.Secret, 2*time.Second, api
		rule := config.ChannelRule{Pattern: "doc:*", Subscribe: "token", Class: config.Fire, Presence: true}
		c.Channels = slices.Insert(c.Channels, 0, rule)
	})
	runSDK("integration-grants.test.js", "HAWSER_URL="+n.addrs.WebSocket("demo"), "HAWSER_API=http://"+api,
		"HAWSER_SECRET="+harness.Secret)
}

// TestSDKState runs the SDK's tests of shared state, of the Yjs provider and of the backend
// client against a real node.
func TestSDKState(t *testing.T) {
	t.Parallel()
	runSDK := buildSDKTests(t)
	environ := startStateNode(t, "", statemap.MaxBytes)
	for _, name := range []string{"state", "app", "yjs", "yclose", "ycost", "yformat", "mirror"} {
		runSDK("integration-"+name+".test.js", environ...)
	}
}

// TestSDKDocumentsOnExternalNATS checks the format of Yjs documents in channels that are
// smaller than the provider assumes at first.
func TestSDKDocumentsOnExternalNATS(t *testing.T) {
	t.Parallel()
	runSDK := buildSDKTests(t)
	const channelBytes = 750 << 10 // with the default max_payload
	runSDK("integration-yformat.test.js", startStateNode(t, harness.StartNATS(t).URL(), channelBytes)...)
}

// startStateNode starts a node for the SDK's tests of state channels, and returns their
// environment variables. If natsURL is empty, the node embeds NATS. The size limit of a
// channel follows from that choice, and channelBytes tells it to the tests.
func startStateNode(t *testing.T, natsURL string, channelBytes int) []string {
	t.Helper()
	api := harness.FreeAddresses(t, 1)[0]
	n := startNode(t, func(c *config.Config) {
		c.Auth.HMACSecret = harness.Secret
		c.Applications.Listen = api
		c.NATS.URL = natsURL
		private := c.Channels[slices.IndexFunc(c.Channels, func(r config.ChannelRule) bool {
			return r.Class == config.State
		})]
		private.Pattern, private.Subscribe, private.Publish = "private:*", "token", "token"
		small := private
		small.Pattern, small.Subscribe, small.Publish = "small:*", config.Allow, config.Allow
		small.StateAge, small.StateBytes = channelrule.Forever, 8*config.MiB
		c.Channels = slices.Insert(c.Channels, 0, private, small)
	})
	return []string{
		"HAWSER_URL=" + n.addrs.WebSocket("demo"),
		"HAWSER_API=http://" + api,
		"HAWSER_SECRET=" + harness.Secret,
		"HAWSER_STATE_BYTES=" + strconv.Itoa(channelBytes),
	}
}

func mint(t *testing.T, o auth.MintOptions) string {
	t.Helper()
	token, err := auth.Mint(o)
	if err != nil {
		t.Fatal(err)
	}
	return token
}

var sdkBuilt sync.Once

// buildSDKTests bundles the SDK's tests and returns a function that runs one test file with
// extra environment variables. The function fails the test if any test in the file is
// skipped.
func buildSDKTests(t *testing.T) func(file string, env ...string) {
	t.Helper()
	runner := find(t, "node")
	if _, err := os.Stat(sdk + "/node_modules/esbuild"); err != nil {
		missing(t, "esbuild: run npm ci in edge/client/js")
	}
	sdkBuilt.Do(func() { run(t, exec.Command(runner, "build.mjs", "test")) }) // each build empties the directory first
	return func(file string, env ...string) {
		t.Helper()
		c := exec.Command(runner, "--test", "--test-reporter=tap", "build/"+file)
		c.Env = append(os.Environ(), env...)
		if out := run(t, c); strings.Contains(out, "# SKIP") {
			t.Errorf("tests were skipped:\n%s", out)
		}
	}
}

// run runs a command in the SDK's directory. If the command fails, run fails the test and
// prints the output.
func run(t *testing.T, c *exec.Cmd) string {
	t.Helper()
	c.Dir = sdk
	out, err := c.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %v\n%s", c.Args, err, out)
	}
	return string(out)
}

// serveTestRPC implements two RPC methods. The test.echo method returns its request, and
// test.direct sends a direct message to the given session.
func serveTestRPC(t *testing.T, app *nats.Conn) {
	t.Helper()
	answer := func(m *nats.Msg, data []byte) {
		if err := m.Respond(data); err != nil {
			t.Error(err)
		}
	}
	_, err := app.Subscribe("hw.rpc.demo.test.echo", func(m *nats.Msg) { answer(m, m.Data) })
	if err != nil {
		t.Fatal(err)
	}
	_, err = app.Subscribe("hw.rpc.demo.test.direct", func(m *nats.Msg) {
		var to struct{ Session string }
		if err := json.Unmarshal(m.Data, &to); err != nil {
			t.Error(err)
		}
		if err := app.Publish("hw.session.demo."+to.Session, []byte(`"only you"`)); err != nil {
			t.Error(err)
		}
		answer(m, []byte("{}"))
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := app.Flush(); err != nil {
		t.Fatal(err)
	}
}
