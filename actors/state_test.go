package actors

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
	"unsafe"

	"hawser/actors/outbox"
	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
	"hawser/proto/support/channelrule"
	"hawser/proto/support/statemap"
	"hawser/tests/testkit"
)

const stateSubscribed = `{"id":100,"subscribed":{"channel":"state.a","recoverable":true,"state":true}}`

// dialQuiet connects a client and discards the reply.
func (w *world) dialQuiet(token string) *client {
	c := w.dial(token)
	c.take()
	return c
}

// catchUp lets c read until its copies of the channels are current.
func (all replicas) catchUp(c *client, f *fakeStates, channels ...string) {
	c.w.t.Helper()
	c.set(&c.stalled, false)
	c.Flush()
	for deadline := time.Now().Add(testkit.Patience); ; c.w.settle() {
		all.read(c, f)
		i := slices.IndexFunc(channels, func(channel string) bool { return !all.isCurrent(channel, f) })
		if i < 0 {
			return
		}
		if time.Now().After(deadline) {
			c.w.t.Fatalf("the client did not catch up on %s", channels[i])
		}
	}
}

// TestTopicFits verifies that a new field does not move every channel into a larger
// allocation size class.
func TestTopicFits(t *testing.T) {
	if size := unsafe.Sizeof(topic{}); size > 208 {
		t.Errorf("a topic takes %d bytes, want at most 208", size)
	}
}

func TestStateSubscribe(t *testing.T) {
	w, f := newStateWorld(t, nil)
	f.write("state.a", setOp("x", "1"), setOp("y", "2"))
	c := w.dialQuiet("ann").subscribe("state.a")
	c.wants(stateSubscribed, `{"state":{"channel":"state.a","incarnation":"e0","seq":1,"snapshot":true,"ops":[{"op":"set","key":"x","data":1,"version":1},{"op":"set","key":"y","data":2,"version":1}]}}`)

	c.say(updateMessage(2, "state.a", &clientv1.Operation{Op: "delete", Key: "x"}),
		updateMessage(0, "state.a", &clientv1.Operation{Op: "append", Key: "t", Text: "hi"}))
	f.report(2)
	w.settle()
	c.wants(`{"id":2,"updated":{"position":{"incarnation":"e0","seq":2}}}`,
		`{"state":{"channel":"state.a","seq":2,"ops":[{"op":"delete","key":"x"}]}}`,
		`{"state":{"channel":"state.a","seq":3,"ops":[{"op":"append","key":"t","text":"hi"}]}}`)

	for seq, want := range map[uint64]string{
		2: `{"state":{"channel":"state.a","incarnation":"e0","seq":3,"ops":[{"op":"set","key":"t","data":"hi","status":"streaming","version":3}]}}`,
		3: `{"state":{"channel":"state.a","incarnation":"e0","seq":3}}`,
	} {
		back := w.dialQuiet("bob")
		back.say(subscribeSince(100, "state.a", &clientv1.Position{Incarnation: "e0", Seq: seq}))
		w.settle()
		back.wants(stateSubscribed, want)
	}
	if subscribed, _, _ := w.broker.counts(); subscribed != 0 {
		t.Errorf("%d broker subscriptions, want none", subscribed)
	}
}

func TestStateWaitsForNodeThatIsBehind(t *testing.T) {
	w, f := newStateWorld(t, nil)
	f.write("state.a", setOp("x", "1"))
	ahead := &clientv1.Position{Incarnation: "e0", Seq: 2}
	c := w.dialQuiet("ann")
	c.say(subscribeSince(100, "state.a", ahead))
	w.settle()
	c.wants()
	f.finishSyncs(errFake503)
	c.wants(`{"id":100,"error":{"code":503,"message":"no NATS","temporary":true}}`)
	if calls := f.takeCalls(); calls != "" {
		t.Errorf("a failed subscription caused %q, which could delete the session's keys", calls)
	}

	c.say(subscribeSince(100, "state.a", ahead))
	f.write("state.a", setOp("x", "2"))
	f.finishSyncs(nil)
	w.settle()
	c.wants(stateSubscribed, `{"state":{"channel":"state.a","incarnation":"e0","seq":2}}`)
}

func TestStateEnterAndLeave(t *testing.T) {
	for name, tt := range map[string]struct {
		leave   func(*client)
		forGood bool
	}{
		"unsubscribe": {func(c *client) { c.say(unsubscribeMessage(2, "state.a")) }, true},
		"close":       {func(c *client) { c.conn.SocketClosed(cause.ClientClosed) }, true},
		"kick":        {func(c *client) { c.conn.Kick(cause.Kicked, 0) }, true},
		"block":       {func(c *client) { c.conn.Kick(cause.Forbidden, 0) }, true},
		"evicted":     {func(c *client) { c.conn.Kick(cause.SessionLimit, 0) }, true},
		"replaced":    {func(c *client) { c.conn.Kick(cause.Replaced, 0) }, false},
		"lost":        {func(c *client) { c.conn.SocketClosed(cause.PeerLost) }, false},
		"shutdown":    {func(c *client) { c.conn.Kick(cause.Shutdown, 0) }, false},
		"move": {func(c *client) {
			c.conn.Move(&clientv1.Move{WithinMs: 1000})
			c.w.settle()
			c.conn.SocketClosed(cause.ClientClosed)
		}, false},
		"invitation": {func(c *client) {
			c.conn.Invite(&clientv1.Move{})
			c.w.settle()
			c.conn.SocketClosed(cause.ClientClosed)
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			w, f := newStateWorld(t, nil)
			tt.leave(w.dialQuiet("ann").subscribe("state.a"))
			if got, want := f.takeCalls(), fmt.Sprint("enter state.a; leave state.a ", tt.forGood); got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
}

func TestStateServerSideSubscription(t *testing.T) {
	w, f := newStateWorld(t, nil)
	c := w.dialQuiet("ann")
	c.conn.send(session.ServerSubscribe{Channel: "state.a"})
	w.settle()
	const empty = `{"state":{"channel":"state.a","incarnation":"e0","snapshot":true}}`
	c.wants(`{"subscribed":{"channel":"state.a","recoverable":true,"state":true,"grant":"none"}}`, empty)
	c.subscribe("state.a").wants(stateSubscribed, empty)
	if got := f.takeCalls(); got != "enter state.a" {
		t.Errorf("got %q, want the session to enter once and stay", got)
	}
}

// opsDecider approves an update if its first key is "ok".
type opsDecider struct{ noDecider }

func (opsDecider) Decide(q ports.DecisionRequest, done func([]byte, error)) {
	if len(q.Ops) > 0 && q.Ops[0].Key == "ok" {
		done(nil, nil)
		return
	}
	done(nil, statusError{403, "denied by the hook", false})
}

func TestStateCommands(t *testing.T) {
	w, f := newStateWorld(t, func(c *Config) {
		c.Rules = append([]Rule{
			{Pattern: "read", Class: channelrule.State, Subscribe: Allow},
			{Pattern: "hook", Class: channelrule.State, Subscribe: Allow, Publish: ByApp},
			{
				Pattern:      "strict",
				Class:        channelrule.State,
				Subscribe:    Allow,
				Publish:      Allow,
				WhenDegraded: channelrule.RefuseDegraded,
			},
		}, c.Rules...)
	})
	w.system.decider = opsDecider{}
	w.system.SetDegraded(true, DegradedHistory)
	for _, channel := range []string{"read", "hook"} {
		f.write(channel, &clientv1.Operation{Op: "append", Key: "t", Cancellable: true})
	}
	cancel := &clientv1.Operation{Op: "end", Key: "t", Status: "cancelled"}
	subscribeWith := func(s *clientv1.Subscribe) *clientv1.ClientMessage {
		return &clientv1.ClientMessage{Id: 1, Body: &clientv1.ClientMessage_Subscribe{Subscribe: s}}
	}
	stranger, subscriber := w.dialQuiet("ann"), w.dialQuiet("bob").subscribe("read", "hook")
	f.takeCalls()
	for _, tt := range []struct {
		from        *client
		command     *clientv1.ClientMessage
		want, calls string
	}{
		{stranger, updateMessage(1, "news", setOp("k", "1")), `400,"message":"\"update\" requires a state channel`, ""},
		{stranger, updateMessage(1, "state.a"), `400,"message":"an update must have`, ""},
		{
			stranger,
			updateMessage(1, "state.a", &clientv1.Operation{Op: "set", Key: "k", Data: []byte("1"), Ephemeral: true}),
			"requires a subscription",
			"",
		},
		{stranger, updateMessage(1, "state.a", &clientv1.Operation{Op: "patch", Key: "k", Data: []byte("{}")}),
			`"code":409`, "update state.a ann false"},
		{stranger, publishMessage(1, "state.a", "1"),
			`400,"message":"\"publish\" cannot be used on a state channel`, ""},
		{stranger, historyMessage(1, &clientv1.GetHistory{Channel: "state.a"}),
			`400,"message":"\"history\" cannot`, ""},
		{stranger, subscribeWith(&clientv1.Subscribe{Channel: "state.a", Recover: "latest"}),
			`400,"message":"\"filter\" and \"recover\" cannot`, ""},
		{stranger, updateMessage(1, "strict", setOp("k", "1")), `"code":503`, ""},
		{stranger, updateMessage(1, "read", cancel), `"code":403`, ""},
		{stranger, updateMessage(1, "hook", cancel), "denied by the hook", ""},
		{stranger, updateMessage(1, "hook", setOp("ok", "1")), `"updated"`, "update hook ann false"},
		{subscriber, updateMessage(1, "read", cancel, setOp("k", "1")), `"code":403`, ""},
		{subscriber, updateMessage(1, "read", cancel), `"updated"`, "update read bob true"},
		{subscriber, updateMessage(1, "hook", setOp("k", "1")), "denied by the hook", ""},
		{subscriber, updateMessage(1, "hook", cancel), `"updated"`, "update hook bob true"},
	} {
		w.settle()
		tt.from.take()
		tt.from.say(tt.command)
		if got, calls := tt.from.got(), f.takeCalls(); !strings.Contains(got, tt.want) || calls != tt.calls {
			t.Errorf("%v:\n got %s and calls %q\nwant %s and calls %q", tt.command, got, calls, tt.want, tt.calls)
		}
	}
}

func TestRuleChangeAnnouncesAccess(t *testing.T) {
	w, _ := newStateWorld(t, nil)
	c := w.dialQuiet("ann")
	c.say(&clientv1.ClientMessage{
		Id:   1,
		Body: &clientv1.ClientMessage_Subscribe{Subscribe: &clientv1.Subscribe{Channel: "state.a", Access: true}},
	})
	w.settle()
	c.take()
	for _, step := range []struct {
		publish channelrule.Access
		want    string
	}{
		{channelrule.Refuse, `{"access":{"channel":"state.a","read_only":true}}`},
		{channelrule.Allow, `{"access":{"channel":"state.a"}}`},
	} {
		before := w.system.Rules()
		rules := slices.Clone(before)
		rules[0].Publish = step.publish
		if err := w.system.SetRules(rules); err != nil {
			t.Fatal(err)
		}
		w.system.ReviewSubscriptions(before)
		w.settle()
		c.wants(step.want)
	}
}

func TestUpdatesInFlightAreBounded(t *testing.T) {
	w, f := newStateWorld(t, nil)
	f.hold = true
	c := w.dialQuiet("ann")
	for range 257 {
		c.say(updateMessage(0, "state.a", setOp("k", "1")))
	}
	c.wants(`{"error":{"code":429,"message":"too many updates are waiting to be stored (limit 256)","temporary":true}}`)
	f.held[0]()
	c.say(updateMessage(0, "state.a", setOp("k", "1")))
	c.wants()
}

// TestLargeSnapshots subscribes a stalled client to several full channels at once.
func TestLargeSnapshots(t *testing.T) {
	w, f := newStateWorld(t, nil)
	channels := []string{"state.a", "state.b", "state.c", "state.huge"}
	for _, channel := range channels[:3] {
		f.fill(channel, 1000, 1000)
	}
	f.fill("state.huge", 1, 900<<10)
	c := w.dialQuiet("ann")
	c.set(&c.stalled, true)
	c.subscribe(channels...)
	if queued := c.conn.out.Queued(); queued > 96<<10 {
		t.Errorf("%d bytes are queued, want at most two parts", queued)
	}
	c.set(&c.stalled, false)
	c.onFlush = func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		for _, frame := range c.frames {
			if len(frame) > 64<<10 && !strings.Contains(frame[:64], "state.huge") {
				t.Errorf("a part has %d bytes", len(frame))
			}
		}
	}
	replicas{}.catchUp(c, f, channels...)
}

// TestSnapshotsAreShared changes the state between any two subscriptions.
func TestSnapshotsAreShared(t *testing.T) {
	w, f := newStateWorld(t, nil)
	f.fill("state.a", 500, 400)
	var clients []*client
	for i := range 100 {
		c := w.dialQuiet("ann")
		c.set(&c.stalled, true)
		clients = append(clients, c.subscribe("state.a"))
		f.write("state.a", setOp("cursor", fmt.Sprint(i)))
	}
	if pinned := w.system.statePinned.Load(); pinned < 200_000 || pinned > 250_000 {
		t.Errorf("100 subscribers hold %d bytes, want about one snapshot of 200 KB", pinned)
	}
	for _, c := range clients[98:] {
		replicas{}.catchUp(c, f, "state.a")
	}
	w.tick(3 * time.Second)
	if st := w.system.topics.find(channelKey{"acme", "state.a"}).state; st.base != nil || st.catchUps != nil {
		t.Error("the unused snapshot is still cached")
	}
}

func TestSlowReaderGetsMergedChanges(t *testing.T) {
	w, f := newStateWorld(t, nil)
	slow, fast := w.dialQuiet("ann").subscribe("state.a"), w.dialQuiet("bob").subscribe("state.a")
	slow.set(&slow.stalled, true)
	reads := f.reads
	const changes = 2000
	for i := range changes {
		f.write("state.a", setOp(fmt.Sprint("k", i%10), fmt.Sprintf(`"%0500d"`, i)))
	}
	w.settle()
	if queued := slow.conn.out.Queued(); queued > DefaultOutboxBytes/8+1000 || f.reads != reads {
		t.Errorf("the stalled client has %d bytes queued and caused %d reads, want about 32 KiB and none",
			queued, f.reads-reads)
	}
	slowCopy, fastCopy := replicas{}, replicas{}
	slowCopy.catchUp(slow, f, "state.a")
	fastCopy.catchUp(fast, f, "state.a")
	if s, f := slowCopy["state.a"].messages, fastCopy["state.a"].messages; s > 100 || f != changes+1 {
		t.Errorf("the slow client got %d messages and the fast client %d, want at most 100 and %d", s, f, changes+1)
	}
	if merged := w.recorder.drops(ports.DropMerged); merged < changes-100 {
		t.Errorf("%d changes were counted as merged, want nearly %d", merged, changes)
	}
}

func TestStalledSnapshotsAreBounded(t *testing.T) {
	w, f := newStateWorld(t, func(c *Config) { c.Shards, c.OutboxTotalBytes = 1, 512<<10 })
	for i := range 4 {
		channel := fmt.Sprint("state.", i)
		f.fill(channel, 200, 1000)
		c := w.dialQuiet("ann")
		c.set(&c.stalled, true)
		c.subscribe(channel)
	}
	w.tick(2 * time.Second)
	if closed := w.recorder.closedBy(cause.SlowConsumer); closed != 2 {
		t.Errorf("%d clients were closed, want 2, which leaves two snapshots of 200 KB", closed)
	}
}

// oneFrame is a socket that accepts a single frame.
type oneFrame struct {
	c    *client
	full bool
}

var _ outbox.Writer = (*oneFrame)(nil)

func (o *oneFrame) WriteBatch(bufs [][]byte) (int, error) {
	if o.full {
		return 0, nil
	}
	o.full = true
	o.c.mu.Lock()
	defer o.c.mu.Unlock()
	o.c.frames = append(o.c.frames, string(bufs[0]))
	return len(bufs[0]), nil
}

// TestStateAgainstModel interleaves joins, leaves, changes, late reports, epochs and slow readers
// at random. After every message, a client's copy must equal the state at the message's position.
func TestStateAgainstModel(t *testing.T) {
	for seed := range uint64(12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { runStateModel(t, rand.New(rand.NewPCG(seed, 34))) })
	}
}

func runStateModel(t *testing.T, r *rand.Rand) {
	w, f := newStateWorld(t, func(c *Config) { c.OutboxBytes = 16 << 10 })
	f.versions = map[string]map[string]string{}
	for _, sh := range w.system.shards {
		sh.slice = 1 + r.IntN(4)
	}
	type reader struct {
		*client
		copies     replicas
		subscribed map[string]bool
	}
	channels, readers := []string{"state.a", "state.b"}, make([]reader, 6)
	for i := range readers {
		c := w.attachWire(ports.Wire{Protocol: codec.JSON, Deflate: i%3 == 0})
		c.say(connectMessage(1, "ann", ""))
		readers[i] = reader{c, replicas{}, map[string]bool{}}
	}
	f.fill("state.a", 60, 1000)
	for step := range 500 {
		c, channel := readers[r.IntN(len(readers))], channels[r.IntN(len(channels))]
		switch n := r.IntN(200); {
		case n < 80:
			// Some operations do not fit the state.
			_, _ = f.store(&clientv1.Update{Channel: channel, Ops: randomOps(r, step)}, statemap.Writer{})
		case n < 120:
			f.report(1 + r.IntN(4))
		case n < 140 && c.subscribed[channel]:
			c.say(unsubscribeMessage(2, channel))
			c.subscribed[channel] = false
		case n < 150 && !c.subscribed[channel]:
			var since *clientv1.Position
			if r.IntN(2) == 0 { // a client resumes only after it has read everything from its earlier subscription
				w.settle()
				c.set(&c.stalled, false)
				c.Flush()
				c.copies.read(c.client, f)
				if c.copies[channel] != nil {
					since = c.copies[channel].at.proto()
				}
			}
			c.say(subscribeSince(3, channel, since))
			f.finishSyncs(nil)
			c.subscribed[channel] = true
		case n < 165:
			c.set(&c.stalled, r.IntN(3) > 0)
			c.Flush()
		case n < 190:
			_, _ = c.conn.out.Drain(&oneFrame{c: c.client})
		case n < 199:
			w.settle()
		default:
			f.newEpoch(channels)
		}
		c.copies.read(c.client, f)
	}
	f.report(1 << 30)
	for _, c := range readers {
		c.copies.catchUp(c.client, f, slices.DeleteFunc(slices.Clone(channels), func(channel string) bool {
			return !c.subscribed[channel]
		})...)
	}
}

// randomOps returns operations that give a wrong result if they are skipped, repeated or reordered.
func randomOps(r *rand.Rand, step int) []*clientv1.Operation {
	key := fmt.Sprint("o", r.IntN(4))
	switch n := r.IntN(40); {
	case n < 14:
		return []*clientv1.Operation{{Op: "append", Key: "text", Text: fmt.Sprint(step, " ")}}
	case n < 22:
		return []*clientv1.Operation{{Op: "patch", Key: key, Data: fmt.Appendf(nil, `{"f%d":%d}`, r.IntN(5), step)}}
	case n < 26:
		return []*clientv1.Operation{{Op: "delete", Key: key}}
	case n < 39:
		return []*clientv1.Operation{setOp(key, fmt.Sprintf(`{"pad":"%0*d"}`, r.IntN(1500), step))}
	}
	large := fmt.Sprintf(`"%030000d"`, step)
	return []*clientv1.Operation{setOp("large1", large), setOp("large2", large)}
}
