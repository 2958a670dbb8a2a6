package metrics

import (
	"math"

	"hawser/cluster/admin/api"
)

// natsSummary summarizes the state of the embedded NATS servers and of the JetStream stream
// replicas.
type natsSummary struct {
	all, up, leaving, missing  int
	survived, zoneLossSurvived float64
}

// summarizeNATS summarizes the given NATS state, which may be nil if it is unknown. Failure
// tolerance is computed only on the Raft leader, because no other node tracks the health of
// the voters.
func summarizeNATS(state *api.NATS, c Cluster) (s natsSummary) {
	s.survived, s.zoneLossSurvived = math.NaN(), zoneLossSurvived(state, c)
	if c.Leads {
		s.survived = float64(c.Tolerance)
	}
	if state == nil {
		return s
	}
	if c.Leads && state.Survives != nil {
		s.survived = float64(min(c.Tolerance, *state.Survives))
	}
	s.all = len(state.Servers)
	for _, server := range state.Servers {
		if server.Up {
			s.up++
		}
		if !server.Member {
			s.leaving++
		}
	}
	for _, stream := range state.Streams {
		s.missing += stream.Missing
	}
	return s
}

// addNATS adds the metrics that show whether the cluster can tolerate another failure.
func (w *gaugeCollector) addNATS() {
	gauge := func(subsystem, name, help string, value func(natsSummary) float64) {
		w.addGauge(subsystem, name, help, func(s *scrape) float64 { return value(s.nats) })
	}
	gauge("cluster", "failures_survived", "Number of additional node failures that the cluster can tolerate without losing quorum. Only the leader reports this metric; other nodes report NaN.", func(s natsSummary) float64 { return s.survived })
	gauge("fabric", "copies_missing", "Number of replicas of hawser's JetStream streams that are offline, lagging or missing.", func(s natsSummary) float64 { return float64(s.missing) })
	gauge("fabric", "servers", "Number of embedded NATS servers that count toward the JetStream quorum.", func(s natsSummary) float64 { return float64(s.all) })
	gauge("fabric", "servers_up", "Number of embedded NATS servers that count toward the JetStream quorum and are up.", func(s natsSummary) float64 { return float64(s.up) })
	gauge("fabric", "servers_leaving", "Number of embedded NATS servers that still count toward the JetStream quorum even though their node has left the cluster. The leader removes these servers automatically.", func(s natsSummary) float64 { return float64(s.leaving) })
}
