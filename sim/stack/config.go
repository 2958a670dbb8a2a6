package stack

import (
	"hawser/edge/node/config"
	"hawser/sim/driver"
	"hawser/sim/stack/network"
)

// Ports of every node, each of which has a host of its own.
const (
	edgePort  = ":8080"
	adminPort = ":8090"
	peerPort  = ":8070"
)

// adminToken is the operators' token, and adminEntry its entry in the nodes'
// configuration.
const (
	adminToken = "a token of simulated operators"
	adminEntry = "sim:admin:8869f5c9fb4ad4de5811ea62a03c87206bbd85cbbb707c0fc47c9e71582f4312"
)

// baseConfig is that of all nodes.
func (w *world) baseConfig(user config.Config) (config.Config, error) {
	return driver.BaseConfig(w.scenario, user, 1, func(c *config.Config) {
		c.Node.DrainTimeout, c.Node.DrainRate = user.Node.DrainTimeout, user.Node.DrainRate
		// To the configuration a host is this machine. The simulated network makes
		// its own address of it.
		c.Edge.Listen, c.Admin.Listen, c.Cluster.Listen = "127.0.0.1"+edgePort, "127.0.0.1"+adminPort, "127.0.0.1"+peerPort
		c.Edge.Engine, c.Edge.Shards = "goroutine", 2
		c.NATS.URL, c.NATS.DataConnections = w.broker.url(), 1
		c.Admin.Tokens = []string{adminEntry} // 10.0.0.1 is no loopback address
	})
}

// link is the network between two hosts as the scenario has it.
func (w *world) link(from, to string) network.Link {
	var l network.Link
	for _, s := range w.scenario.Links {
		if s.Joins(from, to) {
			l = network.Link{Latency: s.Latency, Jitter: s.Jitter, Loss: s.Loss, Bandwidth: s.Bandwidth}
		}
	}
	return l
}
