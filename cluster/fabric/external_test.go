package fabric

import (
	"context"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/embedded"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/status"
	clientv1 "hawser/proto/client/v1"
	"hawser/tests/testkit"
)

// externalConfig returns the configuration of a node that uses the external server at url.
func externalConfig(url string) Config {
	cfg := testConfig()
	cfg.URL = url
	return cfg
}

// port returns the port that s listens on, so that a server can be restarted on the same
// port.
func port(s *server.Server) int { return s.Addr().(*net.TCPAddr).Port }

func TestExternalDownAtOpen(t *testing.T) {
	testkit.SkipIfShort(t)
	s := natstest.RunServer(t, -1, nil)
	url, p := s.ClientURL(), port(s)
	natstest.StopServer(s)
	got := newRecorder()
	f := openFabric(t, externalConfig(url), got)
	if err := f.Ready(); err == nil || !strings.Contains(err.Error(), "not connected since") {
		t.Fatalf("got %v, want not connected since when", err)
	}
	wantError(t, publish(f, "acme", "room", nil), status.CodeUnavailable, true)
	wantError(t, publishToApp(f, "acme", &clientv1.Publication{Channel: "room"}, "s"), status.CodeUnavailable, true)
	wantError(t, trySubscribe(t, f, "acme", "room"), status.CodeUnavailable, true)
	wantError(t, request(t, f, "acme", "a.b", "", "s", nil).err, status.CodeUnavailable, true)

	natstest.RunServer(t, p, nil)
	eventuallyReady(t, f)
	subscribe(t, f, "acme", "room")
	if err := publish(f, "acme", "room", []byte("hi")); err != nil {
		t.Fatal(err)
	}
	natstest.Take(t, "publication", got.got)
	closeFabric(t, f) // close before the server stops
}

func TestExternalRestart(t *testing.T) {
	testkit.SkipIfShort(t)
	s := natstest.RunServer(t, -1, nil)
	url, p := s.ClientURL(), port(s)
	got := newRecorder()
	f := openFabric(t, externalConfig(url), got)
	eventuallyReady(t, f)
	for _, channel := range []string{"a", "b", "c", "d"} {
		subscribe(t, f, "acme", channel)
	}
	natstest.StopServer(s)
	natstest.Eventually(t, "red", func() bool { return f.Ready() != nil })
	natstest.Eventually(t, "all links are down", func() bool { return f.Stats().LinksUp == 0 })
	wantError(t, publish(f, "acme", "a", nil), status.CodeUnavailable, true)
	// While the server is down, subscribing fails even if the channel is already
	// subscribed.
	wantError(t, trySubscribe(t, f, "acme", "a"), status.CodeUnavailable, true)

	natstest.RunServer(t, p, nil)
	eventuallyReady(t, f)
	nc := natstest.Connect(t, url)
	for _, channel := range []string{"a", "b", "c", "d"} {
		if err := nc.Publish("hw.fire.acme."+channel, []byte("back")); err != nil {
			t.Fatal(err)
		}
		want := delivery{bus.KindFire, "acme", channel, 0, "back"}
		if d := natstest.Take(t, "publication after the restart", got.got); d != want {
			t.Errorf("got %v, want %v", d, want)
		}
	}
	if n := f.Stats().Reconnects; n != 3 {
		t.Errorf("got %d reconnects, want 3, one a link", n)
	}
	closeFabric(t, f) // close before the server stops
}

// TestCloseWhileDisconnected verifies that Close leaks nothing if the server is stopped and
// the fabric is still trying to reconnect.
func TestCloseWhileDisconnected(t *testing.T) {
	s := natstest.RunServer(t, -1, nil)
	f := openFabric(t, externalConfig(s.ClientURL()), newRecorder())
	eventuallyReady(t, f)
	natstest.StopServer(s)
	natstest.Eventually(t, "all links are down", func() bool { return f.Stats().LinksUp == 0 })
	closeFabric(t, f)
}

// gate is a dialer that lets a test block the data from the server and then break the
// connections.
type gate struct {
	mu      sync.Mutex
	changed *sync.Cond
	holding bool
	dials   int
	conns   []*gatedConn // opened since the last call to cut
}

func newGate() *gate {
	g := &gate{}
	g.changed = sync.NewCond(&g.mu)
	return g
}

// Dial implements nats.CustomDialer.
func (g *gate) Dial(network, address string) (net.Conn, error) {
	conn, err := net.Dial(network, address)
	if err != nil {
		return nil, err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.dials++
	c := &gatedConn{Conn: conn, gate: g}
	g.conns = append(g.conns, c)
	return c, nil
}

// dialed returns the number of connections opened so far.
func (g *gate) dialed() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.dials
}

func (g *gate) hold() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.holding = true
}

// cut breaks the existing connections. New connections are not blocked.
func (g *gate) cut() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.holding = false
	for _, c := range g.conns {
		c.broken = true
		_ = c.Conn.Close()
	}
	g.conns = nil
	g.changed.Broadcast()
}

type gatedConn struct {
	net.Conn
	gate   *gate
	broken bool // guarded by gate.mu
}

func (c *gatedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.gate.mu.Lock()
	defer c.gate.mu.Unlock()
	for c.gate.holding {
		c.gate.changed.Wait()
	}
	if c.broken {
		return 0, io.EOF
	}
	return n, err
}

// TestSubscribePendingAtADisconnect breaks the connection while a subscription is being
// confirmed. It verifies that the subscription becomes ready exactly once after the
// reconnect, and that it receives each publication once.
func TestSubscribePendingAtADisconnect(t *testing.T) {
	testkit.SkipIfShort(t)
	s := natstest.RunServer(t, -1, nil)
	cfg := externalConfig(s.ClientURL())
	cfg.interestWait = natstest.Patience
	g := newGate()
	cfg.Dialer = g
	got := newRecorder()
	f := openFabric(t, cfg, got)
	eventuallyReady(t, f)
	g.hold()
	ready := make(chan error, 10)
	for range 3 {
		f.Subscribe("acme", "room", func(_ *clientv1.Position, err error) { ready <- err })
	}
	natstest.Eventually(t, "the server has the subscription", func() bool {
		return s.GlobalAccount().Interest("hw.fire.acme.room") == 1
	})
	if len(ready) > 0 {
		t.Fatalf("ready without an answer of the server: %v", <-ready)
	}
	g.cut()
	for range 3 {
		if err := natstest.Take(t, "ready", ready); err != nil {
			t.Errorf("got %v, want nil", err)
		}
	}
	eventuallyReady(t, f)
	natstest.Eventually(t, "the old connection's subscription is gone", func() bool {
		return s.GlobalAccount().Interest("hw.fire.acme.room") == 1
	})
	nc := natstest.Connect(t, cfg.URL)
	for _, data := range []string{"one", "two"} {
		if err := nc.Publish("hw.fire.acme.room", []byte(data)); err != nil {
			t.Fatal(err)
		}
		if d := natstest.Take(t, "publication", got.got); d.data != data {
			t.Errorf("got %v, want %s once", d, data)
		}
	}
	if len(ready) > 0 {
		t.Error("ready was called twice")
	}
}

// TestSubscribeWithoutAnAnswer verifies that a subscription times out if NATS does not
// respond or does not come back.
func TestSubscribeWithoutAnAnswer(t *testing.T) {
	testkit.SkipIfShort(t)
	for name, gone := range map[string]bool{"silent": false, "gone": true} {
		t.Run(name, func(t *testing.T) {
			s := natstest.RunServer(t, -1, nil)
			cfg := externalConfig(s.ClientURL())
			cfg.interestWait = time.Second
			g := newGate()
			cfg.Dialer = g
			f := openFabric(t, cfg, newRecorder())
			eventuallyReady(t, f)
			g.hold()
			defer g.cut()
			ready := make(chan error, 3)
			for _, channel := range []string{"a", "a", "b"} {
				f.Subscribe("acme", channel, func(_ *clientv1.Position, err error) { ready <- err })
			}
			if gone {
				natstest.StopServer(s)
				g.cut()
			}
			for range cap(ready) {
				wantError(t, natstest.Take(t, "ready", ready), status.CodeUnavailable, true)
			}
			if n := f.Stats().Interests; n != 0 {
				t.Errorf("got %d interests, want none", n)
			}
			if !gone {
				g.cut()
				natstest.Eventually(t, "the channel is there again", func() bool { return trySubscribe(t, f, "acme", "a") == nil })
			}
			closeFabric(t, f) // close before the server stops
		})
	}
}

// TestReadyNamesAHalfOpenServer verifies that Ready reports a server that is connected but
// not responding. The test simulates this by blocking the data from the server.
func TestReadyNamesAHalfOpenServer(t *testing.T) {
	testkit.SkipIfShort(t)
	s := natstest.RunServer(t, -1, nil)
	cfg := externalConfig(s.ClientURL())
	cfg.CanaryTimeout = 100 * time.Millisecond
	g := newGate()
	cfg.Dialer = g
	f := openFabric(t, cfg, newRecorder())
	eventuallyReady(t, f)
	g.hold()
	natstest.Eventually(t, "red by the canary", func() bool {
		err := f.Ready()
		return err != nil && strings.Contains(err.Error(), "the last test message (canary) was received")
	})
	g.cut()
	eventuallyReady(t, f)
}

// TestCloseWithAHalfOpenServer verifies that Close stops waiting for an unresponsive server
// when its context is done.
func TestCloseWithAHalfOpenServer(t *testing.T) {
	s := natstest.RunServer(t, -1, nil)
	cfg := externalConfig(s.ClientURL())
	g := newGate()
	cfg.Dialer = g
	f, err := Open(t.Context(), cfg, newRecorder())
	if err != nil {
		t.Fatal(err)
	}
	eventuallyReady(t, f)
	g.hold()
	defer g.cut() // lets the read loops in nats.go exit
	ready := make(chan error, 2)
	f.Subscribe("acme", "room", func(_ *clientv1.Position, err error) { ready <- err })
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := f.Close(ctx); err == nil {
		t.Error("a close that could not flush said nothing")
	}
	wantError(t, natstest.Take(t, "ready", ready), status.CodeUnavailable, true)
	natstest.Take(t, "the end of the shutdown", f.closed)
}

func TestWrongPasswordIsRetried(t *testing.T) {
	testkit.SkipIfShort(t)
	password := func(p string) func(*server.Options) {
		return func(o *server.Options) { o.Username, o.Password = "hawser", p }
	}
	s := natstest.RunServer(t, -1, password("old"))
	p := port(s)
	cfg := externalConfig(s.ClientURL())
	cfg.User, cfg.Password = "hawser", "new"
	g := newGate()
	cfg.Dialer = g
	f := openFabric(t, cfg, newRecorder())
	natstest.Eventually(t, "the reason is told", func() bool {
		err := f.Ready()
		return err != nil && strings.Contains(err.Error(), "Authorization")
	})
	if strings.Contains(f.Ready().Error(), "new") {
		t.Error("the password is in the error")
	}
	// By default, nats.go gives up after the second rejection.
	natstest.Eventually(t, "each link was refused more than twice", func() bool { return g.dialed() > 3*3 })
	natstest.StopServer(s)
	natstest.RunServer(t, p, password("new"))
	eventuallyReady(t, f)
	closeFabric(t, f) // close before the server stops
}

// TestSubscribeThatNATSDoesNotAllow verifies that a denied subscription fails. NATS still
// completes the round trip after it denies a SUB, so the round trip alone would make the
// subscription look successful.
func TestSubscribeThatNATSDoesNotAllow(t *testing.T) {
	s := natstest.RunServer(t, -1, func(o *server.Options) {
		o.Users = []*server.User{{Username: "hawser", Password: "x", Permissions: &server.Permissions{
			Subscribe: &server.SubjectPermission{Deny: []string{"hw.fire.secret.>"}},
		}}}
	})
	cfg := externalConfig(s.ClientURL())
	cfg.User, cfg.Password = "hawser", "x"
	cfg.DataConns = 1
	got := newRecorder()
	f := openFabric(t, cfg, got)
	eventuallyReady(t, f)
	type result struct {
		tenant string
		err    error
	}
	results := make(chan result, 10)
	for _, tenant := range []string{"acme", "secret", "secret", "other"} {
		f.Subscribe(tenant, "room", func(_ *clientv1.Position, err error) { results <- result{tenant, err} })
	}
	for range 4 {
		r := natstest.Take(t, "ready", results)
		if r.tenant != "secret" && r.err != nil {
			t.Errorf("%s: got %v, want nil", r.tenant, r.err)
		}
		if r.tenant == "secret" {
			wantError(t, r.err, status.CodeForbidden, false)
		}
	}
	if n := f.Stats().Interests; n != 2 {
		t.Errorf("got %d interests, want 2", n)
	}
	// The permissions may change, so every attempt is sent to NATS.
	wantError(t, trySubscribe(t, f, "secret", "room"), status.CodeForbidden, false)
	for _, tenant := range []string{"acme", "other"} {
		if err := publish(f, tenant, "room", nil); err != nil {
			t.Fatal(err)
		}
		if d := natstest.Take(t, "publication", got.got); d.tenant != tenant {
			t.Errorf("got %v, want tenant %s", d, tenant)
		}
	}
}

func TestClusterOfEmbeddedServers(t *testing.T) {
	cfg := testConfig()
	cfg.User, cfg.Password = "u", "p" // also used to authenticate the routes
	cfg.GoneDelay = time.Minute       // the node with the target may be slow to respond
	cfg.Embedded.Cluster = embedded.Cluster{Name: "c", Listen: "127.0.0.1:0"}
	got := newRecorder()
	a := openFabric(t, cfg, newRecorder())
	cfg.NodeID = "n2"
	cfg.Embedded.Cluster.Routes = []string{"nats://" + a.server().NATS().ClusterAddr().String()}
	b := openFabric(t, cfg, got)
	eventuallyReady(t, a)
	eventuallyReady(t, b)
	subscribe(t, b, "acme", "room")
	natstest.Eventually(t, "the route carries the interest", func() bool {
		return a.server().NATS().GlobalAccount().Interest("hw.fire.acme.room") == 1
	})
	if err := publish(a, "acme", "room", []byte("hi")); err != nil {
		t.Fatal(err)
	}
	if d := natstest.Take(t, "publication", got.got); d.data != "hi" {
		t.Errorf("got %v, want hi", d)
	}
	nc, err := nats.Connect(a.URL(), nats.UserInfo("u", "p"), nats.Timeout(natstest.Patience))
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	got.hold("acme", "s2", 1)
	if answer := ask(t, nc, "hw.session.acme.s2"); answer != answerOne {
		t.Errorf("got %s, want %s", answer, answerOne)
	}
	inbox, answers := nc.NewInbox(), make(chan *nats.Msg, 2)
	if _, err := nc.ChanSubscribe(inbox, answers); err != nil {
		t.Fatal(err)
	}
	if err := nc.PublishRequest("hw.session.acme.s3", inbox, nil); err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "the arbiter answers when the delay is over", func() bool {
		a.expirePending(time.Now().Add(cfg.GoneDelay))
		b.expirePending(time.Now().Add(cfg.GoneDelay))
		return len(answers) > 0
	})
	if answer := string((<-answers).Data); answer != responseGone {
		t.Errorf("got %s, want %s", answer, responseGone)
	}
}
