package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"hawser/cluster/presence"
)

// addPresence adds the metrics that show the size of the presence state and how nodes
// resynchronize that state with each other.
func (w *gaugeCollector) addPresence() {
	gauge := func(name, help string, value func(presence.Stats) int) {
		w.addGauge("presence", name, help, func(s *scrape) float64 { return float64(value(s.presence)) })
	}
	counter := func(name, help string, value func(presence.Stats) uint64) {
		w.add(prometheus.CounterValue, "presence", name, help, func(s *scrape) float64 { return float64(value(s.presence)) })
	}
	gauge("claims", "Number of presence entries for this node's sessions. Each subscription to a presence-enabled channel adds one entry. If a per-user session limit applies, each session also adds one.", func(s presence.Stats) int { return s.Claims })
	gauge("watched_channels", "Number of channels whose join and leave events are delivered to clients on this node.", func(s presence.Stats) int { return s.Watched })
	gauge("rolls", "Number of channel member lists and user session lists that this node maintains for the cluster.", func(s presence.Stats) int { return s.Rolls })
	gauge("members", "Number of entries in the presence lists that this node maintains for the cluster.", func(s presence.Stats) int { return s.Members })
	gauge("waiting_questions", "Number of presence queries waiting for a response.", func(s presence.Stats) int { return s.Waiting })
	counter("dropped_total", "Number of presence messages from other nodes dropped because the queue was full. The missing data is sent again later.", func(s presence.Stats) uint64 { return s.Dropped })
	counter("watch_timeouts_total", "Number of times that subscriptions began without a response from the node that tracks the channel's presence.",
		func(s presence.Stats) uint64 { return s.WatchTimeouts })
	counter("repairs_total", "Number of times that this node detected missing presence updates and requested the full state.", func(s presence.Stats) uint64 { return s.Repairs })
	counter("evictions_total", "Number of sessions closed on this node because their user opened newer sessions and exceeded the per-user session limit.", func(s presence.Stats) uint64 { return s.Evictions })
}
