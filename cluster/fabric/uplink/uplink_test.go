package uplink

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/natstest"
	"hawser/proto/support/ticks"
	"hawser/tests/testkit"
)

func TestMain(m *testing.M) { os.Exit(natstest.RunTests(m)) }

var coreNames = []string{"a", "b", "c"}

// A core is a clustered NATS server with a Host and a connection that answers barriers.
type core struct {
	server     *server.Server
	host       *Host
	address    string
	isRefusing atomic.Bool
}

func startCores(t *testing.T) map[string]*core {
	cores := map[string]*core{}
	var routes []*url.URL
	for _, name := range coreNames {
		c := new(core)
		c.server = natstest.RunServer(t, server.RANDOM_PORT, func(o *server.Options) {
			o.ServerName = name
			o.Cluster = server.ClusterOpts{Name: t.Name(), Host: "127.0.0.1", Port: server.RANDOM_PORT}
			o.Routes = slices.Clone(routes)
		})
		routes = append(routes, &url.URL{Scheme: "nats", Host: c.server.ClusterAddr().String()})
		natstest.Service(t, natstest.Connect(t, c.server.ClientURL()), "barrier", func(m *nats.Msg) {
			_ = m.Respond([]byte(name))
		})
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		c.address, c.host = listener.Addr().String(), NewHost(listener, func(Purpose) (net.Conn, error) {
			if c.isRefusing.Load() {
				return nil, ErrRefused
			}
			return filteredServer{c.server}.InProcessConn()
		})
		t.Cleanup(c.host.Close)
		cores[name] = c
	}
	natstest.Eventually(t, "all routes are connected", func() bool {
		return !slices.ContainsFunc(coreNames, func(name string) bool {
			return cores[name].server.GlobalAccount().Interest("barrier") < len(coreNames)
		})
	})
	return cores
}

// A clientNode is a node without a server.
type clientNode struct {
	*Uplink
	t      *testing.T
	breaks atomic.Int64
	writes atomic.Int64 // to all sockets
}

type countingConn struct {
	net.Conn
	writes *atomic.Int64
}

func (c countingConn) Write(p []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(p)
}

func newClientNode(t *testing.T, cores map[string]*core) *clientNode {
	c := &clientNode{t: t}
	c.Uplink = New(Config{
		Cores: func() []string { return coreNames },
		Dial: func(ctx context.Context, name string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, "tcp", cores[name].address)
			if err != nil {
				return nil, err
			}
			return countingConn{conn, &c.writes}, Greet(ctx, conn, ForNode)
		},
		FilterPrefix: func(string) string { return "live." },
		Barrier: Barrier{
			Subject: "barrier",
			Inbox:   "_INBOX.test",
			Process: "self",
			Awaited: func() []string { return coreNames },
		},
	})
	return c
}

func (c *clientNode) InProcessConn() (net.Conn, error) { return c.Connect(c.t.Context()) }

func (c *clientNode) open() *nats.Conn {
	nc, err := nats.Connect("", nats.InProcessServer(c), nats.Timeout(testkit.Patience), nats.ReconnectWait(0),
		nats.MaxReconnects(-1),
		nats.DisconnectErrHandler(func(*nats.Conn, error) { c.breaks.Add(1) }))
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(nc.Close)
	return nc
}

// settle waits until every server knows the subscriptions of all the client node's connections.
func (c *clientNode) settle() {
	for _, conn := range c.Uplink.open() {
		if err := conn.current.pass(testkit.Context(c.t)); err != nil {
			c.t.Fatal(err)
		}
	}
}

// A stream checks that numbered messages arrive once and in order.
type stream struct {
	sent, received atomic.Int64
}

func (s *stream) subscribe(t *testing.T, nc *nats.Conn, subject string) {
	if _, err := nc.Subscribe(subject, func(m *nats.Msg) {
		if got, want := string(m.Data), strconv.FormatInt(s.received.Add(1), 10); got != want && !t.Failed() {
			t.Errorf("%s: got message %s, want %s", subject, got, want)
		}
	}); err != nil {
		t.Fatal(err)
	}
	natstest.Flush(t, nc)
}

func (s *stream) publish(ctx context.Context, t *testing.T, nc *nats.Conn, subject string) {
	for ctx.Err() == nil {
		n := s.sent.Add(1)
		m := &nats.Msg{Subject: subject, Data: strconv.AppendInt(nil, n, 10)}
		if n%3 == 0 {
			m.Header = nats.Header{"Text": {"MSG a 1 2"}}
		}
		err := nc.PublishMsg(m)
		if n%20 == 0 && err == nil {
			err = nc.FlushTimeout(testkit.Patience)
		}
		if err != nil {
			t.Errorf("%s: %v", subject, err)
			return
		}
	}
}

// TestMoveLosesNothing moves a client node around while it publishes, subscribes and serves a queue group, and
// while other client nodes publish through every server.
func TestMoveLosesNothing(t *testing.T) {
	cores := startCores(t)
	c := newClientNode(t, cores)
	nc := c.open()
	for i := range 2*subsPerBarrier + 1 {
		if _, err := nc.ChanSubscribe(fmt.Sprint("idle.", i), make(chan *nats.Msg)); err != nil {
			t.Fatal(err)
		}
	}
	var queuedIn, queuedOut atomic.Int64
	if _, err := nc.QueueSubscribe("work", "group", func(*nats.Msg) { queuedIn.Add(1) }); err != nil {
		t.Fatal(err)
	}
	streams, backends := map[string]*stream{}, map[string]*nats.Conn{}
	for _, name := range coreNames {
		backends[name] = natstest.Connect(t, cores[name].server.ClientURL())
		streams["in."+name] = new(stream)
		streams["out."+name] = new(stream)
		streams["live."+name] = new(stream)
		streams["in."+name].subscribe(t, nc, "in."+name)
		streams["live."+name].subscribe(t, nc, "live."+name)
		streams["out."+name].subscribe(t, backends[name], "out."+name)
	}
	c.settle()

	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	for name, backend := range backends {
		running.Go(func() { streams["in."+name].publish(ctx, t, backend, "in."+name) })
		running.Go(func() { streams["live."+name].publish(ctx, t, backend, "live."+name) })
		running.Go(func() { streams["out."+name].publish(ctx, t, nc, "out."+name) })
	}
	running.Go(func() {
		for ctx.Err() == nil &&
			errors.Join(backends["c"].Publish("work", nil), backends["c"].FlushTimeout(testkit.Patience)) == nil {
			queuedOut.Add(1)
		}
	})
	running.Go(func() { // each request has a new subscription
		for ctx.Err() == nil {
			sub, err := nc.SubscribeSync(nats.NewInbox())
			if err == nil {
				err = nc.PublishRequest("barrier", sub.Subject, nil)
			}
			for i := 0; i < len(coreNames) && err == nil; i++ {
				_, err = sub.NextMsg(testkit.Patience)
			}
			if err = errors.Join(err, sub.Unsubscribe()); err != nil {
				t.Errorf("request: %v", err)
				return
			}
		}
	})
	for i := range 12 {
		to := coreNames[(i+1)%len(coreNames)]
		if err := c.Move(testkit.Context(t), to); err != nil {
			t.Fatal(err)
		}
		natstest.Eventually(t, "only "+to+" has the client", func() bool {
			return !slices.ContainsFunc(coreNames, func(name string) bool {
				return (cores[name].host.Nodes() == 1) != (name == to)
			})
		})
	}
	stop()
	running.Wait()
	for subject, s := range streams {
		natstest.Eventually(t, "all messages on "+subject+" arrive", func() bool {
			return t.Failed() || s.received.Load() == s.sent.Load()
		})
	}
	if !natstest.Poll(func() bool { return queuedIn.Load() == queuedOut.Load() }) {
		t.Errorf("the queue group received %d of %d messages", queuedIn.Load(), queuedOut.Load())
	}
	if n := c.breaks.Load(); n > 0 {
		t.Errorf("the connection broke %d times", n)
	}
	natstest.Flush(t, nc)
	if got, want := len(c.Uplink.open()[0].plain), nc.NumSubscriptions()-1; got != want {
		t.Errorf("the uplink remembers %d subscriptions, want %d", got, want)
	}
}

// TestFailedMoveKeepsTheConnection verifies that a client node stays where it is if the other server refuses it
// or fails during the move.
func TestFailedMoveKeepsTheConnection(t *testing.T) {
	cores := startCores(t)
	c := newClientNode(t, cores)
	nc := c.open()
	var s stream
	s.subscribe(t, nc, "news")
	cores["b"].isRefusing.Store(true)
	if err := c.Move(testkit.Context(t), "b"); !errors.Is(err, ErrRefused) {
		t.Errorf("got %v, want %v", err, ErrRefused)
	}
	c.cfg.Barrier.Awaited = func() []string { cores["c"].host.Close(); return []string{"nobody"} }
	if err := c.Move(testkit.Context(t), "c"); err == nil {
		t.Error("the move succeeded although the tunnel was closed")
	}
	if err := nc.Publish("news", []byte("1")); err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "the message arrives", func() bool { return s.received.Load() == 1 })
	if !c.IsOn("a") || c.breaks.Load() > 0 {
		t.Errorf("the client uses %s after %d breaks, want a after none", c.Core(), c.breaks.Load())
	}
}

// TestConnectionsFailOverTogether verifies that a client node never stays on two core nodes.
func TestConnectionsFailOverTogether(t *testing.T) {
	cores := startCores(t)
	c := newClientNode(t, cores)
	all := []*nats.Conn{c.open(), c.open()}
	wantOn := func(name string) {
		t.Helper()
		natstest.Eventually(t, "all connections use "+name, func() bool {
			return c.IsOn(name) &&
				!slices.ContainsFunc(all, func(nc *nats.Conn) bool { return nc.ConnectedServerName() != name })
		})
	}
	cores["a"].isRefusing.Store(true)
	all = append(all, c.open())
	wantOn("b")
	cores["b"].isRefusing.Store(true)
	if err := c.FailOver(testkit.Context(t)); err != nil {
		t.Fatal(err)
	}
	wantOn("c")
	breaks := c.Failovers.Load()
	if err := c.FailOver(testkit.Context(t)); !errors.Is(err, ErrRefused) || c.Failovers.Load() != breaks {
		t.Errorf("got %v, want the client to stay because no other core node accepts it", err)
	}
	wantOn("c")
}

func FuzzCutOperation(f *testing.F) {
	for _, seed := range []string{
		"PING\r\n",
		"MSG a 1 2\r\nhi\r\nPONG\r\n",
		"HPUB a b 12 14\r\nNATS/1.0\r\n\r\nhi\r\n",
		"SUB a  1\r\n",
		"PUB a 9223372036854775807\r\n",
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		o, err := cutOperation(data)
		if o.raw == nil || err != nil {
			return
		}
		o.address()
		o.subscription()
		if short, _ := cutOperation(o.raw[:len(o.raw)-1]); short.raw != nil {
			t.Errorf("%q is complete without its last byte", o.raw)
		}
	})
}

// TestMoveIsReportedBeforeTheOldCoreIsLeft matters because a core node stops as soon as its last client node has left.
func TestMoveIsReportedBeforeTheOldCoreIsLeft(t *testing.T) {
	cores := startCores(t)
	c := newClientNode(t, cores)
	c.open()
	c.open()
	var reports []string
	c.cfg.OnMove = func() {
		reports = append(reports, c.Core())
		if cores["a"].host.Nodes() == 0 {
			t.Error("the old core node was left before the move was reported")
		}
	}
	if err := c.Move(testkit.Context(t), "b"); err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(reports, []string{"b"}) {
		t.Errorf("got the reports %v, want one of b", reports)
	}
}

// TestResubscribingIsBatched verifies that a reconnect does not cost a write for each subscription.
func TestResubscribingIsBatched(t *testing.T) {
	const subscriptions = 5*subsPerBarrier + 7
	cores := startCores(t)
	c := newClientNode(t, cores)
	nc := c.open()
	subscribe := func(subject string) {
		if _, err := nc.ChanSubscribe(subject, make(chan *nats.Msg)); err != nil {
			t.Fatal(err)
		}
	}
	wantKnown := func(name string, subjects ...string) {
		t.Helper()
		account := cores[name].server.GlobalAccount()
		natstest.Eventually(t, "server "+name+" knows the subscriptions", func() bool {
			return nc.ConnectedServerName() == name &&
				!slices.ContainsFunc(subjects, func(s string) bool { return account.Interest(s) == 0 })
		})
	}
	subjects := []string{"single"}
	subscribe("single")
	wantKnown("a", "single")
	for i := range subscriptions {
		subjects = append(subjects, fmt.Sprint("idle.", i))
		subscribe(subjects[i+1])
	}
	natstest.Flush(t, nc)

	before := c.writes.Load()
	cores["a"].isRefusing.Store(true)
	if err := c.FailOver(testkit.Context(t)); err != nil {
		t.Fatal(err)
	}
	natstest.StopServer(cores["a"].server) // its subscriptions must not count
	wantKnown("b", subjects...)
	if writes := c.writes.Load() - before; writes > subscriptions/2 {
		t.Errorf("%d subscriptions took %d writes", subscriptions, writes)
	}
}

// TestSlowCoreNodeIsKept verifies that one slow dial does not make the working connections switch.
func TestSlowCoreNodeIsKept(t *testing.T) {
	c := newClientNode(t, startCores(t))
	nc, dial := c.open(), c.cfg.Dial
	c.cfg.Dial = func(ctx context.Context, name string) (net.Conn, error) {
		if name != "a" {
			return dial(ctx, name)
		}
		natstest.Flush(t, nc)
		return nil, context.DeadlineExceeded
	}
	if conn, err := c.Connect(t.Context()); err == nil {
		_ = conn.Close()
		t.Errorf("the client has switched to %s", c.Core())
	}
}

// TestOverloadOnlyDelaysAConnection verifies that a node connects although every handshake exceeds the
// usual timeout, and that a frozen core node does not make it patient.
func TestOverloadOnlyDelaysAConnection(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		delays := map[string]time.Duration{"a": 4 * time.Second, "b": 4 * time.Second, "c": 4 * time.Second}
		u := New(Config{
			Cores: func() []string { return coreNames },
			Dial: func(ctx context.Context, name string) (net.Conn, error) {
				if !ticks.Sleep(ctx, delays[name]) {
					return nil, ctx.Err()
				}
				conn, _ := net.Pipe()
				return conn, nil
			},
		})
		if err := u.FailOver(t.Context()); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("first attempt: got %v, want the deadline", err)
		}
		if err := u.FailOver(t.Context()); err != nil || u.Core() != "a" {
			t.Fatalf("second attempt: got %v and the core node %q, want a", err, u.Core())
		}

		ticks.Sleep(t.Context(), slowPeriod)
		delays = map[string]time.Duration{"b": time.Hour}
		for _, want := range []string{"c", "a", "c"} {
			ticks.Sleep(t.Context(), dialTimeout) // the core node in use falls silent
			began := time.Now()
			if err := u.FailOver(t.Context()); err != nil || u.Core() != want || time.Since(began) > dialTimeout {
				t.Fatalf("got %v and %q after %v, want %s within %v",
					err, u.Core(), time.Since(began), want, dialTimeout)
			}
		}
	})
}

func TestRecoveredCoreNodeIsKept(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		u := New(Config{
			Cores: func() []string { return coreNames },
			Dial: func(context.Context, string) (net.Conn, error) {
				conn, _ := net.Pipe()
				return conn, nil
			},
		})
		u.setCore("a")
		if err := u.FailOver(t.Context()); !errors.Is(err, errRecovered) || u.Core() != "a" {
			t.Errorf("got %v and the core node %s, want the client to stay with a", err, u.Core())
		}
	})
}

func TestUnfinishedMoveDoesNotHideSilence(t *testing.T) {
	t.Parallel()
	c := newClientNode(t, startCores(t))
	moved := c.open()
	conn := c.Uplink.open()[0]
	c.open()
	next, err := c.dial(t.Context(), "b")
	if err == nil {
		err = conn.move(testkit.Context(t), next, func() { c.advance("b") })
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, other := range c.elsewhere("b") {
		other.mu.Lock() // blocks the data from the core node in use
		defer other.mu.Unlock()
	}
	before := c.heardAt.Load()
	natstest.Flush(t, moved)
	if c.Core() != "a" || c.heardAt.Load() != before {
		t.Errorf("data from b counts for the core node %s", c.Core())
	}
}
