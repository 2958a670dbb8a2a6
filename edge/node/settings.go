package node

import (
	"slices"

	"hawser/cluster/health"
	"hawser/edge/node/config"
	"hawser/edge/observe/metrics"
	clusterv1 "hawser/proto/cluster/v1"
)

// reportSettings sets the summary of the configuration that heartbeats carry. The "restart"
// parameter lists the changed keys that c does not apply yet.
func (n *Node) reportSettings(c config.Config, restart []string) {
	digests, keyedBy := c.Digests()
	n.settings.Store(&clusterv1.Settings{
		Digests:        digests,
		KeyedBy:        keyedBy,
		PendingRestart: slices.DeleteFunc(slices.Clone(restart), config.IsJoinKey),
		BackendPorts:   &clusterv1.BackendPorts{Api: c.Applications.Listen != "", Nats: c.NATS.URL == "" && c.NATS.Listen != "", NatsChecksTenants: c.NATS.UsesTLS()},
	})
}

func (n *Node) readSettings() metrics.Settings {
	s := metrics.Settings{PendingRestart: n.settings.Load().GetPendingRestart(), Different: map[string][]string{}}
	if n.leader.IsLocal() {
		for id, difference := range health.CompareSettings(n.member.View().State.GetNodes(), n.control.Fleet()) {
			s.Different[id] = difference.Keys
		}
	}
	return s
}
