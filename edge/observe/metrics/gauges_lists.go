package metrics

import "github.com/prometheus/client_golang/prometheus"

// Lists describes a node's lists of blocked users, revoked subscriptions and kicked sessions.
type Lists struct {
	Blocks, Revocations, Kicks int
	BlocksRejected             uint64
	RevocationsReplaced        uint64
	SaveErrors                 uint64
}

func (w *watcher) lists() {
	size := func(name, help string, value func(Lists) int) {
		w.gauge("node", name, help, func(s *scrape) float64 { return float64(value(s.lists)) })
	}
	counter := func(name, help string, value func(Lists) uint64) {
		w.add(prometheus.CounterValue, "node", name, help, func(s *scrape) float64 { return float64(value(s.lists)) })
	}
	size("blocks", "Entries in the list of blocked users, including lifted blocks.", func(l Lists) int { return l.Blocks })
	size("revocations", "Entries in the list of subscriptions that applications have ended.", func(l Lists) int { return l.Revocations })
	size("kicks", "Entries in the list of kicked sessions.", func(l Lists) int { return l.Kicks })
	counter("blocks_rejected_total", "Blocks that were rejected because a limit on blocked users was reached.", func(l Lists) uint64 { return l.BlocksRejected })
	counter("revocations_overflow_total", "Revocations and kicks of the last 24 hours that a full list replaced by a cutoff, which also rejects valid grants or resume tokens of the same tenant.",
		func(l Lists) uint64 { return l.RevocationsReplaced })
	counter("list_save_errors_total", "Failed writes of blocked users, revocations or kicks to the data directory.", func(l Lists) uint64 { return l.SaveErrors })
}
