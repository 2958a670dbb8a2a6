//go:build slow

package handover

import (
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"hawser/sim/testbed/wsclient"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

const (
	pusherSecret    = "a-secret-that-is-long-enough-for-a-test"
	protocolsConfig = baseConfig + `  - {pattern: lobby, subscribe: allow, presence: true}
  - {pattern: board, subscribe: allow, publish: allow, class: state}
centrifugo: {tenant: demo}
pusher:
  apps: [{id: demo, key: shop, secret: ` + pusherSecret + `, client_events: true}]
`
)

// scripted is a WebSocket client of any text protocol, for which a test lists every message.
type scripted struct {
	conn *wsclient.Socket
	t    *testing.T
	// ignoresDegraded makes keepPinging skip the notices and move requests of a degraded node. The slow upgrade of
	// another core node can cause them.
	ignoresDegraded bool
}

func (n *node) dialScripted(path string, subprotocols ...string) *scripted {
	n.t.Helper()
	cfg := wsclient.Config{Subprotocols: subprotocols, Split: wsclient.SplitLines}
	return &scripted{conn: harness.DialSocket(n.t, "ws://"+n.Edge+path, cfg), t: n.t}
}

func (s *scripted) send(format string, args ...any) *scripted {
	s.t.Helper()
	must(s.t, s.conn.Send(format, args...))
	return s
}

// want requires the next message to match a pattern, in which "…" stands for any text. It returns
// the message. The pings of the Centrifugo and Pusher protocols are skipped.
func (s *scripted) want(pattern string) (got string) {
	s.t.Helper()
	got, err := s.conn.Expect(pattern, func(message string) bool {
		return message == "" || message == "{}" || strings.Contains(message, `"pusher:ping"`)
	})
	must(s.t, err)
	return got
}

func (n *node) dialHawser() *scripted {
	n.t.Helper()
	s := n.dialScripted("/ws/demo", "hawser.v1.json")
	s.send(`{"id":1,"connect":{}}`).want(`{"id":1,"connected"…`)
	return s
}

// dialPusher connects a Pusher client that joins presence-hall as the given user.
func (n *node) dialPusher(user string, members int) *scripted {
	n.t.Helper()
	s := n.dialScripted("/app/shop?protocol=7")
	socketID := regexp.MustCompile(`\d+\.\d+`).FindString(s.want(`{"event":"pusher:connection_established"…`))
	data := fmt.Sprintf(`{"user_id":%q,"user_info":{"of":%[1]q}}`, user)
	mac := hmac.New(sha256.New, []byte(pusherSecret))
	fmt.Fprintf(mac, "%s:presence-hall:%s", socketID, data)
	s.send(`{"event":"pusher:subscribe","data":{"channel":"presence-hall","auth":"shop:%x","channel_data":%q}}`,
		mac.Sum(nil), data)
	s.want(fmt.Sprintf(`{"event":"pusher_internal:subscription_succeeded"…\"count\":%d…`, members))
	return s
}

// TestEveryProtocol upgrades a node with clients of each protocol and each kind of channel. Every
// message is checked, so a message that an upgrade causes fails the test.
func TestEveryProtocol(t *testing.T) {
	t.Parallel()
	n := startNode(t, false, harness.Setup{Config: protocolsConfig})
	publisher, watcher, reader := n.dialHawser(), n.dialHawser(), n.dialHawser()
	watcher.send(`{"id":2,"subscribe":{"channel":"lobby","presence":true,"data":{"mood":"calm"}}}`).
		want(`{"id":2,"subscribed"…`)
	testkit.Eventually(t, "the watcher is listed", func() bool {
		got := watcher.send(`{"id":3,"presence":{"channel":"lobby"}}`).want("…")
		if strings.HasPrefix(got, `{"join"`) { // a client may or may not see its own join
			got = watcher.want(`{"id":3,"presence"…`)
		}
		return strings.Contains(got, "calm")
	})
	reader.send(`{"id":2,"subscribe":{"channel":"board"}}`).want(`{"id":2,"subscribed"…`)
	reader.want(`{"state":…"snapshot":true…`)
	ann := n.dialPusher("ann", 1)
	bob := n.dialPusher("bob", 2)
	ann.want(`{"event":"pusher_internal:member_added"…bob…`)
	centrifugo := n.dialScripted("/connection/websocket")
	centrifugo.send(`{"id":1,"connect":{}}`).want(`{"id":1,"connect":…`)
	centrifugo.send(`{"id":2,"subscribe":{"channel":"room.1","recoverable":true}}`).want(`{"id":2,"subscribe":…`)

	for round := 1; round <= 3; round++ {
		n.upgrade(6, 0)

		publisher.send(`{"id":3,"publish":{"channel":"room.1","data":%d}}`, round).want(`{"id":3,"published"…`)
		centrifugo.want(fmt.Sprintf(`{"push":{"channel":"room.1","pub":{"data":%d,…"offset":…`, round))

		publisher.send(`{"id":4,"update":{"channel":"board","ops":[{"op":"set","key":"k%d","data":1}]}}`, round).
			want(`{"id":4,"updated"…`)
		if got := reader.want(fmt.Sprintf(`{"state":…"key":"k%d"…`, round)); strings.Count(got, `"key"`) != 1 {
			t.Errorf("got %s, want only the new key", got)
		}

		publisher.send(`{"id":5,"subscribe":{"channel":"lobby"}}`).want(`{"id":5,"subscribed"…`)
		watcher.want(`{"join":…`)
		publisher.send(`{"id":6,"unsubscribe":{"channel":"lobby"}}`).want(`{"id":6,"unsubscribed"…`)
		watcher.want(`{"leave":…`)
		watcher.send(`{"id":3,"presence":{"channel":"lobby"}}`).want(`{"id":3,"presence":…"calm"…"total":1…`)

		eve := n.dialPusher("eve", 3)
		ann.want(`{"event":"pusher_internal:member_added"…eve…`)
		bob.want(`{"event":"pusher_internal:member_added"…eve…`)
		ann.send(`{"event":"client-wave","channel":"presence-hall","data":{}}`)
		bob.want(`{"event":"client-wave"…"user_id":"ann"…`)
		eve.send(`{"event":"pusher:unsubscribe","data":{"channel":"presence-hall"}}`)
		ann.want(`{"event":"pusher_internal:member_removed"…eve…`)
		bob.want(`{"event":"pusher_internal:member_removed"…eve…`)
		eve.conn.Close()
		testkit.Eventually(t, "eve has disconnected", func() bool { return n.Metric("hawser_actors_connections") == 6 })
	}
	if got := n.Metric(`conn_active_count{state="CONNECTED"}`); got != 6 {
		t.Errorf("%v connections are counted as connected, want 6", got)
	}
}
