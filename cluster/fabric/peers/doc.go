// Package peers decides when a node may accept publications without history, and when a failed
// node may have lost some. Such a publication is stored nowhere, so it reaches a
// subscriber only if the two nodes are connected through NATS at that moment or soon afterward.
//
// # Terms
//
//   - A peer is another node's process. A restart or an upgrade creates a new peer.
//   - A peer heartbeat is the message that each node sends to all others every second. It is the only kind of
//     heartbeat in this package, and is separate from the one that package detector sends to the voters.
//   - A node hears a peer while the peer's heartbeats arrive.
//   - A link is the network path between two nodes. A node is linked with a peer if each hears the other. A node
//     confirms a subscription only when the NATS servers of all linked peers know of it.
//   - A node is accepting while it confirms publications without history.
//   - A node is quiet while it has not accepted such a publication for several seconds.
//   - A link is broken if a peer is running but has not been linked for some time. Heartbeats list
//     the peers that their sender hears, so a third node shows that the peer is running.
//
// # Rules
//
// All accepting nodes are linked with each other. Package catchup fetches what a node misses until that holds again.
//
//  1. A node starts accepting when every accepting peer reports that it is linked with the node.
//     NATS routes keep their order, so that report follows all of the peer's subscriptions.
//  2. A node stops accepting if it is cut off from NATS, in a minority of the embedded servers, or suspended
//     because its disk has stalled.
//  3. If the link between two accepting nodes is broken, the node with fewer links stops accepting.
//     If they have equally many, the node with the higher ID stops.
//
// A client node uses the NATS server of a core node. Rules 2 and 3 apply only among the
// core nodes, and only they must know of a subscription. For a client node:
//
//  4. It accepts only while its core node does.
//  5. It takes on what its core node notices: the loss of contact with another core node, and
//     the publications that a route has lost.
//  6. It is linked with another client node as soon as it receives that node's heartbeat.
//  7. It confirms a publication only when its core node has received it, so its failure is no risk to others.
//  8. While it is late, the timeout of its heartbeats and of those that it receives is extended; see package lateness.
//
// The package uses no clock, goroutine or I/O.
package peers
