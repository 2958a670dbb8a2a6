package driver

import (
	"cmp"
	"fmt"

	"hawser/edge/node/config"
	"hawser/sim/clients"
	"hawser/sim/scenario"
)

// Founders is how many nodes found the cluster: an odd number of the voters.
func Founders(s *scenario.Scenario) int {
	n := s.VoterCount()
	return n - (n+1)%2
}

// BaseConfig is the user's configuration with what the scenario sets, as far as it
// can be that of simulated nodes: names, addresses, certificates and keys are taken
// out, the rest stays. replicas is how many NATS servers hold a stream. adapt makes
// it one of the tier before the scenario's settings apply.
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
	adapt(&c)
	return config.Load(config.Sources{Base: c, Flags: s.Set})
}

// SetNode gives a node's configuration its number and zone.
func SetNode(c *config.Config, s *scenario.Scenario, number int) {
	c.Node.ID = fmt.Sprintf("n%d", number)
	if zones := s.Zones; len(zones) > 0 {
		c.Cluster.Zone = zones[(number-1)%len(zones)]
	}
}
