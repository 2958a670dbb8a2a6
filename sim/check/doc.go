// Package check verifies hawser's guarantees against the events of a simulator run. Each
// invariant has one checker. Checkers use only events and cannot access the internal state
// of the code under test.
//
// [Invariants] lists the invariants. Their IDs are stable, and the first letter of an ID
// indicates the category:
//
//   - I is a safety invariant, which must hold at all times.
//   - L is a liveness invariant, which must become true within a deadline after the last
//     fault.
//   - R is a resource invariant, which is checked at the end of the run.
//
// The result for each invariant includes the number of violations and the number of times
// that the invariant was evaluated. An invariant that was never evaluated proves nothing.
// Behavior that can be explained by an injected fault is not a violation.
//
// # Deadlines
//
// The descriptions in [Invariants] give the deadlines for the default configuration. Each
// run computes the deadlines from its own configuration:
//
//	I5   cluster.move_within + 5 s
//	I14  edge.ping_interval + edge.pong_timeout + 25 s, at least 1 minute
//	I21  the L2 deadline + state_lease + 10 s
//	L1   10 × cluster.leader_timeout, at least 5 s
//	L2   edge.ping_interval + edge.pong_timeout + 10 s, at least 30 s
//	L4   edge.ping_interval + edge.pong_timeout + edge.close_timeout + 2 s
//	L5   25 s + the L1 deadline
//	L6   node.drain_timeout + edge.close_timeout + the L1 deadline
//	L7   the same as I21
//	L8   the same as I21
//	L9   the L2 deadline + 15 s
//
// # Delivery checks
//
// Many channels share one JetStream stream, so a channel's sequence numbers are not
// consecutive. The checkers consider a publication stored once it has been acknowledged or
// delivered to any client. If a subscriber has already skipped a publication's sequence
// number when the acknowledgment arrives, the publication is considered lost. Invariant I1
// is evaluated on each later delivery and at the end of the settle period. It is also
// evaluated if a client exits while no fault is active.
//
// On a channel without history, each confirmed publication is followed to each client that had
// subscribed before it was sent. Invariants I24, I25 and I26 share this mechanism. A publication is
// lost if, after 15 s, the client has neither received it nor been disconnected, unsubscribed,
// told of the gap of a move or notified of a degraded node. If a fault may have broken the client's own
// connection, the deadline is extended until the L2 deadline after that fault. During a split
// of external NATS servers, it is extended until 15 s after the split ends.
//
// These checks cannot use package testbed/ledger, which requires one publisher per channel that numbers
// its publications consecutively. A scenario's channel has concurrent publishers, so only the server's
// positions define its order. That package also reads the clock, whereas a checker takes all times from
// the events, so that a replay has the same result.
//
// # State checks
//
// A view is the map of a state channel at one position, as a client or the stream has it.
// Invariant I18 compares the views of each position with each other. The other safety
// invariants examine only the first view of a position. See package event for the keys from
// which they determine which updates a view includes.
//
// # Exclusions
//
// The following are not checked:
//
//   - liveness conditions, if the run ends before the L1, L2, L5, L7 or L8 deadline
//   - undelivered publications, if less time than the L2 deadline has passed since a fault
//   - publications acknowledged in the last 5 s
//   - ordering while a publisher changes connections, or across the gap of a move or a reconnect,
//     if the channel has no history
//   - late or duplicate publications from a node that was cut off from NATS, if the channel
//     has no history
//   - publications without history that cross regions, or that the fault nats-loss may have
//     dropped
//   - a backend's publication that is stored twice, because backends retry
//   - journal records of clients that exit at the very end of the run
//   - missing journal records after a network or NATS fault, because NATS delivers those
//     records at most once
//   - two nodes that both act as a session's owner, unless clients can observe the conflict
//
// # Limits
//
// A [Set] retains the last 4096 publications of each channel and the last 65536
// publications of the run. Older publications are checked only for order. It also retains
// a hash of at least the last 4096 views of each state channel.
//
// The package does not start any goroutines. A Set must receive its events from a single
// [event.Log].
package check
