package driver

import (
	"cmp"
	"fmt"

	"hawser/edge/node/config"
	"hawser/sim/clients"
	"hawser/sim/scenario"
)

// Founders returns the number of nodes that bootstrap the cluster. This is the number of
// voters, rounded down to an odd number.
func Founders(s *scenario.Scenario) int {
	n := s.VoterCount()
	return n - (n+1)%2
}

// defaultCoreNodes is the number of core nodes that "hawser cluster join" forms.
const defaultCoreNodes = 3

// IsFullMesh reports whether every node runs a NATS server if NATS is embedded. That is so with more
// voters than a cluster has core nodes by default.
func IsFullMesh(s *scenario.Scenario) bool { return Founders(s) > defaultCoreNodes }

// CoreNodes returns the initial number of core nodes if NATS is embedded.
func CoreNodes(s *scenario.Scenario) int {
	if IsFullMesh(s) {
		return s.Nodes
	}
	return min(s.Nodes, defaultCoreNodes)
}

// BaseConfig completes the configuration of simulated nodes. The user's configuration must
// have no addresses, certificates or keys. The "servers" parameter is the number of NATS
// servers. The "adapt" callback makes the changes that a simulator tier needs. It runs before
// the scenario's settings are applied.
func BaseConfig(
	s *scenario.Scenario,
	user config.Config,
	servers int,
	adapt func(*config.Config),
) (config.Config, error) {
	c := user
	c.Auth.AllowAnonymous, c.Auth.ResumeSecret = true, "a secret that all simulated nodes know"
	c.Channels = clients.Rules(s, user.Channels, servers)
	c.Cluster.Voters = cmp.Or(s.Voters, user.Cluster.Voters)
	c.Journal.Replicas = clients.Replicas(user.Journal.Replicas, servers)
	if clients.NeedsAPI(s) {
		c.Applications.Keys = []string{clients.APIKeyEntry()}
	}
	adapt(&c)
	return config.Load(config.Sources{Base: c, Flags: s.Set, WithoutStored: true})
}

// NodeID returns the ID of the node with the given number.
func NodeID(number int) string { return fmt.Sprintf("n%d", number) }

// SetNode sets the node ID and zone for the node with the given number.
func SetNode(c *config.Config, s *scenario.Scenario, number int) {
	c.Node.ID = NodeID(number)
	if zones := s.Zones; len(zones) > 0 {
		c.Cluster.Zone = zones[(number-1)%len(zones)]
	}
}
