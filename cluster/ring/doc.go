// Package ring computes which node a session belongs to. It applies the commands in the
// Raft log to the cluster state and builds a consistent-hash ring, the placement ring, from
// that state. The computation is deterministic, so the same log produces the same ring on
// every machine.
//
// # Terms
//
//   - State: the result of applying the Raft log (see proto/cluster/v1). Apply returns a
//     new state and never modifies the previous state.
//   - Ring: the sorted hash points of all placeable nodes. A point owns every hash after
//     the previous point, up to and including the point's own hash.
//   - View: an immutable State and its Ring, shared by all readers.
//   - Placeable node: an active node whose weight and health are both above 0.
//   - Owner: the node that has the first point at or after a key's hash. The node that
//     actually serves a session (its home node) can be different and is not tracked by this
//     package.
//   - Version: a counter that increases whenever points or pins change. In contrast,
//     modify_index is the index of the last log entry that changed any part of the state.
//   - Incarnation: a number that increases every time a node starts or registers again.
//   - Load bound: the session count that makes a node full. New sessions then go to the
//     next node on the ring.
//
// # Usage
//
// Voters call Known before proposing a command and Apply for each log entry. They store the
// state with WriteSnapshot and load it with ReadSnapshot.
//
// Readers validate a state from another node with Check and build a view with NewView or
// View.Next. View.Place selects the node for a session, and View.Explain describes that
// choice for operators. Diff shows the effect of a change, and PlanRebalance computes the
// moves that even out the load.
//
// A change to the ring only affects where new sessions are placed. This package never moves
// a session. It only records drains and rebalances in the state, and the affected nodes
// carry them out.
//
// # Determinism
//
// Every voter must compute the same state, so the package does not use clocks, random
// numbers, floating-point arithmetic or map iteration order.
//
// Commands are atomic. A command is rejected as a whole if it exceeds a limit in limits.go,
// is meant for another cluster, or fails its precondition. Apply panics with a HaltError on
// an unknown command, because a voter that skipped it would diverge from the other voters.
//
// # Concurrency
//
// The package does not use goroutines or locks. States, Rings and Views are immutable and
// safe for concurrent reads.
package ring
