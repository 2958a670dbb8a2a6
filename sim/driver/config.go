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

// BaseConfig derives the configuration of simulated nodes from the user's configuration. It
// omits names, addresses, certificates and keys. The "replicas" parameter is the replica
// count for JetStream streams. The "adapt" callback makes the changes that a simulator tier
// needs. It runs before the scenario's settings are applied.
func BaseConfig(s *scenario.Scenario, user config.Config, replicas int, adapt func(*config.Config)) (config.Config, error) {
	c := config.Default()
	c.Edge = user.Edge
	c.Edge.TLSCertFile, c.Edge.TLSKeyFile, c.Edge.Demo, c.Edge.ProxyProtocolFrom = "", "", false, nil
	c.Auth.AllowAnonymous, c.Auth.ResumeSecret = true, "a secret that all simulated nodes know"
	c.Auth.ResumeWindow, c.Auth.MaxSessionsPerUser = user.Auth.ResumeWindow, user.Auth.MaxSessionsPerUser
	c.Channels = clients.Rules(s, user.Channels, replicas)
	c.NATS.RPCTimeout, c.NATS.InterestLinger, c.NATS.DataConnections = user.NATS.RPCTimeout, user.NATS.InterestLinger, user.NATS.DataConnections
	c.Cluster.Placement, c.Cluster.MoveWithin, c.Cluster.Weight = user.Cluster.Placement, user.Cluster.MoveWithin, user.Cluster.Weight
	c.Cluster.LeaderTimeout, c.Cluster.Voters = user.Cluster.LeaderTimeout, cmp.Or(s.Voters, user.Cluster.Voters)
	c.Journal = user.Journal
	c.Journal.Replicas = replicas
	if clients.NeedsAPI(s) {
		c.Applications.Keys = []string{clients.APIKeyEntry()}
	}
	adapt(&c)
	return config.Load(config.Sources{Base: c, Flags: s.Set})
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
