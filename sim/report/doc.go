// Package report summarizes the events of a simulator run as text, JSON, a self-contained
// HTML page or a trace.
//
// A [Collector] counts, measures and hashes events and produces a [Result]. The Result
// includes the invariant checks from package check and the metrics listed in [Figures]. A
// scenario's budgets set limits on these metrics, and [Diff] compares the metrics between
// sets of runs. A [Trace] writes one line per event.
//
// The package does not start any goroutines, and it does not read the clock or any files. A
// Collector or Trace must receive events one at a time, which [event.Log] guarantees.
package report
