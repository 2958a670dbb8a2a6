// Package rules tracks which version of the channel classes a node routes by, and changes it at run time.
//
// Invariant: a node confirms a write only if all running nodes route its channel in the same way. During a change,
// the writes to the affected channels wait, and continue in their order of arrival.
//
//   - book.go holds the versions.
//   - conflicts.go compares this node's routes with those that the other nodes announce.
//   - change.go takes the node through the steps of a change.
//   - held.go queues the writes meanwhile, and also while a core node hands over its streams.
//
// See "Different rules" and "Changing the rules" in ../DESIGN.md.
//
// # Goroutines
//
// The owner runs [Book.ChangeLoop] and [Book.HoldLoop], and waits for them.
//
// # Limits
//
// The held writes are limited by Config.MaxBytes and maxHoldTime. Beyond these limits, a write fails with code 503.
package rules
