// Package check verifies hawser's guarantees against the events of a simulator run. Each
// invariant has one checker. Checkers see only events, never the internal state of the code
// under test.
//
// [Invariants] lists the invariants. Their IDs are stable, and the first letter gives the
// category:
//
//   - I is a safety invariant, which must hold at all times.
//   - L is a liveness invariant, which must become true within a deadline after the last
//     fault.
//   - R is a resource invariant, which is checked at the end of the run.
//
// The result for each invariant counts its violations and how often it was evaluated. An
// invariant that was never evaluated proves nothing. Behavior that an injected fault
// explains is not a violation.
//
// # Deadlines
//
// The descriptions in [Invariants] give the deadlines for the default configuration. Each
// run derives them from its own configuration:
//
//	I5   cluster.move_within + 5 s
//	I14  edge.ping_interval + edge.pong_timeout + 25 s, at least 1 minute
//	L1   10 × cluster.leader_timeout, at least 5 s
//	L2   edge.ping_interval + edge.pong_timeout + 10 s, at least 30 s
//	L4   edge.ping_interval + edge.pong_timeout + edge.close_timeout + 2 s
//	L5   25 s + the L1 deadline
//	L6   node.drain_timeout + edge.close_timeout + the L1 deadline
//
// # Delivery checks
//
// Many channels share one JetStream stream, so a channel's sequence numbers are not
// consecutive. The checkers consider a publication stored once it has been acknowledged or
// delivered to any client. If a subscriber has already skipped a publication's sequence
// number when the acknowledgment arrives, the publication counts as lost. I1 is evaluated
// on each later delivery, when a client exits while no fault is active, and at the end of
// the settle period.
//
// # Exclusions
//
// The following are not checked:
//
//   - liveness conditions, if the run ends before the L1, L2 or L5 deadline
//   - undelivered publications, if a fault occurred within the preceding L2 deadline
//   - publications acknowledged in the last 5 s
//   - ordering while a client changes connections, if the channel has no history
//   - late or duplicate publications from a node that was cut off from NATS, if the
//     channel has no history
//   - journal records of clients that exit at the very end of the run
//   - missing journal records after a network or NATS fault, because NATS delivers them at
//     most once
//   - two nodes that both consider themselves a session's owner, unless clients can observe
//     it
//
// # Limits
//
// A [Set] retains the last 4096 publications of each channel and the last 65536
// publications of the run. Older publications are checked only for order.
//
// The package starts no goroutines. A Set must receive its events from a single
// [event.Log].
package check
