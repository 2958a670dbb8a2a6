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

// zones registers the metrics about failure domains.
func (w *watcher) zones() {
	w.gauge("cluster", "zone_loss_survived", "1 if the cluster would survive the loss of any one zone, and 0 if not; NaN if that is unknown, with fewer than two zones, and on nodes that do not lead.",
		func(s *scrape) float64 { return s.nats.zoneLossSurvived })
	w.add(prometheus.CounterValue, "cluster", "replica_moves_total", "Stream replicas that this node moved to another zone as the leader.",
		func(s *scrape) float64 { return float64(s.cluster.Moves.Moved) })
	w.add(prometheus.CounterValue, "cluster", "replica_move_failures_total", "Moves of a stream replica that NATS rejected or that were canceled.",
		func(s *scrape) float64 { return float64(s.cluster.Moves.Failed) })
}
