// Package commandtest runs hawser commands in tests and lets the tests control their
// arguments, environment and signals. A [Program] can also run against an in-memory cluster
// that is served by real admin endpoints.
package commandtest
