package actors

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
	"unsafe"

	"hawser/actors/ports"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
	"hawser/tests/testkit"
)

func TestFanOutReachesSubscribersOnly(t *testing.T) {
	w := newWorld(t, nil)
	var listeners, others []*client
	for i := range 10 {
		listeners = append(listeners, w.dial("ann").subscribe("news", "chat"))
		others = append(others, w.dial("bob").subscribe("chat"))
		listeners[i].take()
		others[i].take()
	}
	w.system.Deliver("acme", "news", 7, []byte(`{"x":1}`))
	w.system.Deliver("acme", "silent", 8, []byte("2"))
	w.system.Deliver("rival", "news", 9, []byte("3"))
	w.settle()
	for i := range listeners {
		listeners[i].wants(`{"publication":{"channel":"news","seq":7,"data":{"x":1}}}`)
		others[i].wants()
	}
	if got := w.recorder.delivered.Load(); got != 10 {
		t.Errorf("delivered: counted %d, want 10", got)
	}
}

func TestEachProtocolGetsItsFrame(t *testing.T) {
	w := newWorld(t, nil)
	a, b := w.attach(codec.JSON), w.attach(codec.Proto)
	for _, c := range []*client{a, b} {
		c.say(connectMessage(1, "", ""))
		c.subscribe("news").take()
	}
	w.system.Deliver("acme", "news", 1, []byte("1"))
	w.settle()
	a.wants(`{"publication":{"channel":"news","seq":1,"data":1}}`)
	b.wants(`P{"publication":{"channel":"news","seq":1,"data":1}}`)
}

// TestEachWireFormIsEncodedOnce verifies that a publication is encoded once per wire
// format. Subscribers with the same format share the frame, and all subscribers see the
// same order.
func TestEachWireFormIsEncodedOnce(t *testing.T) {
	w := newWorld(t, nil)
	prefixes := map[ports.Wire]string{{Protocol: codec.JSON}: "", {Protocol: codec.Proto}: "P",
		{Protocol: codec.JSON, Deflate: true}: "Z", {Protocol: codec.Proto, Deflate: true}: "ZP",
		{Protocol: codec.Typed}: "T"}
	type member struct {
		client *client
		prefix string
	}
	var members []member
	for wire, prefix := range prefixes {
		for range 3 {
			c := w.attachWire(wire)
			c.say(connectMessage(1, "", ""))
			c.subscribe("news").take()
			members = append(members, member{c, prefix})
		}
	}
	w.encoded.Store(0)
	var want []string
	for seq := range 5 {
		w.system.Deliver("acme", "news", uint64(seq+1), []byte("1"))
		want = append(want, fmt.Sprintf(`{"publication":{"channel":"news","seq":%d,"data":1}}`, seq+1))
	}
	w.settle()
	if got := w.encoded.Load(); got != int64(5*len(prefixes)) {
		t.Errorf("encoded %d frames for 5 publications to %d subscribers, want %d", got, len(members), 5*len(prefixes))
	}
	for _, m := range members {
		var prefixed []string
		for _, frame := range want {
			prefixed = append(prefixed, m.prefix+frame)
		}
		m.client.wants(prefixed...)
	}
	w.encoded.Store(0)
	for _, m := range members {
		if m.prefix != "Z" {
			m.client.conn.SocketClosed(cause.ClientClosed)
		}
	}
	w.settle()
	w.system.Deliver("acme", "news", 6, []byte("1"))
	w.settle()
	if got := w.encoded.Load(); got != 1 {
		t.Errorf("encoded %d frames for the one form that is left, want 1", got)
	}
}

func TestWire_IndexAndBack(t *testing.T) {
	for i := range ports.WireCount {
		if got := ports.WireAt(i).Index(); got != i {
			t.Errorf("index %d: %+v has index %d", i, ports.WireAt(i), got)
		}
	}
}

func TestBurstIsOneFlush(t *testing.T) {
	w := newWorld(t, func(c *Config) { c.Shards = 1 })
	c := w.dial("ann").subscribe("news")
	c.take()
	block := w.block(0)
	for i := range 50 {
		w.system.Deliver("acme", "news", uint64(i), []byte("1"))
	}
	before := c.conn.out.Queued()
	close(block)
	w.settle()
	if got := len(c.take()); got != 50 || before != 0 {
		t.Errorf("got %d frames (%d bytes early), want 50 after the burst", got, before)
	}
}

// block keeps the given shard busy until the returned channel is closed.
func (w *world) block(shard int) chan struct{} {
	block, entered := make(chan struct{}), make(chan struct{})
	sh := w.system.shards[shard]
	sh.send(flushRequest{&Conn{system: w.system, shard: sh, transport: blocker{entered, block}}})
	<-entered
	return block
}

// blocker is a Transport whose Flush method blocks.
type blocker struct{ entered, block chan struct{} }

func (b blocker) Flush()  { close(b.entered); <-b.block }
func (b blocker) Finish() {}

// waitFor waits until c has received a frame of the given kind.
func (w *world) waitFor(c *client, kind string) {
	if !testkit.Poll(func() bool { return strings.Contains(c.got(), `"`+kind+`"`) }) {
		w.t.Errorf("no %s came", kind)
	}
}

// TestBurstDoesNotMakeASlowConsumer verifies that frames that accumulate while the shard is
// busy do not cause a fast client to be closed as a slow consumer.
func TestBurstDoesNotMakeASlowConsumer(t *testing.T) {
	w := newWorld(t, func(c *Config) { c.Shards, c.OutboxBytes = 1, 4096 })
	c := w.dial("ann").subscribe("news")
	session := c.connected().Session
	block := w.block(0)
	data := []byte(`"` + strings.Repeat("x", 700) + `"`)
	for i := range 500 {
		w.system.Deliver("acme", "news", uint64(i+1), data)
	}
	close(block)
	w.settle()
	block = w.block(0)
	for range 20 { // these frames are not flushed until the shard is unblocked
		if !w.system.DeliverSession("acme", session, data) {
			t.Error("a direct message was refused")
		}
	}
	close(block)
	w.settle()
	if got := len(c.take()); got != 520 || w.system.Conns() != 1 {
		t.Errorf("got %d messages, %d connections up; want 520 and 1", got, w.system.Conns())
	}
}

func TestSlowConsumerDoesNotTouchNeighbours(t *testing.T) {
	w := newWorld(t, func(c *Config) { c.OutboxBytes = 4096 })
	slow := w.dial("slow").subscribe("news")
	fast := w.dial("fast").subscribe("news")
	fast.take()
	slow.take()
	slow.set(&slow.stalled, true)
	slow.set(&slow.stays, true)
	const n = 200
	for i := range n {
		w.system.Deliver("acme", "news", uint64(i+1), []byte(`"0123456789012345678901234567890123456789"`))
	}
	w.settle()
	if got := len(fast.take()); got != n {
		t.Errorf("the fast neighbour got %d publications, want %d", got, n)
	}
	slow.set(&slow.stalled, false)
	slow.Flush()
	got := slow.take()
	if tail := got[len(got)-1]; tail != "close slow_consumer" || len(got) > 3 {
		t.Errorf("the slow one got %d frames, the last %q: want its backlog gone and close slow_consumer",
			len(got), tail)
	}
	slow.conn.SocketClosed(cause.PeerLost)
	if got := w.recorder.closedBy(cause.SlowConsumer); got != 1 {
		t.Errorf("closed as slow_consumer: got %d, want 1", got)
	}
	if w.recorder.drops(ports.DropSlow) == 0 {
		t.Error("nothing counted as dropped")
	}
}

// TestSlowForItsOwnAnswers verifies that the outbox limit also applies to replies and
// direct messages. DeliverSession must return false if it cannot queue the message.
func TestSlowForItsOwnAnswers(t *testing.T) {
	w := newWorld(t, func(c *Config) { c.OutboxBytes = 4096 })
	c := w.dial("ann")
	session := c.connected().Session
	c.set(&c.stalled, true)
	queued := 0
	for range 1000 {
		if !w.system.DeliverSession("acme", session, []byte(`"0123456789012345678901234567890123456789"`)) {
			break
		}
		queued++
	}
	if queued == 0 || queued > 4096/40 {
		t.Errorf("queued %d messages in 4 KiB", queued)
	}
	if got := w.recorder.closedBy(cause.SlowConsumer); got != 1 {
		t.Errorf("closed as slow_consumer: got %d, want 1", got)
	}
}

func TestDirectMessages(t *testing.T) {
	w := newWorld(t, nil)
	a1, a2, b := w.dial("ann"), w.dial("ann"), w.dial("bob")
	waiting := w.dial("later")
	session := a1.connected().Session
	a2.take()
	b.take()
	if got := w.system.DeliverUser("acme", "ann", []byte("1")); got != 2 {
		t.Errorf("to ann: queued for %d, want 2", got)
	}
	got := w.system.DeliverUser("rival", "ann", []byte("1")) + w.system.DeliverUser("acme", "", []byte("1"))
	if got != 0 {
		t.Errorf("to nobody: queued for %d, want 0", got)
	}
	if !w.system.DeliverSession("acme", session, []byte("2")) ||
		w.system.DeliverSession("acme", "nobody", []byte("2")) {
		t.Error("session: want it found, and no other")
	}
	w.settle()
	a1.wants(`{"direct":{"data":1}}`, `{"direct":{"data":2}}`)
	a2.wants(`{"direct":{"data":1}}`)
	b.wants()
	waiting.wants()
	a1.conn.SocketClosed(cause.ClientGone)
	if w.system.DeliverSession("acme", session, []byte("3")) {
		t.Error("delivered to a session that has gone")
	}
	if got := w.system.DeliverUser("acme", "ann", []byte("4")); got != 1 {
		t.Errorf("to what is left of ann: queued for %d, want 1", got)
	}
}

// TestNothingComesBeforeConnected verifies that a direct message cannot precede the
// connected message, even though the session is added to the directory first.
func TestNothingComesBeforeConnected(t *testing.T) {
	w := newWorld(t, nil)
	w.resumer.onIssue = func() {
		if st := w.system.Stats(); st.Sessions != 1 {
			t.Errorf("got %+v, want the session entered", st)
		}
		if got := w.system.DeliverUser("acme", "ann", []byte("1")); got != 0 {
			t.Errorf("queued for %d sessions that are not connected", got)
		}
	}
	c := w.dial("ann")
	w.settle()
	if got := c.take(); len(got) == 0 || !strings.Contains(got[0], `"connected"`) {
		t.Errorf("got %q, want connected first", got)
	}
}

func TestKickAndViolate(t *testing.T) {
	w := newWorld(t, nil)
	kicked, violator := w.dial("ann"), w.dial("bob")
	kicked.take()
	violator.take()
	kicked.conn.Kick(cause.Shutdown, 2*time.Second)
	kicked.conn.Kick(cause.Kicked, 0) // ignored, because the connection is already closing
	violator.conn.Fail(cause.TooBig)
	frames := kicked.take()
	m, err := codec.DecodeServer(codec.JSON, []byte(frames[0]))
	if err != nil || len(frames) != 2 || frames[1] != "close shutdown" {
		t.Fatalf("got %q, %v; want a disconnect message and close shutdown", frames, err)
	}
	d := m[0].GetDisconnect()
	if d.Code != 1012 || !d.Reconnect || d.RetryAfterMs < 1000 || d.RetryAfterMs > 3000 {
		t.Errorf("got %v, want 1012, reconnect, half to one and a half of 2s", d)
	}
	violator.wants(`{"disconnect":{"code":1009,"reason":"too_big","reconnect":false,"retry_after_ms":0}}`,
		"close too_big")
}

func TestPublishAndCall(t *testing.T) {
	w := newWorld(t, func(c *Config) {
		c.Rules = []Rule{
			{Pattern: "in", Publish: Allow, PublishTo: ToApp},
			{Pattern: "room", Publish: Allow, PublishTo: ToChannel},
		}
	})
	c := w.dial("ann")
	session := c.connected().Session
	c.say(publishMessage(2, "in", "1"), publishMessage(3, "room", "2"), rpcMessage(4, "svc.op", "3"))
	c.wants(`{"id":2,"published":{}}`, `{"id":3,"published":{}}`)
	if want := []string{"app acme/in from ann: 1", "channel acme/room: 2"}; !slices.Equal(w.broker.published, want) {
		t.Errorf("published %q, want %q", w.broker.published, want)
	}
	if r := w.broker.requests[0]; r.method != "svc.op" || r.user != "ann" || r.session != session || r.data != "3" {
		t.Errorf("requested %+v", r)
	}
	w.broker.publishErr = errFake503
	c.say(publishMessage(5, "in", "1"))
	c.wants(`{"id":5,"error":{"code":503,"message":"no NATS","temporary":true}}`)
	w.broker.requests[0].done(nil, statusError{1007, "app says no", false})
	c.wants(`{"id":4,"error":{"code":1007,"message":"app says no","temporary":false}}`)
	if got := w.recorder.commandErrors.Load(); got != 2 {
		t.Errorf("errors counted: got %d, want 2", got)
	}
}

// TestLateAnswersAreDropped verifies that results are discarded if they arrive after the
// socket has closed. It covers token verification, an RPC and a broker subscription.
func TestLateAnswersAreDropped(t *testing.T) {
	w := newWorld(t, nil)
	w.broker.hold = true
	c := w.dial("ann")
	c.say(rpcMessage(2, "svc.op", "1"), subscribeMessage(3, "news"), refreshMessage(4, "later"))
	half := w.dial("later")
	c.conn.SocketClosed(cause.ClientGone)
	half.conn.SocketClosed(cause.PeerLost)
	c.take()
	w.broker.requests[0].done([]byte("late"), nil)
	w.broker.answerAll(nil)
	w.auth.answer(ports.Identity{User: "ann"}, nil)
	w.auth.answer(ports.Identity{}, errors.New("late"))
	c.wants()
	half.wants()
}

func TestHandshakeTokenServesOnce(t *testing.T) {
	w := newWorld(t, nil)
	c := &client{w: w}
	w.system.Attach(AttachParams{
		Transport: c,
		Tenant:    "acme",
		Handshake: ports.Handshake{Token: "ann"},
		Bind:      func(conn *Conn) { c.conn = conn },
	})
	c.say(connectMessage(1, "", ""))
	if got := c.connected().User; got != "ann" {
		t.Errorf("user %q, want ann", got)
	}
	c.say(refreshMessage(2, ""))
	if got := c.got(); !strings.Contains(got, `"code":403`) {
		t.Errorf("an empty refresh got %s, want 403 as it is anonymous", got)
	}
}

// TestBacklogBlocksDeliver verifies that Deliver blocks when a busy shard has maxBacklog
// publications queued, and resumes when the shard catches up.
func TestBacklogBlocksDeliver(t *testing.T) {
	w := newWorld(t, func(c *Config) { c.Shards, c.OutboxBytes, c.OutboxTotalBytes = 1, 1<<30, 1<<30 })
	c := w.dial("ann").subscribe("news")
	c.take()
	block := w.block(0)
	var delivered atomic.Int64
	var publishing sync.WaitGroup
	const n = maxBacklog + 200
	publishing.Go(func() {
		for i := range n {
			w.system.Deliver("acme", "news", uint64(i+1), []byte("1"))
			delivered.Add(1)
		}
	})
	testkit.Eventually(t, "the backlog is full", func() bool { return w.system.Stats().Backlog == maxBacklog })
	if got := delivered.Load(); got > maxBacklog {
		t.Errorf("%d publications taken by a blocked shard, want %d", got, maxBacklog)
	}
	close(block)
	publishing.Wait()
	w.settle()
	if got := len(c.take()); got != n {
		t.Errorf("got %d publications, want %d", got, n)
	}
}

// TestShardSurvivesDefect verifies that a panic in a shard closes the shard's connections
// and notifies the clients. They must not stay connected without receiving publications.
func TestShardSurvivesDefect(t *testing.T) {
	w := newWorld(t, func(c *Config) { c.Shards = 1 })
	a, b := w.dial("ann").subscribe("news"), w.dial("bob")
	w.system.shards[0].send(leave{}) // panics because the message has no connection
	w.settle()
	for _, c := range []*client{a, b} {
		if got := c.got(); !strings.HasSuffix(got, "close internal") {
			t.Errorf("got %s, want close internal", got)
		}
	}
	again := w.dial("ann").subscribe("news")
	again.take()
	w.system.Deliver("acme", "news", 1, []byte("1"))
	w.settle()
	again.wants(`{"publication":{"channel":"news","seq":1,"data":1}}`)
	if got := w.recorder.drops(ports.DropPanic); got != 1 {
		t.Errorf("panics counted: got %d, want 1", got)
	}
}

// TestBrokenTransportCostsItself verifies that a transport that panics during a shard's
// flush does not affect other connections.
func TestBrokenTransportCostsItself(t *testing.T) {
	w := newWorld(t, func(c *Config) { c.Shards = 1 })
	var clients []*client
	for range 5 {
		clients = append(clients, w.dial("ann").subscribe("news"))
	}
	for _, c := range clients {
		c.take()
	}
	clients[2].set(&clients[2].broken, true)
	for i := range 3 {
		w.system.Deliver("acme", "news", uint64(i+1), []byte("1"))
		w.settle()
	}
	for i, c := range clients {
		if got := len(c.take()); i != 2 && got != 3 {
			t.Errorf("neighbour %d got %d publications, want 3", i, got)
		}
	}
	if got := w.recorder.closedBy(cause.Internal); got != 1 {
		t.Errorf("closed as internal: got %d, want 1", got)
	}
}

func TestCloseFinishesWhatWaits(t *testing.T) {
	w := newWorld(t, nil)
	for range 100 {
		w.dial("ann").subscribe("news").conn.SocketClosed(cause.ClientGone)
	}
	for range 2 { // a second Close waits too
		if err := w.system.Close(t.Context()); err != nil {
			t.Fatalf("close: %v", err)
		}
	}
	if n := w.system.Conns(); n != 0 {
		t.Errorf("%d connections left", n)
	}
	for range maxBacklog + 1 {
		w.system.shards[0].deliver(&delivery{}) // dropped without blocking
	}
	drainCredits(w)
}

// drainCredits releases the backlog slots of deliveries that were sent to stopped shards.
func drainCredits(w *world) {
	for _, sh := range w.system.shards {
		for len(sh.credits) > 0 {
			<-sh.credits
		}
	}
}

func TestCloseGivesUp(t *testing.T) {
	w := newWorld(t, nil)
	block := w.block(0)
	ctx, cancel := context.WithCancelCause(t.Context())
	cancel(errors.New("no time"))
	err := w.system.Close(ctx)
	if err == nil || !strings.Contains(err.Error(), "0 connections were still open: no time") {
		t.Errorf("got %v, want how many are left and why", err)
	}
	close(block)
}

func TestJitterSpreads(t *testing.T) {
	w := newWorld(t, nil)
	low, high := time.Hour, time.Duration(0)
	for range 1000 {
		d := w.system.addJitter(time.Second)
		low, high = min(low, d), max(high, d)
	}
	if low < 500*time.Millisecond || high > 1500*time.Millisecond || high-low < 900*time.Millisecond {
		t.Errorf("between %v and %v, want 0.5s to 1.5s", low, high)
	}
	if d := w.system.addJitter(0); d != 0 {
		t.Errorf("of nothing: got %v, want 0", d)
	}
}

// TestReceiveBoundsTheInbox verifies that the socket's reader blocks once maxInbox frames
// are queued for a busy actor.
func TestReceiveBoundsTheInbox(t *testing.T) {
	w := newWorld(t, nil)
	c := w.dial("ann")
	c.take()
	var reading sync.WaitGroup
	const n = maxInbox + 50
	stall(c.conn, func() {
		reading.Go(func() {
			for i := range n {
				c.say(pingMessage(uint32(i + 1)))
			}
		})
		testkit.Eventually(t, "the reader waits", func() bool { return c.conn.frames.Load() == maxInbox+1 })
	})
	reading.Wait()
	if got := len(c.take()); got != n {
		t.Errorf("%d answers, want %d", got, n)
	}
}

// TestActorsAreCounted verifies that the count of actors stays correct when one connection
// closes and the others remain open.
func TestActorsAreCounted(t *testing.T) {
	w := newWorld(t, nil)
	clients := []*client{w.dial("a"), w.dial("b"), w.dial("c")}
	clients[1].conn.SocketClosed(cause.PeerLost)
	clients = append(clients, w.dial("d"))
	if got := w.system.Stats().Actors; got != 3 {
		t.Errorf("%d actors, want 3", got)
	}
	for _, c := range []*client{clients[0], clients[2], clients[3]} {
		c.take()
		c.say(&clientv1.ClientMessage{Id: 9, Body: &clientv1.ClientMessage_Ping{Ping: &clientv1.Ping{}}})
		c.wants(`{"id":9,"pong":{}}`)
	}
}

// TestConnFits verifies that Conn fits in the Go allocator's 416-byte size class. One more
// byte would cost 32 bytes per connection.
func TestConnFits(t *testing.T) {
	if size := unsafe.Sizeof(Conn{}); size > 416 {
		t.Errorf("a Conn has %d bytes, want at most 416: order its fields by size, or say why it is worth it", size)
	}
}

// TestSessionIDIsNoFlag verifies that a session id never starts with a dash, so it can be
// used as a command-line argument.
func TestSessionIDIsNoFlag(t *testing.T) {
	w := newWorld(t, nil)
	const draws = 1 << 12 // about 64 of these would start with a dash by chance
	seen := map[string]bool{}
	for range draws {
		id := w.system.randomID()
		if len(id) != 22 || strings.HasPrefix(id, "-") {
			t.Fatalf("got %q, want 22 characters that do not begin with a dash", id)
		}
		seen[id] = true
	}
	if len(seen) != draws {
		t.Errorf("%d different ids of %d", len(seen), draws)
	}
}
