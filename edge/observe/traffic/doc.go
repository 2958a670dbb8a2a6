// Package traffic stores a node's recent traffic statistics, so that the console can show
// charts immediately and without a metrics server.
//
// The node's counters (Totals) are sampled periodically. A step is the difference between
// two consecutive samples. Steps are aligned to the wall clock at multiples of their
// length, so the steps of different nodes can be summed.
//
// A History retains 180 five-second steps (15 minutes) and 288 five-minute steps (one day).
// Older steps are discarded.
//
// History.Run does not start any goroutines and returns when its context is done.
// History.Steps is safe for concurrent use.
package traffic
