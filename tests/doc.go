// Package tests contains the end-to-end tests. They start hawser and NATS as real
// processes, connect to them over real sockets, and inject faults such as kill -9. Package
// harness provides the tools. A test also fails if a node logs an unexpected error, reports
// a data race or exits with the wrong status.
//
// Most tests run in parallel. Tests that need the processor for themselves run alone. The
// -short flag skips the whole package.
//
// The tests never sleep, and they assert only durations that a slow machine cannot
// invalidate. They use no fixed ports, and they connect only to servers that they started.
// TestMain fails the package if goroutines remain after the last test.
package tests
