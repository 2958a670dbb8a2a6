package testbed

import (
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/proto/support/freeport"
	"hawser/proto/support/ticks"
	"hawser/sim/testbed/proxy"
)

// checkInterval is the time between the load balancer's health checks of one node.
const checkInterval = 500 * time.Millisecond

// Config describes a Cluster.
type Config struct {
	Name     string // the nodes are called Name-1, Name-2 and so on
	Launch   Launcher
	Settings Settings // for every node
	// NATS is the host:port of an external NATS server. If it is empty, the nodes embed NATS.
	NATS string
	// Network, if set, carries the traffic between the nodes and to the endpoint "nats". Nodes that embed
	// NATS then run ServeNode, so they can neither reload their configuration nor upgrade in place.
	Network *proxy.Network
	// SmallDisks gives each node a Disk.
	SmallDisks bool
	// OnLog, if set, receives each line that a node prints. It may be called concurrently.
	OnLog func(node string, line []byte)
}

// Cluster is a group of nodes behind a load balancer. Nodes and Front are safe for concurrent use.
type Cluster struct {
	Dir   string // a temporary directory, which Close removes
	Front Balancer

	config Config
	secret string   // signs resume tokens
	routes []string // the URLs of the embedded NATS servers' route ports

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

// Bootstrap configures the nodes that form the cluster together. It does not start them.
func (c *Cluster) Bootstrap(count int) error {
	var free freeport.Reservation
	defer free.Release()
	for range count {
		if _, err := c.newNode(&free, count > 1); err != nil {
			return err
		}
	}
	if count > 1 {
		for _, n := range c.Nodes() {
			c.introduce(n)
			n.Settings["cluster.bootstrap_expect"] = count
		}
	}
	return nil
}

// Join configures another node for a running cluster of several nodes. It does not start the node.
func (c *Cluster) Join(ctx context.Context) (*Node, error) {
	token, err := Admin(c.Nodes()...).CreateToken(ctx, api.CreateToken{Voter: true})
	if err != nil {
		return nil, fmt.Errorf("create a join token: %w", err)
	}
	var free freeport.Reservation
	defer free.Release()
	n, err := c.newNode(&free, true)
	if err != nil {
		return nil, err
	}
	c.introduce(n)
	n.Settings["cluster.bootstrap_expect"], n.Settings["cluster.join_token"] = 0, token.Secret
	return n, nil
}

// introduce gives a node the addresses of all nodes.
func (c *Cluster) introduce(n *Node) {
	var admins []string
	for _, other := range c.Nodes() {
		admins = append(admins, "http://"+other.Admin)
	}
	n.Settings["cluster.join"] = admins
	if c.routes != nil {
		n.Settings["nats.routes"] = slices.Clip(c.routes)
	}
}

func (c *Cluster) newNode(free *freeport.Reservation, hasPeers bool) (_ *Node, err error) {
	cfg := c.config
	id := cfg.Name + "-" + strconv.Itoa(len(c.Nodes())+1)
	n := &Node{ID: id, Launch: cfg.Launch, Host: Loopback(), Log: NewTail(nil), file: filepath.Join(c.Dir, id+".yml")}
	if cfg.OnLog != nil {
		n.Log = NewTail(func(line []byte) { cfg.OnLog(id, line) })
	}
	var peer, nats, route string
	if err := PickAddresses(free, n.Host, &n.Edge, &n.Admin, &n.API, &peer, &nats, &route); err != nil {
		return nil, err
	}
	data := filepath.Join(c.Dir, id)
	if cfg.SmallDisks {
		if n.Disk, err = NewDisk(data); err != nil {
			return nil, err
		}
		data = filepath.Join(n.Disk.Path, "data")
	}
	n.Settings = Settings{
		"node.id":            id,
		"node.data_dir":      data,
		"node.log_format":    "json",
		"auth.resume_secret": c.secret,
		"edge.listen":        n.Edge,
		"admin.listen":       n.Admin,
		"cluster.listen":     peer,
	}
	maps.Copy(n.Settings, cfg.Settings)
	if n.Settings["applications.keys"] != nil {
		n.Settings["applications.listen"] = n.API
	}
	if !hasPeers {
		route = ""
	}
	err = c.connect(n, peer, nats, route)
	c.Add(n)
	return n, err
}

// connect configures how a node reaches NATS and how the other nodes reach it. The route is empty if the
// node's NATS server runs standalone.
func (c *Cluster) connect(n *Node, peer, nats, route string) (err error) {
	network := c.config.Network
	n.Args = ServeArgs(n.file, "")
	if network != nil {
		if n.Settings["cluster.advertise"], err = network.Listen(n.ID, peer, proxy.ReadHello); err != nil {
			return err
		}
	}
	if server := c.config.NATS; server != "" {
		if n.NATS = "nats://" + server; network != nil {
			server, err = network.Listen("nats", server, proxy.From(n.ID))
		}
		n.Settings["nats.url"] = "nats://" + server
		return err
	}
	if n.NATS, n.Settings["nats.listen"] = "nats://"+nats, nats; route == "" {
		return nil
	}
	if network != nil {
		n.Args = ServeArgs(n.file, route)
		route, err = network.ListenForRoutes(n.ID, route)
	}
	n.Settings["nats.cluster_name"], n.Settings["nats.cluster_listen"] = "hawser-"+c.config.Name, route
	c.routes = append(c.routes, "nats://"+route)
	return err
}

// PickAddresses sets each address to a free port on host.
func PickAddresses(free *freeport.Reservation, host string, addresses ...*string) (err error) {
	for _, address := range addresses {
		if *address, err = free.Pick(host); err != nil {
			return err
		}
	}
	return nil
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

// AwaitHealthy waits until every node is ready. A hawser node must also see all other nodes and be able to
// write to the journal.
func (c *Cluster) AwaitHealthy(ctx context.Context) error {
	nodes := c.Nodes()
	for _, n := range nodes {
		err := n.Await(ctx, func(m Metrics) error {
			placeable, journal := m.Sum("hawser_cluster_nodes_placeable"), m.Sum("hawser_journal_usable")
			if n.file != "" && (int(placeable) != len(nodes) || journal != 1) {
				return fmt.Errorf("%v of %d nodes are placeable, and hawser_journal_usable is %v", placeable, len(nodes), journal)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// Balance keeps a node in the rotation of c.Front while it is ready. It returns when ctx is done.
func (c *Cluster) Balance(ctx context.Context, n *Node) {
	for {
		edge := n.Edge
		if n.CheckReady(ctx) != nil {
			edge = ""
		}
		c.Front.Route(n.ID, edge)
		if !ticks.Sleep(ctx, checkInterval) {
			return
		}
	}
}

// Close kills the nodes and removes their data.
func (c *Cluster) Close() {
	for _, n := range c.Nodes() {
		if n.Kill(); n.Disk != nil {
			n.Disk.Close()
		}
	}
	_ = os.RemoveAll(c.Dir) // a leftover temporary directory does not affect any result
}

// DisableJitterDetector turns off a cluster's detection of network jitter. A busy machine delays
// heartbeats, so the detector would otherwise change the nodes' placement weights.
func DisableJitterDetector(ctx context.Context, admin *adminclient.Client) error {
	update, err := admin.RingUpdate(ctx, 0, 0)
	if err != nil {
		return err
	}
	h := update.GetState().GetHealth()
	_, err = admin.SetHealthPolicy(ctx, api.HealthPolicy{
		SuspectAfter:     h.GetSuspectAfter(),
		HeartbeatMS:      h.GetHeartbeatMs(),
		StepUpMS:         h.GetStepUpMs(),
		DeadbandPermille: h.GetDeadbandPermille(),
		FreezePermille:   h.GetFreezePermille(),
	})
	return err
}
