// Package testrun runs test binaries that have already been built, and divides their output among
// their tests.
//
// # Goroutines
//
// RunAll starts one goroutine for each running binary, and waits for all of them.
package testrun
