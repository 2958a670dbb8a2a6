package metrics

import (
	"math"

	"github.com/prometheus/client_golang/prometheus"

	"hawser/cluster/admin/api"
	"hawser/cluster/zones"
)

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

// addZones adds the metrics for failure domains.
func (w *gaugeCollector) addZones() {
	w.addGauge("cluster", "zone_loss_survived", "1 if the cluster can tolerate the loss of any single zone, otherwise 0. Only the leader reports this metric; other nodes report NaN. The value is also NaN if the result is unknown or there are fewer than two zones.",
		func(s *scrape) float64 { return s.nats.zoneLossSurvived })
	w.add(prometheus.CounterValue, "cluster", "replica_moves_total", "Number of JetStream stream replicas that this node moved to another zone while it was the leader.",
		func(s *scrape) float64 { return float64(s.cluster.Moves.Moved) })
	w.add(prometheus.CounterValue, "cluster", "replica_move_failures_total", "Number of JetStream replica moves that were either rejected by NATS or canceled.",
		func(s *scrape) float64 { return float64(s.cluster.Moves.Failed) })
}
