//go:build !hawser_det

package det

import "io"

// Seed has the next synctest bubble of this process repeat whenever it is run
// with the same seed in a new process, and reports whether it can: only programs
// that Build made can. It leaves the process with one processor, and must not be
// called inside a bubble.
func Seed(uint64) bool { return false }

// Schedule returns how many turns the goroutines of the last bubble have taken, and a
// hash of their order and moments. Both are 0 in programs that Build did not make.
func Schedule() (count, digest uint64) { return 0, 0 }

// Record has the first n turns of the next bubble remembered, for WriteTurns.
func Record(int) {}

// WriteTurns writes the recorded turns of the last bubble.
func WriteTurns(io.Writer) error { return nil }
