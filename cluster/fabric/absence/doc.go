// Package absence keeps a node from serving while it may have missed the removal of a user or a key.
//
// A call that removes a user succeeds without a node only if the node is marked as down in the ring, and the
// caller has not heard its peer heartbeats for a term, which is normally 3 seconds. A node is marked as down
// automatically only if a majority of the voters has lost contact with it.
//
// # Terms
//
//   - A peer echoes a node's heartbeat by listing it in its own peer heartbeat. It then hears the node until a term after
//     that heartbeat was sent.
//   - A quorum is a majority of the core nodes, or at least half of the Raft voters. It may include the node itself.
//     With external NATS, all nodes count as core nodes.
//   - A node has a lease while a quorum is known to hear it.
//   - A node is behind from its start, and from the end of a lease, until it has fetched the removals under a new
//     lease. Otherwise, it is current. It needs no message to notice this, so it does so before it reads what arrived
//     during a stall.
//   - A round is one attempt to fetch the removals. A new round begins when the lease or a silent peer returns.
//
// # Rules
//
//  1. A round makes the node current if it has fetched the removals of a current node or of a quorum, and the lease
//     has lasted throughout. A later round for a silent peer is then unnecessary, as it would be for a current node.
//  2. A node that is behind does not serve, however long that lasts. Its deliveries wait. Its clients' logins and
//     commands also wait, and are refused after a timeout. The timeout is one term on a core node without a lease,
//     and MaxHold in all other cases.
//  3. External NATS outlives the nodes, and a node that stays connected to it is heard by every node that could remove
//     a user. Such a node serves without a lease, after a round, while NATS confirms that it is not partitioned. If the
//     node has been stalled, disconnected or stopped, the round must include a node that serves.
//  4. A lane can be ahead of the peer heartbeats, so a message from a silent peer begins a new round too.
//  5. A node cannot be marked as down during the pause of an in-place upgrade, so it needs no lease then. A node that
//     is behind must not begin such a pause.
//  6. The term of a heartbeat in which a client node says that it is late is extended; see package lateness. The node
//     relies on that only while it stays late, because its next heartbeat replaces the term. The leader does not
//     suspect it sooner either.
//
// The package starts no goroutine. Package directory fetches the removals.
// The node also fetches the tenants and the stored settings, because Raft and the ring may bring the
// revocation of a key seconds later.
package absence
