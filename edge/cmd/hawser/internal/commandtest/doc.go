// Package commandtest runs hawser commands in tests, with arguments, an environment and
// signals. A [Program] can also run against an in-memory cluster that is served by real
// admin endpoints.
package commandtest
