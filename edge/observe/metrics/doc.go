// Package metrics has every Prometheus metric of a node, on the registry that the caller
// passes. It implements the recorders that actors and edge declare, so these packages do not
// import Prometheus. Values are in base units, and each label has a fixed set of values.
//
// METRICS.md lists the metrics; a test keeps it complete.
package metrics
