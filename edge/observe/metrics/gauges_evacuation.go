package metrics

import "github.com/prometheus/client_golang/prometheus"

// Evacuation has the fields of evacuate.Stats.
type Evacuation struct {
	Active                                      bool
	Invitations, Closed, Rejected, Applications uint64
}

// evacuation adds the metrics of a node that sends its clients away because it cannot deliver.
func (w *watcher) evacuation() {
	w.gauge("cluster", "evacuating", "1 while this node cannot deliver and invites its clients to move to other nodes, otherwise 0.", func(*scrape) float64 {
		if w.sources.Evacuation().Active {
			return 1
		}
		return 0
	})
	counter := func(name, help string, read func(Evacuation) uint64) {
		w.add(prometheus.CounterValue, "cluster", name, help, func(*scrape) float64 { return float64(read(w.sources.Evacuation())) })
	}
	counter("evacuation_invitations_total", "Move messages that this node sent because it could not deliver.", func(s Evacuation) uint64 { return s.Invitations })
	counter("evacuation_closes_total", "Connections that this node closed because it could not deliver and their clients did not move.", func(s Evacuation) uint64 { return s.Closed })
	counter("evacuation_rejected_resumes_total", "Attempts to resume a session that this node rejected because it could not deliver.", func(s Evacuation) uint64 { return s.Rejected })
	counter("evacuation_nats_closes_total", "NATS connections of applications that this node closed so that they fail over.", func(s Evacuation) uint64 { return s.Applications })
}
