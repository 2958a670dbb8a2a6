// Package centrifugohistory turns one history request of the Centrifugo protocol into queries for
// hawser's pages. The client protocol and the HTTP API share it, because a Centrifugo result has no
// way to say that it is only a first page.
//
// The package performs no I/O and starts no goroutines. The caller runs the queries, keeps the
// publications and limits their total size.
package centrifugohistory
