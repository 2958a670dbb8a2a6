package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"hawser/cluster/fabric/state"
)

// RegisterStateStore registers the metrics of the store of state channels. They are read on each
// scrape.
func RegisterStateStore(r prometheus.Registerer, read func() state.Stats) {
	options := func(name, help string, labels prometheus.Labels) prometheus.Opts {
		return prometheus.Opts{Namespace: "hawser", Subsystem: "fabric", Name: "state_" + name, Help: help, ConstLabels: labels}
	}
	gauge := func(name, help string, value func(state.Stats) float64) {
		r.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts(options(name, help, nil)), func() float64 { return value(read()) }))
	}
	counter := func(name, help string, labels prometheus.Labels, value func(state.Stats) uint64) {
		r.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts(options(name, help, labels)), func() float64 { return float64(value(read())) }))
	}
	gauge("channels", "Number of state channels of which this node has a copy in memory.", func(s state.Stats) float64 { return float64(s.Channels) })
	gauge("memory_bytes", "Estimated memory of this node's copies of state channels, in bytes.", func(s state.Stats) float64 { return float64(s.MemoryBytes) })
	gauge("waiting_bytes", "Estimated memory of the requests for state channels that are waiting for NATS, in bytes.", func(s state.Stats) float64 { return float64(s.WaitingBytes) })
	gauge("storage_used_ratio", "Used share of the storage or the channel count of the fullest state rule. Updates that add data or channels are rejected at 0.75 for clients, and at 1 for backends.", func(s state.Stats) float64 { return s.StorageUsed })
	counter("updates_total", "Number of successful updates of state channels.", nil, func(s state.Stats) uint64 { return s.Updates })
	counter("writes_total", "Number of messages with changes to state channels that this node stored. One message can contain many updates.", nil, func(s state.Stats) uint64 { return s.Writes })
	counter("conflicts_total", "Number of writes to state channels that were repeated because another node had written first.", nil, func(s state.Stats) uint64 { return s.Conflicts })
	counter("compactions_total", "Number of times that this node replaced the stored changes of a state channel with a snapshot.", nil, func(s state.Stats) uint64 { return s.Compactions })
	counter("loads_total", "Number of times that this node read a whole state channel from its stream.", nil, func(s state.Stats) uint64 { return s.Loads })
	counter("reclaimed_total", "Number of state channels that this node deleted because they had been unused for state_age.", nil, func(s state.Stats) uint64 { return s.Reclaimed })
	counter("failures_total", "Number of reads and writes of state streams that failed.", nil, func(s state.Stats) uint64 { return s.Failures })
	counter("dropped_total", "Number of times that this node dropped live changes of a state channel because it was behind. The node then reads them from the stream.", nil, func(s state.Stats) uint64 { return s.Dropped })

	const refused = "Number of requests for state channels that were rejected because a limit was reached. The reason is \"storage\" (state_bytes), \"memory\" (the node's copies) or \"waiting\" (the requests that wait for NATS)."
	counter("refused_total", refused, prometheus.Labels{"reason": "storage"}, func(s state.Stats) uint64 { return s.RefusedStorage })
	counter("refused_total", refused, prometheus.Labels{"reason": "memory"}, func(s state.Stats) uint64 { return s.RefusedMemory })
	counter("refused_total", refused, prometheus.Labels{"reason": "waiting"}, func(s state.Stats) uint64 { return s.RefusedWaiting })
}
