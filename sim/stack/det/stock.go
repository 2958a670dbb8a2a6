//go:build !hawser_det

package det

import "io"

// Seed makes the next synctest bubble deterministic in binaries produced by Build. In this
// build, it does nothing and returns false.
func Seed(uint64) bool { return false }

// Schedule returns the number of scheduling turns in the last synctest bubble and a hash of
// their order and times. Both results are 0 in binaries not produced by Build.
func Schedule() (count, digest uint64) { return 0, 0 }

// Record does nothing in binaries not produced by Build.
func Record(int) {}

// WriteTurns does nothing in binaries not produced by Build.
func WriteTurns(io.Writer) error { return nil }
