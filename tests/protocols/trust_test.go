//go:build slow

package protocols

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// trustConfig lets the clients of all protocols publish everywhere, and hides the senders.
const trustConfig = `
auth: {hmac_secret: "` + cfAuthSecret + `", resume_secret: "` + harness.Secret + `", public_claims: [name]}
edge: {ping_interval: 5s, pong_timeout: 4s}
centrifugo: {tenant: demo, token_secret: "` + cfSecret + `", api_key: ` + serverAPIKey + `}
pusher: {apps: [{id: demo, key: shop, secret: shop-secret-of-the-tests, client_events: true, webhook_url: %q, webhook_events: [client_event]}]}
channels:
  - {pattern: "private-cache-*", subscribe: allow, publish: allow, publish_to: channel, class: history}
  - {pattern: "private-*", subscribe: allow, publish: allow, publish_to: channel}
  - {pattern: "presence-*", subscribe: allow}
  - {pattern: "#server-to-user-*", subscribe: allow, publish: allow, publish_to: channel}
`

// trustNode opens clients of each protocol on one node.
type trustNode struct {
	*harness.Process
	t *testing.T
}

func (n trustNode) native(user string) *harness.RawClient {
	token := cfSign(cfAuthSecret, jwt.MapClaims{"sub": user, "aud": "demo", "exp": cfIn(time.Hour), "name": "signed"})
	return harness.First(harness.ConnectRaw(n.t, n.Process, fmt.Sprintf(`"token":%q`, token)))
}

func (n trustNode) pusher() *pusherSocket { return connectPusher(n.t, n.Process, "shop") }

func (n trustNode) centrifugo(user string) cfSocket {
	node := cfNode{Process: n.Process, url: "ws://" + n.Edge + "/connection/websocket"}
	return node.open(n.t, cfToken(jwt.MapClaims{"sub": user}))
}

func (n trustNode) callCentrifugoAPI(method, body string) string {
	_, response := serverAPI{n.t, n.Edge}.post("/api/"+method, body)
	return response
}

// TestTrustAcrossProtocols verifies, for every pair of protocols, that a client's publications and
// member data cannot pass for a backend's. The clients use two nodes.
func TestTrustAcrossProtocols(t *testing.T) {
	t.Parallel()
	webhooks := make(chan string, 100)
	backend := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // a failure shows as a wrong body
		webhooks <- string(body)
	}))
	t.Cleanup(backend.Close)
	c := harness.StartCluster(t, harness.ClusterSetup{
		Nodes:  2,
		Args:   []string{harness.NoRelays},
		Config: fmt.Sprintf(trustConfig, backend.URL),
	})
	for _, n := range c.Nodes {
		testkit.Eventually(t, "the history is available", func() bool {
			return strings.Contains(
				trustNode{n.Process, t}.callCentrifugoAPI("history", `{"channel":"private-cache-ready"}`),
				`"epoch"`,
			)
		})
	}
	for name, test := range map[string]func(t *testing.T, near, far trustNode){
		"publications":     testPublicationOrigins,
		"members":          testMemberOrigins,
		"backend channels": testBackendOnlyChannels,
	} {
		t.Run(name, func(t *testing.T) { test(t, trustNode{c.Nodes[0].Process, t}, trustNode{c.Nodes[1].Process, t}) })
	}
	testkit.Eventually(t, "the Pusher client's two events have reached the webhook", func() bool {
		return len(webhooks) >= 2
	})
	for len(webhooks) > 0 {
		wantParts(t, "webhook", <-webhooks, `"name":"client_event"`, `-pusher","event":"client-OrderShipped"`)
	}
}

// wantParts requires text to contain each part, or to lack it if the part starts with "!".
func wantParts(t *testing.T, what, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if rest, absent := strings.CutPrefix(part, "!"); strings.Contains(text, rest) == absent {
			t.Errorf("%s: got %s, want %s", what, text, part)
		}
	}
}

func testPublicationOrigins(t *testing.T, near, far trustNode) {
	const anonymous, noInfo = `"info":{"user":"","client":""}`, `!"info"`
	for _, sender := range []struct {
		name        string
		publish     func(channel string)
		event, info string // as received by Pusher clients and by Centrifugo clients
	}{
		{"hawser", func(channel string) {
			near.native("bob").Send(`{"publish":{"channel":%q,"event":"OrderShipped","data":17}}`, channel)
		}, "client-OrderShipped", anonymous},
		{"hawser-prefixed", func(channel string) {
			near.native("bob").Send(`{"publish":{"channel":%q,"event":"client-typing","data":17}}`, channel)
		}, "client-typing", anonymous},
		{"pusher", func(channel string) {
			s := near.pusher()
			s.join(channel, "")
			s.send("OrderShipped", channel, 16) // refused
			s.send("client-OrderShipped", channel, 17)
		}, "client-OrderShipped", anonymous},
		{"centrifugo", func(channel string) {
			near.centrifugo("bob").send(`{"id":2,"publish":{"channel":%q,"data":17}}`, channel)
		}, "client-message", anonymous},
		{"backend", func(channel string) {
			near.callCentrifugoAPI("publish", fmt.Sprintf(`{"channel":%q,"data":17}`, channel))
		}, "message", noInfo},
	} {
		for _, channel := range []string{"private-" + sender.name, "private-cache-" + sender.name} {
			stored := strings.Contains(channel, "cache")
			event := fmt.Sprintf(`{"event":%q,"channel":%q,"data":"17"}`, sender.event, channel)
			var checks []func()
			for _, n := range []trustNode{near, far} {
				native, pusher, centrifugo := n.native("ann"), n.pusher(), n.centrifugo("ann")
				native.Subscribe(channel)
				pusher.join(channel, "")
				if stored {
					pusher.want("pusher:cache_miss")
				}
				centrifugo.send(`{"id":2,"subscribe":{"channel":%q}}`, channel)
				centrifugo.want(`{"id":2,"subscribe":…`)
				checks = append(checks, func() {
					wantParts(t, channel, native.Next().Text, `"data":17`, "!from_client", "!sender")
					pusher.want(event)
					wantParts(t, channel, centrifugo.want(`{"push":…"data":17…`), sender.info)
				})
			}
			sender.publish(channel)
			for _, check := range checks {
				check()
			}
			if !stored {
				continue
			}
			native, pusher, centrifugo := far.native("ann"), far.pusher(), far.centrifugo("ann")
			native.Send(`{"id":2,"history":{"channel":%q}}`, channel)
			wantParts(t, "history", native.Next().Text, `"data":17`, "!from_client", "!sender")
			pusher.join(channel, "")
			pusher.want(event)
			centrifugo.send(`{"id":2,"history":{"channel":%q,"limit":10}}`, channel)
			wantParts(t, "history of "+channel, centrifugo.want(`{"id":2,…"data":17…`), sender.info)
			centrifugo.send(`{"id":3,"subscribe":{"channel":%q,"recover":true}}`, channel)
			wantParts(t, "recovery of "+channel,
				centrifugo.want(`{"id":3,"subscribe":…"data":17…`), sender.info)
			wantParts(t, "API history of "+channel,
				far.callCentrifugoAPI("history", fmt.Sprintf(`{"channel":%q,"limit":10}`, channel)),
				`"data":17`, sender.info)
		}
	}
}

func testMemberOrigins(t *testing.T, near, far trustNode) {
	for _, member := range []struct {
		name           string
		join           func(channel string)
		data, chanInfo string // as received by hawser's clients and by Centrifugo clients
	}{
		{"hawser", func(channel string) {
			near.native("bob").Send(`{"id":2,"subscribe":{"channel":%q,"data":{"name":"chosen"}}}`, channel)
		}, "chosen", "!chan_info"},
		{"pusher", func(channel string) {
			near.pusher().join(channel, `{"user_id":"bob","user_info":{"name":"signed"}}`)
		}, "signed", `"chan_info":{"name":"signed"}`},
		{"centrifugo", func(channel string) {
			token := cfToken(jwt.MapClaims{
				"sub":     "bob",
				"channel": channel,
				"info":    map[string]string{"name": "signed"},
			})
			near.centrifugo("bob").send(`{"id":2,"subscribe":{"channel":%q,"token":%q,"data":{"name":"chosen"}}}`,
				channel, token)
		}, "signed", `"chan_info":{"name":"signed"}`},
	} {
		channel, data := "presence-"+member.name, fmt.Sprintf(`"data":{"name":%q}`, member.data)
		pusher, centrifugo, native := far.pusher(), far.centrifugo("ann"), far.native("ann")
		pusher.join(channel, `{"user_id":"ann"}`)
		centrifugo.send(`{"id":2,"subscribe":{"channel":%q,"join_leave":true}}`, channel)
		centrifugo.want(`{"id":2,"subscribe":…`)
		native.Send(`{"id":2,"subscribe":{"channel":%q,"presence":true}}`, channel)
		wantParts(t, channel, native.Next().Text, `"subscribed"`)
		aboutBob := func(next func() string) string {
			for {
				if text := next(); strings.Contains(text, `"bob"`) {
					return text
				}
			}
		}

		member.join(channel)
		pusher.want("member_added", `\"user_id\":\"bob\",\"user_info\":{\"name\":\"signed\"}`)
		wantParts(t, channel, aboutBob(func() string { return centrifugo.want("…") }), `"join"`,
			member.chanInfo, "!chosen")
		wantParts(t, channel, aboutBob(func() string { return native.Next().Text }), data, "!unsigned")

		native.Send(`{"id":3,"presence":{"channel":%q}}`, channel)
		wantParts(t, channel, aboutBob(func() string { return native.Next().Text }), data, "!unsigned")
		centrifugo.send(`{"id":3,"presence":{"channel":%q}}`, channel)
		wantParts(t, channel, aboutBob(func() string { return centrifugo.want("…") }), `"presence"`,
			member.chanInfo, "!chosen")
		wantParts(t, channel, far.callCentrifugoAPI("presence", fmt.Sprintf(`{"channel":%q}`, channel)), `"bob"`,
			member.chanInfo, "!chosen")
		wantParts(t, channel, far.pusher().join(channel, `{"user_id":"cay"}`), `\"bob\":{\"name\":\"signed\"}`)
	}
}

// testBackendOnlyChannels covers the channels on which pusher-js trusts every event.
func testBackendOnlyChannels(t *testing.T, near, far trustNode) {
	native, centrifugo := near.native("bob"), near.centrifugo("bob")
	for _, channel := range []string{"private-encrypted-a", "private-encrypted-cache-a"} {
		native.Refused(403, fmt.Sprintf(`"publish":{"channel":%q,"event":"client-a","data":1}`, channel))
		centrifugo.send(`{"id":2,"publish":{"channel":%q,"data":1}}`, channel)
		centrifugo.want(`{"id":2,"error":{"code":103…`)
	}
	const own = "#server-to-user-ann"
	pusher, witness := far.pusher(), far.native("ann")
	pusher.join(own, "")
	witness.Subscribe(own)
	native.Send(`{"publish":{"channel":%q,"event":"client-a","data":1}}`, own)
	wantParts(t, own, witness.Next().Text, `"data":1`)
	near.callCentrifugoAPI("publish", fmt.Sprintf(`{"channel":%q,"data":2}`, own))
	pusher.want(`"event":"message"`, `"data":"2"`)
}
