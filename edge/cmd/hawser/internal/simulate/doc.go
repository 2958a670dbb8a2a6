// Package simulate implements "hawser sim", which runs failure scenarios and reports whether
// hawser's guarantees held. Package sim and its subpackages run and check the scenarios.
// This package provides the flags, the child processes that run the seeds, and the
// summaries.
//
// An engine holds the runner for each tier and the function that starts child processes. A
// child is another instance of this program that runs a batch of seeds for one scenario. A
// pool manages the children of one command.
//
// # Goroutines
//
// pool.runBatch starts one goroutine per concurrent child, and spawn starts another that writes
// the child's standard input. Both wait for their goroutines to exit. Each child has a
// goroutine that reads standard input until it is closed.
package simulate
