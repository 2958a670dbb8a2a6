package fabrictest

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/cluster/fabric"
	"hawser/cluster/fabric/embedded"
	"hawser/cluster/fabric/natstest"
	"hawser/proto/support/freeport"
	"hawser/tests/testkit"
)

// Cluster is a cluster of embedded servers, each with its own route address.
type Cluster struct {
	T        *testing.T
	name     string // name of the NATS cluster; set by Open
	routes   []string
	Receiver fabric.Receiver // for the next node; if nil, it gets a Recorder
}

// Open starts a node whose server has routes to all previously opened nodes. The first node
// creates the streams.
func (c *Cluster) Open(id string, change func(*fabric.Config)) *fabric.Fabric {
	c.T.Helper()
	c.name = cmp.Or(c.name, ClusterName())
	for {
		cfg, listen := StoredConfig(c.T), FreeAddress(c.T)
		cfg.NodeID, cfg.Embedded.Cluster = id, embedded.Cluster{Name: c.name, Listen: listen}
		// NATS requires a route, and a route to itself is harmless.
		for _, route := range append(slices.Clone(c.routes), listen) {
			cfg.Embedded.Cluster.Routes = append(cfg.Embedded.Cluster.Routes, "nats://"+route)
		}
		if change != nil {
			change(&cfg)
		}
		f, err := fabric.Open(c.T.Context(), cfg, cmp.Or[fabric.Receiver](c.Receiver, NewRecorder()))
		if err != nil && strings.Contains(err.Error(), "cannot listen on "+listen) {
			continue // another server took the port first
		}
		if err != nil {
			c.T.Fatalf("open: %v", err)
		}
		c.T.Cleanup(func() { Close(c.T, f) })
		c.routes = append(c.routes, listen)
		return f
	}
}

// ClusterName returns a unique NATS cluster name. Servers keep dialing their stopped peers,
// and another test may have reused those ports.
func ClusterName() string { return "c-" + rand.Text() }

// FreeAddress returns an address that is not in use.
func FreeAddress(t *testing.T) string {
	t.Helper()
	l, err := freeport.Hold(testkit.Host(t))
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().String()
}

// MemberOf configures a node without history whose ring contains the given other nodes.
func MemberOf(others ...string) func(*fabric.Config) {
	return func(cfg *fabric.Config) {
		cfg.Embedded.JetStream, cfg.Classes, cfg.InterestLinger = false, nil, time.Hour
		// A busy machine must not look like a failure.
		cfg.CanaryInterval, cfg.CanaryTimeout = time.Second, testkit.Patience
		cfg.Members = func() map[string]bool {
			members := map[string]bool{}
			for _, node := range others {
				members[node] = true
			}
			return members
		}
	}
}

// EmbeddedPair returns two ready nodes that run one NATS server each.
func EmbeddedPair(t *testing.T) (c *Cluster, a, b *fabric.Fabric) {
	c = &Cluster{T: t}
	a, b = c.Open("n1", MemberOf("n2")), c.Open("n2", MemberOf("n1"))
	EventuallyReady(t, a)
	EventuallyReady(t, b)
	return c, a, b
}

// ExternalPair returns two ready nodes that use different servers of an external cluster.
func ExternalPair(t *testing.T) (a, b *fabric.Fabric) {
	var routes []*url.URL
	var nodes []*fabric.Fabric
	name := ClusterName()
	var servers []*server.Server
	for i := range 2 {
		s := natstest.RunServer(t, server.RANDOM_PORT, func(o *server.Options) {
			o.ServerName = fmt.Sprint("s", i)
			o.Cluster, o.Routes = server.ClusterOpts{Name: name, Host: "127.0.0.1", Port: server.RANDOM_PORT}, routes
		})
		routes, servers = append(routes, &url.URL{Scheme: "nats", Host: s.ClusterAddr().String()}), append(servers, s)
	}
	// With an incomplete pool, the nodes would lose their first peer heartbeats.
	const pool = server.DEFAULT_ROUTE_POOL_SIZE + 1
	natstest.Eventually(t, "the servers are connected", func() bool {
		return servers[0].NumRoutes() == pool && servers[1].NumRoutes() == pool
	})
	for i, s := range servers {
		cfg := ExternalConfig(s.ClientURL())
		cfg.NodeID = fmt.Sprint("n", i+1)
		MemberOf(fmt.Sprint("n", 2-i))(&cfg)
		nodes = append(nodes, Open(t, cfg, NewRecorder()))
	}
	natstest.Eventually(t, "the nodes are linked", func() bool {
		return nodes[0].Parts().IsLinked() && nodes[1].Parts().IsLinked()
	})
	EventuallyReady(t, nodes[0])
	EventuallyReady(t, nodes[1])
	return nodes[0], nodes[1]
}

// BreakLane makes the first data connection reconnect, and waits until the node has handled that.
func BreakLane(t *testing.T, f *fabric.Fabric) {
	t.Helper()
	link, losses := f.Parts().Endpoint.Lanes[0].Link, f.Parts().Peers.State().Losses
	reconnects := link.Reconnects.Load()
	if err := link.Connection.ForceReconnect(); err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "the node has noticed the reconnect", func() bool {
		f.Parts().Peers.Observe()
		return link.Reconnects.Load() > reconnects && f.Parts().Peers.State().Losses > losses
	})
	EventuallyReady(t, f)
}

// AwaitCopies waits until a node reports exactly n replicas of its stream, all of them
// current.
func AwaitCopies(t *testing.T, f *fabric.Fabric, n int) {
	t.Helper()
	whole := func() bool {
		c := f.Streams()[0].Replicas
		return len(c.Replicas) == n && c.Missing() == 0
	}
	if !PollFor(time.Minute, whole) {
		t.Fatalf("got copies %+v, want %d whole ones", f.Streams()[0].Replicas, n)
	}
}

// Expel removes a node's server from the cluster in the same way as the leader node,
// retrying until it succeeds.
func Expel(t *testing.T, f *fabric.Fabric, node string, how embedded.RemovalOptions) {
	t.Helper()
	var err error
	if !PollFor(time.Minute, func() bool { err = f.Role().RemoveServer(t.Context(), node, how); return err == nil }) {
		t.Fatalf("%s stays: %v", node, err)
	}
}
