package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"hawser/cluster/presence"
)

// presence registers what says how large presence is, and how often it had to
// be put right.
func (w *watcher) presence() {
	gauge := func(name, help string, value func(presence.Stats) int) {
		w.gauge("presence", name, help, func(s *scrape) float64 { return float64(value(s.presence)) })
	}
	counter := func(name, help string, value func(presence.Stats) uint64) {
		w.add(prometheus.CounterValue, "presence", name, help, func(s *scrape) float64 { return float64(value(s.presence)) })
	}
	gauge("claims", "Subscriptions of sessions here to channels with presence, and sessions of users with a limit.", func(s presence.Stats) int { return s.Claims })
	gauge("watched_channels", "Channels whose joins and leaves clients here want to hear.", func(s presence.Stats) int { return s.Watched })
	gauge("rolls", "Channels and users whose members this node keeps for all.", func(s presence.Stats) int { return s.Rolls })
	gauge("members", "Members that this node keeps for all.", func(s presence.Stats) int { return s.Members })
	gauge("waiting_questions", "Questions for members without an answer yet.", func(s presence.Stats) int { return s.Waiting })
	counter("dropped_total", "Messages of other nodes dropped as too many waited; they are told again.", func(s presence.Stats) uint64 { return s.Dropped })
	counter("repairs_total", "Times that this node found that it had missed something, and asked for it.", func(s presence.Stats) uint64 { return s.Repairs })
	counter("evictions_total", "Sessions that were ended here as their user had newer ones.", func(s presence.Stats) uint64 { return s.Evictions })
}
