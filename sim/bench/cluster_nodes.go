package bench

import (
	"context"
	"fmt"
	"net/netip"

	"hawser/sim/bench/server"
	"hawser/sim/testbed"
)

// clusterNodes is the number of servers in the cluster under test.
const clusterNodes = 3

// cluster is a group of servers that is measured as one target.
type cluster struct {
	// Immutable.
	*testbed.Cluster
	nats    string          // NATS URL for publishing
	broker  *server.Process // process that runs NATS; nil if the nodes embed NATS
	path    string          // path and query of the WebSocket URL that clients dial
	dialect dialect         // client protocol of another product; nil for hawser
}

// openHawserCluster bootstraps a cluster with embedded NATS and waits until all nodes are
// ready. The caller must close the cluster even if an error is returned.
func openHawserCluster(ctx context.Context, launch server.Launcher, o clusterOptions) (*cluster, error) {
	c := &cluster{path: "/ws/demo"}
	var err error
	if c.Cluster, err = testbed.NewCluster(testbed.Config{Name: "node", Launch: launch}); err != nil {
		return c, fmt.Errorf("bench: %w", err)
	}
	if err := c.Bootstrap(clusterNodes); err != nil {
		return c, fmt.Errorf("bench: %w", err)
	}
	for i, n := range c.Nodes() {
		n.Args = append(n.Args, server.OpenToAll...)
		n.Settings["cluster.placement"], n.Settings["cluster.weight"] = o.placement, o.weights[i]
	}
	c.nats = c.Nodes()[0].NATS
	return c, c.Start(ctx, c.Nodes()...)
}

// close kills all nodes without draining them.
func (c *cluster) close() {
	c.Close()
	if c.broker != nil {
		c.broker.Stop()
	}
}

// clientAddrs returns the addresses on which the nodes accept clients.
func (c *cluster) clientAddrs() (all []netip.AddrPort) {
	for _, m := range c.Nodes() {
		all = append(all, netip.MustParseAddrPort(m.Edge))
	}
	return all
}

// meters returns a CPU and memory meter for every server process. If NATS runs in a
// separate process, that process is included to keep comparisons fair.
func (c *cluster) meters() (all server.Meters) {
	for _, m := range c.Nodes() {
		all = append(all, meterOf(m))
	}
	if c.broker != nil {
		all = append(all, server.NewMeter("http://"+c.broker.Addrs.Admin, 0))
	}
	return all
}

func meterOf(n *testbed.Node) server.Meter { return server.NewMeter("http://"+n.Admin, 0) }

// freeAddresses returns n unused addresses on the host for which a testbed.Certificate is valid.
func freeAddresses(n int) ([]string, error) { return testbed.FreeAddressesOn("127.0.0.1", n) }
