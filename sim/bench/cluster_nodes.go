package bench

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	"hawser/proto/support/freeport"
	"hawser/sim/bench/server"
)

// clusterNodes is the number of servers in the cluster under test.
const clusterNodes = 3

// cluster is a group of servers that is measured as one target.
type cluster struct {
	// Immutable.
	name         string
	dir          string // directory that contains the nodes' data directories
	servers      []*server.Server
	seesAllNodes func(metrics map[string]float64) bool // reports whether a node's metrics show all cluster members
	nats         string                                // NATS URL for publishing
	broker       *server.Process                       // process that runs NATS; nil if the nodes embed NATS
	path         string                                // path and query of the WebSocket URL that clients dial
	dialect      dialect                               // client protocol of another product; nil for hawser
	phases       []string                              // benchmark phases that this cluster supports
}

// openHawserCluster bootstraps a cluster with embedded NATS and waits until all nodes are
// ready. The caller must close the cluster even if an error is returned.
func openHawserCluster(ctx context.Context, launch server.Launcher, name string, o clusterOptions) (*cluster, error) {
	c := &cluster{name: name, path: "/ws/demo", phases: clusterPhaseNames(), seesAllNodes: func(m map[string]float64) bool {
		return m["hawser_cluster_nodes_placeable"] == clusterNodes
	}}
	var err error
	if c.dir, err = os.MkdirTemp("", "hawser-bench-"); err != nil {
		return c, fmt.Errorf("bench: %w", err)
	}
	at, err := freeAddresses(5 * clusterNodes)
	if err != nil {
		return c, err
	}
	edges, admins, peers, nats, routes := at[:3], at[3:6], at[6:9], at[9:12], at[12:]
	shared := append([]string{"serve", "--node.log_format=json",
		"--cluster.bootstrap_expect=" + strconv.Itoa(clusterNodes), "--cluster.join=http://" + strings.Join(admins, ",http://"),
		"--cluster.placement=" + o.placement, "--auth.resume_secret=" + rand.Text() + rand.Text(),
		"--nats.cluster_name=hawser-bench", "--nats.routes=nats://" + strings.Join(routes, ",nats://")}, server.OpenToAll...)
	for i := range clusterNodes {
		id := "node-" + strconv.Itoa(i+1)
		args := append([]string(nil), shared...)
		c.servers = append(c.servers, &server.Server{Name: id, Launch: launch, Edge: netip.MustParseAddrPort(edges[i]),
			Admin: "http://" + admins[i], Healthy: "/readyz", Meter: server.NewMeter("http://"+admins[i], 0),
			Args: append(args, "--node.id="+id, "--node.data_dir="+filepath.Join(c.dir, id),
				"--edge.listen="+edges[i], "--admin.listen="+admins[i], "--cluster.listen="+peers[i],
				"--nats.listen="+nats[i], "--nats.cluster_listen="+routes[i],
				"--cluster.weight="+strconv.Itoa(o.weights[i]))})
	}
	c.nats = "nats://" + nats[0]
	return c, c.start(ctx, c.servers...)
}

// start starts the given nodes concurrently and waits until every node reports all members
// of the cluster.
func (c *cluster) start(ctx context.Context, some ...*server.Server) error {
	for _, m := range some {
		if err := m.Start(); err != nil {
			return err
		}
	}
	for _, m := range c.servers {
		if err := m.Ready(ctx, c.seesAllNodes); err != nil {
			return err
		}
	}
	return nil
}

// close kills all nodes without draining them.
func (c *cluster) close() {
	var ending sync.WaitGroup
	for _, m := range c.servers {
		ending.Go(m.Kill)
	}
	ending.Wait()
	if c.broker != nil {
		c.broker.Stop()
	}
	_ = os.RemoveAll(c.dir)
}

// clientAddrs returns the addresses on which the nodes accept clients.
func (c *cluster) clientAddrs() (all []netip.AddrPort) {
	for _, m := range c.servers {
		all = append(all, m.Edge)
	}
	return all
}

// meters returns a CPU and memory meter for every server process. If NATS runs in a
// separate process, that process is included to keep comparisons fair.
func (c *cluster) meters() (all server.Meters) {
	for _, m := range c.servers {
		all = append(all, m.Meter)
	}
	if c.broker != nil {
		all = append(all, server.NewMeter("http://"+c.broker.Addrs.Admin, 0))
	}
	return all
}

// freeAddresses returns n unused loopback addresses that a node can bind again after a
// restart.
func freeAddresses(n int) (all []string, err error) {
	for range n {
		l, err := freeport.Hold("127.0.0.1")
		if err != nil {
			return nil, fmt.Errorf("bench: %w", err)
		}
		defer l.Close() // keep this port reserved until all n ports have been chosen
		all = append(all, l.Addr().String())
	}
	return all, nil
}
