package actors

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"hawser/actors/ports"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
)

// addGate returns the value of Deps.HoldsCommands. Call it before any client connects.
func (w *world) addGate() *atomic.Bool {
	holds := new(atomic.Bool)
	w.system.holdsCommands = holds.Load
	return holds
}

func (w *world) openGate(holds *atomic.Bool) {
	holds.Store(false)
	w.system.ReleaseCommands()
	w.settle()
}

func (w *world) wantPublished(want ...string) {
	w.t.Helper()
	w.broker.mu.Lock()
	defer w.broker.mu.Unlock()
	var got []string
	for _, p := range w.broker.published {
		got = append(got, p[strings.LastIndex(p, " ")+1:])
	}
	if !slices.Equal(got, want) {
		w.t.Errorf("published %v, want %v", got, want)
	}
}

func TestHeldCommandsFollowRemovals(t *testing.T) {
	w := newWorld(t, nil)
	holds := w.addGate()
	removed, stays, leaves := w.dialQuiet("ann"), w.dialQuiet("bob"), w.dialQuiet("cid")
	holds.Store(true)
	removed.say(publishMessage(2, "news", "1"))
	stays.say(publishMessage(0, "news", "2"))
	for range 2 * maxInbox { // the reader must not wait
		stays.say()
	}
	stays.say(pingMessage(3))
	w.tick(time.Second)
	w.wantPublished()
	stays.wants()

	w.system.Block("acme", "ann", w.clock.Now().Add(time.Hour))
	w.system.AwaitActors(t.Context(), "acme", "ann", "")
	if got := removed.got(); !strings.Contains(got, "forbidden") {
		t.Errorf("the block has waited too: got %s", got)
	}
	w.openGate(holds)
	w.wantPublished("2")
	stays.wants(`{"id":3,"pong":{}}`)

	holds.Store(true)
	leaves.say(publishMessage(0, "news", "3"))
	leaves.conn.SocketClosed(cause.ClientClosed)
	holds.Store(false)
	w.tick(time.Second) // a tick releases the commands too
	w.wantPublished("2", "3")
}

// TestResultsInProgressAreHeld stalls the node after each command has begun.
func TestResultsInProgressAreHeld(t *testing.T) {
	for name, begin := range map[string]func(*world, *fakeStates, *client) (finish func()){
		"recovery": func(w *world, _ *fakeStates, c *client) func() {
			stream := w.stream("news")
			w.publish("news", 3)
			w.broker.holdFetch = true
			c.say(subscribeSince(2, "news", at(1)))
			return func() {
				stream.publish("news", 0)
				stream.pubs[3].Data = []byte(`"later"`)
				w.broker.answerFetches()
			}
		},
		"presence": func(w *world, _ *fakeStates, c *client) func() {
			p := w.system.presence.(*fakePresence)
			c.say(whoIs(2, "room"))
			return func() { p.answer([]*clientv1.Member{member("later")}, 1, nil) }
		},
		"rpc": func(w *world, _ *fakeStates, c *client) func() {
			c.say(rpcMessage(2, "shop.order", "1"))
			return func() { w.broker.requests[0].done([]byte(`"later"`), nil) }
		},
		"snapshot": func(_ *world, f *fakeStates, c *client) func() {
			f.write("state.a", setOp("x", "1"))
			c.say(subscribeSince(2, "state.a", &clientv1.Position{Incarnation: "other", Seq: 9}))
			return func() {
				f.write("state.a", setOp("later", "1"))
				f.finishSyncs(nil)
			}
		},
		"catch-up": func(_ *world, f *fakeStates, c *client) func() {
			c.subscribe("state.a")
			return func() {
				f.write("state.a", setOp("later", `"`+strings.Repeat("x", statePartBytes)+`"`)) // too large to be sent as a change
			}
		},
	} {
		for _, isRemoved := range []bool{false, true} {
			t.Run(name, func(t *testing.T) {
				w, f := newStateWorld(t, func(c *Config) {
					c.Rules = append(c.Rules[:1:1], Rule{Pattern: ">", Subscribe: Allow, Presence: true})
				})
				w.system.presence = &fakePresence{entered: map[string]string{}, watched: map[string]int{}}
				holds := w.addGate()
				c := w.dialQuiet("ann")
				finish := begin(w, f, c)
				w.settle()
				holds.Store(true)
				finish()
				w.settle()
				if isRemoved {
					c.conn.Kick(cause.Kicked, 0)
				}
				w.openGate(holds)
				if got := c.got(); strings.Contains(got, "later") == isRemoved {
					t.Errorf("removed: %v, got %.500s", isRemoved, got)
				}
			})
		}
	}
}

// slowHistory is a broker that lets the test complete a history request.
type slowHistory struct {
	ports.Broker
	done func(*clientv1.History, error)
}

func (b *slowHistory) History(_ string, _ *clientv1.GetHistory, done func(*clientv1.History, error)) {
	b.done = done
}

func TestHistoryInProgressEndsWithTheSubscription(t *testing.T) {
	w := newWorld(t, func(c *Config) { c.Rules = []Rule{{Pattern: ">", Subscribe: ByToken}} })
	holds, broker := w.addGate(), &slowHistory{Broker: w.broker}
	w.system.broker = broker
	c := w.dialQuiet("ann")
	if n, failures := w.system.Change(t.Context(), Change{Tenant: "acme", User: "ann", Subscribe: []string{"news"}}); n != 1 {
		t.Fatal(failures)
	}
	c.say(historyMessage(2, &clientv1.GetHistory{Channel: "news"}))
	holds.Store(true)
	broker.done(&clientv1.History{Channel: "news", Publications: []*clientv1.Publication{{Data: []byte(`"later"`)}}}, nil)
	w.system.Change(t.Context(), Change{Tenant: "acme", User: "ann", Unsubscribe: []string{"news"}})
	w.openGate(holds)
	if got := c.got(); strings.Contains(got, "later") || !strings.Contains(got, `{"id":2,"error":{"code":403`) {
		t.Errorf("got %s", got)
	}
}

func TestHeldCommandsAreBounded(t *testing.T) {
	w := newWorld(t, func(c *Config) { c.OutboxTotalBytes = heldShare * 2 * maxHeldBytes })
	holds := w.addGate()
	greedy, first, late := w.dialQuiet("ann"), w.dialQuiet("bob"), w.dialQuiet("cid")
	holds.Store(true)
	for _, c := range []*client{greedy, greedy, first, late} {
		c.conn.Receive(messages(pingMessage(2)), maxHeldBytes*3/4)
	}
	if held, dropped := w.system.Stats().HeldBytes, w.recorder.drops(ports.DropHeld); held > 2*maxHeldBytes || dropped != 2 {
		t.Errorf("got %d held bytes and %d drops, want 2 drops", held, dropped)
	}
	w.openGate(holds)
	first.wants(`{"id":2,"pong":{}}`)
	for _, c := range []*client{greedy, late} {
		if got := c.got(); !strings.Contains(got, "overload") || strings.Contains(got, "pong") {
			t.Errorf("got %s, want only the disconnect", got)
		}
	}
}

func TestHeldCommandsAreNotHandedOver(t *testing.T) {
	w := newWorld(t, nil)
	holds := w.addGate()
	c := w.dialQuiet("ann")
	holds.Store(true)
	c.say(publishMessage(2, "news", "1"))
	h, err := w.system.quiesce(t.Context(), 0, 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, isCarried := h.Carry(c.conn); isCarried {
		t.Error("the new process would run the command")
	}
	h.Resume()
	w.openGate(holds)
	w.wantPublished()
}
