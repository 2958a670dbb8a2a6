package fabric

import (
	"context"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/core"
	"hawser/cluster/fabric/embedded"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/status"
	clientv1 "hawser/proto/client/v1"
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
	cfg.Embedded.Cluster.Routes = []string{"nats://" + core.ServerOf(a.role).NATS().ClusterAddr().String()}
	b := openFabric(t, cfg, got)
	eventuallyReady(t, a)
	eventuallyReady(t, b)
	subscribe(t, b, "acme", "room")
	natstest.Eventually(t, "the route carries the interest", func() bool {
		return core.ServerOf(a.role).NATS().GlobalAccount().Interest("hw.fire.acme.room") == 1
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
