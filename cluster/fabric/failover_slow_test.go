//go:build slow

package fabric_test

import (
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/cluster/fabric"
	"hawser/cluster/fabric/fabrictest"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/status"
	clientv1 "hawser/proto/client/v1"
	"hawser/tests/testkit"
)

// A freezer is a dialer that can make a server look hung: it accepts connections, but no data passes.
type freezer struct {
	mu     sync.Mutex
	frozen map[string]bool // by address
	dials  int
}

func (z *freezer) freeze(s *server.Server) {
	z.mu.Lock()
	defer z.mu.Unlock()
	z.frozen[s.Addr().String()] = true
}

func (z *freezer) isFrozen(conn net.Conn) bool {
	z.mu.Lock()
	defer z.mu.Unlock()
	return z.frozen[conn.RemoteAddr().String()]
}

func (z *freezer) dialed() int {
	z.mu.Lock()
	defer z.mu.Unlock()
	return z.dials
}

// Dial implements nats.CustomDialer.
func (z *freezer) Dial(network, address string) (net.Conn, error) {
	z.mu.Lock()
	z.dials++
	z.mu.Unlock()
	conn, err := net.Dial(network, address)
	if err != nil {
		return nil, err
	}
	return freezingConn{conn, z}, nil
}

type freezingConn struct {
	net.Conn
	freezer *freezer
}

func (c freezingConn) Read(p []byte) (int, error) {
	for {
		if n, err := c.Conn.Read(p); err != nil || !c.freezer.isFrozen(c) {
			return n, err
		}
	}
}

func (c freezingConn) Write(p []byte) (int, error) {
	if c.freezer.isFrozen(c) {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

// A failoverRig has a cluster of external servers.
type failoverRig struct {
	t       *testing.T
	servers []*server.Server
	freezer *freezer
}

func newFailoverRig(t *testing.T, size int) *failoverRig {
	t.Parallel()
	r := &failoverRig{t: t, freezer: &freezer{frozen: map[string]bool{}}}
	var routes []*url.URL
	name := fabrictest.ClusterName()
	for i := range size {
		s := natstest.RunServer(t, server.RANDOM_PORT, func(o *server.Options) {
			o.ServerName = fmt.Sprint("s", i)
			// The server closes no connection, so only its notice can make a node leave.
			o.LameDuckGracePeriod, o.LameDuckDuration = time.Hour, 2*time.Hour
			if size > 1 {
				o.Cluster = server.ClusterOpts{Name: name, Host: "127.0.0.1", Port: server.RANDOM_PORT}
				o.Routes = routes
			}
		})
		if size > 1 {
			routes = append(routes, &url.URL{Scheme: "nats", Host: s.ClusterAddr().String()})
		}
		r.servers = append(r.servers, s)
	}
	natstest.Eventually(t, "the servers are connected", func() bool {
		want := (size - 1) * (server.DEFAULT_ROUTE_POOL_SIZE + 1)
		return !slices.ContainsFunc(r.servers, func(s *server.Server) bool { return s.NumRoutes() != want })
	})
	return r
}

// open starts a node that is configured with the given servers.
func (r *failoverRig) open(id string, servers []*server.Server, others ...string) *fabric.Fabric {
	var urls []string
	for _, s := range servers {
		urls = append(urls, s.ClientURL())
	}
	cfg := fabrictest.ExternalConfig(strings.Join(urls, ","))
	fabrictest.MemberOf(others...)(&cfg)
	cfg.NodeID, cfg.Dialer, cfg.CanaryTimeout = id, r.freezer, fabric.DefaultCanaryTimeout
	return fabrictest.Open(r.t, cfg, fabrictest.NewRecorder())
}

// serverOf waits until the node is ready, and returns the server of its NATS connections, which must all use the same one.
func (r *failoverRig) serverOf(f *fabric.Fabric) *server.Server {
	r.t.Helper()
	fabrictest.EventuallyReady(r.t, f)
	var ids []string
	for _, l := range f.AllLinks() {
		ids = append(ids, l.Connection.ConnectedServerId())
	}
	i := slices.IndexFunc(r.servers, func(s *server.Server) bool { return s.ID() == ids[0] })
	if i < 0 || len(slices.Compact(slices.Clone(ids))) > 1 {
		r.t.Fatalf("the links use the servers %v, want one server", ids)
	}
	return r.servers[i]
}

func (r *failoverRig) hasLeft(f *fabric.Fabric, s *server.Server) bool {
	for _, l := range f.AllLinks() {
		if id := l.Connection.ConnectedServerId(); id == "" || id == s.ID() {
			return false
		}
	}
	return f.Ready() == nil
}

// publishForAPI publishes like the application API, and waits for the result.
func publishForAPI(t *testing.T, f *fabric.Fabric, channel, data string) error {
	_, err := fabrictest.AwaitCallback(testkit.Context(t), func(done func(*clientv1.Position, error)) {
		f.Publish("demo", "", &clientv1.Publication{Channel: channel, Data: []byte(data)}, done)
	})
	return err
}

// TestServerFailureLosesNothing publishes in both directions while the server of one node fails.
func TestServerFailureLosesNothing(t *testing.T) {
	for name, fail := range map[string]func(*failoverRig, *server.Server){
		"stopped": func(_ *failoverRig, s *server.Server) { natstest.StopServer(s) },
		"hung":    func(r *failoverRig, s *server.Server) { r.freezer.freeze(s) },
		"lame duck": func(r *failoverRig, s *server.Server) {
			var stopping sync.WaitGroup
			stopping.Go(s.LameDuckShutdown)
			r.t.Cleanup(func() { s.Shutdown(); stopping.Wait() })
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newFailoverRig(t, 3)
			a, b := r.open("n1", r.servers, "n2"), r.open("n2", r.servers[:1], "n1") // n2 must discover the others
			r.serverOf(a)
			r.serverOf(b)
			fabrictest.Subscribe(t, a, "demo", "n2")
			fabrictest.Subscribe(t, b, "demo", "n1")
			sent := 0
			exchange := func() {
				for _, f := range []*fabric.Fabric{a, b} {
					if err := publishForAPI(t, f, f.Parts().Config.NodeID, strconv.Itoa(sent)); err != nil {
						t.Fatalf("publication %d through %s: %v", sent, f.Parts().Config.NodeID, err)
					}
				}
				sent++
			}
			exchange()
			failed := r.servers[0]
			fail(r, failed)
			natstest.Eventually(t, "the nodes have left the server", func() bool {
				exchange()
				return r.hasLeft(a, failed) && r.hasLeft(b, failed)
			})
			exchange()
			for _, f := range []*fabric.Fabric{a, b} {
				r.serverOf(f)
				for n := range sent {
					if got := natstest.Take(t, "a publication", fabrictest.Received(f)); got.Data != strconv.Itoa(n) {
						t.Fatalf("%s: got publication %s, want %d", f.Parts().Config.NodeID, got.Data, n)
					}
				}
				if f.Live().TakeLosses() != nil || f.Live().TakeDirectLosses() {
					t.Errorf("%s has reported a loss", f.Parts().Config.NodeID)
				}
			}
			if n := b.Stats().ServerFailovers; n == 0 && name != "stopped" {
				t.Error("the node has not left the server of its own accord")
			}
		})
	}
}

func TestBrokenLinkReturnsToTheNodesServer(t *testing.T) {
	r := newFailoverRig(t, 3)
	f := r.open("n1", r.servers)
	before := r.serverOf(f)
	fabrictest.BreakLane(t, f)
	if after := r.serverOf(f); after != before {
		t.Errorf("the node has moved from %s to %s", before.Name(), after.Name())
	}
}

// TestNodeSkipsASecondHungServer leaves only one server that responds.
func TestNodeSkipsASecondHungServer(t *testing.T) {
	r := newFailoverRig(t, 3)
	f := r.open("n1", r.servers)
	first := r.serverOf(f)
	others := slices.DeleteFunc(slices.Clone(r.servers), func(s *server.Server) bool { return s == first })
	r.freezer.freeze(first)
	r.freezer.freeze(others[0])
	natstest.Eventually(t, "the node has left the server", func() bool { return r.hasLeft(f, first) })
	if got := r.serverOf(f); got != others[1] {
		t.Errorf("the node uses %s, want %s", got.Name(), others[1].Name())
	}
}

// TestOnlyServerIsNotLeft verifies that a node waits for a silent server that nothing could replace.
func TestOnlyServerIsNotLeft(t *testing.T) {
	r := newFailoverRig(t, 1)
	f := r.open("n1", r.servers)
	r.freezer.freeze(r.serverOf(f))
	natstest.Eventually(t, "publications are refused", func() bool {
		return fabrictest.Publish(f, "demo", "news", nil) == error(status.ErrOutOfTouch)
	})
	if s := f.Stats(); s.ServerFailovers != 0 || s.LinksUp != s.Links {
		t.Errorf("got %d failovers and %d of %d links, want no change", s.ServerFailovers, s.LinksUp, s.Links)
	}
	natstest.StopServer(r.servers[0]) // so that Close need not wait for it
	natstest.Eventually(t, "all links are down", func() bool { return f.Stats().LinksUp == 0 })
}

// TestAllServersDown verifies that publications stop waiting, and that the attempts to connect back off.
func TestAllServersDown(t *testing.T) {
	r := newFailoverRig(t, 3)
	f := r.open("n1", r.servers)
	r.serverOf(f)
	began, dials := time.Now(), r.freezer.dialed()
	for _, s := range r.servers {
		natstest.StopServer(s)
	}
	natstest.Eventually(t, "the node has tried all servers", func() bool { return !f.Failover().HasAlternative() })
	fabrictest.WantError(t, fabrictest.Publish(f, "demo", "news", nil), status.CodeUnavailable, true)
	// Each stop can cause the quick rounds. Later rounds are at least 250 ms apart.
	rounds := 3*len(r.servers) + int(time.Since(began)/(250*time.Millisecond))
	if got, most := r.freezer.dialed()-dials, rounds*len(r.servers)*len(f.AllLinks()); got > most {
		t.Errorf("got %d attempts to connect, want at most %d", got, most)
	}
}
