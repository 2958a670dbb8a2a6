package actors

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"hawser/actors/ports"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/channelrule"
	"hawser/tests/testkit"
)

// waitingApp is a Decider whose decisions wait until the test approves them.
type waitingApp struct {
	noDecider
	mu      sync.Mutex
	waiting []func([]byte, error)
}

func (a *waitingApp) Decide(_ ports.DecisionRequest, done func([]byte, error)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.waiting = append(a.waiting, done)
}

// approve approves the waiting requests, and returns their number.
func (a *waitingApp) approve() int {
	a.mu.Lock()
	waiting := a.waiting
	a.waiting = nil
	a.mu.Unlock()
	for _, done := range waiting {
		done(nil, nil)
	}
	return len(waiting)
}

func useWriteRules(c *Config) {
	c.Rules = []Rule{
		{Pattern: "chat", Subscribe: Allow, Publish: ByApp, PublishTo: ToChannel},
		{Pattern: "board", Class: channelrule.State, Subscribe: Allow, Publish: ByApp},
		{Pattern: ">", Subscribe: Allow, Publish: Allow, PublishTo: ToChannel},
	}
}

func newWriteWorld(t *testing.T) (*world, *waitingApp) {
	w, app := newWorld(t, useWriteRules), new(waitingApp)
	w.system.decider = app
	return w, app
}

// wantsPublished checks the data of all publications that have reached the broker.
func (w *world) wantsPublished(want ...string) {
	w.t.Helper()
	if !slices.EqualFunc(w.broker.published, want, strings.HasSuffix) {
		w.t.Errorf("published %q, want %q", w.broker.published, want)
	}
}

func (w *world) wantsFinishing(want int) {
	w.t.Helper()
	if got := w.system.Stats().Finishing; got != want {
		w.t.Errorf("%d connections are finishing, want %d", got, want)
	}
	if want == 0 && len(w.system.directory.superseded) > 0 {
		w.t.Errorf("the directory still lists %v", w.system.directory.superseded)
	}
}

func TestWriteOutlivesItsConnection(t *testing.T) {
	for name, end := range map[string]func(*client){
		"close frame":   func(c *client) { c.conn.SocketClosed(cause.ClientClosed) },
		"cut":           func(c *client) { c.conn.SocketClosed(cause.PeerLost) },
		"slow consumer": func(c *client) { c.conn.Kick(cause.SlowConsumer, 0) },
		"rate limit":    func(c *client) { c.conn.Kick(cause.RateLimited, 0) },
		"shutdown":      func(c *client) { c.conn.Kick(cause.Shutdown, 0) },
		"expiry":        func(c *client) { c.w.tick(5 * time.Second) },
		"replacement":   func(c *client) { c.w.resume("ann", c.connected().ResumeToken) },
	} {
		t.Run(name, func(t *testing.T) {
			w, app := newWriteWorld(t)
			c := w.dial("ann expires=2s")
			c.say(publishMessage(2, "chat", "1"), publishMessage(3, "chat", "2"))
			end(c)
			if n := w.recorder.closedAll(); n != 1 {
				t.Fatalf("%d connections have closed, want the close to precede the decisions", n)
			}
			w.wantsFinishing(1)
			app.approve()
			w.wantsPublished("1", "2")
			w.wantsFinishing(0)
		})
	}
}

func TestRemovalCancelsWrites(t *testing.T) {
	for name, remove := range map[string]func(w *world, id string){
		"kick":  func(w *world, id string) { w.system.KickSession("acme", id) },
		"block": func(w *world, _ string) { w.system.Block("acme", "ann", w.clock.Now().Add(time.Hour)) },
		"token demand": func(w *world, _ string) {
			w.system.CloseRevoked("acme", "ann", w.clock.Now().Add(time.Second), false)
		},
		"suspension": func(w *world, _ string) {
			w.system.CloseTenants(map[string]cause.Code{"acme": cause.TenantSuspended})
		},
		"unsubscribe": func(w *world, _ string) {
			w.system.Change(testkit.Context(w.t), Change{Tenant: "acme", User: "ann", Unsubscribe: []string{"chat"}})
		},
	} {
		for when, isClosed := range map[string]bool{"open": false, "closed": true} {
			t.Run(name+"/"+when, func(t *testing.T) {
				w, app := newWriteWorld(t)
				c := w.dial("ann")
				id := c.connected().Session
				c.say(publishMessage(2, "chat", "1"))
				if isClosed {
					c.conn.SocketClosed(cause.PeerLost)
				}
				remove(w, id)
				w.wantsFinishing(0)
				app.approve()
				w.wantsPublished()
			})
		}
	}
}

func TestFinishingConnectionsAreBounded(t *testing.T) {
	const data = 40 << 10 // bytes
	app := new(waitingApp)
	w := newWorld(t, func(c *Config) { useWriteRules(c); c.OutboxTotalBytes = 100 * data * finishingShare })
	w.system.decider = app
	for range 110 {
		c := w.dial("ann")
		c.say(publishMessage(2, "chat", strings.Repeat("1", data)))
		c.conn.SocketClosed(cause.PeerLost)
	}
	finishing, dropped := w.system.Stats().Finishing, w.recorder.drops(ports.DropUnfinished)
	if finishing > 100 || finishing+dropped != 110 {
		t.Errorf("%d connections are finishing and %d writes were dropped, want at most 100 and the rest", finishing, dropped)
	}
	for _, done := range app.waiting {
		done(nil, errors.New("denied"))
	}
	w.wantsFinishing(0)
}

func TestLateEphemeralKeysAreReleased(t *testing.T) {
	for name, tt := range map[string]struct {
		leave func(*client)
		want  int
	}{
		"close":       {func(c *client) { c.conn.SocketClosed(cause.ClientClosed) }, 1},
		"unsubscribe": {func(c *client) { c.say(unsubscribeMessage(3, "board")) }, 1},
		"cut":         {func(c *client) { c.conn.SocketClosed(cause.PeerLost) }, 0}, // the session may resume
	} {
		t.Run(name, func(t *testing.T) {
			w, states := newStateWorld(t, useWriteRules)
			app := new(waitingApp)
			w.system.decider = app
			c := w.dial("ann").subscribe("board")
			c.say(updateMessage(2, "board", &clientv1.Operation{Op: "set", Key: "k", Data: []byte("1"), Ephemeral: true}))
			tt.leave(c)
			states.takeCalls()
			app.approve()
			if calls := states.takeCalls(); strings.Count(calls, "leave board true") != tt.want {
				t.Errorf("the store got %q after the decision, want %d releases", calls, tt.want)
			}
		})
	}
}

// slowRouter is a Router whose calls wait until the test responds.
type slowRouter struct {
	loginRouter
	calls    []ports.Call
	canceled []uint32
	hasLeft  bool
}

func (r *slowRouter) Call(c ports.Call) bool { r.calls = append(r.calls, c); return true }
func (r *slowRouter) ControlStream(_ any, id uint32, _ int, _ bool) {
	r.canceled = append(r.canceled, id)
}
func (r *slowRouter) Leave(any)         { r.hasLeft = true }
func (*slowRouter) Authenticates() bool { return false }

func TestUnaryRPCOutlivesItsConnection(t *testing.T) {
	w, r := newWorld(t, nil), new(slowRouter)
	w.system.router = r
	c, stream := w.dial("ann"), rpcMessage(3, "a.b", "1")
	stream.GetRpc().Stream = 1
	c.say(rpcMessage(2, "a.b", "1"), stream)
	c.conn.SocketClosed(cause.ClientClosed)
	if r.hasLeft || !slices.Equal(r.canceled, []uint32{3}) {
		t.Errorf("all calls canceled: %v, streams canceled: %v; want only the stream", r.hasLeft, r.canceled)
	}
	if r.calls[0].Respond(ports.Response{}); !r.hasLeft {
		t.Error("the router still knows the connection after its last call")
	}
	w.wantsFinishing(0)
}

func TestResumedWritesFollowOnOneNode(t *testing.T) {
	w, app := newWriteWorld(t)
	one := w.dial("ann")
	one.say(publishMessage(2, "chat", "1"))
	one.conn.SocketClosed(cause.PeerLost)
	two := w.resume("ann", one.connected().ResumeToken)
	two.say(publishMessage(2, "open", "2"))
	three := w.resume("ann", two.connected().ResumeToken)
	three.say(publishMessage(2, "open", "3"))
	if three.subscribe("open"); !strings.Contains(three.got(), `"subscribed"`) {
		t.Errorf("got %s, want a subscription that does not wait", three.got())
	}
	w.wantsPublished()
	app.approve()
	w.wantsPublished("1", "2", "3")
	w.wantsFinishing(0)
}

// writePort is a port that also implements ports.WriteFence, and counts its requests.
type writePort struct {
	port
	requests *int
}

func (p writePort) AwaitWrites(node string, t ports.Takeover, done func()) {
	*p.requests++
	p.all[node].system.AwaitWrites(t, done)
}

// writeNodes returns the nodes a, b and c. Their takeover notifications are lost.
func writeNodes(t *testing.T) (all map[string]*world, app *waitingApp, requests *int) {
	m, app, requests := &mesh{all: map[string]*world{}}, new(waitingApp), new(int)
	for _, name := range []string{"a", "b", "c"} {
		w := newWorld(t, func(c *Config) { useWriteRules(c); c.Node = name })
		w.system.fence, w.system.decider, m.all[name] = writePort{port{m, name}, requests}, app, w
	}
	return m.all, app, requests
}

func TestResumedWritesFollowAcrossNodes(t *testing.T) {
	for _, route := range []string{"ab", "abc", "aba", "abb", "abab"} {
		t.Run(route, func(t *testing.T) {
			all, app, requests := writeNodes(t)
			c := all["a"].dial("ann")
			c.say(publishMessage(2, "chat", "1"))
			for _, node := range route[1:] {
				c = all[string(node)].resume("ann", c.connected().ResumeToken)
			}
			if *requests != 0 {
				t.Errorf("the reconnects have caused %d requests, want none before a write", *requests)
			}
			c.say(publishMessage(2, "open", "2"))
			c.w.wantsPublished()
			app.approve()
			asked := *requests
			c.say(publishMessage(3, "open", "3"))
			if c.w == all["a"] {
				c.w.wantsPublished("1", "2", "3")
			} else {
				all["a"].wantsPublished("1")
				c.w.wantsPublished("2", "3")
			}
			if *requests != asked || asked >= len(route) {
				t.Errorf("got %d requests and then %d, want at most one for each change of node", asked, *requests)
			}
		})
	}
}

func TestPredecessorsExpire(t *testing.T) {
	all, _, requests := writeNodes(t)
	b := all["b"]
	c := b.resume("ann", all["a"].dial("ann").connected().ResumeToken)
	b.system.predecessors.expire(b.clock.Now().Add(PredecessorTime + time.Second))
	c.say(publishMessage(2, "open", "1"))
	b.wantsPublished("1")
	if *requests != 0 || b.system.predecessors.bySession != nil {
		t.Errorf("got %d requests and the entries %v, want none", *requests, b.system.predecessors.bySession)
	}
}

func TestHandoverCarriesPausedWrites(t *testing.T) {
	var app *waitingApp // of the latest process
	l := newLineage(t, func() (w *world) {
		w, app = newWriteWorld(t)
		return w
	})
	p, old := l.dial("ann"), l.w
	p.say(publishMessage(2, "chat", "1"))
	old.system.PauseWrites()
	p.say(publishMessage(3, "chat", "2"))
	watch := old.system.WatchWrites()
	if writing, deciding := watch.Poll(testkit.Context(t)); writing != 1 || deciding != 1 {
		t.Errorf("%d connections are writing and %d deciding, want 1 and 1", writing, deciding)
	}
	asked := app.approve()
	if writing, _ := watch.Poll(testkit.Context(t)); writing != 0 {
		t.Errorf("%d connections are writing after the decision, want none", writing)
	}
	old.wantsPublished("1")
	l.handOver(nil)
	if asked += app.approve(); asked != 2 {
		t.Errorf("the hook was called %d times, want once for each publication", asked)
	}
	l.w.wantsPublished("2")
	p.wants(`{"id":2,"published":{}}`, `{"id":3,"published":{}}`)
}

func TestPanicAfterTheEndStopsFinishing(t *testing.T) {
	w, _ := newWriteWorld(t)
	c := w.dial("ann")
	c.say(publishMessage(2, "chat", "1"))
	c.conn.SocketClosed(cause.PeerLost)
	c.conn.post(rawTask{run: func() { panic("defect") }})
	w.wantsFinishing(0)
}
