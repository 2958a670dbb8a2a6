// Package outbox tests the PostgreSQL outbox with real nodes, PostgreSQL and PgBouncer. It contains only
// tests and benchmarks.
package outbox
