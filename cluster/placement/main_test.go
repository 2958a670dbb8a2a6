package placement

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/tests/testkit"
)

// TestMain runs the tests and fails if they leak goroutines. If killEnv is set, it runs as
// TestKill's child process instead.
func TestMain(m *testing.M) {
	if path := os.Getenv(killEnv); path != "" {
		writeUntilKilled(path)
		return
	}
	os.Exit(testkit.Run(m))
}

// testNet connects nodes over plaintext TCP on the loopback interface. It can simulate
// partitions.
type testNet struct {
	taken bool // other listeners already use addrs; must be set before the first start
	mu    sync.Mutex
	addrs map[string]string      // guarded by mu
	cut   map[string]bool        // guarded by mu; the nodes that are partitioned from the rest
	conns map[*testConn]struct{} // guarded by mu
}

func newTestNet() *testNet {
	return &testNet{addrs: map[string]string{}, cut: map[string]bool{}, conns: map[*testConn]struct{}{}}
}

// testLayer implements Layer for one node.
type testLayer struct {
	net.Listener
	net  *testNet
	node string
}

// testConn is an outgoing connection that records the nodes at both ends.
type testConn struct {
	net.Conn
	net      *testNet
	from, to string
}

func (c *testConn) Close() error {
	c.net.mu.Lock()
	delete(c.net.conns, c)
	c.net.mu.Unlock()
	return c.Conn.Close()
}

// listen creates the Layer of a node. It reuses the node's previous address, if any.
func (n *testNet) listen(t testing.TB, node string) *testLayer {
	t.Helper()
	n.mu.Lock()
	addr, taken := n.addrs[node], n.taken
	n.mu.Unlock()
	if addr == "" || taken {
		addr = testkit.Host(t) + ":0"
	}
	listener, err := net.Listen("tcp", addr)
	if err != nil {
		t.Fatalf("listen for %s: %v", node, err)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if !taken {
		n.addrs[node] = listener.Addr().String()
	}
	return &testLayer{listener, n, node}
}

func (l *testLayer) Dial(node, addr string, timeout time.Duration) (net.Conn, error) {
	if l.net.apart(l.node, node) {
		return nil, fmt.Errorf("test: %s and %s are cut off", l.node, node)
	}
	raw, err := net.DialTimeout("tcp", addr, timeout)
	if err != nil {
		return nil, err
	}
	c := &testConn{raw, l.net, l.node, node}
	l.net.mu.Lock()
	defer l.net.mu.Unlock()
	if l.net.cut[l.node] != l.net.cut[node] { // a partition that began during the dial has not closed this connection
		raw.Close()
		return nil, fmt.Errorf("test: %s and %s are cut off", l.node, node)
	}
	l.net.conns[c] = struct{}{}
	return c, nil
}

func (n *testNet) apart(a, b string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.cut[a] != n.cut[b]
}

// partition separates the given nodes from all other nodes and closes the connections
// between the two sides.
func (n *testNet) partition(nodes ...string) {
	n.mu.Lock()
	n.cut = map[string]bool{}
	for _, node := range nodes {
		n.cut[node] = true
	}
	var broken []*testConn
	for c := range n.conns {
		if n.cut[c.from] != n.cut[c.to] {
			broken = append(broken, c)
		}
	}
	n.mu.Unlock()
	for _, c := range broken {
		_ = c.Close()
	}
}

func (n *testNet) addr(node string) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.addrs[node]
}

// testCluster is a set of members connected by a testNet.
type testCluster struct {
	t      testing.TB
	net    *testNet
	change func(*Config, *Deps)

	mu     sync.Mutex
	dirs   map[string]string // guarded by mu
	groups map[string]*Group // guarded by mu; the running members
}

// running returns the running members in no particular order.
func (c *testCluster) running() (groups []*Group) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, g := range c.groups {
		groups = append(groups, g)
	}
	return groups
}

// node returns the member with the given ID, or nil if it is not running.
func (c *testCluster) node(id string) *Group {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.groups[id]
}

// dir returns a member's data directory, creating it if necessary.
func (c *testCluster) dir(node string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.dirs[node] == "" {
		c.dirs[node] = c.t.TempDir()
	}
	return c.dirs[node]
}

// testConfig returns a configuration whose timeouts are long enough for a busy machine.
func testConfig(node, dir string) Config {
	cfg := DefaultConfig()
	cfg.NodeID, cfg.DataDir = node, dir
	cfg.HeartbeatTimeout = 400 * time.Millisecond
	cfg.ElectionTimeout = 400 * time.Millisecond
	cfg.LeaseTimeout = 400 * time.Millisecond
	cfg.CommitTimeout = 10 * time.Millisecond
	cfg.Autopilot.Off = true
	cfg.Autopilot.Interval = 50 * time.Millisecond
	return cfg
}

func newTestCluster(t testing.TB, change func(*Config, *Deps)) *testCluster {
	return &testCluster{t: t, net: newTestNet(), change: change, dirs: map[string]string{}, groups: map[string]*Group{}}
}

// start opens a member. A restarted member uses its existing data directory.
func (c *testCluster) start(node string) *Group {
	c.t.Helper()
	g, err := c.open(node)
	if err != nil {
		c.t.Fatalf("open %s: %v", node, err)
	}
	c.t.Cleanup(func() { c.stop(g) })
	c.mu.Lock()
	defer c.mu.Unlock()
	c.groups[node] = g
	return g
}

func (c *testCluster) open(node string) (*Group, error) {
	cfg, deps := testConfig(node, c.dir(node)), Deps{Layer: c.net.listen(c.t, node), Logger: testLogger(c.t, node)}
	if c.change != nil {
		c.change(&cfg, &deps)
	}
	return Open(context.Background(), cfg, deps)
}

// stop closes a member. Stopping a member twice has no effect.
func (c *testCluster) stop(g *Group) {
	c.t.Helper()
	c.mu.Lock()
	if node := g.cfg.NodeID; c.groups[node] == g {
		delete(c.groups, node)
	}
	c.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), testkit.Patience)
	defer cancel()
	if err := g.Close(ctx); err != nil {
		c.t.Errorf("close %s: %v", g.cfg.NodeID, err)
	}
}

func (c *testCluster) voters(nodes ...string) (list []Voter) {
	for _, node := range nodes {
		list = append(list, Voter{ID: node, Addr: c.net.addr(node)})
	}
	return list
}

// bootstrap starts the given nodes and forms a cluster from them.
func (c *testCluster) bootstrap(nodes ...string) *Group {
	c.t.Helper()
	for _, node := range nodes {
		c.start(node)
	}
	errs := make(chan error, len(nodes))
	for _, node := range nodes {
		g := c.node(node)
		go func() { errs <- g.Bootstrap(testContext(c.t), c.voters(nodes...)) }()
	}
	for range nodes {
		if err := <-errs; err != nil {
			c.t.Fatalf("bootstrap: %v", err)
		}
	}
	return c.leader()
}

// leader waits for a leader to be elected and returns it.
func (c *testCluster) leader() *Group {
	c.t.Helper()
	var found *Group
	testkit.Eventually(c.t, "a leader", func() bool {
		for _, g := range c.running() {
			if g.IsLeader() && !c.net.alone(g.cfg.NodeID) {
				found = g
			}
		}
		return found != nil
	})
	return found
}

func (n *testNet) alone(node string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.cut[node]
}

// register adds records for the given nodes so that their weights can be set.
func (c *testCluster) register(nodes ...string) {
	c.t.Helper()
	for _, node := range nodes {
		c.registerAs(node, 1, "")
	}
}

func (c *testCluster) registerAs(node string, incarnation uint64, zone string) {
	c.t.Helper()
	addr := c.net.addr(node)
	c.do(&clusterv1.Command{Body: &clusterv1.Command_RegisterNode{RegisterNode: &clusterv1.RegisterNode{
		Node: &clusterv1.Node{
			Id:            node,
			Incarnation:   incarnation,
			PeerAddr:      addr,
			PublicUrl:     "ws://" + addr,
			AdminUrl:      "http://" + addr,
			Zone:          zone,
			Weight:        100,
			CommandSet:    ring.CommandSet,
			VoterEligible: true,
		},
	}}})
}

func setWeight(node string, weight uint32) *clusterv1.Command {
	return &clusterv1.Command{
		Body: &clusterv1.Command_SetWeight{SetWeight: &clusterv1.SetWeight{Id: node, Weight: weight}},
	}
}

// commandKeys makes the idempotency keys of do unique.
var commandKeys atomic.Uint64

// do proposes a command on the current leader. It retries on the next leader if leadership
// is lost, which occasionally happens on a busy machine.
func (c *testCluster) do(command *clusterv1.Command) (result *clusterv1.Result) {
	c.t.Helper()
	command = proto.CloneOf(command)
	if len(command.GetIdempotencyKey()) == 0 {
		command.IdempotencyKey = fmt.Appendf(nil, "command %d", commandKeys.Add(1))
	}
	testkit.Eventually(c.t, "carried out "+command.String(), func() bool {
		ctx, cancel := context.WithTimeout(context.Background(), attempt)
		defer cancel()
		var err error
		result, err = c.leader().Propose(ctx, command)
		return err == nil
	})
	if code := result.GetCode(); code != clusterv1.Code_CODE_OK {
		c.t.Fatalf("%v: got %v, want it done", command, result)
	}
	return result
}

// attempt is the timeout for one request, after which a client tries another voter.
const attempt = 2 * time.Second

func testContext(t testing.TB) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), testkit.Patience)
	t.Cleanup(cancel)
	return ctx
}

// testLogger returns a logger that writes to the test log until the test ends.
func testLogger(t testing.TB, node string) *slog.Logger {
	w := &testWriter{t: t}
	t.Cleanup(func() { w.mu.Lock(); defer w.mu.Unlock(); w.t = nil })
	return slog.New(slog.NewTextHandler(w, &slog.HandlerOptions{Level: slog.LevelInfo})).With("at", node)
}

type testWriter struct {
	mu sync.Mutex
	t  testing.TB // guarded by mu; nil after the test ends
}

func (w *testWriter) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.t != nil {
		w.t.Log(strings.TrimSpace(string(p)))
	}
	return len(p), nil
}

// shortContext returns a context with a short timeout, for requests that are expected to
// fail.
func shortContext(t testing.TB) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 300*time.Millisecond)
	t.Cleanup(cancel)
	return ctx
}
