// Package metrics defines a node's Prometheus metrics and registers them with the caller's
// registry.
//
// New creates the metrics that are updated as events occur. The returned Metrics implements
// the Recorder interfaces of the actors, transport and backend packages, so those packages
// do not need to import Prometheus. RegisterGauges adds the metrics that are read from the
// node's components on each scrape.
//
// Values are in base units (seconds and bytes), and every label has a bounded set of
// values. The package does not run any background goroutines.
//
// The metrics are listed in deploy/manual/reference/metrics.md. After changing a metric,
// update that page with:
//
//	go test ./edge/observe/metrics -rewrite
package metrics
