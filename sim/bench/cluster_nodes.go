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

// clusterNodes is how many servers a measured cluster has.
const clusterNodes = 3

// cluster is the servers of one target.
type cluster struct {
	// Immutable.
	name    string
	dir     string // of the nodes' data
	servers []*server.Server
	whole   func(metrics map[string]float64) bool // a node knows all others
	nats    string                                // where applications publish
	broker  *server.Process                       // nil: NATS is inside the nodes
	path    string                                // of the URL of clients, with its query
	dialect dialect                               // nil: hawser's own protocol
	phases  []string                              // that can be played
}

// openHawserCluster starts hawsers that found a cluster together, with the NATS
// servers inside them, and returns when all of them are ready. The caller
// closes it, also after an error.
func openHawserCluster(ctx context.Context, launch server.Launcher, name string, o clusterOptions) (*cluster, error) {
	c := &cluster{name: name, path: "/ws/demo", phases: clusterPhaseNames(), whole: func(m map[string]float64) bool {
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

// start starts some of the nodes side by side, and returns when all of the
// cluster know each other.
func (c *cluster) start(ctx context.Context, some ...*server.Server) error {
	for _, m := range some {
		if err := m.Start(); err != nil {
			return err
		}
	}
	for _, m := range c.servers {
		if err := m.Ready(ctx, c.whole); err != nil {
			return err
		}
	}
	return nil
}

// close ends all nodes at once: there is nothing to drain for.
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

// edges are where clients reach the nodes.
func (c *cluster) edges() (all []netip.AddrPort) {
	for _, m := range c.servers {
		all = append(all, m.Edge)
	}
	return all
}

// meters are those of all processes: NATS costs the same wherever it runs.
func (c *cluster) meters() (all server.Meters) {
	for _, m := range c.servers {
		all = append(all, m.Meter)
	}
	if c.broker != nil {
		all = append(all, server.NewMeter("http://"+c.broker.Addrs.Admin, 0))
	}
	return all
}

// freeAddresses are n addresses of loopback that nothing listens on, and that a node
// gets again after a restart.
func freeAddresses(n int) (all []string, err error) {
	for range n {
		l, err := freeport.Hold("127.0.0.1")
		if err != nil {
			return nil, fmt.Errorf("bench: %w", err)
		}
		defer l.Close() // all are held until all are known
		all = append(all, l.Addr().String())
	}
	return all, nil
}
