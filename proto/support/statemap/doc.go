// Package statemap contains the rules of state channels. It does not read the clock, start
// goroutines or perform I/O. Package cluster/fabric/state stores and distributes the
// results.
//
// # Terms
//
//   - An update is a list of operations from a client or a backend. Validate checks
//     everything about an update that does not depend on the state.
//   - A Map is the state of one channel.
//   - A Plan checks updates against a Map without modifying it, and converts them to changes.
//   - A change is an operation that is known to be valid. Map.Apply applies the changes
//     after they have been stored. Every node that applies the same changes has the same Map.
//   - The version of a Map is the sequence number of the last changes that were visible to
//     clients. It is the offset of the channel's position.
//   - The version of a key is the sequence number of its last visible change.
//   - A numbered update has a writer and a number. The progress of a writer is the highest
//     number that has been applied. It is stored with the changes, so a repeat has no effect.
//   - A key can have two deadlines. At its expiry, the key is deleted. At the end of its
//     lease, an ephemeral key is deleted and a streaming key is cancelled. A deadline has no
//     effect until Plan.Expire converts it to a change, so nodes need not agree on the time.
//   - A tombstone records that a key was deleted, for Map.ChangesSince.
//
// Times are in Unix milliseconds. Errors are of type status.Error.
//
// The work for an operation is proportional to the size of the operation. The exception is
// a patch, which rewrites the value of its key.
package statemap
