//go:build slow

package protocols

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"hawser/proto/support/refusals"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

const refusalsConfig = `
auth: {hmac_secret: "` + cfAuthSecret + `"}
edge: {origins: [https://app.example.org], ping_interval: 5s, pong_timeout: 4s}
hooks: {url: %q, timeout: 9s}
centrifugo:
  tenant: demo
  token_secret: "` + cfSecret + `"
  namespaces: [{name: shut}, {name: open, allow: [subscribe_for_client]}]
pusher: {apps: [{id: demo, key: shop, secret: shop-secret-of-the-tests}]}
channels:
  - {pattern: "closed", subscribe: refuse}
  - {pattern: "hooked", subscribe: app}
  - {pattern: "shut:*", subscribe: app}
  - {pattern: "open:*", subscribe: app, publish: app, publish_to: channel, presence: true}
`

// TestRefusalsAreLogged verifies that the default log explains a denied permission in every protocol,
// once, and that it contains neither credentials nor the backend's own message.
func TestRefusalsAreLogged(t *testing.T) {
	t.Parallel()
	const credential = "hunter2"
	hooks := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"error":{"code":403,"message":"wrong password %s"}}`, credential)
	}))
	t.Cleanup(hooks.Close)
	h := harness.Start(t, harness.Setup{Config: fmt.Sprintf(refusalsConfig, hooks.URL)})
	testkit.Eventually(t, "the node is ready", h.Ready)
	n, lines := trustNode{h, t}, h.Log.Count(refusals.Message)
	wantLine := func(mistake func(), parts ...string) {
		t.Helper()
		mistake()
		mistake()
		lines++
		testkit.Eventually(t, "the log has "+parts[0], func() bool { return h.Log.Count(refusals.Message) >= lines })
		wantParts(t, "log", fmt.Sprint(h.Log.Find(refusals.Message)), append(parts, "level:INFO")...)
	}

	native := n.native("ann")
	subscribe := func(channel string, code int) func() {
		return func() { native.Refused(code, fmt.Sprintf(`"subscribe":{"channel":%q}`, channel)) }
	}
	wantLine(subscribe("closed", 403), "denies access", "protocol:hawser", "channel:closed", "user:ann")
	wantLine(func() { native.Refused(403, `"publish":{"channel":"closed","data":1}`) }, "does not allow clients to publish")
	wantLine(subscribe("hooked", 403), "the application has denied", "command:subscribe", "channel:hooked")
	wantLine(func() {
		harness.DialRaw(t, h).Refused(401, `"connect":{"token":"`+credential+`"}`)
	}, "not a signed JWT", "hawser token check")

	centrifugo := n.centrifugo("ann")
	command := func(text, response string) func() {
		return func() {
			centrifugo.send(`{"id":2,%s}`, text)
			centrifugo.want(`{"id":2,"error":{"code":103,"message":"permission denied: ` + response + `…"}}`)
		}
	}
	wantLine(command(`"subscribe":{"channel":"shut:a"}`, "…shut…lacks subscribe_for_client"),
		"subscribe_for_client", "protocol:centrifugo", "channel:shut:a", "user:ann")
	wantLine(command(`"publish":{"channel":"open:a","data":1}`, "…open…lacks publish_for_client"), "publish_for_client")
	wantLine(command(`"presence":{"channel":"open:a"}`, "…open…lacks presence_for_subscriber"), "presence_for_subscriber")

	pusher := n.pusher()
	wantLine(func() {
		pusher.subscribe("private-a", "shop:"+credential, "")
		pusher.wantRefusal("4009", 401)
	}, "the app's secret", "protocol:pusher", "channel:private-a")
	wantLine(func() {
		pusher.send("client-typing", "private-a", credential)
		pusher.want("client events are disabled")
	}, "set client_events")
	wantLine(func() { dialPusher(t, h, credential).want("unknown app key") }, "unknown app key")

	dialPusher(t, h, "shop", "Origin", "wss://ws.example.org").want("pusher:connection_established")
	dialWith(t, "ws://"+h.Edge+"//app/shop").want("…pusher:connection_established…")
	wantLine(func() { dialPusher(t, h, "shop", "Origin", "https://other.example").want("4009") }, "origin not allowed")

	if got := h.Log.Count(refusals.Message); got != lines || strings.Contains(h.Log.String(), credential) {
		t.Errorf("got %d refusals, want %d and no credential:\n%s", got, lines, h.Log)
	}
}
