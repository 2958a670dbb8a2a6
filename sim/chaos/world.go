package chaos

import (
	"context"
	"fmt"
	"net"
	"net/http"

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
	network  *proxy.Network
	cluster  *testbed.Cluster
	web      *http.Client // client for /readyz requests
	driver   *driver.Driver
	front    *front // nil unless Programs.Announce is set
	binary   string // binary that new nodes run; set to Programs.Next once the cluster has formed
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

// configureNodes configures a number of new nodes. The lowest-numbered nodes
// bootstrap the cluster, and the others join through them.
func (w *world) configureNodes(count int) (nodes []*driver.Node, err error) {
	var numbers []int
	for range count {
		numbers = append(numbers, w.driver.Number())
	}
	return w.configureNumbered(numbers...)
}

func (w *world) configureNumbered(numbers ...int) (nodes []*driver.Node, err error) {
	var ids []string
	for _, number := range numbers {
		ids = append(ids, driver.NodeID(number))
	}
	added, err := w.cluster.NewNodes(driver.Founders(w.scenario), ids...)
	if err != nil {
		return nil, err
	}
	for i, node := range added {
		node.Launch = testbed.Program(w.binary)
		if w.front != nil {
			if node.Settings["cluster.public_url"], err = w.front.listenFor(node); err != nil {
				return nil, err
			}
		}
		n, err := w.adapt(node)
		if err != nil {
			return nil, err
		}
		driver.SetNode(&n.Config, w.scenario, numbers[i])
		nodes = append(nodes, n)
	}
	return nodes, nil
}

// adapt describes a node of the testbed to the driver, and gives the node an empty disk.
func (w *world) adapt(node *testbed.Node) (*driver.Node, error) {
	c, err := node.Config()
	if err != nil {
		return nil, fmt.Errorf("chaos: %s: %w", node.ID, err)
	}
	n := &driver.Node{
		ID:     node.ID,
		Edge:   node.Edge,
		Admin:  node.Admin,
		API:    c.Applications.Listen,
		Config: c,
	}
	n.Machine = &machine{w: w, node: node, config: &n.Config}
	return n, replaceDir(c.Node.DataDir, "")
}

// Join implements driver.Tier.
func (w *world) Join(_ context.Context, number int) (*driver.Node, error) {
	nodes, err := w.configureNumbered(number)
	if err != nil {
		return nil, err
	}
	return nodes[0], nil
}

// Twin implements driver.Tier. The second process has the same configuration as the node,
// except for its ports and data directory.
func (w *world) Twin(n *driver.Node) (driver.Process, error) {
	m := n.Machine.(*machine)
	node, err := w.cluster.Twin(m.node)
	if err != nil {
		return nil, err
	}
	twin, err := w.adapt(node)
	if err != nil {
		return nil, err
	}
	if err := m.copyDisk(twin.Config.Node.DataDir); err != nil {
		return nil, err
	}
	return twin.Machine.Start()
}
