//go:build slow

package protocols

import (
	"crypto/md5"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/tenants"
	"hawser/edge/protocols/pusher"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

const detailsConfig = `
auth: {hmac_secret: "` + cfAuthSecret + `"}
edge: {ping_interval: 5s, pong_timeout: 4s}
hooks: {url: %q, timeout: 9s}
centrifugo: {tenant: demo, token_secret: "` + cfSecret + `", api_key: ` + serverAPIKey + `}
pusher:
  cache_age: 0s
  apps:
    - {id: demo, key: demo, secret: demo-secret-of-the-tests}
    - {id: shop, key: shop, secret: shop-secret-of-the-tests}
    - {id: slow, key: slow, secret: slow-secret-of-the-tests}
channels:
  - {pattern: "presence-hooked*", subscribe: app}
  - {pattern: "kept:*", subscribe: allow, class: history, presence: true}
  - {pattern: ">", subscribe: allow}
`

// callPusherAPI returns the status and the body of the response to a signed request. The app's ID is its key.
func callPusherAPI(t *testing.T, h *harness.Process, app, method, path, body string) string {
	t.Helper()
	path = "/apps/" + app + path
	query := fmt.Sprintf("auth_key=%s&auth_timestamp=%d&auth_version=1.0&body_md5=%x",
		app, time.Now().Unix(), md5.Sum([]byte(body)))
	signature := (&pusher.App{Secret: app + pusherSecretSuffix}).Sign([]byte(method + "\n" + path + "\n" + query))
	r, err := http.NewRequestWithContext(t.Context(), method,
		"http://"+h.Edge+path+"?"+query+"&auth_signature="+signature, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	response, err := harness.Web.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body) // a failure shows as a wrong body
	return fmt.Sprintf("%d %s", response.StatusCode, text)
}

// TestProtocolDetails covers behavior on which other products' libraries and deployments depend.
func TestProtocolDetails(t *testing.T) {
	t.Parallel()
	hooks := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if body, _ := io.ReadAll(r.Body); !strings.Contains(string(body), `"user":"ann"`) {
			w.WriteHeader(http.StatusForbidden)
		}
		fmt.Fprint(w, "{}")
	}))
	t.Cleanup(hooks.Close)
	h := harness.Start(t, harness.Setup{Config: fmt.Sprintf(detailsConfig, hooks.URL)})
	testkit.Eventually(t, "the node is ready", h.Ready)
	for name, test := range map[string]func(*testing.T, trustNode){
		"health": testHealthPaths, "empty lists": testEmptyLists, "subscribe options": testSubscribeOptions,
		"subscribe hook": testSignatureAndHook, "connections": testPusherConnections, "rate": testTriggerRate,
	} {
		t.Run(name, func(t *testing.T) { test(t, trustNode{h, t}) })
	}
}

func testHealthPaths(t *testing.T, n trustNode) {
	plain := harness.Start(t, harness.Setup{})
	testkit.Eventually(t, "the node is ready", plain.Ready)
	for path, want := range map[string]string{"/up": `{"health":"OK"}`, "/health": "{}"} {
		if status, body, err := harness.Get("http://" + n.Edge + path); status != http.StatusOK || body != want {
			t.Errorf("%s: got %d %s, %v, want %s", path, status, body, err, want)
		}
		if status, body, err := harness.Get("http://" + plain.Edge + path); status != http.StatusOK || body != want {
			t.Errorf("%s without its protocol: got %d %s, %v, want %s", path, status, body, err, want)
		}
	}
}

func testEmptyLists(t *testing.T, n trustNode) {
	testkit.Eventually(t, "the history is available", func() bool {
		return strings.Contains(n.callCentrifugoAPI("history", `{"channel":"kept:empty"}`), `"publications":[]`)
	})
	s := n.centrifugo("ann")
	for _, limit := range []int{0, 10} {
		s.send(`{"id":2,"history":{"channel":"kept:empty","limit":%d}}`, limit)
		s.want(`{"id":2,"history":{"publications":[],…`)
	}
	s.send(`{"id":3,"presence":{"channel":"kept:empty"}}`)
	s.want(`{"id":3,"presence":{"presence":{}}}`)
	wantParts(t, "presence", n.callCentrifugoAPI("presence", `{"channel":"kept:empty"}`), `"presence":{}`)
	wantParts(t, "users",
		callPusherAPI(t, n.Process, "demo", "GET", "/channels/presence-empty/users", ""), `200 {"users":[]}`)
	wantParts(t, "channels", callPusherAPI(t, n.Process, "demo", "POST", "/batch_events", `{"batch":[]}`), "200 {}")
}

func testSubscribeOptions(t *testing.T, n trustNode) {
	s := (&cfNode{url: "ws://" + n.Edge + "/connection/websocket"}).dial(t)
	s.send(`{"id":1,"connect":{"token":%q}}`, cfToken(map[string]any{"sub": "cay"}))
	id := regexp.MustCompile(`"client":"(.+?)"`).FindStringSubmatch(
		s.want(`{"id":1,"connect":{"client":"…","version":"…`),
	)[1]
	for _, c := range []struct{ options, want string }{
		{`"session":"another","channel":"a"`, ""},
		{`"session":"another","client":"ID","channel":"b"`, ""},
		{`"session":"ID","channel":"c","data":{"n":1}`, `{"push":{"channel":"c","subscribe":{"data":{"n":1}}}}`},
		{`"channel":"kept:d","b64data":"Mg=="`,
			`{"push":{"channel":"kept:d","subscribe":{"recoverable":true,…"data":2}}}`},
		{`"client":"ID","channel":"e"`, `{"push":{"channel":"e","subscribe":{}}}`},
	} {
		wantParts(t, c.options,
			n.callCentrifugoAPI("subscribe", `{"user":"cay",`+strings.ReplaceAll(c.options, "ID", id)+"}"),
			`{"result":{}}`)
		if c.want != "" {
			s.want(c.want)
		}
	}
	wantParts(t, "large data",
		n.callCentrifugoAPI("subscribe", `{"user":"cay","channel":"f","data":"`+strings.Repeat("x", 16<<10)+`"}`),
		`"code":106`)
}

func testSignatureAndHook(t *testing.T, n trustNode) {
	const channel, ann, bob = "presence-hooked", `{"user_id":"ann"}`, `{"user_id":"bob"}`
	s := connectPusher(t, n.Process, "demo")
	s.subscribe(channel, pusherAuth("demo", s.id, channel, bob), bob)
	s.wantRefusal("4009", 403)
	s.subscribe(channel, pusherAuth("demo", s.id, channel, bob), ann)
	s.wantRefusal("4009", 401)
	s.join(channel, ann)
}

func testPusherConnections(t *testing.T, n trustNode) {
	ann, bob := n.pusher(), n.pusher()
	ann.join("presence-a", `{"user_id":"ann"}`)
	bob.join("presence-b", `{"user_id":"bob"}`)
	wantParts(t, "connections", callPusherAPI(t, n.Process, "shop", "GET", "/connections", ""), `200 {"connections":2}`)
	wantParts(t, "terminate",
		callPusherAPI(t, n.Process, "shop", "POST", "/users/ann/terminate_connections", ""), "200 {}")
	ann.want(`"code":4009`)
	ann.want("close 4009")
	bob.wantQuiet()
}

// testTriggerRate triggers an event on many more channels than the tenant may publish to per second.
func testTriggerRate(t *testing.T, n trustNode) {
	admin := harness.NewAdmin(t, adminclient.Config{URLs: []string{"http://" + n.Admin}})
	_, err := admin.PutTenant(testkit.Context(t), "slow", tenants.Settings{
		Limits: tenants.Limits{MessagesPerSecond: 1},
	})
	if err != nil {
		t.Fatal(err)
	}
	s := connectPusher(t, n.Process, "slow")
	s.join("c99", "")
	channels := make([]string, 100)
	for i := range channels {
		channels[i] = fmt.Sprintf(`"c%02d"`, i)
	}
	event := `{"name":"e","data":"1","channels":[` + strings.Join(channels, ",") + "]}"
	wantParts(t, "first trigger", callPusherAPI(t, n.Process, "slow", "POST", "/events", event), "200 {}")
	s.want(`"channel":"c99"`)
	wantParts(t, "second trigger", callPusherAPI(t, n.Process, "slow", "POST", "/events", event), "429 ")
	s.wantQuiet()
}
