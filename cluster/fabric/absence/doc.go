// Package absence holds a node's deliveries and its clients' commands while it may have missed the removal of a user.
//
// A call that removes a user succeeds without a node only if the node is marked as down in the ring, and the
// caller has not heard its peer heartbeats for a term, which is normally 3 seconds. A node is marked as down
// automatically only if a majority of the voters has lost contact with it.
//
// # Terms
//
//   - A peer echoes a node's heartbeat by listing it in its own peer heartbeat. It then hears the node until a term after
//     that heartbeat was sent.
//   - A node has a lease while a majority of the core nodes, which may include itself, is known to hear it.
//     With external NATS, all nodes count as core nodes.
//   - A node is behind from the end of a lease until it has fetched the access lists under a new one. Otherwise,
//     it is current. It needs no message to notice this, so it does so before it reads what arrived during a stall.
//   - A round is one attempt to fetch the lists. A new round begins when the lease or a silent peer returns.
//
// # Rules
//
//  1. Deliveries and commands wait while the node is behind.
//  2. A node without a lease cannot tell a partition from the failure of the other nodes. After it has fetched
//     the lists of the nodes that it hears, it therefore delivers presence events. If it accepts publications,
//     it also delivers messages and runs commands. Otherwise, it is cut off: after a further term, it runs
//     commands, but does not let them reach the cluster. All of these wait again in the next round.
//  3. A lane can be ahead of the peer heartbeats, so a message from a silent peer begins a new round too.
//  4. Nothing waits longer than MaxHold. After such a timeout, nothing waits for the rest of the round, nor
//     for the following 30 seconds, so that the holds do not prolong an overload.
//
// The package starts no goroutine. Package directory fetches the lists.
package absence
