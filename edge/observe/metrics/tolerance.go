package metrics

import (
	"math"

	"hawser/cluster/admin/api"
	"hawser/cluster/zones"
)

// natsStats shows whether the cluster can tolerate another failure.
type natsStats struct {
	// Number of additional node failures that the cluster can tolerate without losing quorum.
	// Nodes other than the leader report NaN.
	Survived float64 `metric:"hawser_cluster_failures_survived"`
	// 1 if the cluster can tolerate the loss of any single zone, otherwise 0. Nodes other than the
	// leader report NaN. The value is also NaN if the result is unknown or there are fewer than
	// two zones.
	ZoneLossSurvived float64 `metric:"hawser_cluster_zone_loss_survived"`
	// Number of replicas of hawser's JetStream streams that are offline, lagging or missing.
	Missing int `metric:"hawser_fabric_copies_missing"`
	// Number of embedded NATS servers that count toward the JetStream quorum.
	Servers int `metric:"hawser_fabric_servers"`
	// Number of embedded NATS servers that count toward the JetStream quorum and are up.
	Up int `metric:"hawser_fabric_servers_up"`
	// Number of embedded NATS servers that still count toward the JetStream quorum even though
	// their node has left the cluster.
	Leaving int `metric:"hawser_fabric_servers_leaving"`
}

// summarizeNATS summarizes the given NATS state, which may be nil if it is unknown. Failure
// tolerance is computed only on the Raft leader, because no other node tracks the health of
// the voters.
func summarizeNATS(state *api.NATS, c Cluster) (s natsStats) {
	s.Survived, s.ZoneLossSurvived = math.NaN(), zoneLossSurvived(state, c)
	if c.Leads {
		s.Survived = float64(c.Tolerance)
	}
	if state == nil {
		return s
	}
	if c.Leads && state.Survives != nil {
		s.Survived = float64(min(c.Tolerance, *state.Survives))
	}
	s.Servers = len(state.Servers)
	for _, server := range state.Servers {
		if server.Up {
			s.Up++
		}
		if !server.Member {
			s.Leaving++
		}
	}
	for _, stream := range state.Streams {
		s.Missing += stream.Missing
	}
	return s
}

// zoneLossSurvived returns the value of hawser_cluster_zone_loss_survived.
func zoneLossSurvived(state *api.NATS, c Cluster) float64 {
	if !c.Leads {
		return math.NaN()
	}
	all := zones.Assess(c.View, c.Members, state)
	if len(all) < 2 {
		return math.NaN()
	}
	survived := 1.0
	for _, z := range all {
		switch z.Loss {
		case api.ZoneLossNotSurvived:
			return 0
		case api.ZoneLossUnknown:
			survived = math.NaN()
		}
	}
	return survived
}
