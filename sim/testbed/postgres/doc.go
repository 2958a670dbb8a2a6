// Package postgres runs real PostgreSQL and PgBouncer processes for tests of the outbox. Each listens on
// its own loopback address and has a temporary directory.
//
// # Goroutines
//
// One goroutine waits for each process, and [Server.Crash] waits for that goroutine.
package postgres
