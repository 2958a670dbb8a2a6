package actors

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"hawser/actors/ports"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
)

func moveTo(url string, within time.Duration) *clientv1.Move {
	return &clientv1.Move{Url: url, Node: "n2", WithinMs: uint32(within.Milliseconds()), Reason: "drain"}
}

// TestMoveHere tests a move to a new connection on the same node. The old connection keeps
// delivering until the client closes it, and the new connection handles everything else.
func TestMoveHere(t *testing.T) {
	w := newWorld(t, nil)
	w.stream("news")
	one := w.dial("ann")
	token := one.connected().ResumeToken
	one.subscribe("news").take()
	one.conn.Move(moveTo("wss://n2.example", 10*time.Second))
	w.settle()
	one.wants(`{"move":{"url":"wss://n2.example","node":"n2","within_ms":10000,"reason":"drain"}}`)
	if !one.conn.Moving() || w.system.Stats().Moving != 1 {
		t.Errorf("moving %v, %d in all; want true and 1", one.conn.Moving(), w.system.Stats().Moving)
	}
	w.publish("news", 2)
	two := w.resume("ann", token)
	two.take()
	w.publish("news", 1)
	two.say(subscribeSince(2, "news", at(2)))
	w.settle()
	w.publish("news", 1)
	w.settle()
	one.say(publishMessage(9, "news", "1"))
	w.settle()
	one.hears("1 2 3 4 e9(409)")
	two.hears("s2(a1/2 true) 3 4")
	if _, session, _, ok := one.conn.Session(); ok || session == "" {
		t.Errorf("the old connection speaks for %q, %v; want no longer", session, ok)
	}
	if !w.system.DeliverSession("acme", two.conn.sessionID, []byte("1")) {
		t.Error("the session is not found")
	}
	w.settle()
	one.wants()
	two.wants(`{"direct":{"data":1}}`)
	one.conn.SocketClosed(cause.ClientClosed)
	w.settle()
	if got := w.recorder.closedBy(cause.Moved); got != 1 || w.system.Stats().Moving != 0 {
		t.Errorf("closed as moved %d, still moving %d; want 1 and 0", got, w.system.Stats().Moving)
	}
}

// TestMoveIsOver verifies that a client that misses the move deadline is disconnected and
// receives the URL to reconnect to.
func TestMoveIsOver(t *testing.T) {
	w := newWorld(t, func(c *Config) { c.RetryAfter = 0 })
	var all []*client
	for i := range 5 {
		c := w.dial("ann")
		c.take()
		c.conn.Move(moveTo(fmt.Sprintf("wss://n%d.example", i), 5*time.Second))
		all = append(all, c)
	}
	all[4].conn.Move(moveTo("wss://n9.example", 20*time.Second)) // replaces the first request
	w.settle()
	stays := w.dial("bob")
	w.tick(4 * time.Second)
	if got := w.recorder.closedBy(cause.Moved); got != 0 {
		t.Errorf("%d closed early", got)
	}
	w.tick(3 * time.Second)
	for i, c := range all[:4] {
		want := fmt.Sprintf(`{"disconnect":{"code":4307,"reason":"moved","reconnect":true,"retry_after_ms":0,"url":"wss://n%d.example"}}`,
			i)
		if got := c.take(); len(got) < 3 || got[len(got)-2] != want || got[len(got)-1] != "close moved" {
			t.Errorf("got %v, want %s and the close frame", got, want)
		}
	}
	if got := w.recorder.closedBy(cause.Moved); got != 4 || !all[4].conn.Moving() || stays.conn.Moving() {
		t.Errorf("%d closed, want 4 and the other two up", got)
	}
	w.tick(15 * time.Second)
	if got := w.recorder.closedBy(cause.Moved); got != 5 || w.system.Conns() != 1 {
		t.Errorf("%d closed and %d up, want 5 and 1", got, w.system.Conns())
	}
}

// TestMoveBeforeConnected verifies that Move does nothing before the session is open.
func TestMoveBeforeConnected(t *testing.T) {
	w := newWorld(t, nil)
	c := w.dial("later")
	c.conn.Move(moveTo("wss://n2.example", time.Second))
	w.settle()
	if _, _, _, ok := c.conn.Session(); ok || c.conn.Moving() {
		t.Error("a connection without a session moves")
	}
	w.auth.answer(ports.Identity{User: "ann"}, nil)
	tenant, session, user, ok := c.conn.Session()
	if !ok || tenant != "acme" || user != "ann" || !w.system.HasSession("acme", session) {
		t.Errorf("got %s/%s of %s, %v", tenant, session, user, ok)
	}
	if strings.Contains(c.got(), "move") {
		t.Error("it was told to move")
	}
}

// TestDisconnectWithURL verifies that Disconnect sends the client a URL. A drain relies on
// this for clients that ignore their move requests.
func TestDisconnectWithURL(t *testing.T) {
	w := newWorld(t, nil)
	c := w.dial("ann")
	c.take()
	c.conn.Disconnect(cause.Shutdown, 0, "wss://n2.example")
	c.wants(
		`{"disconnect":{"code":1012,"reason":"shutdown","reconnect":true,"retry_after_ms":0,"url":"wss://n2.example"}}`,
		"close shutdown",
	)
}

// TestMoveIsToldAgain verifies that a move request is resent until the deadline. A client
// may ignore the first request because it is still connecting.
func TestMoveIsToldAgain(t *testing.T) {
	w := newWorld(t, nil)
	one := w.dial("ann")
	one.connected()
	one.conn.Move(moveTo("wss://n2.example", 10*time.Second))
	w.settle()
	const word = `{"move":{"url":"wss://n2.example","node":"n2","within_ms":10000,"reason":"drain"}}`
	one.wants(word)
	w.tick(time.Second)
	one.wants()
	w.tick(moveBackoff.First)
	one.wants(word)
	w.tick(moveBackoff.First)
	one.wants()
	w.tick(2 * moveBackoff.First)
	one.wants(word)
	w.tick(3 * time.Second)
	if got := w.recorder.closedBy(cause.Moved); got != 1 {
		t.Errorf("closed as moved after its time: %d, want 1", got)
	}
}

// TestMoveKeepsURL verifies that a move request for a client behind a proxy does not
// contain a node's URL.
func TestMoveKeepsURL(t *testing.T) {
	w := newWorld(t, nil)
	client := w.dial("ann")
	client.connected()
	client.take()
	client.conn.keepsURL = true
	shared := moveTo("ws://10.0.0.2:8080", 10*time.Second)
	client.conn.Move(shared)
	w.settle()
	client.wants(`{"move":{"node":"n2","within_ms":10000,"reason":"drain"}}`)
	if shared.GetUrl() == "" {
		t.Error("Move has changed its argument")
	}
}
