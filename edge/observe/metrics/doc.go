// Package metrics defines a node's Prometheus metrics and registers them with the caller's
// registry.
//
// New creates the metrics that are updated as events occur. The returned Metrics implements
// the Recorder interfaces of the actors, transport and backend packages, so those packages
// do not need to import Prometheus.
//
// All other metrics are read on each scrape. Each is declared once, on a field of the struct that a
// component returns, and [Register] exports that struct:
//
//	// Number of messages received from NATS.
//	MessagesIn uint64 `metric:"hawser_fabric_messages_in_total"`
//
// The comment is the help text. A name that ends in _total is a counter, and any other is a gauge.
// The field is a number, a bool, a time.Duration or a time.Time. These tags add labels and nesting:
//
//	metric:"NAME" label:"reason=timeout"  a fixed label; only the first field with NAME has a comment
//	metric:"NAME" label:"reason"          the keys of a map are the label's values
//	label:"region"                        a string that labels all metrics of its struct
//	metric:"*"                            a struct, or a slice of structs, that declares more metrics
//
// Values are in base units (seconds and bytes), and every label has a bounded set of
// values. The package does not run any background goroutines.
//
// The metrics are listed in deploy/manual/reference/metrics.md. After changing a metric,
// update help.txt and then that page with:
//
//	go test ./edge/observe/metrics -rewrite
//	go test ./edge/node -run TestMetricsReference -rewrite
package metrics
