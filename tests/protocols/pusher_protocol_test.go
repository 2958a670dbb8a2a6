//go:build slow

package protocols

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// pusherProtocolConfig has a rule that would open every channel if the apps implied no rules.
// Clients of hawser's own protocol connect to the tenant "demo".
const pusherProtocolConfig = `
auth: {allow_anonymous: true}
edge: {rate_messages: 20, rate_burst: 100}
channels:
  - {pattern: 'private-open*', subscribe: allow, publish: allow, publish_to: channel}
  - {pattern: 'private-closed*', subscribe: refuse}
  - {pattern: 'board.*', subscribe: allow, class: state}
  - {pattern: '>', subscribe: allow, publish: allow, publish_to: channel}
pusher:
  apps:
    - {id: '1', key: shop, secret: shop-secret-of-the-tests, tenant: demo, client_events: true}
    - {id: '2', key: blog, secret: blog-secret-of-the-tests}
`

func TestPusherProtocol(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Setup{Config: pusherProtocolConfig})
	for name, test := range map[string]func(*testing.T, *harness.Process){
		"handshake":       testPusherHandshake,
		"malformed":       testPusherMalformed,
		"signatures":      testPusherSignatures,
		"sign-in":         testPusherSignIn,
		"client events":   testPusherClientEvents,
		"other protocols": testPusherOtherProtocols,
		"cache":           testPusherCache,
		"flood":           testPusherFlood,
	} {
		t.Run(name, func(t *testing.T) { test(t, h) })
	}
}

func testPusherHandshake(t *testing.T, h *harness.Process) {
	for target, code := range map[string]string{
		"nobody?protocol=7":   "4001",
		"1":                   "4001",
		"shop?protocol=seven": "4006",
		"shop?protocol=8":     "4007",
	} {
		s := dialPusher(t, h, target)
		s.want(`"pusher:error"`, `"code":`+code)
		s.want("close " + code)
	}
	foreign := dialPusher(t, h, "shop", "Origin", "https://elsewhere.example")
	foreign.want(`"code":4009`, "edge.origins")
	foreign.want("close 4009")
	dialPusher(t, h, "shop/").want("pusher:connection_established")
	dialPusher(t, h, "shop?protocol=5&client=java-client").want("pusher:connection_established",
		`\"activity_timeout\":25`)
}

func testPusherMalformed(t *testing.T, h *harness.Process) {
	s := connectPusher(t, h, "shop")
	for _, text := range []string{"", "{", "[]", `{"event":7}`, `{"event":"hello"}`, `{"event":"pusher:subscribe"}`,
		`{"event":"pusher:subscribe","data":{"channel":"a.*"}}`, strings.Repeat("[", 20000)} {
		s.write(text)
		s.want(`"pusher:error"`, `"code":null`)
	}
	s.write(`{"event":"pusher:subscribe","data":"{\"channel\":\"news\"}"}`)
	s.want("subscription_succeeded")
	s.join("news", "") // a repeated subscription is confirmed again
	s.subscribe("board.1", "", "")
	s.wantRefusal("null", 400)
	s.send("pusher:unsubscribe", "", map[string]string{"channel": "never-subscribed"})
	s.wantQuiet()

	_ = s.conn.Send("%s", strings.Repeat(" ", 1<<20)) // the node may close the socket during the write
	s.want("close")
}

func testPusherSignatures(t *testing.T, h *harness.Process) {
	s, other := connectPusher(t, h, "shop"), connectPusher(t, h, "shop")
	_, blogSignature, _ := strings.Cut(pusherAuth("blog", s.id, "private-a"), ":")
	for _, auth := range []string{
		"", "shop:", "shop:zz", pusherAuth("shop", other.id, "private-a"), pusherAuth("shop", s.id, "private-b"),
		pusherAuth("blog", s.id, "private-a"), "shop:" + blogSignature,
	} {
		s.subscribe("private-a", auth, "")
		s.wantRefusal("4009", 401)
	}
	s.subscribe("private-open", "", "") // the rule does not replace the signature
	s.wantRefusal("4009", 401)
	// Nor does the signature override the rule.
	s.subscribe("private-closed", pusherAuth("shop", s.id, "private-closed"), "")
	s.wantRefusal("4009", 403)

	const ann = `{"user_id":"ann"}`
	s.subscribe("presence-a", pusherAuth("shop", s.id, "presence-a", ann), `{"user_id":"root"}`)
	s.wantRefusal("4009", 401)
	s.subscribe("presence-a", pusherAuth("shop", s.id, "presence-a"), "")
	s.wantRefusal("4009", 401)
	s.subscribe("presence-a:"+ann, pusherAuth("shop", s.id, "presence-a", ann), "")
	s.wantRefusal("null", 400)
	for _, data := range []string{
		`{}`,
		`{"user_id":true}`,
		`{"user_id":"ann","user_info":"` + strings.Repeat("x", 1024) + `"}`,
	} {
		s.subscribe("presence-a", pusherAuth("shop", s.id, "presence-a", data), data)
		s.wantRefusal("null", 400)
	}
	for range 2 {
		got, want := s.join("presence-a", ann), `{\"count\":1,\"ids\":[\"ann\"],\"hash\":{\"ann\":null}}`
		if !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func testPusherSignIn(t *testing.T, h *harness.Process) {
	s := connectPusher(t, h, "shop")
	const ann, bob = `{"id":"ann"}`, `{"id":"bob"}`
	s.subscribe("#server-to-user-ann", "", "")
	s.wantRefusal("4009", 403)
	s.signIn(pusherAuth("shop", "1.2", ":user:", ann), ann)
	s.want(`"code":4009`, "invalid signature")
	s.signIn(pusherAuth("shop", s.id, ":user:", ann), ann)
	s.want("pusher:signin_success", "ann")
	s.signIn(pusherAuth("shop", s.id, ":user:", bob), bob)
	s.want(`"code":4009`, "different user")
	s.subscribe("#server-to-user-bob", pusherAuth("shop", s.id, "#server-to-user-bob"), "")
	s.wantRefusal("4009", 403)
	s.join("#server-to-user-ann", "")

	if err := harness.ConnectApp(t, h.NATS).Publish("hw.user.demo.ann", []byte(`{"n":1}`)); err != nil {
		t.Fatal(err)
	}
	s.want(`{"event":"hawser:message","data":"{\"n\":1}"}`)
}

func testPusherClientEvents(t *testing.T, h *harness.Process) {
	s, peer, blog := connectPusher(t, h, "shop"), connectPusher(t, h, "shop"), connectPusher(t, h, "blog")
	for _, channel := range []string{"chat", "private-chat", "private-encrypted-chat"} {
		s.join(channel, "")
		peer.join(channel, "")
		blog.join(channel, "")
	}
	for channel, reason := range map[string]string{
		"chat":                   "only private",
		"private-encrypted-chat": "only private",
		"private-open":           "not subscribed",
	} {
		s.send("client-a", channel, 1)
		s.want(`"code":4301`, reason)
	}
	blog.send("client-a", "private-chat", 1)
	blog.want(`"code":4301`, "disabled")
	s.send("client-a", "private-chat", strings.Repeat("x", 10<<10+1))
	s.want(`"code":4301`, "the limit is 10240 bytes")
	s.send("client-"+strings.Repeat("a", 200), "private-chat", 1)
	s.want(`"code":4301`, "invalid event name")

	s.send("client-a", "private-chat", map[string]int{"n": 1})
	peer.want(`{"event":"client-a","channel":"private-chat","data":"{\"n\":1}"}`)
	s.send("pusher:unsubscribe", "", map[string]string{"channel": "private-chat"})
	s.send("client-a", "private-chat", 2)
	s.want(`"code":4301`, "not subscribed")
	blog.wantQuiet() // the other tenant has received nothing
}

func testPusherOtherProtocols(t *testing.T, h *harness.Process) {
	native, _ := harness.ConnectRaw(t, h, "")
	for _, channel := range []string{"private-a", "presence-a", "#server-to-user-ann"} {
		native.Refused(403, fmt.Sprintf(`"subscribe":{"channel":%q}`, channel))
		native.Refused(403, fmt.Sprintf(`"publish":{"channel":%q,"data":1}`, channel))
	}
	s := connectPusher(t, h, "shop")
	s.join("lobby", "")
	native.Send(`{"publish":{"channel":"lobby","event":"pusher:error","data":{"code":4009}}}`)
	native.Send(`{"publish":{"channel":"lobby","data":{"a":1}}}`)
	s.want(`{"event":"client-message","channel":"lobby","data":"{\"a\":1}"}`)

	native.Subscribe("private-open")
	s.join("private-open", "")
	s.send("client-a", "private-open", `{"n":1}`)
	if got := native.Next(); got.Publication == nil || string(got.Publication.Data) != `{"n":1}` {
		t.Errorf("got %s, want the event's data as an object", got.Text)
	}
}

// testPusherCache verifies that a cache channel has history although its rule does not.
func testPusherCache(t *testing.T, h *harness.Process) {
	s, late := connectPusher(t, h, "shop"), connectPusher(t, h, "shop")
	s.join("cache-price", "")
	s.want("pusher:cache_miss")
	native, _ := harness.ConnectRaw(t, h, "")
	for _, n := range []string{"1", "2"} {
		native.Send(`{"publish":{"channel":"cache-price","event":"price","data":%s}}`, n)
		s.want(`"data":"` + n)
	}
	late.join("cache-price", "")
	late.want(`{"event":"client-price","channel":"cache-price","data":"2"}`)
	late.wantQuiet()
}

// testPusherFlood verifies that messages count against the rate limit even if they are invalid.
func testPusherFlood(t *testing.T, h *harness.Process) {
	s := connectPusher(t, h, "shop")
	for range 1000 {
		_ = s.conn.Send("{") // fails once the node has closed the connection
	}
	event := s.want()
	for strings.Contains(event, "pusher:error") {
		event = s.want()
	}
	if event != "close 4100" {
		t.Errorf("got %q, want close 4100", event)
	}
}

// TestPusherLifecycle runs a node that has only Pusher apps, without tokens or channel rules.
func TestPusherLifecycle(t *testing.T) {
	t.Parallel()
	const base = "channels: []\nedge: {ping_interval: 3s, pong_timeout: 2900ms}\npusher:\n  cache_age: 0s\n  apps:\n"
	app := func(key string) string {
		return fmt.Sprintf("    - {id: %s, key: %[1]s, secret: %[1]s%s}\n", key, pusherSecretSuffix)
	}
	h := harness.Start(t, harness.Setup{Config: base + app("shop")})
	shop := connectPusher(t, h, "shop")
	shop.join("news", "")

	h.Configure(base + app("blog"))
	h.Signal(syscall.SIGHUP)
	testkit.Eventually(t, "the configuration is reloaded", func() bool {
		return h.Log.Find("configuration reloaded") != nil
	})
	shop.want(`"code":4001`)
	shop.want("close 4001")

	blog := connectPusher(t, h, "blog")
	blog.join("presence-a", `{"user_id":1}`)
	blog.join("cache-a", "")
	blog.want("pusher:cache_miss")
	h.Stop()
	blog.want("close 4100") // an immediate reconnect would find the port closed
}

// TestPusherConnectHook verifies that the hook can refuse clients, and that an accepted client can
// still sign in and send events.
func TestPusherConnectHook(t *testing.T) {
	t.Parallel()
	var refuse atomic.Bool
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if refuse.Load() {
			w.WriteHeader(http.StatusForbidden)
		}
		fmt.Fprint(w, "{}")
	}))
	defer backend.Close()
	h := harness.Start(t, harness.Setup{Config: fmt.Sprintf(`
hooks: {url: %q, connect: true, timeout: 9s}
pusher: {cache_age: 0s, apps: [{id: shop, key: shop, secret: shop-secret-of-the-tests, client_events: true}]}
`, backend.URL)})
	s, peer := connectPusher(t, h, "shop"), connectPusher(t, h, "shop")
	s.signIn(pusherAuth("shop", s.id, ":user:", `{"id":"ann"}`), `{"id":"ann"}`)
	s.want("pusher:signin_success")
	s.join("private-a", "")
	peer.join("private-a", "")
	s.send("client-a", "private-a", 1)
	peer.want("client-a")

	refuse.Store(true)
	refused := dialPusher(t, h, "shop")
	refused.want(`"code":4009`)
	refused.want("close 4009")
}
