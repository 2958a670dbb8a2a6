//go:build slow

package regions

import (
	"context"
	"crypto/hmac"
	"crypto/md5"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/edge/client"
	"hawser/sim/testbed/wsclient"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

const homesSecret = "a-secret-that-is-long-enough-for-a-test"

// homesConfig returns the configuration of both regions.
func homesConfig(apiKey, home string, generation int) string {
	return fmt.Sprintf(`
auth: {allow_anonymous: true, resume_secret: %[1]q}
applications: {keys: [%[2]q]}
centrifugo: {tenant: demo, api_key: %[3]q}
pusher: {apps: [{id: demo, key: shop, secret: %[3]q, client_events: true}]}
channels:
  - {pattern: "chat.>", subscribe: allow, publish: allow, publish_to: channel, class: history, history_messages: 20, %[4]s}
  - {pattern: "private-chat", subscribe: token, publish: token, publish_to: channel, class: history, %[4]s}
  - {pattern: "board", subscribe: allow, publish: allow, class: state, %[4]s}
  - {pattern: ">", subscribe: allow, publish: allow, publish_to: channel, class: history}
`, harness.Secret, apiKey, homesSecret, fmt.Sprintf("home: %s, home_generation: %d", home, generation))
}

// homeReader is an SDK client that records the payloads and the gaps of its channels.
type homeReader struct {
	*client.Client
	t      *testing.T
	mu     sync.Mutex
	events map[string][]string
}

func newHomeReader(t *testing.T, n *harness.Node, channels ...string) *homeReader {
	t.Helper()
	r := &homeReader{t: t, events: map[string][]string{}}
	r.Client = harness.DialSDK(t, n.Process, client.Config{OnGap: func(_ context.Context, gap client.Gap) error {
		r.record(gap.Channel, "gap")
		return nil
	}})
	for _, channel := range channels {
		r.subscribe(channel, nil)
	}
	return r
}

func (r *homeReader) subscribe(channel string, since *client.Position) {
	r.t.Helper()
	handler := func(_ context.Context, p client.Publication) { r.record(channel, string(p.Data)) }
	_, err := r.SubscribeWith(testkit.Context(r.t), client.SubscriptionConfig{
		Channel: channel,
		Since:   since,
		Handler: handler,
	})
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *homeReader) record(channel, event string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.events[channel] = append(r.events[channel], event)
}

// expect waits for the given events, which must be the only ones since the previous call.
func (r *homeReader) expect(channel string, want ...string) {
	r.t.Helper()
	testkit.Poll(func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		return len(r.events[channel]) >= len(want)
	})
	r.mu.Lock()
	defer r.mu.Unlock()
	if got := r.events[channel]; !slices.Equal(got, want) {
		r.t.Fatalf("%s: got %q, want %q", channel, got, want)
	}
	delete(r.events, channel)
}

func (r *homeReader) publish(channel string, payloads ...string) (at client.Position) {
	r.t.Helper()
	for _, data := range payloads {
		var err error
		if at, err = r.PublishWith(testkit.Context(r.t), channel, []byte(data), client.PublishOptions{}); err != nil {
			r.t.Fatalf("publish %s to %s: %v", data, channel, err)
		}
	}
	return at
}

func (r *homeReader) awaitNotice(reason string) {
	r.t.Helper()
	testkit.Eventually(r.t, fmt.Sprintf("the client's degraded reason is %q", reason), func() bool {
		return r.Degraded().Reason == reason
	})
}

func awaitHome(t *testing.T, n *harness.Node, home string) {
	t.Helper()
	testkit.Eventually(t, "the home is available", func() bool {
		return n.Metric(`hawser_region_home_up{region="`+home+`"}`) == 1
	})
}

func countTo(n int) (all []string) {
	for i := range n {
		all = append(all, fmt.Sprint(i+1))
	}
	return all
}

// TestHomes tests channels whose home is east, and then moves their home to west.
func TestHomes(t *testing.T) {
	t.Parallel()
	output, _, _ := harness.Run(t, nil, "token", "app", "backend", "--tenant=demo", "--scope=publish,read")
	key := strings.Fields(output) // key K applications.keys ENTRY
	p := startPair(t, setup{
		RoundTrip: 10 * time.Millisecond,
		Config:    homesConfig(key[3], "east", 0),
		Args:      []string{"--applications.listen=127.0.0.1:0"},
	})
	east, west := p.East.Nodes[0], p.West.Nodes[0]
	awaitHome(t, west, "east")
	near := newHomeReader(t, east, "chat.room")
	far := newHomeReader(t, west, "chat.room", "chat.busy")
	local := newHomeReader(t, west, "local")
	board, err := far.Watch(testkit.Context(t), "board")
	if err != nil {
		t.Fatal(err)
	}
	setBoard := func(r *homeReader, key string) {
		t.Helper()
		if _, err := r.Update(testkit.Context(t), "board", client.Set(key, []byte("1"))); err != nil {
			t.Fatal(err)
		}
	}
	awaitBoard := func(keys int) {
		t.Helper()
		testkit.Eventually(t, fmt.Sprint("the board has ", keys, " keys"), func() bool {
			all, _ := board.Snapshot()
			return len(all) == keys
		})
	}

	first := far.publish("chat.room", "1")
	publishInOtherWays(t, west, key[1])
	near.expect("chat.room", countTo(6)...)
	far.expect("chat.room", countTo(6)...)
	setBoard(near, "east")
	setBoard(far, "west")
	awaitBoard(2)
	wantText(t, p.West.run(0, "explain", "channel", "demo", "chat.room"), "stored in region east")

	// A position is valid in the other region, even before that region has received the publication.
	late := newHomeReader(t, west)
	late.subscribe("chat.room", new(near.publish("chat.room", "7")))
	near.publish("chat.room", "8")
	late.expect("chat.room", "8")
	far.expect("chat.room", "7", "8")

	far.publish("chat.busy", "0")
	far.expect("chat.busy", "0")
	p.cut()
	far.awaitNotice("region")
	harness.WantSDKError(t, far.Publish(testkit.Context(t), "chat.room", []byte("0")), 503)
	_, err = local.History(testkit.Context(t), "chat.room", client.HistoryQuery{Since: &first})
	harness.WantSDKError(t, err, 503)
	local.publish("local", "1")
	local.expect("local", "1")
	if !west.Ready() || local.Degraded().On || near.Degraded().On {
		t.Errorf("in a partition: west is ready: %v, notices: %v and %v",
			west.Ready(), local.Degraded(), near.Degraded())
	}
	near.publish("chat.room", countTo(10)...)
	near.publish("chat.busy", countTo(30)...)
	setBoard(near, "partition")
	p.heal()
	far.awaitNotice("")
	far.publish("chat.busy", "31")
	far.expect("chat.room", countTo(10)...)
	far.expect("chat.busy", "gap", "31")
	awaitBoard(3)

	// After a tenant has been registered, backends' publications take another path in both regions.
	for _, r := range []*region{p.East, p.West} {
		r.run(0, "tenant", "add", "shop")
	}
	for _, n := range []*harness.Node{west, east} {
		backend := harness.ConnectApp(t, n.NATS)
		testkit.Eventually(t, "the publication is stored", func() bool {
			m, err := backend.RequestMsg(&nats.Msg{
				Subject: "hw.pub.demo.chat.busy",
				Data:    []byte("32"),
				Header:  nats.Header{"Nats-Msg-Id": {n.Admin}},
			}, time.Second)
			return err == nil && !strings.Contains(string(m.Data), `"error"`)
		})
		far.expect("chat.busy", "32")
	}

	if runtime.GOOS != "linux" {
		return // the remaining steps restart the nodes in place
	}
	p.West.run(0, "node", "upgrade")
	near.publish("chat.room", "11")
	far.expect("chat.room", "11")
	near.expect("chat.room", slices.Concat([]string{"7", "8"}, countTo(11))...)

	west.Configure(homesConfig(key[3], "west", 1))
	p.West.run(0, "node", "upgrade")
	far.expect("chat.room", "gap")
	awaitBoard(0)
	near.awaitNotice("region")
	harness.WantSDKError(t, near.Publish(testkit.Context(t), "chat.room", []byte("0")), 503)
	testkit.Eventually(t, "the old home reports the move", func() bool {
		s := p.East.view(east, "east").Summary
		return s != nil && strings.Contains(strings.Join(findings(s), "\n"), "has moved to region west")
	})
	wantText(t, p.East.run(1, "doctor"), "shared-channels-are-unavailable")
	east.Configure(homesConfig(key[3], "west", 1))
	p.East.run(0, "node", "upgrade")
	near.expect("chat.room", "gap")
	near.awaitNotice("")
	near.publish("chat.room", "12")
	near.expect("chat.room", "12")
	far.expect("chat.room", "12")
}

// publishInOtherWays publishes the numbers 2 to 6 to chat.room, and sends a Pusher client event.
func publishInOtherWays(t *testing.T, n *harness.Node, apiKey string) {
	t.Helper()
	sign := func(text string) string {
		mac := hmac.New(sha256.New, []byte(homesSecret))
		mac.Write([]byte(text))
		return fmt.Sprintf("%x", mac.Sum(nil))
	}
	post := func(url, header, value, body, want string) {
		t.Helper()
		r, _ := http.NewRequestWithContext(testkit.Context(t), http.MethodPost, url, strings.NewReader(body))
		r.Header.Set(header, value)
		r.Close = true
		response, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		text, _ := io.ReadAll(response.Body)
		wantText(t, fmt.Sprint(response.StatusCode, " ", string(text)), "200 ", want)
	}
	dial := func(path string) func(send, want string) string {
		conn := harness.DialSocket(t, "ws://"+n.Edge+path, wsclient.Config{})
		return func(send, want string) string {
			t.Helper()
			if send != "" {
				_ = conn.Send("%s", send) // the read reports a failure
			}
			if want == "" {
				return ""
			}
			got := conn.NextText()
			wantText(t, got, want)
			return got
		}
	}

	api := fmt.Sprint("http://", n.Log.Find("application API listening")["app"])
	post(api+"/v1/publish", "Authorization", "Bearer "+apiKey,
		`{"tenant":"demo","channel":"chat.room","data":2}`, `"position"`)
	post(api+"/api/publish", "X-API-Key", homesSecret, `{"channel":"chat.room","data":3}`, `"epoch"`)
	event := `{"name":"said","channel":"chat.room","data":"4"}`
	query := fmt.Sprintf("auth_key=shop&auth_timestamp=%d&auth_version=1.0&body_md5=%x",
		time.Now().Unix(), md5.Sum([]byte(event)))
	post(api+"/apps/demo/events?"+query+"&auth_signature="+sign("POST\n/apps/demo/events\n"+query), "Content-Type",
		"application/json", event, "{}")
	wantText(t,
		harness.Request(t, harness.ConnectApp(t, n.NATS), "hw.pub.demo.chat.room", "5"), `"seq"`)

	centrifugo := dial("/connection/websocket")
	centrifugo(`{"id":1,"connect":{}}`, `"connect"`)
	centrifugo(`{"id":2,"publish":{"channel":"chat.room","data":6}}`, `"publish"`)

	var pushers [2]func(send, want string) string
	for i := range pushers {
		pushers[i] = dial("/app/shop?protocol=7")
		socketID := regexp.MustCompile(`\d+\.\d+`).FindString(pushers[i]("", "connection_established"))
		pushers[i](`{"event":"pusher:subscribe","data":{"channel":"private-chat","auth":"shop:`+
			sign(socketID+":private-chat")+`"}}`,
			"subscription_succeeded")
	}
	pushers[0](`{"event":"client-typed","channel":"private-chat","data":{}}`, "")
	pushers[1]("", "client-typed")
}
