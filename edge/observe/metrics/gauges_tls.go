package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"hawser/edge/transport"
	"hawser/edge/transport/tlsrecord"
)

// RegisterTLS registers the metrics of TLS in the poll engine. They are read on each scrape.
func RegisterTLS(r prometheus.Registerer, read func() transport.TLSStats) {
	options := func(name, help string, labels prometheus.Labels) prometheus.Opts {
		return prometheus.Opts{Namespace: "hawser", Subsystem: "edge", Name: name, Help: help, ConstLabels: labels}
	}
	gauge := func(name, help string, value func(transport.TLSStats) int) {
		r.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts(options(name, help, nil)), func() float64 { return float64(value(read())) }))
	}
	counter := func(name, help string, labels prometheus.Labels, value func(transport.TLSStats) uint64) {
		r.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts(options(name, help, labels)), func() float64 { return float64(value(read())) }))
	}
	gauge("tls_polled_connections", "Number of open TLS connections that the poll engine serves without a goroutine.", func(s transport.TLSStats) int { return s.Polled })
	gauge("tls_handshakes_waiting", "Number of TLS handshakes that are waiting for a CPU. The poll engine uses at most half of the CPUs for handshakes.", func(s transport.TLSStats) int { return s.Waiting })
	gauge("tls_cached_ciphers", "Number of expanded ciphers that the poll engine keeps for busy TLS connections. Each takes about 800 bytes.", func(s transport.TLSStats) int { return s.CachedCiphers })
	counter("tls_cipher_misses_total", "Number of times that the poll engine had to expand the cipher of a TLS connection, because the connection was idle or the cache was full.", nil, func(s transport.TLSStats) uint64 { return s.CipherMisses })

	const dropped = "Number of TLS handshakes that were dropped while waiting for a CPU. The reason is \"queue_full\" or \"timeout\"."
	counter("tls_handshakes_dropped_total", dropped, prometheus.Labels{"reason": "queue_full"}, func(s transport.TLSStats) uint64 { return s.QueueFull })
	counter("tls_handshakes_dropped_total", dropped, prometheus.Labels{"reason": "timeout"}, func(s transport.TLSStats) uint64 { return s.TimedOut })
	for _, path := range transport.TLSPaths {
		counter("tls_websockets_total", "Number of WebSockets opened over TLS in the poll engine. Those labeled kind=\"poll\" need no goroutine. The others use a goroutine and more memory, because of TLS 1.2 (\"tls12\"), HTTP/2 or HTTP/3 (\"multiplexed\"), FIPS 140 mode (\"fips\") or a failed handover from Go's TLS library (\"failed\"), for example after an early key update. Such a connection still works.",
			prometheus.Labels{"kind": string(path)}, func(s transport.TLSStats) uint64 { return s.Paths[path] })
	}
	for _, err := range tlsrecord.Errors {
		counter("tls_record_errors_total", "Number of connections that the poll engine closed because of a TLS record. The reason is \"bad_mac\", \"oversized\", \"malformed\", \"bad_key_update\", \"flood\" (too many key updates or empty records) or \"peer_alert\" (the client reported an error).",
			prometheus.Labels{"reason": err.Reason}, func(s transport.TLSStats) uint64 { return s.RecordErrors[err.Reason] })
	}
}
