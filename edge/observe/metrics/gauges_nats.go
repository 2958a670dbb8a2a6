package metrics

import (
	"math"

	"hawser/cluster/admin/api"
)

// servers is one reading of the NATS servers inside the nodes and of the copies of
// streams.
type servers struct {
	all, up, leaving, missing  int
	survived, zoneLossSurvived float64
}

// serversOf adds up state, which is nil while it is not known. Only the leader knows
// the voters, and so how many nodes may fail.
func serversOf(state *api.NATS, c Cluster) (s servers) {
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

// nats registers what shows whether the next failure is survived.
func (w *watcher) nats() {
	gauge := func(room, name, help string, value func(servers) float64) {
		w.gauge(room, name, help, func(s *scrape) float64 { return value(s.nats) })
	}
	gauge("cluster", "failures_survived", "Nodes that may fail now while all goes on; NaN on nodes that do not lead.", func(s servers) float64 { return s.survived })
	gauge("fabric", "copies_missing", "Copies of hawser's streams that are down, behind or not there.", func(s servers) float64 { return float64(s.missing) })
	gauge("fabric", "servers", "NATS servers inside the nodes that count for JetStream's majority.", func(s servers) float64 { return float64(s.all) })
	gauge("fabric", "servers_up", "Those of them that are up.", func(s servers) float64 { return float64(s.up) })
	gauge("fabric", "servers_leaving", "Those of them whose node is no member; the leading node takes them out.", func(s servers) float64 { return float64(s.leaving) })
}
