// Package latency provides histograms for computing quantiles of large numbers of
// durations. It is used by the benchmark, the simulator and the jitter detector.
//
// The Histogram type has high resolution. The Shared type is about one thirtieth of the
// size and is safe for concurrent use, so a node can keep one for each group of clients.
// Sum combines the counts of several Shared histograms.
//
// Individual durations are not stored. To get exact quantiles of a small sample, sort the
// sample instead. The package starts no goroutines.
package latency
