package stack

import (
	"hawser/edge/node/config"
	"hawser/sim/clients"
	"hawser/sim/driver"
	"hawser/sim/stack/network"
)

// All nodes use the same ports, because each node runs on a separate host.
const (
	edgePort   = ":8080"
	adminPort  = ":8090"
	peerPort   = ":8070"
	apiPort    = ":8060"
	regionPort = ":7422"
)

// adminToken is the credential that the simulator sends to the admin API. adminEntry is the
// matching entry in the admin.tokens setting.
const (
	adminToken = "a token of simulated operators"
	adminEntry = "sim:admin:8869f5c9fb4ad4de5811ea62a03c87206bbd85cbbb707c0fc47c9e71582f4312"
)

// baseConfig returns the configuration shared by all nodes.
func (w *world) baseConfig(user config.Config) (config.Config, error) {
	return driver.BaseConfig(w.scenario, user, 1, func(c *config.Config) {
		// The simulated network maps 127.0.0.1 to each host's own address.
		c.Edge.Listen, c.Admin.Listen, c.Cluster.Listen = "127.0.0.1"+edgePort, "127.0.0.1"+adminPort, "127.0.0.1"+peerPort
		if clients.NeedsAPI(w.scenario) {
			c.Applications.Listen = "127.0.0.1" + apiPort
		}
		c.Edge.Engine, c.Edge.Shards = "goroutine", 2
		first := w.scenario.RegionNames()[0] // newNode sets the values for each node's own region
		c.NATS.URL, c.NATS.DataConnections = w.brokers[first].url(), 1
		if first != "" {
			c.Region = regionConfig(first, w.brokers[first].host)
		}
		c.Admin.Tokens = []string{adminEntry} // a token is required because admin requests do not come from a loopback address
	})
}

func regionConfig(name string, host *network.Host) config.Region {
	return config.Region{Name: name, Secret: config.Secret("the secret of the simulated region " + name), Listen: "127.0.0.1" + regionPort, Advertise: host.IP() + regionPort}
}

// link returns the baseline network conditions that the scenario specifies between two
// hosts.
func (w *world) link(from, to string) network.Link {
	l, _ := w.scenario.LinkBetween(from, to) // without a match, the zero value adds no delay or loss
	return network.Link{Latency: l.Latency, Jitter: l.Jitter, Loss: l.Loss, Bandwidth: l.Bandwidth}
}
