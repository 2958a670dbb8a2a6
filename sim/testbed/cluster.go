package testbed

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"sync"
	"time"

	"hawser/cluster/admin/api"
	"hawser/edge/node/setup"
	"hawser/proto/support/ticks"
	"hawser/sim/testbed/proxy"
)

// checkInterval is the time between the load balancer's health checks of one node.
const checkInterval = 500 * time.Millisecond

// Config describes a Cluster.
type Config struct {
	Name     string // Bootstrap, Join and SetUp call the nodes Name-1, Name-2 and so on
	Launch   Launcher
	Settings Settings // for every node; the cluster overrides the ID, the data directory and the addresses
	// Network, if set, carries the traffic between the nodes and to the external NATS servers. Nodes that embed
	// NATS then run ServeNode, so they can neither reload their configuration nor upgrade in place.
	Network *proxy.Network
	// DirectRoutes connects the embedded NATS servers directly instead of through Network. The nodes then
	// run "hawser serve" instead of ServeNode.
	DirectRoutes bool
	// CoreNodes omits nats.routes on the nodes that join. Once the cluster has three nodes, further nodes
	// then become NATS clients of those core nodes.
	CoreNodes bool
	// SmallDisks gives each node a Disk.
	SmallDisks bool
	// OnLog, if set, receives each line that a node prints. It may be called concurrently.
	OnLog func(node string, line []byte)
}

// Cluster is a group of nodes behind a load balancer. Nodes and Front are safe for concurrent use.
type Cluster struct {
	Dir   string // a temporary directory, which Close removes
	Front Balancer
	NATS  []*NATSServer // the external servers; empty if the nodes embed NATS

	config     Config
	secret     string        // signs resume tokens
	standalone bool          // the cluster has a single node, whose NATS server needs no routes
	routes     []string      // the URLs of the embedded NATS servers' route ports
	invitation *setup.Result // the output of "hawser cluster init"; nil unless SetUp has run

	mu    sync.Mutex
	nodes []*Node // guarded by mu
}

// NewCluster returns a cluster without nodes. The caller must close it.
func NewCluster(cfg Config) (*Cluster, error) {
	dir, err := os.MkdirTemp("", "hawser-testbed-")
	return &Cluster{Dir: dir, config: cfg, secret: rand.Text() + rand.Text()}, err
}

// Nodes returns all nodes, including those that are stopped.
func (c *Cluster) Nodes() []*Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clip(c.nodes)
}

// Add adds nodes that the caller has configured, so that Close stops them.
func (c *Cluster) Add(nodes ...*Node) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes = append(c.nodes, nodes...)
}

// StartNATS starts external NATS servers with the given names. Call it before any node is configured. The
// program is described in NATSConfig.
func (c *Cluster) StartNATS(program []string, names ...string) (err error) {
	c.NATS, err = NewNATSServers(NATSConfig{
		Names:   names,
		Program: program,
		Dir:     c.Dir,
		Network: c.config.Network,
	})
	for _, s := range c.NATS {
		err = errors.Join(err, s.Start())
	}
	return err
}

// Bootstrap configures the nodes that form the cluster together. It does not start them.
func (c *Cluster) Bootstrap(count int) error {
	c.standalone = count == 1
	var ids []string
	for i := range count {
		ids = append(ids, c.nodeID(i+1))
	}
	_, err := c.NewNodes(count, ids...)
	return err
}

// Join configures another node for a running cluster of several nodes. It does not start the node.
func (c *Cluster) Join(ctx context.Context) (*Node, error) {
	members := c.Nodes()
	token, err := Admin(members...).CreateToken(ctx, api.CreateToken{Voter: true})
	if err != nil {
		return nil, fmt.Errorf("create a join token: %w", err)
	}
	added, err := c.NewNodes(len(members), c.nodeID(len(members)+1))
	if err != nil {
		return nil, err
	}
	added[0].Settings["cluster.join_token"] = token.Secret
	return added[0], nil
}

func (c *Cluster) nodeID(number int) string { return c.config.Name + "-" + strconv.Itoa(number) }

// newLog returns the destination for the output of a node.
func (c *Cluster) newLog(id string) *Tail {
	if c.config.OnLog == nil {
		return NewTail(nil)
	}
	return NewTail(func(line []byte) { c.config.OnLog(id, line) })
}

// Start starts the given nodes and waits until the whole cluster is healthy.
func (c *Cluster) Start(ctx context.Context, nodes ...*Node) error {
	for _, n := range nodes {
		if err := n.Start(); err != nil {
			return err
		}
	}
	return c.AwaitHealthy(ctx)
}

// AwaitHealthy waits until every node is ready. A hawser node must also have all nodes in its placement ring
// and be able to write to the journal.
func (c *Cluster) AwaitHealthy(ctx context.Context) error {
	nodes := c.Nodes()
	var ids []string
	for _, n := range nodes {
		ids = append(ids, n.ID)
	}
	for _, n := range nodes {
		err := n.Await(ctx, func(m Metrics) error {
			if n.file == "" && n.credentials == nil {
				return nil
			}
			if m.Sum("hawser_journal_usable") != 1 {
				return errors.New("the journal is not usable")
			}
			ctx, cancel := context.WithTimeout(ctx, requestTimeout)
			defer cancel()
			return CheckRing(ctx, Admin(n), ids)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// Balance keeps a node in the rotation of c.Front while it is ready. Like the configuration of
// hawser front, it removes the node after two failed checks. It returns when ctx is done.
func (c *Cluster) Balance(ctx context.Context, n *Node) {
	for failures := 0; ; {
		if n.CheckReady(ctx) == nil {
			failures = 0
			c.Front.Route(n.ID, n.Edge)
		} else if failures++; failures >= 2 {
			c.Front.Route(n.ID, "")
		}
		if !ticks.Sleep(ctx, checkInterval) {
			return
		}
	}
}

// Close kills the nodes and the external NATS servers, and removes their data.
func (c *Cluster) Close() {
	for _, n := range c.Nodes() { // first, so that no node spends time on the failure of the others
		if p := n.Process(); p != nil {
			_ = p.Signal(os.Kill) // fails if the process has exited
		}
	}
	for _, n := range c.Nodes() {
		if n.Kill(); n.Disk != nil {
			n.Disk.Close()
		}
	}
	for _, s := range c.NATS {
		s.Kill()
	}
	_ = os.RemoveAll(c.Dir) // a leftover temporary directory does not affect any result
}
