//go:build slow

package protocols

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/centrifugal/protocol"
	"github.com/golang-jwt/jwt/v5"

	"hawser/actors/session"
	"hawser/tests/testkit"
)

// readReply returns the next message other than a ping.
func (s cfSocket) readReply() *protocol.Reply {
	s.t.Helper()
	reply := new(protocol.Reply)
	if err := json.Unmarshal([]byte(s.want(`{"…`)), reply); err != nil {
		s.t.Fatal(err)
	}
	return reply
}

// fillChannel publishes strings of the given size, which start with their index.
func (n *cfNode) fillChannel(t *testing.T, channel string, count, bytes int) {
	t.Helper()
	for i := range count {
		n.publish(t, channel, fmt.Sprintf("%-*d", bytes, i))
	}
}

func testCFLongHistory(t *testing.T, n *cfNode) {
	const count = 60
	n.fillChannel(t, "room:long", count, 10<<10) // five pages
	s := n.open(t, "")
	read := func(options string) (offsets []uint64) {
		s.send(`{"id":2,"history":{"channel":"room:long",%s}}`, options)
		for _, p := range s.readReply().History.GetPublications() {
			offsets = append(offsets, p.Offset)
		}
		return offsets
	}
	all := read(`"limit":-1`)
	if len(all) != count || !slices.IsSorted(all) {
		t.Fatalf("got the offsets %v, want %d in ascending order", all, count)
	}
	reversed := slices.Clone(all)
	slices.Reverse(reversed)
	for options, want := range map[string][]uint64{
		`"limit":5000`:              all,
		`"limit":40`:                all[:40],
		`"limit":-1,"reverse":true`: reversed,
		`"limit":40,"reverse":true`: reversed[:40],
		fmt.Sprintf(`"limit":-1,"since":{"offset":%d}`, all[9]):                     all[10:],
		fmt.Sprintf(`"limit":40,"since":{"offset":%d},"reverse":true`, reversed[9]): reversed[10:50],
	} {
		if got := read(options); !slices.Equal(got, want) {
			t.Errorf("%s: got the offsets %v, want %v", options, got, want)
		}
	}
	n.fillChannel(t, "room:long", count, 10<<10)
	s.send(`{"id":3,"history":{"channel":"room:long","limit":-1}}`)
	s.want(`{"id":3,"error":{"code":106,…}}`)
}

// testCFLongRecovery recovers more than a reply holds, as the client's own subscription and as a server-side one.
func testCFLongRecovery(t *testing.T, n *cfNode) {
	const count = 20
	n.fillChannel(t, "room:missed", count, 2<<10)
	own, byServer := n.open(t, ""), n.dial(t)
	own.send(`{"id":2,"subscribe":{"channel":"room:missed","recover":true}}`)
	byServer.send(`{"id":1,"connect":{"token":%q,"subs":{"room:missed":{"recover":true}}}}`,
		cfToken(jwt.MapClaims{"channels": []string{"room:missed"}}))
	own.skipsPresence, byServer.skipsPresence = true, true
	for s, result := range map[*cfSocket]*protocol.SubscribeResult{
		&own:      own.readReply().Subscribe,
		&byServer: byServer.readReply().Connect.GetSubs()["room:missed"],
	} {
		all := result.GetPublications()
		if len(all) == 0 || len(all) == count {
			t.Fatalf("got %d of %d publications in the reply, want a part of them", len(all), count)
		}
		for len(all) < count {
			all = append(all, s.readReply().Push.GetPub())
		}
		for i, p := range all {
			if want := fmt.Sprintf(`"%d `, i); !strings.HasPrefix(string(p.GetData()), want) {
				t.Fatalf("got %.10s, want %s", p.GetData(), want)
			}
		}
	}
}

// testCFLongPresence has members whose data exceeds the 256 KiB of a list.
func testCFLongPresence(t *testing.T, n *cfNode) {
	const members = 140
	info := map[string]any{"text": strings.Repeat("x", 1000)}
	var s cfSocket
	for i := range members {
		user := fmt.Sprint("crowd-", i)
		s = n.open(t, cfToken(jwt.MapClaims{"sub": user, "info": info}))
		s.send(`{"id":2,"subscribe":{"channel":"private:crowd","token":%q}}`,
			cfToken(jwt.MapClaims{"sub": user, "channel": "private:crowd", "info": info}))
		s.want(`{"id":2,"subscribe":…`)
	}
	testkit.Eventually(t, "all members are counted", func() bool {
		s.send(`{"id":3,"presence_stats":{"channel":"private:crowd"}}`)
		return s.readReply().PresenceStats.GetNumClients() == members
	})
	s.send(`{"id":4,"presence":{"channel":"private:crowd"}}`)
	s.want(`{"id":4,"error":{"code":106,…}}`)
}

func testCFTooManyChannels(t *testing.T, n *cfNode) {
	var channels []string
	for i := range session.DefaultMaxChannels + 1 {
		channels = append(channels, fmt.Sprint("fire:", i))
	}
	n.open(t, cfToken(jwt.MapClaims{"channels": channels[1:]}))
	s := n.dial(t)
	s.send(`{"id":1,"connect":{"token":%q}}`, cfToken(jwt.MapClaims{"channels": channels}))
	s.want("close 3505 channel limit: …")
}
