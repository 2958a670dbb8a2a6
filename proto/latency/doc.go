// Package latency provides histograms for computing quantiles over large sets of durations.
// It is used by the benchmark, the simulator and the jitter detector.
//
// The Histogram type has high resolution. The Shared type is about 30 times smaller and is
// safe for concurrent use, so a node can maintain one for each group of clients. Sum
// combines the counts of several Shared histograms.
//
// Individual durations are not stored. To compute exact quantiles of a small sample, sort
// the sample instead. The package does not start any goroutines.
package latency
