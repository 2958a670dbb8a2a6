// Package tests contains the end-to-end tests. They start hawser and NATS as real
// processes, connect to them over real sockets, and inject faults such as kill -9. Package
// harness provides the fixtures. In addition to its own assertions, each test fails if a
// node logs an unexpected error, reports a data race or exits with the wrong status.
//
// These tests need the build tag slow. Most of them run in parallel, but tests that need
// exclusive use of the CPU run alone.
//
// The tests never sleep, and their timing assertions hold even on a slow machine. They use
// no fixed ports, and they connect only to servers that they started. TestMain fails the
// package if goroutines remain after the last test.
package tests
