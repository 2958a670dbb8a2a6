// Package gauges has the metrics of a node that are read from its parts at each scrape.
// Those that are counted as things happen are in edge/observe/metrics. METRICS.md there lists
// all. The package has no goroutines.
package gauges
