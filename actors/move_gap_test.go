package actors

import (
	"strings"
	"testing"
	"time"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
)

const toldMove = `{"move":{"url":"wss://n2.example","node":"n2","within_ms":60000,"reason":"drain"}}`

func markOf(channel string) string {
	return `{"subscribed":{"channel":"` + channel + `","recoverable":true,"position":{"incarnation":"incomplete"},"recovered":true}}`
}

// newMovingWorld returns a node, and a client with a channel with history and a channel without.
func newMovingWorld(t *testing.T) (*world, *client) {
	w := newWorld(t, nil)
	w.stream("kept")
	c := w.dial("ann").subscribe("live", "kept")
	c.take()
	return w, c
}

func TestMoveIsAGapWithoutHistory(t *testing.T) {
	for name, request := range map[string]func(*Conn, *clientv1.Move){"move": (*Conn).Move, "invite": (*Conn).Invite} {
		t.Run(name, func(t *testing.T) {
			w, c := newMovingWorld(t)
			stays := w.dial("bob").subscribe("live")
			stays.take()
			request(c.conn, moveTo("wss://n2.example", time.Minute))
			w.settle()
			c.wants(markOf("live"), toldMove)
			c.subscribe("late").wants(`{"id":100,"subscribed":{"channel":"late"}}`, markOf("late"))
			c.conn.ReportLoss(func(_, channel string) bool { return channel == "live" })
			w.settle()
			c.wants(`{"subscribed":{"channel":"live"}}`, markOf("live"))
			stays.wants()

			moved := w.dial("ann")
			moved.take()
			moved.say(subscribeSince(2, "live", &clientv1.Position{Incarnation: markEpoch}))
			w.settle()
			moved.wants(`{"id":2,"subscribed":{"channel":"live"}}`)
		})
	}
}

func TestClientThatDeclinesAMoveHasNoGap(t *testing.T) {
	w, c := newMovingWorld(t)
	c.conn.Invite(moveTo("wss://n2.example", time.Minute))
	w.tick(5 * time.Second)
	c.wants(markOf("live"), toldMove)
}

func TestClientThatMovesBackToItsNodeIsMarked(t *testing.T) {
	for _, isInvited := range []bool{true, false} {
		w := newWorld(t, nil)
		c := w.dial("ann")
		token := c.connected().ResumeToken
		if isInvited {
			c.conn.Invite(moveTo("wss://n2.example", time.Minute))
			w.settle()
		}
		if got := w.resume("ann", token).subscribe("live").got(); strings.Contains(got, markOf("live")) != isInvited {
			t.Errorf("got %s, want a mark: %v", got, isInvited)
		}
	}
}

func TestClientThatMovesThroughDegradedNodeIsMarked(t *testing.T) {
	w := newWorld(t, nil)
	token := w.dial("bob").connected().ResumeToken
	w.system.SetDegraded(true, "nats")
	for c, want := range map[*client]bool{w.resume("bob", token): true, w.dial("cid"): false} {
		if got := c.subscribe("live").got(); strings.Contains(got, markOf("live")) != want {
			t.Errorf("got %s, want a mark: %v", got, want)
		}
	}
}

func TestSDKIsKnownByItsName(t *testing.T) {
	w := newWorld(t, nil)
	for name, want := range map[string]bool{"hawser-js": true, "hawser-go/shop": true, "shop": false, "": false} {
		c, connect := w.attach(codec.JSON), connectMessage(1, "ann", "")
		connect.GetConnect().ClientName = name
		if c.say(connect); c.conn.UsesSDK() != want {
			t.Errorf("%q: UsesSDK() = %v, want %v", name, !want, want)
		}
	}
}
