package actors

import (
	"slices"
	"strings"
	"testing"

	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
	"hawser/tests/testkit"
)

const (
	toldNATS    = `{"degraded":{"on":true,"reason":"nats"}}`
	toldEvicted = `{"degraded":{"on":true,"reason":"evicted"}}`
	toldOver    = `{"degraded":{}}`
)

// hear waits until the given frame is the last one that each client has received.
func (w *world) hear(last string, clients ...*client) {
	w.t.Helper()
	testkit.Eventually(w.t, "all are told "+last, func() bool {
		w.settle()
		for _, c := range clients {
			if !strings.HasSuffix(c.got(), last) {
				return false
			}
		}
		return true
	})
}

// TestDegradedIsTold verifies that each client is notified of each change in the degraded
// state exactly once and in order, even if the shard serves its clients in several slices.
// A client that connects while the node is degraded is notified after the connected
// message.
func TestDegradedIsTold(t *testing.T) {
	w := newWorld(t, nil).sliced(2)
	var all []*client
	for range 7 {
		c := w.dial("ann")
		all = append(all, c)
		c.take()
	}
	silent := w.attach(codec.JSON) // has not sent connect
	w.system.SetDegraded(false, "")
	w.system.SetDegraded(true, "nats")
	w.system.SetDegraded(true, "nats") // no change
	w.hear(toldNATS, all...)
	for _, c := range all {
		c.wants(toldNATS)
	}
	if got := w.system.Degraded(); got != "nats" {
		t.Errorf("degraded %q, want nats", got)
	}
	late := w.dial("bob")
	silent.say(connectMessage(1, "cid", ""))
	w.hear(toldNATS, late, silent)
	for _, c := range []*client{late, silent} {
		if got := c.take(); len(got) != 2 || !strings.Contains(got[0], "connected") || got[1] != toldNATS {
			t.Errorf("who connects later got %q, want connected and then degraded", got)
		}
	}
	all = append(all, late, silent)
	w.system.SetDegraded(true, "evicted")
	w.hear(toldEvicted, all...)
	w.system.SetDegraded(false, "")
	w.hear(toldOver, all...)
	for _, c := range all {
		c.wants(toldEvicted, toldOver)
	}
	fresh := w.dial("bob")
	w.idle()
	if got := fresh.take(); len(got) != 1 {
		t.Errorf("got %q, want connected only", got)
	}
}

// TestDegradedIsTheLastWord connects and disconnects clients while the node alternates
// between degraded and healthy. It verifies that each client's last notice matches the
// final state and that no client receives the same notice twice in a row.
func TestDegradedIsTheLastWord(t *testing.T) {
	r := testkit.Random(t)
	w := newWorld(t, nil).sliced(3)
	var all []*client
	for range 400 {
		switch n := r.IntN(10); {
		case n < 4 || len(all) == 0:
			all = append(all, w.dial("ann"))
		case n < 6:
			i := r.IntN(len(all))
			all[i].conn.SocketClosed(cause.ClientGone)
			all[i] = all[len(all)-1]
			all = all[:len(all)-1]
		default:
			w.system.SetDegraded(r.IntN(2) == 0, []string{"nats", "evicted"}[r.IntN(2)])
		}
	}
	w.system.SetDegraded(true, "nats")
	w.hear(toldNATS, all...)
	for i, c := range all {
		var told []string
		for _, f := range c.take() {
			if strings.Contains(f, "degraded") {
				told = append(told, f)
			}
		}
		for k := 1; k < len(told); k++ {
			if told[k] == told[k-1] && told[k] == toldOver {
				t.Fatalf("client %d was told twice: %q", i, told)
			}
		}
	}
}

// TestOlderNoticeNeverComesLast moves a client that has the newest notice into a slot that an
// older pass may not have reached.
func TestOlderNoticeNeverComesLast(t *testing.T) {
	w := newWorld(t, func(c *Config) { c.Shards = 1 }).sliced(1)
	var all []*client
	for range 20 {
		all = append(all, w.dial("ann"))
	}
	sh := w.system.shards[0]
	b := blocker{entered: make(chan struct{}), block: make(chan struct{})} // the shard waits until all messages are queued
	sh.send(flushRequest{&Conn{system: w.system, shard: sh, transport: b}})
	<-b.entered
	w.system.SetDegraded(true, "evicted")
	w.system.SetDegraded(true, "nats")
	for _, c := range all[:10] {
		c.conn.SocketClosed(cause.ClientGone)
	}
	close(b.block)
	testkit.Eventually(t, "the passes end", func() bool { return !w.system.IsNotifying() })
	w.hear(toldNATS, all[10:]...)
	for _, c := range all[10:] {
		if got := c.take()[1:]; !slices.Equal(got, []string{toldEvicted, toldNATS}) {
			t.Errorf("got %q, want each notice once and in order", got)
		}
	}
}

// TestDegradedDoesNotClose verifies that a client with a full outbox receives the degraded
// notice and stays connected.
func TestDegradedDoesNotClose(t *testing.T) {
	w := newWorld(t, func(c *Config) { c.OutboxBytes, c.Shards = 4<<10, 1 })
	c := w.dial("ann").subscribe("news")
	c.take()
	c.set(&c.stalled, true)
	w.system.Deliver("acme", "news", 0, []byte(`"`+strings.Repeat("x", 4<<10)+`"`))
	w.settle()
	w.system.SetDegraded(true, "nats")
	w.idle()
	c.set(&c.stalled, false)
	c.Flush()
	if got := c.take(); len(got) != 2 || got[1] != toldNATS {
		t.Errorf("got %d frames, want the publication and degraded", len(got))
	}
	if n := w.recorder.closedAll(); n != 0 {
		t.Errorf("%d connections were closed", n)
	}
}

// TestHotResumeWhileDegraded verifies that a degraded node still serves recoveries from
// memory, without the broker.
func TestHotResumeWhileDegraded(t *testing.T) {
	w := newWorld(t, nil)
	w.stream("news")
	w.dial("ann").subscribe("news")
	w.publish("news", 5)
	w.broker.fetchErr, w.broker.fail = errFake503, errFake503
	w.system.SetDegraded(true, "nats")
	back := w.dial("bob")
	w.idle()
	back.take()
	back.say(subscribeSince(2, "news", at(3)))
	w.idle()
	back.hears("s2(a1/3 true) 4 5")
	back.say(historyMessage(3, &clientv1.GetHistory{Channel: "news", Since: at(2), Limit: 2}))
	back.wants(`{"id":3,"history":{"channel":"news","publications":[{"channel":"news","seq":3,"data":3},{"channel":"news","seq":4,"data":4}],` +
		`"position":{"incarnation":"a1","seq":4},"more":true}}`)
	back.say(historyMessage(4, &clientv1.GetHistory{Channel: "news", Since: at(5)}))
	back.wants(`{"id":4,"history":{"channel":"news","position":{"incarnation":"a1","seq":5}}}`)
	back.say(historyMessage(5, &clientv1.GetHistory{Channel: "news", Newest: true}))
	back.hears("e5(503)")
	back.conn.SocketClosed(cause.ClientGone)
}

// TestHistoryFromBroker verifies that a history request goes to the broker if the hot
// buffer cannot serve it. The page is delivered even if it exceeds the outbox limit.
func TestHistoryFromBroker(t *testing.T) {
	w := newWorld(t, func(c *Config) { c.OutboxBytes, c.RecoveryBytes = 4<<10, 64<<10 })
	f := w.stream("news")
	for range 300 {
		f.publish("news", 1)
	}
	c := w.dial("ann")
	c.take()
	c.say(historyMessage(2, &clientv1.GetHistory{Channel: "news", Since: at(4), Limit: 1000}),
		historyMessage(3, &clientv1.GetHistory{Channel: "other"}))
	w.idle()
	got := c.take()
	if len(got) != 2 || len(got[0]) < 8<<10 || strings.Count(got[0], `"seq"`) != 299 {
		t.Fatalf("got %d frames: want all on one page, and an error", len(got))
	}
	if want := `{"id":3,"error":{"code":404,"message":"no history","temporary":false}}`; got[1] != want {
		t.Errorf("got %s, want %s", got[1], want)
	}
	if all := w.broker.paged; all[0].Limit != 1000 || all[0].Since.Seq != 4 || all[1].Limit != 100 {
		t.Errorf("asked %v, want the limit and since, and the default limit", all)
	}
}

// TestHistoryBesideABacklog verifies that a history request fails if the page does not fit
// in the outbox. The connection stays open.
func TestHistoryBesideABacklog(t *testing.T) {
	w := newWorld(t, func(c *Config) { c.OutboxBytes, c.RecoveryBytes = 4<<10, 4<<10 })
	f := w.stream("news")
	for range 300 {
		f.publish("news", 1)
	}
	c := w.dial("ann")
	c.take()
	c.set(&c.stalled, true)
	c.say(rpcMessage(2, "a.b", ""), pingMessage(3))
	c.say(historyMessage(4, &clientv1.GetHistory{Channel: "news", Limit: 1000}))
	c.set(&c.stalled, false)
	c.Flush()
	w.idle()
	if got := heard(t, c.take()); got != "e4(503)" {
		t.Errorf("got %q, want the page refused", got)
	}
	if n := w.recorder.closedAll(); n != 0 {
		t.Errorf("%d connections were closed", n)
	}
}
