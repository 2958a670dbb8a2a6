//go:build slow

package regions

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"hawser/edge/node/config"
	"hawser/sim/testbed/wsclient"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

const sharedConfig = `
auth: {allow_anonymous: true, resume_secret: "` + harness.Secret + `"}
edge: {accept_rate: 0, ping_interval: 10m}
centrifugo: {tenant: demo}
pusher:
  apps: [{id: demo, key: key, secret: "` + harness.Secret + `", client_events: true}]
channels:
  - {pattern: "room.local", subscribe: allow, publish: allow, publish_to: channel, presence: true}
  - {pattern: "room.*", subscribe: allow, publish: allow, publish_to: channel, presence: true, sender: true, tags: true, shared: true}
  - {pattern: "presence-*", subscribe: token, publish: token, publish_to: channel, shared: true}
`

const memberWebhook = `
webhooks:
  - {name: app, url: %q, secrets: [whsec_AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=], events: [member.joined, member.left], channels: ["room.*"]}
`

// transcript records the messages of a WebSocket client of any JSON protocol, or of a webhook.
type transcript struct {
	wsclient.Transcript
	t    *testing.T
	conn *wsclient.Socket
}

func dialTranscript(t *testing.T, n *harness.Node, path string, protocols ...string) *transcript {
	t.Helper()
	c := &transcript{t: t, conn: harness.DialSocket(t, "ws://"+n.Edge+path, wsclient.Config{Subprotocols: protocols})}
	t.Cleanup(c.conn.Listen(c.Record, func(error) {}))
	return c
}

func (c *transcript) send(format string, args ...any) {
	c.t.Helper()
	if err := c.conn.Send(format, args...); err != nil {
		c.t.Fatal(err)
	}
}

// find returns the messages that contain all of the parts.
func (c *transcript) find(parts ...string) []string {
	return slices.DeleteFunc(c.Since(0), func(m string) bool {
		return slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(m, part) })
	})
}

func (c *transcript) await(parts ...string) string {
	c.t.Helper()
	if !testkit.Poll(func() bool { return len(c.find(parts...)) > 0 }) {
		c.t.Fatalf("no message contains %q:\n%s", parts, strings.Join(c.find(), "\n"))
	}
	return c.find(parts...)[0]
}

func (c *transcript) wantNone(parts ...string) {
	c.t.Helper()
	if found := c.find(parts...); len(found) > 0 {
		c.t.Errorf("unexpected messages: %v", found)
	}
}

// joinRoom subscribes with hawser's protocol, and returns the session ID.
func joinRoom(t *testing.T, n *harness.Node, channel string) (*transcript, string) {
	t.Helper()
	c := dialTranscript(t, n, "/ws/demo", "hawser.v1.json")
	c.send(`{"id":1,"connect":{}}`)
	var reply harness.Reply
	if err := json.Unmarshal([]byte(c.await(`"connected"`)), &reply); err != nil {
		t.Fatal(err)
	}
	c.send(`{"id":2,"subscribe":{"channel":%q,"presence":true}}`, channel)
	c.await(`"subscribed"`)
	return c, reply.Connected.Session
}

// joinWithPusher subscribes a user to presence-room.
func joinWithPusher(t *testing.T, n *harness.Node, user string) *transcript {
	t.Helper()
	c := dialTranscript(t, n, "/app/key?protocol=7")
	_, rest, _ := strings.Cut(c.await("connection_established"), `socket_id\":\"`)
	socket, _, _ := strings.Cut(rest, `\`)
	member, mac := fmt.Sprintf(`{"user_id":%q}`, user), hmac.New(sha256.New, []byte(harness.Secret))
	fmt.Fprintf(mac, "%s:presence-room:%s", socket, member)
	c.send(`{"event":"pusher:subscribe","data":{"channel":"presence-room","auth":"key:%x","channel_data":%q}}`,
		mac.Sum(nil), member)
	c.await("subscription_succeeded")
	return c
}

// TestSharedWithoutHistory follows publications and presence through upgrades and a partition.
func TestSharedWithoutHistory(t *testing.T) {
	t.Parallel()
	webhooks := &transcript{t: t}
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		webhooks.Record(string(body))
	}))
	t.Cleanup(receiver.Close)
	p := startPair(t, setup{
		RoundTrip: 20 * time.Millisecond,
		Config:    sharedConfig + fmt.Sprintf(memberWebhook, receiver.URL),
		Args: []string{
			"--applications.listen=127.0.0.1:0",
			"--applications.keys=" + strings.Join(config.Dev().Applications.Keys, ","),
		},
	})
	east, west := p.East.Nodes[0], p.West.Nodes[0]
	awaitMembers := func(channel, want string) {
		t.Helper()
		for _, n := range []*harness.Node{east, west} {
			testkit.Eventually(t, channel+" has "+want, func() bool {
				return strings.Contains(postToAPI(t, n, "/v1/count", `{"tenant":"demo","channels":[%q]}`, channel),
					want)
			})
		}
	}
	eastClient, eastSession := joinRoom(t, east, "room.1")
	westClient, westSession := joinRoom(t, west, "room.1")
	eastLocal, _ := joinRoom(t, east, "room.local")
	westLocal, _ := joinRoom(t, west, "room.local")
	centrifugo := dialTranscript(t, west, "/connection/websocket")
	centrifugo.send(`{"id":1,"connect":{}}` + "\n" + `{"id":2,"subscribe":{"channel":"room.1","join_leave":true}}`)
	awaitMembers("room.1", `"total":3`)
	awaitMembers("room.local", `"total":1`)
	centrifugo.send(`{"id":3,"presence":{"channel":"room.1"}}`)
	centrifugo.await(`"id":3`, eastSession)
	eastClient.send(`{"id":3,"member":{"channel":"room.1","data":"away"}}`)
	westClient.await(eastSession, `"away"`)

	for channel, want := range map[string]bool{"room.1": true, "room.local": false} {
		if c, err := east.AdminClient().Channel(t.Context(), "demo", channel); err != nil || c.Rule.Shared != want {
			t.Errorf("%s: got %+v and the error %v, want Shared = %v", channel, c, err, want)
		}
	}

	bob := joinWithPusher(t, west, "bob")
	ann := joinWithPusher(t, east, "ann")
	bob.await("member_added", "ann")
	joinWithPusher(t, west, "ann")
	awaitMembers("presence-room", `"total":3,"users":2`)

	backend := harness.ConnectApp(t, east.NATS)
	eastLocal.send(`{"id":3,"publish":{"channel":"room.local","data":"stays"}}`)
	// An overloaded machine can break the link and lose publications. If the client is notified of
	// such a failure, the test starts another round.
	const count = 10
	ways, round := []string{"client", "api", "fire", "pub"}, 0
	testkit.Eventually(t, "a round of publications arrives completely", func() bool {
		round++
		notices := len(westClient.find(`"degraded"`))
		for i := range count {
			eastClient.send(`{"id":%d,"publish":{"channel":"room.1","data":"client-%d-%d.","tags":{"a":"b"}}}`,
				round*count+i, round, i)
			postToAPI(t, east, "/v1/publish", `{"tenant":"demo","channel":"room.1","data":"api-%d-%d."}`, round, i)
			harness.PublishFire(t, backend, "room.1", fmt.Appendf(nil, `"fire-%d-%d."`, round, i))
			harness.Request(t, backend, "hw.pub.demo.room.1", fmt.Sprintf(`"pub-%d-%d."`, round, i))
		}
		isComplete := func() bool {
			return !slices.ContainsFunc(ways, func(way string) bool {
				prefix := fmt.Sprintf(`"%s-%d-`, way, round)
				return min(len(eastClient.find(prefix)), len(westClient.find(prefix)),
					len(centrifugo.find(prefix))) < count
			})
		}
		testkit.Eventually(t, "the publications or a notice arrive", func() bool {
			return isComplete() || len(westClient.find(`"degraded"`)) > notices
		})
		return isComplete()
	})
	westClient.await(`"client-`, `"tags":{"a":"b"}`, `"sender":`)
	if !testkit.Poll(func() bool {
		ann.send(`{"event":"client-typing","channel":"presence-room","data":{}}`)
		return len(bob.find("client-typing", `"user_id":"ann"`)) > 0
	}) {
		t.Fatalf("a Pusher client's event did not arrive; the sender got %.500s, and the recipient got %.500s",
			fmt.Sprint(ann.find()), fmt.Sprint(bob.find()))
	}
	ann.wantNone("client-typing")

	// awaitDelivery publishes until the link carries publications in both directions.
	awaitDelivery := func(text string) {
		t.Helper()
		for n, c := range map[*harness.Node]*transcript{east: westClient, west: eastClient} {
			testkit.Eventually(t, "a publication arrives "+text, func() bool {
				postToAPI(t, n, "/v1/publish", `{"tenant":"demo","channel":"room.1","data":"%s %s"}`, text, n.Host)
				return len(c.find(text+" "+n.Host)) > 0
			})
		}
	}
	if runtime.GOOS == "linux" {
		for _, r := range []*region{p.East, p.West} {
			r.run(0, "node", "upgrade")
			if r == p.West { // the links of the new process may not be up yet
				postToAPI(t, east, "/v1/publish", `{"tenant":"demo","channel":"room.1","data":"for the new process"}`)
				westClient.await("for the new process")
			}
			awaitDelivery("after the upgrade of " + r.Name)
		}
		awaitMembers("room.1", `"total":3`)
		westClient.wantNone(`"leave"`)
		eastClient.wantNone(`"leave"`)
		bob.wantNone("member_removed")
	}

	// settled reports whether the client's last notice has the given state.
	settled := func(c *transcript, degraded bool) func() bool {
		return func() bool {
			notices := c.find(`"degraded"`)
			return len(notices) > 0 && strings.Contains(notices[len(notices)-1], `"reason":"region"`) == degraded
		}
	}
	if runtime.GOOS == "linux" {
		testkit.Eventually(t, "the notice of the upgrade is withdrawn", settled(westClient, false))
	}
	p.cut()
	testkit.Eventually(t, "subscribers are told of the partition", settled(westClient, true))
	testkit.Eventually(t, "the node warns of the clients that cannot be told", func() bool {
		return west.Log.Find(
			"clients may have missed publications without history, and cannot be notified in their protocol",
		)["reason"] == "region"
	})
	eastClient.send(`{"id":99,"publish":{"channel":"room.1","data":"in the partition"}}`)
	eastClient.await("in the partition")
	_, lateSession := joinRoom(t, east, "room.1")
	p.heal()
	testkit.Eventually(t, "subscribers are told of the recovery", settled(westClient, false))
	westClient.await(`"join"`, lateSession)
	awaitDelivery("after the partition")
	for _, c := range []*transcript{westClient, centrifugo} {
		c.await("in the partition")
		if got := c.find("in the partition"); len(got) != 1 {
			t.Errorf("want the publication of the partition once, got %v", got)
		}
	}

	for _, session := range []string{eastSession, westSession, lateSession} {
		webhooks.await("member.joined", session)
		if events := slices.Compact(webhooks.find(session)); len(events) != 1 { // a retry has the same body
			t.Errorf("want one webhook event for a member, got %v", events)
		}
	}
	westLocal.wantNone("stays")
	westLocal.wantNone(`"region"`)
	if added := bob.find("member_added", "ann"); len(added) != 1 && len(bob.find("member_removed")) == 0 {
		t.Errorf("a user in two regions must be one member: %v", added)
	}
	for _, c := range []*transcript{eastClient, westClient, centrifugo} {
		for _, way := range ways {
			got := c.find(fmt.Sprintf(`"%s-%d-`, way, round))
			for i, m := range got {
				if len(got) != count || !strings.Contains(m, fmt.Sprintf(`-%d."`, i)) {
					t.Fatalf("want %d publications, once and in order; got:\n%s", count, strings.Join(got, "\n"))
				}
			}
		}
	}
}
