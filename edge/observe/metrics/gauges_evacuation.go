package metrics

import "github.com/prometheus/client_golang/prometheus"

// Evacuation holds statistics about moving clients off a node that cannot deliver messages.
// Its fields match evacuate.Stats.
type Evacuation struct {
	Active                                      bool
	Invitations, Closed, Rejected, Applications uint64
}

// addEvacuation adds the evacuation metrics. During an evacuation, a node that cannot
// deliver messages moves its clients to other nodes.
func (w *gaugeCollector) addEvacuation() {
	w.addGauge("cluster", "evacuating", "1 if this node cannot deliver messages and is asking its clients to move to other nodes, otherwise 0.", func(*scrape) float64 {
		return boolToFloat(w.sources.Evacuation().Active)
	})
	counter := func(name, help string, read func(Evacuation) uint64) {
		w.add(prometheus.CounterValue, "cluster", name, help, func(*scrape) float64 { return float64(read(w.sources.Evacuation())) })
	}
	counter("evacuation_invitations_total", "Number of times that this node asked a client to move to another node because this node could not deliver messages.", func(s Evacuation) uint64 { return s.Invitations })
	counter("evacuation_closes_total", "Number of connections closed because this node could not deliver messages and the client did not move to another node.", func(s Evacuation) uint64 { return s.Closed })
	counter("evacuation_rejected_resumes_total", "Number of session resume attempts that this node rejected because it could not deliver messages.", func(s Evacuation) uint64 { return s.Rejected })
	counter("evacuation_nats_closes_total", "Number of times that this node disconnected a backend from the embedded NATS server to make the backend fail over to another node.", func(s Evacuation) uint64 { return s.Applications })
}
