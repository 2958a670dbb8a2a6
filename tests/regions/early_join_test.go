//go:build slow

package regions

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/golang-jwt/jwt/v5"

	"hawser/tests/harness"
)

// TestJoinDirectlyAfterSubscribed verifies that the first subscriber of a channel learns of a member
// that joins directly after its reply, on another node or in another region. It uses several channels,
// so that they have different owners.
func TestJoinDirectlyAfterSubscribed(t *testing.T) {
	t.Parallel()
	p := startPair(t, setup{
		Nodes:  2,
		Config: sharedConfig,
		Args:   []string{"--centrifugo.token_secret=" + centrifugoSecret},
	})
	home := p.East.Nodes[0]
	subscribers := map[string]func(channel string) *transcript{
		"hawser": func(channel string) *transcript {
			c, _ := joinRoom(t, home, channel)
			return c
		},
		"centrifugo": func(channel string) *transcript {
			c := dialTranscript(t, home, "/connection/websocket")
			c.send(`{"id":1,"connect":{}}`+"\n"+`{"id":2,"subscribe":{"channel":%q,"join_leave":true}}`, channel)
			c.await(`"id":2`, `"subscribe"`)
			return c
		},
		"server-side": func(channel string) *transcript {
			token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims{
				"sub":      "ann",
				"channels": []string{channel},
			}).SignedString([]byte(centrifugoSecret))
			if err != nil {
				t.Fatal(err)
			}
			c := dialTranscript(t, home, "/connection/websocket")
			c.send(`{"id":1,"connect":{"token":%q}}`, token)
			c.await(`"connect"`, channel)
			return c
		},
	}
	for i, n := range []*harness.Node{p.East.Nodes[1], p.West.Nodes[0]} {
		second := dialTranscript(t, n, "/ws/demo", "hawser.v1.json")
		second.send(`{"id":1,"connect":{}}`)
		var reply harness.Reply
		if err := json.Unmarshal([]byte(second.await(`"connected"`)), &reply); err != nil {
			t.Fatal(err)
		}
		for name, subscribe := range subscribers {
			for j := range 4 {
				channel := fmt.Sprintf("room.%s-%d-%d", name, i, j)
				first := subscribe(channel)
				second.send(`{"subscribe":{"channel":%q}}`, channel)
				first.await(`"join"`, reply.Connected.Session)
				second.send(`{"unsubscribe":{"channel":%q}}`, channel)
				first.await(`"leave"`, reply.Connected.Session)
			}
		}
	}
	ann := joinWithPusher(t, home, "ann")
	joinWithPusher(t, p.East.Nodes[1], "bob")
	ann.await("member_added", "bob")
}

const centrifugoSecret = "the secret of the Centrifugo tokens"
