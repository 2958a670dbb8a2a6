// Package traffic keeps what a node carried of late, so that the console has curves from
// the moment that it is opened, without a metrics server.
//
// # Vocabulary
//
//   - Totals: counters of the node, as they are at a moment.
//   - Step: what was carried between two readings. Steps begin when the clock shows a
//     multiple of their length, so those of all nodes can be added up.
//
// # Goroutines
//
// Run has none of its own, and ends with its context. Steps may be read from any goroutine.
//
// # Limits
//
//	steps of 5 s   180, a quarter of an hour   the oldest go
//	steps of 5 min 288, a day                  the oldest go
package traffic
