package chaos

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"

	"hawser/edge/node/config"
	"hawser/proto/support/freeport"
	"hawser/sim/clients"
	"hawser/sim/driver"
	"hawser/sim/fault"
	"hawser/sim/scenario"
	"hawser/sim/testbed"
	"hawser/sim/testbed/proxy"
)

// world implements driver.Tier with local processes.
type world struct {
	// Immutable after Run.
	programs Programs
	scenario *scenario.Scenario
	dir      string
	network  *proxy.Network
	web      *http.Client  // client for /readyz requests
	base     config.Config // configuration shared by all nodes
	brokers  []*broker     // empty if Programs.Embedded is set
	natsURLs []string      // URLs that reach the NATS servers directly, bypassing the proxies
	driver   *driver.Driver
	binary   string   // binary that new nodes run; set to Programs.Next once the cluster has formed
	routes   []string // addresses at which the embedded NATS servers connect to each other
	founders []string // admin endpoints of the nodes that bootstrap the cluster
}

var _ driver.Tier = (*world)(nil)

// verbs returns the scenario commands (verbs) that this simulator tier implements.
func (w *world) verbs() map[string]driver.Verb {
	impair := driver.Verb{Begin: w.impair, End: w.repair}
	return map[string]driver.Verb{
		"cut": impair, "slow-link": impair, "lossy": impair, "throttle": impair, "slice": impair,
		"drop-clients": {Begin: w.dropClients},
		"offline":      {Begin: w.takeOffline, End: w.repair},
		"stall":        {Begin: w.stallClients, End: w.repair},
		"nats-stop":    {Begin: w.killBrokers, End: w.startBrokers},
		"nats-pause":   {Begin: w.pauseBroker, End: w.resumeBrokers},
		"nats-split":   {Begin: w.splitBrokers, End: w.repair},
		"nats-leader":  {Begin: w.moveStreams},
	}
}

// impair applies a network fault to all traffic between the two groups of hosts that the
// fault specifies.
func (w *world) impair(_ context.Context, f *fault.Fault) error {
	t := toxicOf(f)
	w.network.Break(f.ID, f.Nodes, f.Others, t)
	if !f.OneWay {
		w.network.Break(f.ID, f.Others, f.Nodes, t)
	}
	return nil
}

func (w *world) repair(_ context.Context, f *fault.Fault) error {
	w.network.Mend(f.ID)
	return nil
}

// toxicOf converts a network fault to a Toxic.
func toxicOf(f *fault.Fault) proxy.Toxic {
	switch f.Verb {
	case "slow-link":
		return proxy.Toxic{Latency: f.Duration("latency"), Jitter: f.Duration("jitter")}
	case "lossy":
		return proxy.Toxic{Loss: f.Value("loss")}
	case "throttle":
		rate := int(f.Value("rate"))
		return proxy.Toxic{Bandwidth: rate, Cut: rate == 0}
	case "slice":
		return proxy.Toxic{Slicer: int(f.Value("size"))}
	}
	return proxy.Toxic{Cut: true}
}

func (w *world) dropClients(_ context.Context, f *fault.Fault) error {
	w.network.Drop(w.driver.HitClients(f), everyEnd, proxy.Ending(f.Word("how")))
	return nil
}

// takeOffline resets the connections of the affected clients and prevents them from
// reconnecting.
func (w *world) takeOffline(_ context.Context, f *fault.Fault) error {
	w.network.Break(f.ID, w.driver.HitClients(f), everyEnd, proxy.Toxic{Cut: true})
	w.network.Drop(w.driver.HitClients(f), everyEnd, proxy.Reset)
	return nil
}

// stallClients blocks traffic to the affected clients. The clients can still send data.
func (w *world) stallClients(_ context.Context, f *fault.Fault) error {
	w.network.Break(f.ID, everyEnd, w.driver.HitClients(f), proxy.Toxic{Cut: true})
	return nil
}

var everyEnd = []string{"*"}

// Dial implements driver.Tier.
func (w *world) Dial(ctx context.Context, client string, n *driver.Node) (net.Conn, error) {
	return w.network.Dial(ctx, client, n.ID, n.Edge)
}

// newNode configures the node with the given number. It assigns the node's addresses and
// creates the proxies for its peer and NATS traffic.
func (w *world) newNode(number int, free *freeport.Reservation) (*driver.Node, error) {
	n := &driver.Node{Config: w.base}
	c, host := &n.Config, testbed.Loopback()
	driver.SetNode(c, w.scenario, number)
	n.ID = c.Node.ID
	m := w.newMachine(n.ID, c)
	n.Machine, c.Node.DataDir = m, m.diskDir()
	if err := w.pickAddresses(n.ID, c, host, free); err != nil {
		return nil, err
	}
	n.Edge, n.Admin, n.API = c.Edge.Listen, c.Admin.Listen, c.Applications.Listen
	if w.programs.Embedded {
		c.NATS.ClusterName = "sim"
		if err := testbed.PickAddresses(free, host, &c.NATS.Listen, &c.NATS.ClusterListen); err != nil {
			return nil, err
		}
		if err := w.proxyRoutes(m); err != nil {
			return nil, err
		}
		w.natsURLs, w.routes = append(w.natsURLs, "nats://"+c.NATS.Listen), append(w.routes, "nats://"+c.NATS.ClusterListen)
		return n, replaceDir(m.diskDir(), "")
	}
	var urls []string
	for _, b := range w.brokers {
		at, err := w.network.Listen(b.spec.Name, b.spec.Listen, proxy.From(n.ID))
		if err != nil {
			return nil, err
		}
		urls = append(urls, "nats://"+at)
	}
	c.NATS.URL = strings.Join(urls, ",")
	return n, replaceDir(m.diskDir(), "")
}

// proxyRoutes puts a proxy in front of a machine's route port if the scenario asks for it.
func (w *world) proxyRoutes(m *machine) (err error) {
	if w.scenario.Proxied {
		m.route = m.config.NATS.ClusterListen
		m.config.NATS.ClusterListen, err = w.network.ListenForRoutes(m.id, m.route)
	}
	return err
}

// pickAddresses assigns free ports to a node process. It configures the node to advertise a
// proxy's address in place of its own peer port.
func (w *world) pickAddresses(id string, c *config.Config, host string, free *freeport.Reservation) (err error) {
	if err := testbed.PickAddresses(free, host, &c.Edge.Listen, &c.Admin.Listen, &c.Cluster.Listen); err != nil {
		return err
	}
	if clients.NeedsAPI(w.scenario) {
		if err := testbed.PickAddresses(free, host, &c.Applications.Listen); err != nil {
			return err
		}
	}
	c.Cluster.Advertise, err = w.network.Listen(id, c.Cluster.Listen, proxy.ReadHello)
	return err
}

// configureNodes configures the nodes with the given numbers. The lowest-numbered nodes
// bootstrap the cluster, and the others join through them.
func (w *world) configureNodes(numbers ...int) ([]*driver.Node, error) {
	var free freeport.Reservation
	defer free.Release()
	founders := driver.Founders(w.scenario)
	var nodes []*driver.Node
	for _, number := range numbers {
		n, err := w.newNode(number, &free)
		if err != nil {
			return nil, err
		}
		nodes = append(nodes, n)
		if number <= founders {
			w.founders = append(w.founders, "http://"+n.Admin)
		}
	}
	for i, n := range nodes {
		n.Config.NATS.Routes = w.routes
		c := &n.Config.Cluster
		switch {
		case numbers[i] > founders:
			c.BootstrapExpect, c.Join = 0, w.founders
		case founders > 1:
			c.BootstrapExpect, c.Join = founders, w.founders
		}
		if err := n.Config.Validate(); err != nil {
			return nil, fmt.Errorf("chaos: %s: %w", n.ID, err)
		}
	}
	return nodes, nil
}

// Join implements driver.Tier.
func (w *world) Join(_ context.Context, number int) (*driver.Node, error) {
	nodes, err := w.configureNodes(number)
	if err != nil {
		return nil, err
	}
	return nodes[0], nil
}

// Twin implements driver.Tier. The second process has the same configuration as the node,
// except for its ports and data directory.
func (w *world) Twin(n *driver.Node) (driver.Process, error) {
	var free freeport.Reservation
	defer free.Release()
	m, c := n.Machine.(*machine), n.Config
	twin := w.newMachine(n.ID, &c)
	twin.dir, twin.binary = m.dir+"-twin", m.binary
	if err := os.MkdirAll(twin.dir, 0o700); err != nil {
		return nil, err
	}
	c.Node.DataDir = twin.diskDir()
	if err := w.pickAddresses(n.ID, &c, testbed.Loopback(), &free); err != nil {
		return nil, err
	}
	if err := m.copyDisk(twin.diskDir()); err != nil {
		return nil, err
	}
	return twin.Start()
}
