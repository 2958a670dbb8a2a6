package chaos

import (
	"hawser/edge/node/config"
	"hawser/sim/driver"
)

// baseConfig is that of all nodes. Its replicas are explicit: nodes see proxies, and
// could not count the NATS servers.
func (w *world) baseConfig(user config.Config) (config.Config, error) {
	servers := len(w.brokers)
	if w.programs.Embedded {
		servers = w.scenario.Nodes
	}
	return driver.BaseConfig(w.scenario, user, min(3, servers), func(c *config.Config) {
		c.Node = user.Node
		c.Node.LogFormat, c.Node.LogLevel = "json", "info"
	})
}
