// Package ledger compares what clients receive with what a cluster has confirmed, and reports each
// violation of the guarantees in deploy/manual/reference/guarantees.md.
//
// # Terms
//
//   - A [Feed] is a channel whose publications are the numbers 1, 2, 3 and so on.
//   - [Metadata] is the event name and the tags of a publication, which must arrive unchanged.
//   - An [Account] records what one client receives from one feed, and what the client is told.
//   - An [Exception] is a period in which a documented exception to a guarantee applies.
//   - A [Checkpoint] is a set of confirmed publications that must reach their subscribers.
//   - A [Sequence] tracks the numbers that one receiver has seen. It can be used without a [Ledger].
//
// Most violations are recorded when a publication arrives. The loss of a publication without history is
// a violation only if no notice follows, so a Checkpoint reports it.
//
// The package starts no goroutines. Except for Sequence, all types are safe for concurrent use. The memory
// for a feed with history does not depend on the number of publications that were delivered.
package ledger
