package harness

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/sim/testbed"
	"hawser/tests/testkit"
)

// ClusterConfig is the default hawser.yml for cluster nodes. All channels have history,
// except those that match the pattern "fire.>".
const ClusterConfig = `
auth: {allow_anonymous: true, resume_secret: "` + Secret + `"}
channels:
  - {pattern: "fire.>", subscribe: allow, publish: allow, publish_to: channel}
  - {pattern: ">", subscribe: allow, publish: allow, publish_to: channel, class: history}
`

// EvictionErrors lists the ERROR log messages that are expected when a node is evicted.
// They come from the evicted node and from the rest of the cluster.
var EvictionErrors = []string{
	"cluster event",
	"evicted while running; the node keeps its connections and registers again",
	"other nodes recorded this node's connections as lost; the journal will be corrected after this node rejoins the cluster",
}

// FrontAddress is the placeholder address of a cluster's load balancer.
const FrontAddress = testbed.BalancerAddress

// DrainTime is how long tests wait for a node to drain its connections.
const DrainTime = testbed.StepTimeout

// Cluster is a group of nodes behind a load balancer. The nodes are killed when the test
// ends, and their logs are checked like those of any Process.
type Cluster struct {
	T         *testing.T
	External  *NATSServer // nil unless the setup asks for ExternalNATS
	Front     *testbed.Balancer
	config    ClusterSetup
	embedding *embedding // nil unless the cluster uses DefaultNATS
	Secret    string     // token that nodes need in order to join the cluster
	Nodes     []*Node
	Guard     func(net.Conn) net.Conn // if set, wraps the connection of each client that Gather creates
}

// NATSKind selects the NATS servers of a Cluster.
type NATSKind int

const (
	// DefaultNATS is embedded NATS with the settings of "hawser cluster init". The first three nodes are
	// core nodes, and later nodes are client nodes.
	DefaultNATS NATSKind = iota
	// ExternalNATS is one server in a separate process.
	ExternalNATS
	// ManualNATS leaves all NATS settings to the test. Without any, a node embeds a standalone server.
	ManualNATS
)

// ClusterSetup configures a Cluster. Set NATS or URL only if that kind of NATS is the subject of the test.
type ClusterSetup struct {
	Nodes  int
	Voters int      // number of Raft voters; the default is 3
	Args   []string // extra arguments for every node
	Errors []string // ERROR log messages that the test expects
	Config string   // contents of hawser.yml for every node; the default is ClusterConfig
	NATS   NATSKind
	URL    string // if set, the nodes use these external NATS servers, which the test runs
	// Own, if set, returns extra arguments for node n.
	Own func(n *Node) []string
	// Binary, if set, returns the path of the program for node n. It is called after Own.
	Binary func(n *Node) string
}

// Node is a cluster member. Its ID, data directory and addresses are preserved across
// restarts.
type Node struct {
	*Process        // current or most recent process
	ID       string // n1, n2, …
	Host     string // loopback address reserved for this node
	Dir      string
	Join     []string
	Peer     string // host:port that other nodes connect to; set by Serve
	Route    string // host:port that other NATS servers connect to; set by Launch with DefaultNATS
	Up       bool
}

// StartCluster starts a cluster and waits until the placement ring on every node contains
// all members. With DefaultNATS, it also waits until the streams are replicated.
func StartCluster(t *testing.T, s ClusterSetup) *Cluster {
	t.Helper()
	if s.Voters == 0 {
		s.Voters = 3
	}
	if s.Config == "" {
		s.Config = ClusterConfig
	}
	testkit.ExpectNodes(t, s.Nodes)
	c := &Cluster{T: t, config: s, Front: new(testbed.Balancer)}
	switch {
	case s.NATS == ExternalNATS:
		c.External = StartNATS(t)
		c.config.URL = c.External.URL()
	case s.NATS == DefaultNATS && s.URL == "":
		c.embedding = newEmbedding(t)
	}
	c.Add(1)
	token, err := c.Admin().CreateToken(testkit.Context(t), api.CreateToken{
		Uses:       new(uint32),
		Voter:      true,
		TTLSeconds: 3600,
	})
	if err != nil {
		t.Fatal(err)
	}
	c.Secret = token.Secret
	if c.embedding == nil {
		c.Add(s.Nodes - 1)
		return c
	}
	c.Add(min(s.Nodes, coreNodes) - 1)
	if s.Nodes > coreNodes { // in a second step, so that the order of the joins does not decide the roles
		c.Add(s.Nodes - coreNodes)
	}
	c.AwaitReplicas()
	return c
}

// Add is like Join, but also promotes the voters without waiting for the autopilot.
func (c *Cluster) Add(n int) {
	c.T.Helper()
	c.Join(n)
	c.promote()
}

// Join starts n more nodes concurrently and waits until the placement ring on every node
// contains the new nodes.
func (c *Cluster) Join(n int) {
	c.T.Helper()
	var fresh []*Node
	for range n {
		i := len(c.Nodes) + 1
		node := &Node{ID: fmt.Sprintf("n%d", i), Host: Loopback(), Dir: c.T.TempDir()}
		if i > 1 {
			node.Join = []string{"--cluster.join=http://" + c.Nodes[0].Admin, "--cluster.join_token=" + c.Secret}
		}
		c.Nodes = append(c.Nodes, node)
		c.Launch(node, node.Host+":0", node.Host+":0", node.Host+":0")
		fresh = append(fresh, node)
	}
	for _, node := range fresh {
		c.Serve(node)
	}
	c.AwaitRing()
}

// Launch starts a node's process without waiting for it.
func (c *Cluster) Launch(n *Node, edge, admin, peer string) {
	c.T.Helper()
	args := append([]string{
		"--node.id=" + n.ID,
		"--edge.listen=" + edge,
		"--admin.listen=" + admin,
		"--cluster.listen=" + peer,
		fmt.Sprintf("--cluster.voters=%d", c.config.Voters),
	}, n.Join...)
	if c.config.URL != "" {
		args = append(args, "--nats.url="+c.config.URL)
	}
	var login *url.Userinfo
	if c.embedding != nil {
		args, login = append(args, c.embedding.flagsFor(n)...), c.embedding.login
	}
	if c.config.Own != nil {
		args = append(args, c.config.Own(n)...)
	}
	binary := ""
	if c.config.Binary != nil {
		binary = c.config.Binary(n)
	}
	n.Process = Launch(c.T, Setup{
		Binary:  binary,
		Config:  c.config.Config,
		DataDir: n.Dir,
		Errors:  c.config.Errors,
		Args:    append(args, c.config.Args...),
		name:    n.ID,
		login:   login,
	})
	process := n.Process
	c.T.Cleanup(func() { // runs before the cleanup registered by the Process, which would drain the node
		if !process.Gone() {
			process.Kill()
		}
	})
}

// Serve waits until a launched node is serving and adds it to the load balancer.
func (c *Cluster) Serve(n *Node) {
	c.T.Helper()
	n.AwaitServing()
	// An embedded NATS server with nats.routes cannot serve JetStream until the other servers join.
	if alone := len(c.Nodes) == 1; !alone || c.config.NATS != ManualNATS {
		n.awaitReady()
	}
	n.Up = true
	if n.Peer == "" {
		testkit.Eventually(c.T, n.ID+" appears in its own placement ring", func() bool {
			v := n.View(c.T.Context())
			return v != nil && v.Node(n.ID) != nil
		})
		n.Peer = n.MustView().Node(n.ID).GetPeerAddr()
	}
	c.Front.Route(n.ID, n.Edge)
}

// Start restarts stopped or killed nodes on their previous addresses.
func (c *Cluster) Start(nodes ...*Node) {
	c.T.Helper()
	for _, n := range nodes {
		c.Launch(n, n.Edge, n.Process.Admin, n.Peer)
	}
	for _, n := range nodes {
		c.Serve(n)
	}
}

// Crash kills the given nodes simultaneously with SIGKILL.
func (c *Cluster) Crash(nodes ...*Node) {
	c.T.Helper()
	for _, n := range nodes {
		n.Up = false
		c.Front.Route(n.ID, "")
		n.Signal(os.Kill)
	}
	for _, n := range nodes {
		n.Exit()
	}
}

// Restart drains a node with SIGTERM and starts it again.
func (c *Cluster) Restart(n *Node) {
	c.T.Helper()
	failOnError(c.T, n.node.Drain(context.Background()))
	n.Up = false
	c.Front.Route(n.ID, "")
	if code := n.Exit(); code != 0 {
		c.T.Errorf("%s: exit code %d after SIGTERM, want 0", n.ID, code)
	}
	c.Start(n)
}

// Live returns the running nodes.
func (c *Cluster) Live() (all []*Node) {
	for _, n := range c.Nodes {
		if n.Up {
			all = append(all, n)
		}
	}
	return all
}

// IDs returns the sorted IDs of nodes.
func IDs(nodes []*Node) (all []string) {
	for _, n := range nodes {
		all = append(all, n.ID)
	}
	slices.Sort(all)
	return all
}

// Without returns a copy of nodes with the given nodes removed.
func Without(nodes []*Node, without ...*Node) []*Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n *Node) bool { return slices.Contains(without, n) })
}

// Node returns the node with the given ID.
func (c *Cluster) Node(id string) *Node {
	c.T.Helper()
	i := slices.IndexFunc(c.Nodes, func(n *Node) bool { return n.ID == id })
	if i < 0 {
		c.T.Fatalf("there is no node %q", id)
	}
	return c.Nodes[i]
}

// Admin returns an admin client that can use any running node.
func (c *Cluster) Admin() *adminclient.Client {
	c.T.Helper()
	var urls []string
	for _, n := range c.Live() {
		urls = append(urls, "http://"+n.Process.Admin)
	}
	return NewAdmin(c.T, adminclient.Config{URLs: urls, HTTP: Web, Attempts: 20})
}

// AdminClient returns an admin client that uses only this node and does not retry.
func (n *Node) AdminClient() *adminclient.Client {
	n.T.Helper()
	return NewAdmin(n.T, adminclient.Config{URLs: []string{"http://" + n.Process.Admin}, HTTP: Web, Attempts: 1})
}

// NewAdmin returns an admin client. It fails the test if cfg is invalid.
func NewAdmin(t *testing.T, cfg adminclient.Config) *adminclient.Client {
	t.Helper()
	a, err := adminclient.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// Stale is a request option that makes a node answer from its local copy of the cluster
// state.
var Stale = adminclient.Consistency("stale")

// View returns this node's copy of the placement ring, or nil if the node does not respond.
func (n *Node) View(ctx context.Context) *ring.View {
	v, _ := testbed.ReadRing(ctx, n.AdminClient()) // nil after an error
	return v
}

// MustView is like View, but retries until the node responds and fails the test on timeout.
func (n *Node) MustView() *ring.View {
	n.T.Helper()
	var v *ring.View
	testkit.Eventually(n.T, n.ID+" returns its placement ring", func() bool {
		v = n.View(n.T.Context())
		return v != nil
	})
	return v
}

// AwaitRing waits until each running node's placement ring contains all running nodes and
// no others.
func (c *Cluster) AwaitRing() {
	c.T.Helper()
	for _, n := range c.Live() {
		var err error
		hasRing := func() bool {
			err = testbed.CheckRing(c.T.Context(), n.AdminClient(), IDs(c.Live()))
			return err == nil
		}
		if !testkit.Poll(hasRing) {
			c.T.Fatalf("%s: %v", n.ID, err)
		}
	}
}

// promote turns nodes into Raft voters until the cluster has the configured number of
// voters. It does not wait for the autopilot to promote them.
func (c *Cluster) promote() {
	c.T.Helper()
	want := min(c.config.Voters, len(c.Nodes))
	want -= (want + 1) % 2 // the autopilot keeps the number of voters odd
	ctx, cancel := context.WithTimeout(c.T.Context(), time.Duration(want)*testkit.Patience)
	defer cancel()
	if err := testbed.Promote(ctx, c.Admin(), want, IDs(c.Nodes[1:want])...); err != nil {
		c.T.Fatal(err)
	}
}

// Leader returns the current Raft leader, as confirmed by a quorum.
func (c *Cluster) Leader() *Node {
	c.T.Helper()
	var id string
	testkit.Eventually(c.T, "there is a leader", func() bool {
		answer, err := c.Admin().Cluster(c.T.Context(), adminclient.Consistency("linearizable"))
		if err != nil || answer.Leader == "" {
			return false
		}
		id = answer.Leader
		return c.Node(id).Up
	})
	return c.Node(id)
}

// Scaled returns the number of clients to use. With HAWSER_SCALE=1, it returns n. By
// default, it returns a tenth of n, but at least 20, so that tests can run in parallel on
// two cores.
func Scaled(t *testing.T, n int) int {
	t.Helper()
	return max(20, int(float64(n)*scale(t)))
}

// Repeated returns how many times a test should repeat a step. The result is n if
// HAWSER_SCALE=1, and it is never less than n/3.
func Repeated(t *testing.T, n int) int {
	t.Helper()
	return max(n/3, int(float64(n)*scale(t)))
}

func scale(t *testing.T) float64 {
	t.Helper()
	factor := 0.1
	if text := os.Getenv("HAWSER_SCALE"); text != "" {
		f, err := strconv.ParseFloat(text, 64)
		if err != nil || f <= 0 {
			t.Fatalf("HAWSER_SCALE %q: must be a number greater than 0", text)
		}
		factor = f
	}
	return factor
}

// AwaitDown waits until every running node reports that the given node is down.
func (c *Cluster) AwaitDown(lost *Node) {
	c.T.Helper()
	for _, n := range c.Live() {
		testkit.Eventually(c.T, fmt.Sprintf("%s reports %s as down", n.ID, lost.ID), func() bool {
			v := n.View(c.T.Context())
			return v != nil && v.Node(lost.ID).GetState() == clusterv1.NodeState_NODE_STATE_DOWN
		})
	}
}

// Incarnation returns n's incarnation number, as reported by another running node.
func (c *Cluster) Incarnation(n *Node) uint64 {
	c.T.Helper()
	return Without(c.Live(), n)[0].MustView().Node(n.ID).GetIncarnation()
}

// CheckOneHome waits until the total number of sessions across all nodes equals the number
// of clients in w. If a session existed on two nodes, the total would be too high.
func (c *Cluster) CheckOneHome(w *Crowd) {
	c.T.Helper()
	var sum float64
	if !testkit.Poll(func() bool {
		sum = 0
		for _, n := range c.Live() {
			sum += n.Metric("hawser_actors_sessions")
		}
		return sum == float64(len(w.Listeners))
	}) {
		c.T.Errorf("the nodes report %v sessions for %d clients", sum, len(w.Listeners))
	}
}

// WantWeight checks a node's placement weight, using a linearizable read.
func (c *Cluster) WantWeight(t *testing.T, id string, want uint32) {
	t.Helper()
	n, err := c.Admin().Node(testkit.Context(t), id, adminclient.Consistency("linearizable"))
	if err != nil || n.Weight != want {
		t.Errorf("%s has weight %d, %v; want %d", id, n.Weight, err, want)
	}
}

// GentleDrain holds the flags for a drain that is slow enough for a machine with few cores that
// also runs the clients. The short resume window makes sessions older than the window when
// they move, like most real sessions.
var GentleDrain = []string{
	"--node.drain_rate=150", "--node.drain_timeout=2m", "--cluster.move_within=1m", "--auth.resume_window=5s",
}
