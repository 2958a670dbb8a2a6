package metrics

import "github.com/prometheus/client_golang/prometheus"

// Lists describes a node's lists of blocked users, revoked subscriptions and kicked sessions.
type Lists struct {
	Blocks, Revocations, Kicks int
	BlocksRejected             uint64
	RevocationsReplaced        uint64
	SaveErrors                 uint64
}

func (w *gaugeCollector) addLists() {
	size := func(name, help string, value func(Lists) int) {
		w.addGauge("node", name, help, func(s *scrape) float64 { return float64(value(s.lists)) })
	}
	counter := func(name, help string, value func(Lists) uint64) {
		w.add(prometheus.CounterValue, "node", name, help, func(s *scrape) float64 { return float64(value(s.lists)) })
	}
	size("blocks", "Number of entries in the list of blocked users, including blocks that have been lifted.", func(l Lists) int { return l.Blocks })
	size("revocations", "Number of entries in the list of subscriptions revoked by the backend.", func(l Lists) int { return l.Revocations })
	size("kicks", "Number of entries in the list of kicked sessions.", func(l Lists) int { return l.Kicks })
	counter("blocks_rejected_total", "Number of times that a user could not be blocked because too many users were already blocked.", func(l Lists) uint64 { return l.BlocksRejected })
	counter("revocations_overflow_total", "Number of entries removed from the list of revoked subscriptions or kicked sessions because the list was full. Only entries less than 24 hours old are counted. To stay safe, the node then rejects all of the tenant's older grants or resume tokens, including ones that were never revoked.",
		func(l Lists) uint64 { return l.RevocationsReplaced })
	counter("list_save_errors_total", "Number of failed attempts to save the lists of blocked users, revoked subscriptions and kicked sessions to the data directory.", func(l Lists) uint64 { return l.SaveErrors })
}
