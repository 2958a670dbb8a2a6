//go:build slow

package protocols

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/natstest"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

const quietConfig = `
edge: {ping_interval: 5s, pong_timeout: 4s}
auth: {allow_anonymous: true, resume_secret: "` + harness.Secret + `"}
centrifugo: {tenant: demo, token_secret: "` + cfSecret + `"}
channels:
  - {pattern: "inbox.*", subscribe: allow, class: history, history_messages: 10, history_age: 2m, history_bytes: 64KiB}
`

// A quietClient subscribes to a channel on a node, and returns a function that resumes the
// subscription on another node. That function requires the given publications, or a gap if there are none.
type quietClient func(t *testing.T, n *harness.Node, channel string) (resume func(n *harness.Node, want ...string))

// TestQuietChannels resumes subscriptions on another node after the stream has removed everything
// that it had when the clients subscribed, and while a neighbouring channel exceeds its limit.
func TestQuietChannels(t *testing.T) {
	t.Parallel()
	c := harness.StartCluster(t, harness.ClusterSetup{
		Nodes:  2,
		Args:   []string{harness.NoRelays},
		Config: quietConfig,
	})
	nc := harness.ConnectApp(t, c.NATSURL())
	js, err := jetstream.New(nc)
	if err != nil {
		t.Fatal(err)
	}
	publish := func(channel, text string) {
		id := jetstream.WithMsgID(channel + text)
		testkit.Eventually(t, "the publication is stored", func() bool {
			_, err := js.Publish(t.Context(), "hw.pub.demo."+channel, fmt.Appendf(nil, "%q", text), id)
			return err == nil
		})
	}
	for limit, removeAll := range map[string]func(){
		"age": func() { natstest.Expire(t, nc, "HW_hw_inbox_any") },
		"bytes": func() {
			for i := range 20 {
				publish(fmt.Sprint("inbox.flood", i), strings.Repeat("x", 8<<10))
			}
		},
	} {
		var checks []func()
		for protocol, subscribe := range map[string]quietClient{
			"hawser":     subscribeNative,
			"centrifugo": subscribeCentrifugo,
		} {
			name := "inbox." + limit + "-" + protocol
			publish(name+"-quiet", "seen")
			publish(name+"-behind", "seen")
			first, second := c.Nodes[0], c.Nodes[1]
			empty := subscribe(t, first, name+"-empty")
			quiet := subscribe(t, first, name+"-quiet")
			behind := subscribe(t, first, name+"-behind")
			publish(name+"-behind", "removed")
			checks = append(checks, func() {
				for _, kind := range []string{"-empty", "-quiet", "-behind"} {
					publish(name+kind, "missed")
				}
				empty(second, "missed")
				quiet(second, "missed")
				behind(second)
			})
		}
		removeAll()
		for i := range 30 {
			publish("inbox.busy", fmt.Sprint(limit, i))
		}
		publish("inbox."+limit+"-new", "first")
		for _, check := range checks {
			check()
		}
		s := openCentrifugo(t, c.Nodes[1]) // offset 0 without an epoch requests the whole channel
		s.send(`{"id":2,"subscribe":{"channel":"inbox.%s-new","recover":true}}`, limit)
		s.want(`{"id":2,"subscribe":{…"publications":[{"data":"first"…"recovered":true…}}`)
	}
	leader := c.Leader()
	if leader.Metric("hawser_fabric_history_index_updates_total") == 0 ||
		leader.Metric("hawser_fabric_history_index_skips_total") > 0 {
		t.Error("the leader must report updates of the index, and no skips")
	}
}

func subscribeNative(t *testing.T, n *harness.Node, channel string) func(*harness.Node, ...string) {
	c, _ := harness.ConnectRaw(t, n.Process, `"tenant":"demo"`)
	c.Send(`{"id":2,"subscribe":{"channel":%q}}`, channel)
	start := c.Next()
	if start.Subscribed == nil {
		t.Fatalf("got %s, want subscribed", start.Text)
	}
	c.Conn.Close()
	return func(n *harness.Node, want ...string) {
		c, _ := harness.ConnectRaw(t, n.Process, `"tenant":"demo"`)
		defer c.Conn.Close()
		c.Send(`{"id":2,"subscribe":{"channel":%q,"since":%s}}`, channel, start.Subscribed.Position)
		if r := c.Next(); r.Subscribed == nil || r.Subscribed.Recovered != (len(want) > 0) {
			t.Fatalf("%s: got %s, want to recover %q", channel, r.Text, want)
		}
		for _, text := range want {
			if r := c.Next(); r.Publication == nil || string(r.Publication.Data) != `"`+text+`"` {
				t.Fatalf("%s: got %s, want %s", channel, r.Text, text)
			}
		}
	}
}

func openCentrifugo(t *testing.T, n *harness.Node) cfSocket {
	return (&cfNode{url: "ws://" + n.Edge + "/connection/websocket"}).open(t, "")
}

func subscribeCentrifugo(t *testing.T, n *harness.Node, channel string) func(*harness.Node, ...string) {
	type result struct {
		Epoch     string
		Offset    uint64
		Recovered bool

		Publications []struct{ Data string }
	}
	subscribe := func(s cfSocket, from result) result {
		s.send(`{"id":2,"subscribe":{"channel":%q,"recover":%t,"epoch":%q,"offset":%d}}`,
			channel, from.Epoch != "", from.Epoch, from.Offset)
		text := s.next()
		for text == "{}" { // a ping
			text = s.next()
		}
		var reply struct{ Subscribe *result }
		if err := json.Unmarshal([]byte(text), &reply); err != nil || reply.Subscribe == nil {
			t.Fatalf("%s: got %s, want a subscribe reply", channel, text)
		}
		return *reply.Subscribe
	}
	s := openCentrifugo(t, n)
	start := subscribe(s, result{})
	s.Close()
	return func(n *harness.Node, want ...string) {
		s := openCentrifugo(t, n)
		defer s.Close()
		got := subscribe(s, start)
		if got.Recovered != (len(want) > 0) || len(got.Publications) != len(want) {
			t.Fatalf("%s: got %+v, want to recover %q", channel, got, want)
		}
		for i, p := range got.Publications {
			if p.Data != want[i] {
				t.Fatalf("%s: got %+v, want to recover %q", channel, got, want)
			}
		}
	}
}
