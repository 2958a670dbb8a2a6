package chaos

import (
	"hawser/edge/node/config"
	"hawser/sim/driver"
)

// baseConfig returns the configuration shared by all nodes. It sets the replica count
// explicitly, because nodes connect through proxies and cannot count the NATS servers.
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
